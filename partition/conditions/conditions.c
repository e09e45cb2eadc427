#include "partition/conditions/conditions.h"

#include "base/assert.h"
#include "base/mem.h"
#include "partition/record/condition.h"
#include "partition/conditions/history_scan.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

#define READ_AGAIN \
    ". Read the partition again, and use the offset that you reach"

static const char other_end[] = CONDITION_FAILED
    ": the partition does not end at the offset "
    "in " CONDITION_IF_END READ_AGAIN;
static const char changed[] = CONDITION_FAILED
    ": the key has a record at or after the offset "
    "in " CONDITION_IF_UNCHANGED READ_AGAIN;
static const char changed_in_batch[] = CONDITION_FAILED
    ": an earlier record of the same batch has the same key. "
    "Send one record of a key at a time";
static const char beyond_end[] =
    CONDITION_FAILED ": the offset in " CONDITION_IF_UNCHANGED
                     " is beyond the end of the partition" READ_AGAIN;
static const char too_old[] = CONDITION_FAILED
    ": the offset in " CONDITION_IF_UNCHANGED " is too old to check" READ_AGAIN;

struct leader_history {
    struct partition_link link; /* in shard->conditions.histories */
    struct partition *partition;
    struct key_history keys;
    struct history_scan scan;
    raft_term_t term;
    size_t held_bytes;
};

/* ---- histories and their memory ------------------------------------------ */
static size_t shard_bytes_max(const struct partition_shard *shard)
{
    return shard->options.read_bytes_max / 4;
}

static void hold_bytes(struct leader_history *h, size_t bytes)
{
    struct partition_shard *shard = h->partition->shard;
    ASSERT(shard->conditions.bytes >= h->held_bytes);
    shard->conditions.bytes = shard->conditions.bytes - h->held_bytes + bytes;
    fetch_hold(shard, &h->held_bytes, bytes);
}

static void forget(struct partition *p)
{
    struct leader_history *h = p->conditions.history;
    ASSERT(!p->conditions.is_scanning);
    if (h != NULL) {
        p->conditions.history = NULL;
        link_remove(&h->link);
        hold_bytes(h, 0);
        key_history_free(&h->keys);
        mem_free(h);
    }
}

/* Counts the history's memory, and frees other histories if it is too much.
 * These partitions then read back only a little, or they would push each other
 * out with ever new scans. */
static void note_use(struct leader_history *h)
{
    struct partition_shard *shard = h->partition->shard;
    struct partition_link *all = &shard->conditions.histories;
    link_remove(&h->link);
    link_add(all, &h->link);
    hold_bytes(h, key_history_bytes(&h->keys));
    for (struct partition_link *l = all->next, *next;
         l != &h->link && shard->conditions.bytes > shard_bytes_max(shard);
         l = next) {
        struct partition *p =
            LINK_OF(struct leader_history, link, l)->partition;
        next = l->next;
        if (!p->conditions.is_scanning) {
            p->conditions.scan_min = p->log.end.v - LIMIT_CONDITION_SHORT_SCAN;
            forget(p);
        }
    }
}

static bool is_current(const struct partition *p,
                       const struct leader_history *h)
{
    struct group_role role = partition_role(p);
    return role.is_leader && role.term.v == h->term.v;
}

/* The history, if it has every record below `end`. It lacks those that a
 * cluster link has copied. */
static struct leader_history *history_up_to(struct partition *p, int64_t end)
{
    const struct leader_history *h = p->conditions.history;
    if (h != NULL && (h->keys.end != end || !is_current(p, h))) {
        forget(p);
    }
    return p->conditions.history;
}

static struct leader_history *history_of(struct partition *p)
{
    struct leader_history *h = history_up_to(p, p->log.end.v);
    if (h == NULL) {
        size_t map_bytes = shard_bytes_max(p->shard) / 4;
        h = p->conditions.history = mem_zalloc(sizeof *h);
        h->partition = p;
        h->term = partition_role(p).term;
        key_history_init(&h->keys, p->log.end.v,
                         map_bytes < LIMIT_CONDITION_MAP_BYTES
                             ? map_bytes
                             : LIMIT_CONDITION_MAP_BYTES);
        note_use(h);
    }
    return h;
}

void conditions_appended(struct partition *p,
                         const struct partition_produce *req)
{
    const struct record_condition *records = req->verdict.conditions;
    if (records == NULL && req->ends == NULL) {
        forget(p); /* validation has not collected the keys */
    }
    struct leader_history *h = history_up_to(p, req->base_offset.v);
    if (h == NULL) {
        return;
    }
    for (int32_t i = 0; h->keys.end < p->log.end.v; i++) {
        key_history_append(&h->keys, records != NULL ? records[i].key : 0);
    }
    note_use(h);
}

