#include "partition/share/share_table.h"

#include <utlist.h>

#include "base/codec/fields.h"
#include "base/mem.h"
#include "partition/limits.h"

#define RANGE_BYTES 26
#define PACKED UINT32_MAX
#define LOAD_RANGES 1024 /* ranges unpacked at a time */

/* ---- states -------------------------------------------------------------- */
bool share_id_is_valid(struct wire_str group)
{
    return group.n > 0 && group.n <= LIMIT_SHARE_GROUP_ID;
}

struct share_state *share_table_find(const struct share_table *table,
                                     struct wire_str group)
{
    struct share_state *s = table->states;
    while (s != NULL && !wire_str_equal(s->group, group)) {
        s = s->next;
    }
    return s;
}

uint64_t share_table_range_count(const struct share_table *table)
{
    uint64_t n = 0;
    for (const struct share_state *s = table->states; s != NULL; s = s->next) {
        n += s->map.n;
    }
    return n;
}

static struct share_state *state_add(struct share_table *table,
                                     struct wire_str group)
{
    struct share_state *s = mem_zalloc(sizeof *s + (size_t)group.n);
    memcpy(s->name, group.p, (size_t)group.n);
    s->group = (struct wire_str){s->name, group.n};
    DL_APPEND(table->states, s);
    return s;
}

static void state_remove(struct share_table *table, struct share_state *s)
{
    DL_DELETE(table->states, s);
    share_map_free(&s->map);
    mem_free(s);
    table->n_removed++;
}

void share_table_clear(struct share_table *table)
{
    while (table->states != NULL) {
        state_remove(table, table->states);
    }
}

void share_table_move(struct share_table *to, struct share_table *from)
{
    share_table_clear(to);
    to->states = from->states;
    from->states = NULL;
}

/* Returns the oldest of the deleted states, or of the live states, if there are
 * LIMIT_SHARE_GROUPS of that kind. Otherwise returns NULL. */
static struct share_state *oldest_if_full(const struct share_table *table,
                                          bool deleted)
{
    struct share_state *oldest = NULL;
    int n = 0;
    for (struct share_state *s = table->states; s != NULL; s = s->next) {
        if (s->deleted == deleted && n++ == 0) {
            oldest = s;
        }
    }
    return n >= LIMIT_SHARE_GROUPS ? oldest : NULL;
}

bool share_table_admits(const struct share_table *table, struct wire_str group)
{
    const struct share_state *s = share_table_find(table, group);
    return (s != NULL && !s->deleted) || oldest_if_full(table, false) == NULL;
}

/* ---- applying ------------------------------------------------------------ */
static void set_start(struct share_state *s, int64_t offset)
{
    if (s->map.n == 0 && offset >= 0) {
        struct share_range tail = {.first = offset, .last = SHARE_TAIL_LAST};
        share_map_append(&s->map, &(struct share_ranges){.at = &tail, .n = 1});
    }
}

static void apply_epoch(struct share_table *table, struct share_state *old,
                        const struct share_entry *e)
{
    bool exists = old != NULL && !old->deleted;
    bool deletes = e->kind == SHARE_ENTRY_DELETE;
    if (old != NULL && e->epoch <= old->epoch) {
        return;
    }
    if (exists && e->kind == SHARE_ENTRY_INITIALIZE) {
        old->epoch = e->epoch;
        return;
    }
    if (!deletes && !share_table_admits(table, e->group)) {
        return;
    }
    if (old != NULL) {
        state_remove(table, old);
    }
    struct share_state *evicted = deletes ? oldest_if_full(table, true) : NULL;
    if (evicted != NULL) {
        state_remove(table, evicted);
    }
    struct share_state *s = state_add(table, e->group);
    s->epoch = s->generation = e->epoch;
    s->deleted = deletes;
    set_start(s, deletes ? -1 : e->start_offset);
}

static void count_change(struct share_totals *t, const struct share_range *c)
{
    uint64_t n = (uint64_t)share_range_size(c);
    switch (c->state) {
        case DELIVERY_AVAILABLE:
        case DELIVERY_WAITING:
            t->redeliveries += c->count > 0 ? n : 0;
            break;
        case DELIVERY_ACCEPTED:
            t->accepted += n;
            break;
        case DELIVERY_DISCARDED:
            t->discarded += n;
            break;
        case DELIVERY_DEAD_LETTERED:
            t->dead_letters += n;
            break;
        case DELIVERY_EXPIRED:
            t->expired += n;
            break;
        default:
            break;
    }
}

