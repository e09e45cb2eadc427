#include "partition/tier/rebuild/tier_scan.h"

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "partition/tier/tier_object.h"

#define CANDIDATES_MAX ((size_t)1 << 21)
/* Contains the footer of a full-size object with few aborted transactions. */
#define TAIL_BYTES 4096

static size_t count_of(const struct buffer *candidates)
{
    return candidates->size / sizeof(struct tier_candidate);
}

static struct tier_candidate *chosen(const struct tier_scan *s, size_t i)
{
    ASSERT(i < count_of(&s->chain));
    return (struct tier_candidate *)s->chain.data + i;
}

/* ---- footers ------------------------------------------------------------- */
/* The footer has the timestamps only by chunk, and not the time of the upload.
 * The page bounds that time. */
static void take_times(const struct tier_entry *page,
                       const struct tier_footer *footer, struct tier_entry *e)
{
    bool all_have_time = true;
    e->first_timestamp = e->max_timestamp = -1;
    for (uint32_t i = 0; i < footer->n_chunks; i++) {
        int64_t time = footer->chunks[i].max_timestamp;
        all_have_time = all_have_time && time >= 0;
        e->first_timestamp = e->first_timestamp < 0 ? time : e->first_timestamp;
        e->max_timestamp = time > e->max_timestamp ? time : e->max_timestamp;
    }
    e->retention_time_ms =
        all_have_time && e->max_timestamp < page->retention_time_ms
            ? e->max_timestamp
            : page->retention_time_ms;
    if (e->base.v == page->base.v) {
        e->first_timestamp = page->first_timestamp;
    }
}

static void take_footer(const struct tier_entry *page, struct tier_candidate *c,
                        const uint8_t *data, uint32_t size)
{
    struct tier_footer footer;
    struct tier_entry e = c->entry;
    e.bytes = c->size - size;
    e.footer_size = size;
    e.footer_crc = crc32c(0, data, size);
    e.end_markers = e.end.v == page->end.v ? page->end_markers : 0;
    e.restored =
        page->restored || !uuid_equal(&e.origin.topic, &page->origin.topic);
    if (tier_footer_parse(&e, data, &footer) == ERR_OK) {
        take_times(page, &footer, &e);
        tier_footer_free(&footer);
        c->entry = e;
    }
}

static void get_tail(void *arg, struct tier_task *task)
{
    const struct tier_candidate *c = chosen(arg, task->index);
    size_t length = c->size > 0 && c->size < TAIL_BYTES ? c->size : TAIL_BYTES;
    tier_entry_key(&c->entry, task->key);
    tier_task_get(task, c->size > length ? c->size - length : 0, length);
}

/* Only the lost page had the footer's checksum, so two reads must agree. */
static enum tier_task_step tail_received(void *arg, struct tier_task *task)
{
    const struct tier_scan *s = arg;
    const struct object_request *get = &task->request;
    const uint8_t *data = get->into;
    struct tier_candidate *c = chosen(s, task->index);
    if (get->status == OBJECT_MISSING || c->size < sizeof(uint32_t)) {
        return TIER_TASK_DONE;
    }
    uint64_t previous = task->note;
    task->note = (uint64_t)get->got << 32 | crc32c(0, data, get->got);
    if (get->got != get->length || task->note != previous) {
        return TIER_TASK_REPEAT;
    }
    uint32_t size = get_u32(data + get->got - sizeof size);
    if (size > c->size || !tier_object_size_is_valid(c->size - size, size)) {
        return TIER_TASK_DONE;
    }
    if (size > get->got) {
        tier_task_get(task, c->size - size, size);
        return TIER_TASK_SEND;
    }
    take_footer(&s->page, c, data + get->got - size, size);
    return TIER_TASK_DONE;
}

