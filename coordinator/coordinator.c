/* The state machine of __consumer_offsets: its groups, and what a record of the
 * log does to them. */
#include "base/assert.h"
#include "base/log/log.h"
#include "coordinator/consumer/consumer.h"
#include "coordinator/limits.h"
#include "coordinator/share/share_jobs.h"

#define SWEEP_MS 600000

void bytes_set(struct bytes *b, const void *p, int32_t n)
{
    char *copy = NULL;
    ASSERT(n <= 0 || p != NULL);
    if (n >= 0) {
        copy = mem_alloc((size_t)n + 1);
        if (n > 0) {
            memcpy(copy, p, (size_t)n);
        }
        copy[n] = '\0';
    }
    mem_free(b->p);
    b->p = copy;
    b->n = n < 0 ? -1 : n;
}

void bytes_free(struct bytes *b)
{
    mem_free(b->p);
    b->p = NULL;
    b->n = -1;
}

bool text_equal(struct wire_str a, struct wire_str b)
{
    return a.n == b.n && (a.n <= 0 || memcmp(a.p, b.p, (size_t)a.n) == 0);
}

int text_compare(const void *a, const void *b)
{
    const struct wire_str *x = a, *y = b;
    int32_t n = x->n < y->n ? x->n : y->n;
    int order = n > 0 ? memcmp(x->p, y->p, (size_t)n) : 0;
    return order != 0 ? order : (x->n > y->n) - (x->n < y->n);
}

bool bytes_is(const struct bytes *b, struct wire_str t)
{
    return text_equal(bytes_text(b), t);
}

/* ---- answers ------------------------------------------------------------- */
void answer_now(struct answer *a)
{
    a->fire(a);
    arena_free(&a->arena);
    mem_free(a);
}

static void answer_fire(struct env_deferred *d)
{
    answer_now(d->arg);
}

struct answer *answer_new(struct coordinator *c, void *req,
                          void (*fire)(struct answer *a))
{
    (void)c;
    struct answer *a = mem_zalloc(sizeof *a);
    arena_init(&a->arena, 0);
    a->deferred = (struct env_deferred){.cb = answer_fire, .arg = a};
    a->fire = fire;
    a->req = req;
    return a;
}

struct wire_str answer_text(struct answer *a, struct wire_str t)
{
    if (t.n > 0) {
        t.p = arena_copy(&a->arena, t.p, (size_t)t.n);
    }
    return t;
}

struct wire_bytes answer_blob(struct answer *a, struct wire_bytes b)
{
    if (b.n > 0) {
        b.p = arena_copy(&a->arena, b.p, (size_t)b.n);
    }
    return b;
}

void answer_send(struct coordinator *c, struct answer *a)
{
    env_defer(c->options.env, &a->deferred);
}

/* ---- groups -------------------------------------------------------------- */
struct classic_group *classic_group_find(const struct group_partition *gp,
                                         struct wire_str id)
{
    struct classic_group *g = NULL;
    if (id.n >= 0) { /* offsets may be kept for the empty name */
        HASH_FIND(hh, gp->groups, id.n == 0 ? "" : id.p, (size_t)id.n, g);
    }
    return g;
}

struct classic_group *classic_group_make(struct group_partition *gp,
                                         struct wire_str id)
{
    ASSERT(id.n >= 0);
    struct classic_group *g = classic_group_find(gp, id);
    if (g != NULL) {
        return g;
    }
    g = mem_zalloc(sizeof *g);
    g->owner = gp;
    bytes_set(&g->id, id.p, id.n);
    bytes_set(&g->protocol_type, "", 0);
    bytes_set(&g->protocol, NULL, -1);
    bytes_set(&g->leader, NULL, -1);
    g->state = GROUP_EMPTY;
    classic_group_timer_init(g);
    g->state_since_ms = env_wall_ms(gp->c->options.env);
    HASH_ADD_KEYPTR(hh, gp->groups, g->id.p, (size_t)g->id.n, g);
    return g;
}

bool group_is_empty(const struct classic_group *g)
{
    return g->state == GROUP_EMPTY &&
           (g->consumer == NULL || g->consumer->members == NULL) &&
           (g->roster == NULL || g->roster->members == NULL);
}

void classic_group_free(struct classic_group *g)
{
    if (g->consumer != NULL) {
        consumer_group_free(g->consumer);
    }
    if (g->roster != NULL) {
        roster_free(g->roster);
    }
    ASSERT(g->record.p == NULL || !g->owner->live);
    classic_group_drop(g, KAFKA_NOT_COORDINATOR);
    offsets_free(g);
    if (g->owner->expire_next == g) {
        g->owner->expire_next = g->hh.next;
    }
    HASH_DEL(g->owner->groups, g);
    bytes_free(&g->id);
    bytes_free(&g->protocol_type);
    bytes_free(&g->protocol);
    bytes_free(&g->leader);
    bytes_free(&g->record);
    mem_free(g);
}

