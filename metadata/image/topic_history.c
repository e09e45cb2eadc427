#include "metadata/image/topic_history.h"

#include <stdio.h>

#include "base/mem.h"

static void add_former(struct topic_history *h, const char *name,
                       int64_t until_ms)
{
    bool repeats = h->n_former > 0 && strcmp(h->former[0].name, name) == 0;
    if (!repeats && h->n_former < TOPIC_FORMER_NAMES_MAX) {
        struct former_name *former = &h->former[h->n_former++];
        snprintf(former->name, sizeof former->name, "%s", name);
        former->until_ms = until_ms;
    }
}

struct topic_history topic_history_next(const struct image_topic *topic,
                                        int64_t now_ms, int64_t purge_ms)
{
    const struct topic_history *old = topic->history;
    struct topic_history next = {.changed_ms = now_ms, .purge_ms = purge_ms};
    snprintf(next.first_name, sizeof next.first_name, "%s",
             topic_directory_name(topic));
    if (!topic_is_deleted(topic)) {
        add_former(&next, topic->name, now_ms);
    }
    for (int i = 0; old != NULL && i < old->n_former; i++) {
        add_former(&next, old->former[i].name, old->former[i].until_ms);
    }
    return next;
}

void topic_history_put(struct buffer *b, const struct topic_history *history)
{
    codec_put_text(b, history->first_name);
    codec_put_u64(b, (uint64_t)history->changed_ms);
    codec_put_u64(b, (uint64_t)history->purge_ms);
    codec_put_u32(b, (uint32_t)history->n_former);
    for (int i = 0; i < history->n_former; i++) {
        codec_put_text(b, history->former[i].name);
        codec_put_u64(b, (uint64_t)history->former[i].until_ms);
    }
}

/* The caller must have zeroed `out`. */
static void get_name(struct reader *r, char out[TOPIC_NAME_MAX + 1])
{
    struct text name = codec_get_text(r);
    r->bad = r->bad || !topic_name_is_valid(name.s, name.size);
    if (!r->bad) {
        memcpy(out, name.s, name.size);
    }
}

struct topic_history *topic_history_get(struct reader *r)
{
    struct topic_history *h = mem_zalloc(sizeof *h);
    get_name(r, h->first_name);
    h->changed_ms = (int64_t)codec_get_u64(r);
    h->purge_ms = (int64_t)codec_get_u64(r);
    h->n_former = (int)codec_get_count(r, 11, TOPIC_FORMER_NAMES_MAX);
    for (int i = 0; i < h->n_former; i++) {
        get_name(r, h->former[i].name);
        h->former[i].until_ms = (int64_t)codec_get_u64(r);
    }
    return h;
}
