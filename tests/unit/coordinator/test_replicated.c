/* Tests the replicated state machine, with the offset store as its state.
 * Random writers increment counters: a decision reads a key's latest value, and
 * writes the next with its own note. So each record shows what its decision
 * saw. Despite rejections, losses and waits, every value in the final log must
 * be its predecessor plus one, and every acknowledged or observed value must be
 * there. */
#include "coordinator/limits.h"
#include "coordinator/replicated/replicated_impl.h"
#include "jepsen/support/random.h"
#include "partition/partition_impl.h"
#include "tests/unit/support/coordinator_world.h"
#include "tests/unit/support/runner/test.h"

#define KEYS 4
#define COUNTS_MAX 20000
#define STEPS 4000

struct count {
    struct replicated_write write;
    bool looks; /* the operation only reads */
    bool refuses;
    int keys[2];
    int64_t seen[2];
    char was[2][16]; /* the notes stored with the values in `seen` */
    char note[16];
    int done;
    bool in_call;
    enum kafka_error error;
};
static struct count *counts[COUNTS_MAX];
static int n_counts;

static const struct committed_offset *newest(const void *state, int key)
{
    const struct classic_group *g = classic_group_find(state, txt("count"));
    const struct committed_offset *o = g == NULL ? NULL : g->offsets;
    while (o != NULL && o->partition != key) {
        o = o->hh.next;
    }
    return o;
}

static enum kafka_error count_decide(struct replicated_write *write,
                                     const void *state)
{
    struct count *c = write->arg;
    for (int i = 0; i < 2; i++) {
        const struct committed_offset *o = newest(state, c->keys[i]);
        c->seen[i] = o == NULL ? 0 : o->value.offset.v;
        set(c->was[i], sizeof c->was[i], o == NULL ? "" : o->value.metadata.p);
        struct offset_record r = {.group_id = txt("count"),
                                  .topic = txt("t"),
                                  .partition = c->keys[i],
                                  .offset = {c->seen[i] + 1},
                                  .metadata = txt(c->note)};
        if (!c->looks) {
            records_add_offset(replicated_records(write), 0, &r, false);
        }
    }
    return c->refuses ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_NONE;
}

static void count_done(struct replicated_write *write, void *state)
{
    struct count *c = write->arg;
    (void)state;
    ck_assert(!c->in_call);
    ck_assert_int_eq(c->done, 0);
    c->done++;
    c->error = write->error;
}

static void call_count(struct env *env, void *arg)
{
    struct count *c = arg;
    (void)env;
    c->in_call = true;
    replicated_write(coordinator_log(w.c), INDEX, &c->write);
    c->in_call = false;
}

static struct count *count(int a, int b, bool looks, bool refuses)
{
    struct count *c = calloc(1, sizeof *c);
    ck_assert_int_lt(n_counts, COUNTS_MAX);
    c->write = (struct replicated_write){
        .decide = count_decide, .done = count_done, .arg = c};
    c->keys[0] = a;
    c->keys[1] = b;
    c->looks = looks;
    c->refuses = refuses;
    snprintf(c->note, sizeof c->note, "%d", n_counts);
    counts[n_counts++] = c;
    sim_node_call(w.node, 0, call_count, c);
    return c;
}

/* ---- the whole log ------------------------------------------------------- */
/* notes[key][value] was written with that value. */
static char (*notes[KEYS])[16];
static int64_t top[KEYS];

static void scan_offset(void *arg, const struct offset_record *o, bool none)
{
    (void)arg;
    ck_assert(!none);
    ck_assert_int_eq(o->offset.v, top[o->partition] + 1);
    top[o->partition]++;
    keep(notes[o->partition][top[o->partition]], 16, o->metadata.p,
         o->metadata.n);
}

static void scan_group(void *arg, const struct group_record *g, bool none)
{
    (void)arg;
    (void)g;
    (void)none;
    ck_abort_msg("a group");
}