enum kafka_error partition_live(struct coordinator *c, int32_t index,
                                struct group_partition **out)
{
    void *state = NULL;
    enum kafka_error e = replicated_state(c->log, index, &state);
    *out = state;
    return e;
}

/* ---- replaying ----------------------------------------------------------- */
struct replaying {
    struct group_partition *gp;
    const struct batch_record *record;
    void **before;
};

/* While the log is loaded only the newest record counts: it is read at the end.
 * Once live the group itself knows more than its record, unless it had the
 * newer protocol until this record. */
static void replay_group(void *arg, const struct group_record *r,
                         bool tombstone)
{
    struct replaying *now = arg;
    struct group_partition *gp = now->gp;
    struct classic_group *g = tombstone || gp->live
                                  ? classic_group_find(gp, r->group_id)
                                  : classic_group_make(gp, r->group_id);
    if (g == NULL) {
        return;
    }
    g->log = tombstone ? GROUP_LOG_TOMBSTONE : GROUP_LOG_RECORD;
    if (!gp->live) {
        bytes_set(&g->record, now->record->value, now->record->value_size);
    } else if (!tombstone && r->n_members > 0 && classic_members_handles(g)) {
        classic_group_restore(g, r);
        classic_group_come_back(g);
    }
}

static void replay_offset(void *arg, const struct offset_record *o,
                          bool tombstone)
{
    struct replaying *now = arg;
    offset_replay(now->gp, o, tombstone, now->before);
}

static enum err replay(void *state, const struct batch_record *record,
                       void **before)
{
    struct replaying now = {state, record, before};
    enum err e = consumer_replay(state, record);
    if (e == ERR_NOT_FOUND) {
        e = roster_replay(state, record);
    }
    if (e != ERR_NOT_FOUND) {
        return e;
    }
    struct records_reader reader = {
        .arg = &now, .group = replay_group, .offset = replay_offset};
    return records_read(record, &reader);
}

/* ---- going live ---------------------------------------------------------- */
static void restore(struct classic_group *g)
{
    ASSERT(g->record.p != NULL && g->members == NULL);
    struct arena a;
    struct group_record r = {0};
    struct wire_bytes value = bytes_blob(&g->record);
    arena_init(&a, LIMIT_REQUEST_DECODED);
    /* It was read when it was replayed. */
    ASSERT(records_read_group(&a, value.p, (size_t)value.n, &r) == ERR_OK);
    classic_group_restore(g, &r);
    arena_free(&a);
    bytes_free(&g->record);
    for (struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        group_member_touch(m); /* a whole session from now */
    }
    if (g->members != NULL && g->leader.p == NULL) {
        classic_group_come_back(g);
    }
}

static void live(void *state)
{
    struct group_partition *gp = state;
    ASSERT(!gp->live);
    struct classic_group *g = NULL;
    struct classic_group *next = NULL;
    gp->live = true;
    HASH_ITER(hh, gp->groups, g, next)
    {
        if (g->consumer != NULL) {
            bytes_free(&g->record); /* whoever wrote it: it counts no more */
            consumer_live(g->consumer);
            migrate_down(g); /* who led before may have lost that write */
        } else if (g->roster != NULL) {
            bytes_free(&g->record);
            roster_live(g->roster);
        } else if (g->log == GROUP_LOG_RECORD) {
            restore(g);
        } else if (g->offsets == NULL) {
            classic_group_free(g); /* nothing is left of it */
        }
    }
    offset_moves_schedule(gp);
    if (gp->groups != NULL) {
        log_info("coordinator",
                 "loaded the consumer groups of " OFFSETS_TOPIC
                 " partition %d groups=%u",
                 (int)gp->index, HASH_COUNT(gp->groups));
    }
}

static void *begin(void *arg, struct replicated *log)
{
    struct group_partition *gp = mem_zalloc(sizeof *gp);
    gp->c = arg;
    gp->log = log;
    gp->index = replicated_index(log);
    offset_moves_init(gp);
    return gp;
}

static void end(void *state)
{
    struct group_partition *gp = state;
    share_jobs_abandon(gp);
    offset_moves_free(gp);
    offsets_expiry_cancel(gp);
    while (gp->groups != NULL) {
        classic_group_free(gp->groups);
    }
    mem_free(gp);
}

