#include "metadata/links/links.h"

#include "base/codec/fields.h"
#include "base/mem.h"
#include "metadata/image/image_impl.h"

int image_links(const struct image *image, const struct image_link **out)
{
    *out = image->links.list;
    return image->links.n;
}

const struct image_link *image_link(const struct image *image, const char *name)
{
    for (int i = 0; i < image->links.n; i++) {
        if (strcmp(image->links.list[i].name, name) == 0) {
            return &image->links.list[i];
        }
    }
    return NULL;
}

const struct image_link *image_link_by_id(const struct image *image,
                                          const struct uuid *id)
{
    for (int i = 0; i < image->links.n; i++) {
        if (uuid_equal(&image->links.list[i].id, id)) {
            return &image->links.list[i];
        }
    }
    return NULL;
}

uint64_t image_links_version(const struct image *image)
{
    return image->links.version;
}

struct producer_ranges image_producer_ranges(const struct image *image)
{
    return image->links.producers;
}

/* ---- states -------------------------------------------------------------- */
enum mirror_state mirror_effective_state(const struct image_mirror *mirror)
{
    return mirror->state == MIRROR_DRAINING &&
                   mirror->fault != SOURCE_FAULT_NONE
               ? MIRROR_FAULTED
               : mirror->state;
}

bool mirror_is_faulted(const struct image_mirror *mirror)
{
    return mirror_effective_state(mirror) == MIRROR_FAULTED;
}

const struct image_link *mirror_fetches_from(const struct image *image,
                                             const struct image_mirror *mirror)
{
    enum mirror_state state = mirror_effective_state(mirror);
    if (state != MIRROR_ACTIVE && state != MIRROR_DRAINING) {
        return NULL;
    }
    const struct image_link *link = image_link_by_id(image, &mirror->link);
    return link != NULL && !link->paused ? link : NULL;
}

bool mirror_follows_link(enum mirror_state state)
{
    return state == MIRROR_ACTIVE || state == MIRROR_PAUSED ||
           state == MIRROR_FAULTED || state == MIRROR_DRAINING;
}

bool mirror_is_read_only(enum mirror_state state)
{
    return mirror_follows_link(state) || state == MIRROR_RESTORING;
}

bool mirror_is_released(enum mirror_state state)
{
    return state != MIRROR_NONE && !mirror_is_read_only(state);
}

bool mirror_is_ending(enum mirror_state state)
{
    return state == MIRROR_PROMOTING || state == MIRROR_FAILING_OVER;
}

const char *mirror_state_name(enum mirror_state state)
{
    static const char *const names[MIRROR_STATE_COUNT] = {
        [MIRROR_NONE] = "writable",
        [MIRROR_ACTIVE] = "mirroring",
        [MIRROR_PAUSED] = "paused",
        [MIRROR_FAULTED] = "faulted",
        [MIRROR_DRAINING] = "promoting",
        [MIRROR_PROMOTING] = "promoting",
        [MIRROR_PROMOTED] = "promoted",
        [MIRROR_FAILING_OVER] = "failing-over",
        [MIRROR_FAILED_OVER] = "failed-over",
        [MIRROR_RESTORING] = "restoring",
        [MIRROR_RESTORED] = "restored",
    };
    return names[state];
}

/* ---- encoding ------------------------------------------------------------ */
uint8_t link_get_enum(struct reader *r, unsigned count)
{
    uint8_t value = codec_get_u8(r);
    r->bad = r->bad || value >= count;
    return r->bad ? 0 : value;
}

void image_link_put(struct buffer *b, const struct image_link *link)
{
    ASSERT(link->n_configs <= LIMIT_LINK_SETTINGS);
    codec_put_uuid(b, &link->id);
    codec_put_text(b, link->name);
    codec_put_text(b, link->source_cluster);
    codec_put_bool(b, link->paused);
    codec_put_u8(b, (uint8_t)link->phase);
    codec_put_u32(b, link->version);
    codec_put_u32(b, (uint32_t)link->n_configs);
    for (int i = 0; i < link->n_configs; i++) {
        codec_put_text(b, link->configs[i].name);
        codec_put_text(b, link->configs[i].value);
    }
}

void image_link_get(struct reader *r, struct image_link *out)
{
    out->id = codec_get_uuid(r);
    out->name = text_copy(codec_get_text(r));
    out->source_cluster = text_copy(codec_get_text(r));
    out->paused = codec_get_bool(r);
    out->phase = (enum link_phase)link_get_enum(r, LINK_PHASE_COUNT);
    out->version = codec_get_u32(r);
    out->n_configs = (int)codec_get_count(r, 4, LIMIT_LINK_SETTINGS);
    out->configs = mem_zalloc((size_t)out->n_configs * sizeof *out->configs);
    for (int i = 0; i < out->n_configs; i++) {
        out->configs[i].name = text_copy(codec_get_text(r));
        out->configs[i].value = text_copy(codec_get_text(r));
    }
}

void image_link_clear(struct image_link *link)
{
    image_configs_free(link->configs, link->n_configs);
    mem_free(link->name);
    mem_free(link->source_cluster);
    memset(link, 0, sizeof *link);
}

void image_mirror_put(struct buffer *b, const struct image_mirror *mirror)
{
    ASSERT(mirror->state != MIRROR_NONE);
    codec_put_u8(b, (uint8_t)mirror->state);
    codec_put_u8(b, (uint8_t)mirror->fault);
    codec_put_uuid(b, &mirror->link);
    codec_put_uuid(b, &mirror->source_topic);
}

struct image_mirror image_mirror_get(struct reader *r)
{
    struct image_mirror mirror;
    mirror.state = (enum mirror_state)link_get_enum(r, MIRROR_STATE_COUNT);
    mirror.fault = (enum source_fault)link_get_enum(r, SOURCE_FAULT_COUNT);
    mirror.link = codec_get_uuid(r);
    mirror.source_topic = codec_get_uuid(r);
    r->bad = r->bad || mirror.state == MIRROR_NONE;
    return mirror;
}

/* ---- the set ------------------------------------------------------------- */
void link_set_put(struct link_set *set, struct image_link *link)
{
    int at = 0;
    while (at < set->n && strcmp(set->list[at].name, link->name) < 0) {
        at++;
    }
    if (at < set->n && strcmp(set->list[at].name, link->name) == 0) {
        image_link_clear(&set->list[at]);
    } else if (set->n == LIMIT_LINKS) {
        return;
    } else {
        set->list =
            mem_realloc(set->list, (size_t)(set->n + 1) * sizeof *set->list);
        memmove(&set->list[at + 1], &set->list[at],
                (size_t)(set->n - at) * sizeof *set->list);
        set->n++;
    }
    set->list[at] = *link;
    set->version++;
    memset(link, 0, sizeof *link);
}

void link_set_remove(struct link_set *set, const struct uuid *id)
{
    for (int at = 0; at < set->n; at++) {
        if (uuid_equal(&set->list[at].id, id)) {
            image_link_clear(&set->list[at]);
            set->n--;
            memmove(&set->list[at], &set->list[at + 1],
                    (size_t)(set->n - at) * sizeof *set->list);
            set->version++;
            return;
        }
    }
}

void link_set_clear(struct link_set *set)
{
    for (int i = 0; i < set->n; i++) {
        image_link_clear(&set->list[i]);
    }
    mem_free(set->list);
    set->list = NULL;
    set->n = 0;
    set->version++;
}