static void scan_batch(const uint8_t *batch, size_t size)
{
    struct records_reader reader = {.group = scan_group, .offset = scan_offset};
    struct batch_records records;
    struct batch_record record;
    ck_assert_int_eq(batch_records_open(&records, batch, size, 1 << 20),
                     ERR_OK);
    while (batch_records_next(&records, &record)) {
        ck_assert_int_eq(records_read(&record, &reader), ERR_OK);
    }
    batch_records_close(&records);
}

struct scan {
    struct partition_fetch fetch;
    int64_t at, end;
    bool done;
};

static void scan_fetched(struct partition_fetch *f)
{
    struct scan *s = f->arg;
    struct buffer all = {0};
    struct batch_header h;
    ck_assert_int_eq(f->error, KAFKA_NONE);
    for (int i = 0; i < f->n_iov; i++) {
        buffer_append(&all, f->iov[i].iov_base, f->iov[i].iov_len);
    }
    for (size_t at = 0; at < all.size; at += batch_size(&h)) {
        ck_assert_int_eq(batch_header_read(all.data + at, all.size - at, &h),
                         ERR_OK);
        scan_batch(all.data + at, batch_size(&h));
        s->at = batch_last_offset(&h).v + 1;
    }
    buffer_free(&all);
    partition_fetch_release(f);
    s->done = true;
}

static void call_scan(struct env *env, void *arg)
{
    struct scan *s = arg;
    (void)env;
    s->end = partition_high_watermark(w.p).v;
    s->done = s->at == s->end;
    s->fetch = (struct partition_fetch){.offset = {s->at},
                                        .max_bytes = 1 << 18,
                                        .at_least_one = true,
                                        .current_leader_epoch = -1,
                                        .last_fetched_epoch = -1,
                                        .cb = scan_fetched,
                                        .arg = s};
    if (!s->done && partition_fetch(w.p, &s->fetch)) {
        scan_fetched(&s->fetch);
    }
}

static void scan_log(void)
{
    struct scan s = {0};
    memset(top, 0, sizeof top);
    for (int k = 0; k < KEYS; k++) {
        notes[k] = calloc(2 * COUNTS_MAX, sizeof *notes[k]);
    }
    do {
        sim_node_call(w.node, 0, call_scan, &s);
        run_ms(100);
        ck_assert(s.done);
    } while (s.at < s.end);
}

static void check_count(const struct count *c)
{
    for (int i = 0; i < 2; i++) {
        int key = c->keys[i];
        int64_t wrote = c->seen[i] + (c->looks ? 0 : 1);
        if (c->keys[0] == c->keys[1] && !c->looks) {
            continue; /* both writes have the same key, and are not checked */
        }
        ck_assert_int_le(wrote, top[key]);
        ck_assert_str_eq(notes[key][wrote], c->looks ? c->was[i] : c->note);
        ck_assert_str_eq(notes[key][c->seen[i]], c->was[i]);
    }
}

/* ---- faults -------------------------------------------------------------- */
static void call_space(struct env *env, void *arg)
{
    (void)env;
    if (arg == NULL) {
        w.host->busy = true;
    } else {
        fake_give_room(w.host);
    }
}

/* Simulates a brief term of another leader, which drops uncommitted entries. */
static void call_truncate(struct env *env, void *arg)
{
    struct group *g = w.host->group;
    (void)env;
    (void)arg;
    fake_lead(w.host, false);
    if (g->last.v > g->commit.v) {
        fake_truncate(w.host, (log_index){g->commit.v + 1});
    }
    fake_lead(w.host, true);
}

static void call_settings(struct env *env, void *arg)
{
    int which = *(int *)arg;
    (void)env;
    w.p->config.min_insync_replicas = which == 1 ? 2 : 1;
    w.p->config.max_message_bytes = which == 2 ? 70 : 1 << 20;
}

static void calm(void)
{
    int none = 0;
    hold_commit(false);
    sim_node_call(w.node, 0, call_settings, &none);
    sim_node_call(w.node, 0, call_space, &none);
}

static void forget_unanswered(void)
{
    for (int i = 0; i < n_counts; i++) {
        if (!counts[i]->done) { /* the write was lost in the crash */
            counts[i]->done = 1;
            counts[i]->error = KAFKA_NOT_COORDINATOR;
        }
    }
}