static void check(const void *state)
{
    group_partition_check(state);
}

const struct replicated_ops coordinator_ops = {
    .begin = begin,
    .replay = replay,
    .forget = offset_value_free,
    .live = live,
    .end = end,
    .check = check,
};

/* ---- the whole ----------------------------------------------------------- */
static void sweep_one(void *arg, void *state)
{
    (void)arg;
    offsets_expire(state);
}

static void sweep(struct env_timer *timer)
{
    struct coordinator *c = timer->arg;
    (void)replicated_each(c->log, sweep_one, NULL);
    env_timer_start(&c->sweep, c->options.offsets_check_ms);
}

struct coordinator *coordinator_new(const struct coordinator_options *options)
{
    struct coordinator *c = mem_zalloc(sizeof *c);
    c->options = *options;
    if (c->options.offsets_check_ms == 0) {
        c->options.offsets_check_ms = SWEEP_MS;
    }
    c->log =
        replicated_topic_new(options->env, OFFSETS_TOPIC, &coordinator_ops, c);
    c->patterns = pattern_cache_new(options->env, options->image);
    env_timer_init(options->env, &c->sweep, sweep, c);
    env_timer_init(options->env, &c->expiry_step, offsets_expiry_step, c);
    env_timer_init(options->env, &c->forget_deleted, offsets_forget_deleted, c);
    env_timer_start(&c->sweep, c->options.offsets_check_ms);
    return c;
}

struct replicated_topic *coordinator_log(struct coordinator *c)
{
    return c->log;
}

void coordinator_stop(struct coordinator *c)
{
    env_timer_stop(&c->sweep);
    offsets_forget_stop(c);
    replicated_topic_stop(c->log);
}

void coordinator_free(struct coordinator *c)
{
    coordinator_stop(c);
    replicated_topic_free(c->log);
    pattern_cache_free(c->patterns);
    mem_free(c);
}

/* UTF-16 units of the UTF-8 text, as Java hashes them. */
int32_t coordinator_partition_of(struct wire_str key, int32_t n_partitions)
{
    ASSERT(n_partitions > 0);
    uint32_t h = 0;
    for (int32_t i = 0; i < key.n;) {
        uint32_t b = (uint8_t)key.p[i];
        int more = b >= 0xf0 ? 3 : b >= 0xe0 ? 2 : b >= 0xc0 ? 1 : 0;
        uint32_t code = more == 3   ? b & 0x07
                        : more == 2 ? b & 0x0f
                        : more == 1 ? b & 0x1f
                                    : b;
        i++;
        for (; more > 0 && i < key.n; more--, i++) {
            code = (code << 6) | ((uint8_t)key.p[i] & 0x3fu);
        }
        if (code >= 0x10000) {
            code -= 0x10000;
            h = 31 * h + (0xd800 + (code >> 10));
            code = 0xdc00 + (code & 0x3ff);
        }
        h = 31 * h + code;
    }
    return (int32_t)((h & 0x7fffffff) % (uint32_t)n_partitions);
}

struct listing {
    void (*each)(void *arg, const struct coordinator_group_view *view);
    void *arg;
};

static size_t list_partition(void *arg, void *state)
{
    struct listing *l = arg;
    struct group_partition *gp = state;
    for (struct classic_group *g = gp->groups; g != NULL; g = g->hh.next) {
        bool newer = g->consumer != NULL;
        const char *name =
            newer ? consumer_state(g->consumer) : classic_group_state(g);
        struct coordinator_group_view v = {
            .group_id = bytes_text(&g->id),
            .state = {.p = name, .n = (int32_t)strlen(name)},
            .protocol_type =
                newer ? TEXT("consumer") : bytes_text(&g->protocol_type),
            .type = newer ? TEXT("consumer") : TEXT("classic"),
        };
        if (roster_of(g) != NULL) {
            v.state = wire_str_of(roster_state(g->roster));
            v.type = v.protocol_type = wire_str_of(g->roster->type->name);
        }
        l->each(l->arg, &v);
    }
    gp->c->n_listed += HASH_COUNT(gp->groups);
    return HASH_COUNT(gp->groups);
}

void coordinator_confirm(struct coordinator *c, int32_t index,
                         struct replicated_read *read)
{
    ASSERT(read->confirmation != NULL);
    replicated_read(c->log, index, read);
}

enum kafka_error coordinator_list(
    struct coordinator *c, int32_t *cursor,
    void (*each)(void *arg, const struct coordinator_group_view *view),
    void *arg)
{
    struct listing l = {each, arg};
    return replicated_each_piece(c->log, cursor, list_partition, &l);
}
