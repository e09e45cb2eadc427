#include "metadata/links/link_change.h"

#include "base/codec/fields.h"
#include "base/mem.h"
#include "metadata/image/image_impl.h"
#include "metadata/limits.h"

#define STEP_BYTES 51

static bool text_fits(const char *text)
{
    return text == NULL || strlen(text) <= LIMIT_LINK_VALUE;
}

bool link_change_fits(const struct link_change *c)
{
    bool fits = text_fits(c->name) && text_fits(c->source_cluster) &&
                c->n_configs <= LIMIT_LINK_SETTINGS &&
                c->n_topics <= LIMIT_METADATA_ITEMS &&
                c->n_steps <= LIMIT_METADATA_ITEMS;
    for (int i = 0; fits && i < c->n_configs; i++) {
        fits = text_fits(c->configs[i].name) && text_fits(c->configs[i].value);
    }
    for (int i = 0; fits && i < c->n_topics; i++) {
        fits = text_fits(c->topics[i]);
    }
    return fits;
}

void link_change_put(struct buffer *b, const struct link_change *c)
{
    codec_put_u8(b, (uint8_t)c->action);
    codec_put_text(b, c->name != NULL ? c->name : "");
    codec_put_uuid(b, &c->id);
    codec_put_text(b, c->source_cluster != NULL ? c->source_cluster : "");
    codec_put_i32(b, c->n_configs);
    for (int i = 0; i < c->n_configs; i++) {
        codec_put_text(b, c->configs[i].name);
        codec_put_text(b, c->configs[i].value);
    }
    codec_put_i32(b, c->n_topics);
    for (int i = 0; i < c->n_topics; i++) {
        codec_put_text(b, c->topics[i]);
    }
    codec_put_i32(b, c->n_steps);
    for (int i = 0; i < c->n_steps; i++) {
        codec_put_uuid(b, &c->steps[i].topic);
        codec_put_u8(b, (uint8_t)c->steps[i].from);
        image_mirror_put(b, &c->steps[i].to);
    }
}

void link_change_get(struct reader *r, struct link_change *c)
{
    c->action = (enum link_action)link_get_enum(r, LINK_ACTION_COUNT);
    c->name = text_copy(codec_get_text(r));
    c->id = codec_get_uuid(r);
    c->source_cluster = text_copy(codec_get_text(r));
    c->n_configs = (int)codec_get_count(r, 4, LIMIT_LINK_SETTINGS);
    c->configs = mem_zalloc((size_t)c->n_configs * sizeof *c->configs);
    for (int i = 0; i < c->n_configs; i++) {
        c->configs[i].name = text_copy(codec_get_text(r));
        c->configs[i].value = text_copy(codec_get_text_or_null(r));
    }
    c->n_topics = (int)codec_get_count(r, 2, LIMIT_METADATA_ITEMS);
    c->topics = mem_zalloc((size_t)c->n_topics * sizeof *c->topics);
    for (int i = 0; i < c->n_topics; i++) {
        c->topics[i] = text_copy(codec_get_text(r));
    }
    c->n_steps = (int)codec_get_count(r, STEP_BYTES, LIMIT_METADATA_ITEMS);
    c->steps = mem_zalloc((size_t)c->n_steps * sizeof *c->steps);
    for (int i = 0; i < c->n_steps; i++) {
        c->steps[i].topic = codec_get_uuid(r);
        c->steps[i].from =
            (enum mirror_state)link_get_enum(r, MIRROR_STATE_COUNT);
        c->steps[i].to = image_mirror_get(r);
    }
}

void link_change_clear(struct link_change *c)
{
    for (int i = 0; i < c->n_topics; i++) {
        mem_free(c->topics[i]);
    }
    image_configs_free(c->configs, c->n_configs);
    mem_free(c->topics);
    mem_free(c->steps);
    mem_free(c->name);
    mem_free(c->source_cluster);
    memset(c, 0, sizeof *c);
}