/* Injects a random fault. A run has either truncations or restarts, because the
 * fake Raft group forgets its truncations at a restart. */
static void trouble(struct prng *prng, bool truncates)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_KEEP_ALL,
                                         SIM_RANDOM, SIM_TORN};
    uint64_t what = prng_below(prng, 1000);
    int which = (int)prng_below(prng, 3);
    if (what < 20) {
        sim_node_call(w.node, 0, call_space, NULL);
    } else if (what < 60) {
        sim_node_call(w.node, 0, call_space, &which);
    } else if (what < 80) {
        sim_node_call(w.node, 0, call_settings, &which);
    } else if (what < 100) {
        hold_commit(!w.host->hold_commit);
    } else if (what < 104 && truncates) {
        w.host->hold_commit = false;
        sim_node_call(w.node, 0, call_truncate, NULL);
    } else if (what < 107) {
        lose_leadership();
        run_ms(prng_below(prng, 400));
        gain_leadership();
    } else if (what < 110) {
        settle_and_evict();
    } else if (what < 112 && !truncates) {
        restart(how[prng_below(prng, 5)]);
        forget_unanswered();
    }
}

TEST_CASE("replicated", .timeout = 120);

TEST(test_replicated__decisions_are_a_chain, 0, 12)
{
    world_begin((uint64_t)_i * 131 + 7, 0);
    struct prng *prng = sim_prng(w.sim);
    int n_good = 0;
    n_counts = 0;
    for (int step = 0; step < STEPS; step++) {
        int a = (int)prng_below(prng, KEYS);
        count(a, (a + 1 + (int)prng_below(prng, KEYS - 1)) % KEYS,
              prng_chance(prng, 1, 4), prng_chance(prng, 1, 20));
        trouble(prng, _i % 2 == 0);
        if (prng_chance(prng, 1, 3)) {
            run_ms(prng_below(prng, 20));
        }
    }
    calm();
    run_ms(1000);
    scan_log();
    for (int i = 0; i < n_counts; i++) {
        ck_assert_int_eq(counts[i]->done, 1);
        if (counts[i]->error == KAFKA_NONE) {
            check_count(counts[i]);
            n_good++;
        }
        ck_assert(!counts[i]->refuses || counts[i]->error != KAFKA_NONE);
    }
    /* With too few successes, the test would prove nothing. */
    ck_assert_int_ge(n_good, STEPS / 4);
    world_end();
}

/* While the log is full, writes queue up before reading the
 * state. Each then sees the result of the previous write. */
TEST(test_replicated__no_room)
{
    int n = 3 * LIMIT_TURN_WRITES;
    world_begin(3, 0);
    n_counts = 0;
    sim_node_call(w.node, 0, call_space, NULL);
    for (int i = 0; i < n; i++) {
        count(0, 1, false, false);
    }
    run_ms(1000);
    for (int i = 0; i < n; i++) {
        ck_assert(!counts[i]->done);
    }
    sim_node_call(w.node, 0, call_space, &n);
    run_ms(1000);
    for (int i = 0; i < n; i++) {
        ck_assert_int_eq(counts[i]->done, 1);
        ck_assert_int_eq(counts[i]->error, KAFKA_NONE);
        ck_assert_int_eq(counts[i]->seen[0], i);
    }
    world_end();
}

/* ---- what compaction leaves ---------------------------------------------- */
#define RECORDS 60

struct record {
    int key; /* used to find the newest record of each key */
    struct batch_builder batch;
    const uint8_t *bytes;
    size_t size;
    bool tombstone, newest, dropped;
};