static void apply(struct share_table *table, const struct share_entry *e)
{
    struct share_state *s = share_table_find(table, e->group);
    if (e->kind < SHARE_ENTRY_START) {
        apply_epoch(table, s, e);
        return;
    }
    if (table->recreates_groups &&
        (s == NULL || (!s->deleted && s->map.n == 0)) &&
        share_table_admits(table, e->group)) {
        s = s != NULL ? s : state_add(table, e->group);
        s->generation = e->epoch;
        s->epoch = s->epoch > e->epoch ? s->epoch : e->epoch;
        set_start(s, e->kind == SHARE_ENTRY_START ? e->start_offset : 0);
    }
    if (s == NULL || s->deleted || s->generation != e->epoch) {
        return;
    }
    if (e->kind == SHARE_ENTRY_START) {
        set_start(s, e->start_offset);
    } else if (e->kind == SHARE_ENTRY_INVALID_TIMES) {
        s->totals.invalid_times += (uint64_t)e->start_offset;
    } else if (s->map.n > 0) {
        share_map_apply(&s->map, &e->changes);
        for (uint32_t i = 0; i < e->changes.n; i++) {
            count_change(&s->totals, &e->changes.at[i]);
        }
    }
}

/* ---- formats ------------------------------------------------------------- */
static void put_range(struct buffer *b, const struct share_range *r)
{
    uint8_t *to = buffer_reserve(b, RANGE_BYTES);
    put_i64(to, r->first);
    put_i64(to + 8, r->last);
    put_i64(to + 16, r->until_ms);
    to[24] = r->state;
    to[25] = r->count;
    buffer_added(b, RANGE_BYTES);
}

static void put_map(struct buffer *b, const struct share_state *s)
{
    if (s->totals.invalid_times > 0 ||
        share_map_summary(&s->map, 0, SHARE_TAIL_LAST).scheduled > 0) {
        codec_put_u32(b, PACKED);
        codec_put_u64(b, s->totals.invalid_times);
        codec_put_u32(b, s->map.n);
        share_map_pack(&s->map, b);
        return;
    }
    codec_put_u32(b, s->map.n);
    for (struct share_cursor c = {.map = &s->map}; share_cursor_next(&c);) {
        put_range(b, &c.range);
    }
}

static bool is_storable(const struct share_range *r, bool is_tail)
{
    if (r->first < 0 || r->first > r->last || r->until_ms < 0 ||
        r->owner != 0 || r->delayed) {
        return false;
    }
    if (is_tail) {
        return r->last == SHARE_TAIL_LAST && r->state == DELIVERY_AVAILABLE;
    }
    return r->last <= SHARE_OFFSET_MAX && r->state != DELIVERY_ACQUIRED &&
           r->state <= DELIVERY_EXPIRED;
}

static struct share_range get_range(struct reader *in)
{
    struct share_range r = {.first = (int64_t)codec_get_u64(in)};
    r.last = (int64_t)codec_get_u64(in);
    r.until_ms = (int64_t)codec_get_u64(in);
    r.state = codec_get_u8(in);
    r.count = codec_get_u8(in);
    return r;
}

static void get_changes(struct reader *in, struct share_ranges *out)
{
    for (uint32_t n = codec_get_count(in, RANGE_BYTES, LIMIT_SHARE_CHANGES);
         n > 0; n--) {
        struct share_range r = get_range(in);
        if (!is_storable(&r, false)) {
            in->bad = true;
            return;
        }
        share_ranges_push(out, r);
    }
}