static void footers_read(void *arg)
{
    struct tier_scan *s = arg;
    if (tier_entry_is_page(&s->page) &&
        !tier_chain_entries(&s->page, (void *)s->chain.data,
                            count_of(&s->chain), &s->entries)) {
        tier_requests_fail(&s->requests,
                           "the objects at its offsets have another size than "
                           "those that it listed");
    }
    s->cb(s);
}

void tier_scan_footers(struct tier_scan *s)
{
    static const struct tier_task_ops ops = {get_tail, tail_received,
                                             footers_read};
    s->requests.arg = s;
    tier_requests_run(&s->requests, count_of(&s->chain), &ops);
}

/* ---- listings ------------------------------------------------------------ */
static bool is_wanted_folder(const struct tier_scan *s,
                             const struct tier_origin *folder)
{
    const struct tier_origin *own = &s->page.origin;
    bool is_source = uuid_equal(&folder->topic, &own->topic);
    for (int i = 0; i < s->n_topics; i++) {
        is_source = is_source || uuid_equal(&folder->topic, &s->topics[i]);
    }
    return is_source && folder->partition == own->partition &&
           tier_origin_equal(folder, own) != s->lists_all;
}

static void list_folder(void *arg, struct tier_task *task)
{
    const struct tier_scan *s = arg;
    tier_origin_prefix(&s->page.origin, task->key);
    if (s->lists_all) {
        task->key[0] = '\0';
    }
    tier_task_list(task, NULL);
}

static enum tier_task_step keys_received(void *arg, struct tier_task *task)
{
    struct tier_scan *s = arg;
    struct tier_candidate c;
    for (size_t i = 0; i < task->request.n_objects; i++) {
        if (!tier_candidate_parse(&task->request.objects[i], &c) ||
            !is_wanted_folder(s, &c.entry.origin)) {
            continue;
        }
        s->has_earlier = s->has_earlier || c.entry.end.v <= s->page.base.v;
        if (c.entry.base.v >= s->page.base.v &&
            c.entry.end.v <= s->page.end.v) {
            buffer_append(&s->candidates, &c, sizeof c);
        }
    }
    if (count_of(&s->candidates) > CANDIDATES_MAX) {
        tier_requests_fail(&s->requests, "it has too many objects");
    }
    if (task->request.next_page == NULL) {
        return TIER_TASK_DONE;
    }
    tier_task_list(task, task->request.next_page);
    return TIER_TASK_SEND;
}

static void choose(struct env_work *work)
{
    struct tier_scan *s = work->arg;
    tier_chain_of_page(&s->page, s->start, (void *)s->candidates.data,
                       count_of(&s->candidates), &s->chain);
}

/* The first objects may be in the folder of an earlier generation, which only
 * a listing of the whole store can find. */
static void chain_chosen(struct env_work *work)
{
    struct tier_scan *s = work->arg;
    int64_t first =
        s->chain.size > 0 ? chosen(s, 0)->entry.base.v : s->page.end.v;
    if (first > s->start.v && first > s->page.base.v && !s->has_earlier &&
        !s->lists_all && s->n_topics > 0 &&
        (s->chain.size > 0 || !s->may_have_expired)) {
        s->lists_all = true;
        tier_scan_page(s);
    } else {
        buffer_free(&s->candidates);
        tier_scan_footers(s);
    }
}

static void folder_listed(void *arg)
{
    struct tier_scan *s = arg;
    if (tier_requests_failed(&s->requests)) {
        s->cb(s);
        return;
    }
    s->work = (struct env_work){.run = choose, .done = chain_chosen, .arg = s};
    env_work_submit(s->requests.env, ENV_POOL_IO, &s->work);
}

void tier_scan_page(struct tier_scan *s)
{
    static const struct tier_task_ops ops = {list_folder, keys_received,
                                             folder_listed};
    s->requests.arg = s;
    tier_requests_run(&s->requests, 1, &ops);
}

void tier_scan_free(struct tier_scan *s)
{
    buffer_free(&s->candidates);
    buffer_free(&s->chain);
    buffer_free(&s->entries);
}