void conditions_turn(struct partition *p)
{
    struct partition_conditions *c = &p->conditions;
    if (c->history != NULL && !c->is_scanning &&
        (!is_current(p, c->history) ||
         p->config.conditions == CONDITIONS_OFF)) {
        c->scan_min = 0;
        forget(p);
    }
}

/* ---- reading older keys -------------------------------------------------- */
static void on_scanned(struct history_scan *scan)
{
    struct partition *p = scan->partition;
    struct leader_history *h = p->conditions.history;
    ASSERT(p->conditions.is_scanning && scan == &h->scan);
    p->conditions.is_scanning = false;
    /* Later scans may take half of what this one could read. So they end too,
     * however often a writer repeats its old offset. */
    if (scan->result == SCAN_FAILED) {
        p->conditions.scan_min = h->keys.floor - (scan->next - scan->from) / 2;
    }
    note_use(h);
    produce_unblock(p);
    partition_turn_later(p);
}

/* Where a scan for this condition begins; -1 if none can help. The offset
 * before it is often the key's last record, which decides despite gaps. */
static int64_t scan_start(const struct partition *p,
                          const struct key_history *keys, int64_t since)
{
    int64_t from = since > p->log.start.v ? since - 1 : since;
    return from < keys->floor && from >= p->log.start.v &&
                   from >= p->conditions.scan_min && !keys->is_full
               ? from
               : -1;
}

static void scan_from(struct partition *p, int64_t from)
{
    struct leader_history *h = p->conditions.history;
    h->scan = (struct history_scan){.partition = p,
                                    .history = &h->keys,
                                    .secret = p->shard->conditions.secret,
                                    .from = from,
                                    .cb = on_scanned};
    p->conditions.is_scanning = true;
    history_scan_begin(&h->scan);
}

/* ---- deciding ------------------------------------------------------------ */
struct condition_rules conditions_rules(struct partition *p,
                                        const struct partition_produce *req)
{
    uint64_t *secret = p->shard->conditions.secret;
    if (p->config.conditions != CONDITIONS_OFF && secret[0] == 0) {
        secret[0] = env_random(p->env) | 1;
        secret[1] = env_random(p->env);
    }
    return (struct condition_rules){.mode = p->config.conditions,
                                    .secret = {secret[0], secret[1]},
                                    .partition = p->id.partition,
                                    .n_partitions = req->n_partitions,
                                    .acks_all = req->acks == -1};
}

/* Checks a key against the log, and lowers *scan if a scan must decide. */
static const char *check_log(struct partition *p,
                             const struct record_condition *c, int64_t *scan)
{
    const struct key_history *keys = &history_of(p)->keys;
    enum key_state state = key_history_since(keys, c->key, c->if_unchanged);
    if (state != KEY_IS_UNKNOWN) {
        return state == KEY_IS_CHANGED ? changed : NULL;
    }
    int64_t from = scan_start(p, keys, c->if_unchanged);
    if (from < 0) {
        return too_old;
    }
    *scan = from < *scan ? from : *scan;
    return NULL;
}

/* `batch` has the batch's earlier records, and ends at this one's offset. */
static const char *check_record(struct partition *p,
                                const struct key_history *batch,
                                const struct record_condition *c, int64_t *scan)
{
    if (c->if_unchanged < 0) {
        return c->if_end < 0 || c->if_end == batch->end ? NULL : other_end;
    }
    if (c->if_unchanged > batch->end) {
        return beyond_end;
    }
    if (key_history_since(batch, c->key, c->if_unchanged) == KEY_IS_CHANGED) {
        return changed_in_batch;
    }
    return check_log(p, c, scan);
}

bool conditions_check(struct partition *p, const struct partition_produce *req,
                      struct conflict *out)
{
    const struct record_condition *records = req->verdict.conditions;
    int32_t n = req->verdict.header.record_count;
    int64_t scan = INT64_MAX;
    struct key_history batch;
    ASSERT(!p->conditions.is_scanning);
    *out = (struct conflict){0};
    if (!req->verdict.has_conditions) {
        return true;
    }
    key_history_init(&batch, p->log.end.v, offset_map_bytes_for((uint64_t)n));
    for (int32_t i = 0; i < n && out->message == NULL; i++) {
        *out =
            (struct conflict){check_record(p, &batch, &records[i], &scan), i};
        key_history_append(&batch, records[i].key);
    }
    ASSERT(!batch.is_full);
    key_history_free(&batch);
    if (out->message != NULL || scan == INT64_MAX) {
        return true;
    }
    scan_from(p, scan);
    return false;
}