static void get_map(struct reader *in, struct share_state *s)
{
    struct share_ranges list = {0};
    uint32_t n = codec_get_u32(in);
    bool packed = n == PACKED;
    if (packed) {
        s->totals.invalid_times = codec_get_u64(in);
        n = codec_get_u32(in);
    }
    for (int64_t previous = -1; n > 0; n--) {
        struct share_range r =
            packed ? share_range_unpack(in, previous) : get_range(in);
        if (!codec_ok(in) || !is_storable(&r, n == 1) || r.first <= previous ||
            share_range_is_finished(&r)) {
            in->bad = true;
            break;
        }
        previous = r.last;
        share_ranges_push(&list, r);
        if (n == 1 || list.n == LOAD_RANGES) {
            share_map_append(&s->map, &list);
            share_ranges_free(&list);
        }
    }
    share_ranges_free(&list);
}

static struct wire_str get_group(struct reader *in)
{
    uint32_t size;
    const uint8_t *name = codec_get_blob(in, &size);
    struct wire_str group = {(const char *)name, (int32_t)size};
    in->bad |= !share_id_is_valid(group);
    return group;
}

void share_entry_encode(const struct share_entry *entry, struct buffer *out)
{
    ASSERT(share_id_is_valid(entry->group));
    codec_put_u8(out, (uint8_t)entry->kind);
    codec_put_blob(out, entry->group.p, (uint32_t)entry->group.n);
    codec_put_u64(out, (uint64_t)entry->epoch);
    codec_put_u64(out, (uint64_t)entry->start_offset);
    codec_put_u32(out, entry->changes.n);
    for (uint32_t i = 0; i < entry->changes.n; i++) {
        put_range(out, &entry->changes.at[i]);
    }
}

bool share_table_apply(struct share_table *table, const uint8_t *data,
                       size_t size)
{
    struct reader in = codec_reader(data, size);
    struct share_entry e = {.kind = (enum share_entry_kind)codec_get_u8(&in)};
    e.group = get_group(&in);
    e.epoch = (int64_t)codec_get_u64(&in);
    e.start_offset = (int64_t)codec_get_u64(&in);
    get_changes(&in, &e.changes);
    bool valid = codec_done(&in) && e.kind >= SHARE_ENTRY_INITIALIZE &&
                 e.kind <= SHARE_ENTRY_INVALID_TIMES &&
                 e.start_offset <= SHARE_OFFSET_MAX;
    if (valid) {
        apply(table, &e);
    }
    share_ranges_free(&e.changes);
    return valid;
}

void share_table_save(const struct share_table *table, struct buffer *out)
{
    const struct share_state *s;
    uint32_t n;
    DL_COUNT(table->states, s, n);
    codec_put_u32(out, n);
    for (s = table->states; s != NULL; s = s->next) {
        codec_put_blob(out, s->group.p, (uint32_t)s->group.n);
        codec_put_u64(out, (uint64_t)s->epoch);
        codec_put_u64(out, (uint64_t)s->generation);
        codec_put_bool(out, s->deleted);
        codec_put_u64(out, s->totals.accepted);
        codec_put_u64(out, s->totals.redeliveries);
        codec_put_u64(out, s->totals.dead_letters);
        codec_put_u64(out, s->totals.discarded);
        codec_put_u64(out, s->totals.expired);
        put_map(out, s);
    }
}

static void load_state(struct share_table *table, struct reader *in)
{
    struct wire_str group = get_group(in);
    if (!codec_ok(in) || share_table_find(table, group) != NULL) {
        in->bad = true;
        return;
    }
    struct share_state *s = state_add(table, group);
    s->epoch = (int64_t)codec_get_u64(in);
    s->generation = (int64_t)codec_get_u64(in);
    s->deleted = codec_get_bool(in);
    s->totals.accepted = codec_get_u64(in);
    s->totals.redeliveries = codec_get_u64(in);
    s->totals.dead_letters = codec_get_u64(in);
    s->totals.discarded = codec_get_u64(in);
    s->totals.expired = codec_get_u64(in);
    get_map(in, s);
}

enum err share_table_load(struct share_table *table, const uint8_t *data,
                          size_t size)
{
    ASSERT(table->states == NULL);
    struct reader in = codec_reader(data, size);
    uint32_t n = codec_get_count(&in, 1, 2 * LIMIT_SHARE_GROUPS);
    for (; n > 0 && codec_ok(&in); n--) {
        load_state(table, &in);
    }
    if (!codec_done(&in)) {
        share_table_clear(table);
        return ERR_CORRUPT;
    }
    return ERR_OK;
}