static void record_make(struct record *r, struct prng *prng, int64_t n)
{
    char group[8], topic[8];
    int g = (int)prng_below(prng, 3);
    int t = (int)prng_below(prng, 3); /* 0: the group's own record */
    snprintf(group, sizeof group, "g%d", g);
    snprintf(topic, sizeof topic, "t%d", t);
    *r =
        (struct record){.key = g * 3 + t, .tombstone = prng_chance(prng, 1, 3)};
    batch_builder_init(&r->batch, CODEC_NONE);
    if (t == 0) {
        struct group_record_member m = {.member_id = txt(topic),
                                        .instance_id = txt(NULL),
                                        .client_id = txt("c"),
                                        .client_host = txt("h"),
                                        .session_timeout_ms = 10000,
                                        .rebalance_timeout_ms = 10000};
        struct group_record v = {.group_id = txt(group),
                                 .protocol_type = txt("consumer"),
                                 .protocol = txt("range"),
                                 .leader = txt("m"),
                                 .generation = (int32_t)n,
                                 .n_members = (int)prng_below(prng, 2),
                                 .members = &m};
        records_add_group(&r->batch, 0, &v, r->tombstone);
    } else {
        struct offset_record v = {.group_id = txt(group),
                                  .topic = txt(topic),
                                  .offset = {n},
                                  .metadata = txt("")};
        records_add_offset(&r->batch, 0, &v, r->tombstone);
    }
    ck_assert_int_eq(batch_builder_finish(&r->batch, &r->bytes, &r->size),
                     ERR_OK);
}

static int by_id(const struct classic_group *a, const struct classic_group *b)
{
    return strcmp(a->id.p, b->id.p);
}

static int by_topic_name(const struct committed_offset *a,
                         const struct committed_offset *b)
{
    return strcmp(a->topic.p, b->topic.p);
}

/* The state that a coordinator loads from the log, as text. */
static void load(const struct record *log, bool compacted, char *out)
{
    struct replicated r = {.index = INDEX};
    struct group_partition *gp = coordinator_ops.begin(w.c, &r);
    for (int i = 0; i < RECORDS; i++) {
        struct batch_records records;
        struct batch_record record;
        if (compacted && log[i].dropped) {
            continue;
        }
        ck_assert_int_eq(
            batch_records_open(&records, log[i].bytes, log[i].size, 1 << 20),
            ERR_OK);
        while (batch_records_next(&records, &record)) {
            ck_assert_int_eq(coordinator_ops.replay(gp, &record, NULL), ERR_OK);
        }
        batch_records_close(&records);
    }
    coordinator_ops.live(gp);
    HASH_SORT(gp->groups, by_id);
    for (struct classic_group *g = gp->groups; g != NULL; g = g->hh.next) {
        HASH_SORT(g->offsets, by_topic_name);
    }
    dump_state(gp, out);
    coordinator_ops.end(gp);
}

/* Keeps the newest record of each key, except that a tombstone may be dropped
 * if no older record of its key remains. Older records may survive too. */
static void compact(struct record *log, struct prng *prng)
{
    for (int i = 0; i < RECORDS; i++) {
        log[i].newest = true;
        bool first = true;
        for (int k = 0; k < RECORDS; k++) {
            log[i].newest &= k <= i || log[k].key != log[i].key;
            first &= k >= i || log[k].key != log[i].key || log[k].dropped;
        }
        log[i].dropped =
            log[i].newest ? log[i].tombstone && first && prng_chance(prng, 1, 2)
                          : prng_chance(prng, 2, 3);
    }
}

static void call_compactions(struct env *env, void *arg)
{
    static char whole[DUMP_BYTES], rest[DUMP_BYTES];
    struct prng *prng = arg;
    (void)env;
    for (int round = 0; round < 300; round++) {
        struct record log[RECORDS];
        for (int i = 0; i < RECORDS; i++) {
            record_make(&log[i], prng, i + 1);
        }
        compact(log, prng);
        whole[0] = rest[0] = '\0';
        load(log, false, whole);
        load(log, true, rest);
        ck_assert_str_eq(whole, rest);
        for (int i = 0; i < RECORDS; i++) {
            batch_builder_free(&log[i].batch);
        }
    }
}

TEST(test_replicated__compaction_changes_nothing)
{
    world_begin(9, 0);
    sim_node_call(w.node, 0, call_compactions, sim_prng(w.sim));
    world_end();
}
