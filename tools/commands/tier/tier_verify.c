/* flotilla tier verify: the leaders read and check all tiered objects. */
#include "base/mem.h"
#include "schema/verify_tier.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/commands/backup/brokers.h"
#include "tools/commands/backup/manifest.h"
#include "tools/commands/tier/tier_inspect.h"

/* The leader reads these in parallel, through the cache of its consumers. */
#define PARTITIONS_PER_REQUEST 64
#define PARTITIONS_BEFORE_0_5 16

const char tier_verify_more[] =
    "The partitions' leaders download every object and check its checksums,\n"
    "so this command needs no access to the store. Lists the objects that\n"
    "are missing, corrupt or unreadable, and exits with 1 if there are any.\n";

struct cursor {
    struct leader_item item;
    struct verify_tier_request_partition next;
    json_t *topic;   /* the row with the topic's totals */
    int64_t reached; /* for the progress */
};

/* One leader's request in a round. */
struct leader_call {
    struct leader_item *items[PARTITIONS_PER_REQUEST];
    struct leader_batch batch;
    struct verify_tier_request_topic topics[PARTITIONS_PER_REQUEST];
    struct verify_tier_request in;
    struct verify_tier_response out;
    struct client_pending *pending;
    struct leader_call *next;
};

struct verification {
    struct brokers brokers;
    json_t *topics, *faults, *unreadable;
    struct arena arena;
    struct leader_item **items;
    size_t n_items, n_pending;
    int per_request;
    /* The requests in flight, and the partitions of their leaders. */
    struct leader_call *calls;
    size_t n_in_round;
    int64_t bytes, offsets; /* that are intact */
    size_t n_pages;         /* among the faults */
};

static void add_to(json_t *row, const char *key, int64_t n)
{
    row_set_number(row, key, row_number(row, key) + n);
}

static bool check_result(struct verification *v, const char *topic,
                         const struct verify_tier_response_partition *r)
{
    if (r->reason.n > 0) {
        return r->rejected ||
               brokers_check(&v->brokers, r->error_code, r->reason,
                             "read %.*s of %s/%d", (int)r->bad_key.n,
                             r->bad_key.p, topic, r->partition_index);
    }
    struct wire_str advice =
        r->error_code == KAFKA_KAFKA_STORAGE_ERROR
            ? WIRE_STR("the object store fails; see `flotilla tier status`.")
            : WIRE_NULL_STR;
    return brokers_check(&v->brokers, r->error_code, advice, "verify %s/%d",
                         topic, r->partition_index);
}

static void take_result(struct verification *v, struct cursor *c,
                        const struct verify_tier_response_partition *r)
{
    const char *topic = row_text(c->topic, "topic");
    if (!check_result(v, topic, r)) {
        return;
    }
    add_to(c->topic, "intact_objects", r->intact_objects);
    add_to(c->topic, "intact_bytes", r->intact_bytes);
    if (r->bad_key.n > 0) {
        json_t *row = json_pack(
            "{s:s, s:i, s:I, s:I, s:o}", "topic", topic, "partition",
            r->partition_index, "start", (json_int_t)r->bad_offset, "end",
            (json_int_t)r->next_offset, "key", output_wire(r->bad_key));
        if (r->rejected) {
            json_object_set_new(row, "reason", output_wire(r->reason));
        }
        add_to(c->topic, r->rejected ? "unreadable_objects" : "bad_objects", 1);
        json_array_append_new(r->rejected ? v->unreadable : v->faults, row);
        v->n_pages += !r->rejected && config_text_contains(r->bad_key, ".page");
    }
    c->next.offset = r->next_offset;
    c->item.pending = r->next_offset >= 0;
    v->n_pending -= !c->item.pending;
    v->bytes += r->intact_bytes;
    if (r->next_offset > c->reached) {
        v->offsets += r->next_offset - c->reached;
        c->reached = r->next_offset;
    }
    brokers_advanced(&v->brokers);
}

static struct exchange exchange_of(struct leader_call *call)
{
    return (struct exchange){API_VERIFY_TIER, 0, &call->in, &call->out};
}

static void take_response(struct verification *v, struct leader_call *call)
{
    for (int t = 0; t < call->out.n_topics; t++) {
        const struct verify_tier_response_topic *topic = &call->out.topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            const struct verify_tier_response_partition *r =
                &topic->partitions[i];
            struct cursor *c = leader_batch_find(&call->batch, &topic->topic_id,
                                                 r->partition_index);
            if (r->error_code == KAFKA_INVALID_REQUEST &&
                call->batch.n > PARTITIONS_BEFORE_0_5) {
                v->per_request = PARTITIONS_BEFORE_0_5;
            } else if (c != NULL) {
                take_result(v, c, r);
            }
        }
    }
}

static void end_round(struct verification *v)
{
    while (v->calls != NULL) {
        struct leader_call *call = v->calls;
        const struct exchange x = exchange_of(call);
        if (brokers_call_end(&v->brokers, call->batch.leader, &x,
                             call->pending)) {
            take_response(v, call);
        }
        v->calls = call->next;
        mem_free(call);
    }
    v->n_in_round = 0;
    progress_step(&v->brokers.progress, v->bytes, v->offsets);
}

/* Gets all partitions of a leader. The leaders work at the same time, so the
 * responses are awaited after the last request. */
static void send_batch(void *arg, struct leader_batch *batch)
{
    struct verification *v = arg;
    struct leader_call *call = mem_zalloc(sizeof *call);
    int n = batch->n < v->per_request ? batch->n : v->per_request;
    for (int i = 0; i < n; i++) {
        struct cursor *c = (struct cursor *)batch->items[i];
        call->items[i] = &c->item;
        call->topics[i] =
            (struct verify_tier_request_topic){.topic_id = c->item.id.topic,
                                               .partitions = &c->next,
                                               .n_partitions = 1};
    }
    call->batch = (struct leader_batch){
        .leader = batch->leader, .items = call->items, .n = n};
    call->in =
        (struct verify_tier_request){.topics = call->topics, .n_topics = n};
    const struct exchange x = exchange_of(call);
    call->pending = brokers_call_begin(&v->brokers, batch->leader, &x);
    call->next = v->calls;
    v->calls = call;
    v->n_in_round += (size_t)batch->n;
    if (v->n_in_round == v->n_pending) {
        end_round(v);
    }
}

/* Takes the start and the size of each partition from its leader. */
static void add_replicas(struct verification *v, const tiered_topic *reported,
                         struct cursor *cursors, int32_t n)
{
    for (int i = 0; reported != NULL && i < reported->n_replicas; i++) {
        const struct describe_tier_response_tiered_replica *r =
            &reported->replicas[i];
        if (r->is_leader && r->partition_index >= 0 && r->partition_index < n) {
            cursors[r->partition_index].reached = r->log_start_offset;
            v->brokers.progress.total += r->remote_bytes;
        }
    }
}

static void add_topic(struct verification *v, const tiered_topic *topic,
                      const struct tier_overview *overview)
{
    size_t n = (size_t)topic->partition_count;
    struct cursor *cursors = arena_array(&v->arena, n, sizeof *cursors);
    json_t *row =
        json_pack("{s:s, s:i, s:i, s:i, s:i}", "topic",
                  client_text(&v->arena, topic->name), "intact_objects", 0,
                  "intact_bytes", 0, "bad_objects", 0, "unreadable_objects", 0);
    json_array_append_new(v->topics, row);
    v->items =
        mem_realloc(v->items, (v->n_items + n) * sizeof(struct leader_item *));
    for (int32_t i = 0; i < topic->partition_count; i++) {
        cursors[i] = (struct cursor){
            .item = {.id = {topic->topic_id, i}, .pending = true},
            .next = {.partition_index = i, .offset = -1},
            .topic = row};
        v->items[v->n_items++] = &cursors[i].item;
    }
    for (int i = 0; i < overview->n_brokers; i++) {
        add_replicas(v, tier_find_topic(&overview->brokers[i], topic->name),
                     cursors, topic->partition_count);
    }
}

static bool verify_topics(struct verification *v,
                          const struct tier_selection *s)
{
    progress_begin(&v->brokers.progress, 0, true, false);
    for (int i = 0; i < s->n_topics; i++) {
        add_topic(v, s->topics[i], &s->overview);
    }
    v->n_pending = v->n_items;
    v->per_request = PARTITIONS_PER_REQUEST;
    bool ok = brokers_each_leader(&v->brokers, v->items, v->n_items, INT32_MAX,
                                  send_batch, v);
    end_round(v);
    progress_end(&v->brokers.progress);
    mem_free(v->items);
    arena_free(&v->arena);
    return ok;
}

/* Trimming is no remedy, because it also deletes all earlier records. */
static void advise(struct verification *v, size_t n_faults)
{
    size_t n = n_faults - v->n_pages;
    if (v->n_pages > 0) {
        v->brokers.status = cli_fail(
            v->brokers.cli, EXIT_FAILED,
            "%zu page%s missing or corrupt. A page only lists objects, and the "
            "leader rebuilds it from them: run this command again in a minute. "
            "If a page is still reported, restore the objects with its offsets "
            "from a version or copy of the bucket.",
            v->n_pages, v->n_pages == 1 ? " is" : "s are");
    }
    if (n > 0) {
        v->brokers.status = cli_fail(
            v->brokers.cli, EXIT_FAILED,
            "%zu object%s missing or corrupt. Restore each from a version or "
            "copy of the bucket. If there is none, move the consumers that "
            "wait there to its END with `flotilla group reset-offsets`.",
            n, n == 1 ? " is" : "s are");
    }
}

static void print_tables(const struct cli *cli, const struct verification *v)
{
    static const struct output_column topics[] = {
        {"TOPIC", "topic", false, false},
        {"INTACT", "intact_objects", true, false},
        {"SIZE", "intact_bytes", true, false},
        {"MISSING-OR-CORRUPT", "bad_objects", true, false},
        {"UNREADABLE", "unreadable_objects", true, false},
        {0}};
    static const struct output_column faults[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"START", "start", true, false},
        {"END", "end", true, false},
        {"OBJECT", "key", false, false},
        {0}};
    static const struct output_column unreadable[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"START", "start", true, false},
        {"END", "end", true, false},
        {"UNREADABLE-OBJECT", "key", false, false},
        {"REASON", "reason", false, true},
        {0}};
    quantity_show_as_size(v->topics, "intact_bytes");
    output_rows_or(cli, v->topics, topics, "No topic is tiered.\n");
    output_section(cli, v->faults, faults);
    output_section(cli, v->unreadable, unreadable);
}

static int verify(const struct cli *cli, struct tier_selection *s)
{
    struct verification v = {.topics = json_array(),
                             .faults = json_array(),
                             .unreadable = json_array()};
    bool complete = brokers_open(
        &v.brokers, cli,
        "The user needs ClusterAction on the cluster and Read on the topic.");
    complete = complete && verify_topics(&v, s);
    json_t *all = json_pack("{s:b, s:o, s:o, s:o}", "complete",
                            complete && s->hidden == NULL, "topics", v.topics,
                            "faults", v.faults, "unreadable", v.unreadable);
    size_t n_faults = json_array_size(v.faults);
    size_t n_unreadable = json_array_size(v.unreadable);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(all);
    } else if ((complete && (s->n_topics > 0 || s->hidden == NULL)) ||
               n_faults + n_unreadable > 0) {
        print_tables(cli, &v);
    }
    advise(&v, n_faults);
    if (n_unreadable > 0) {
        v.brokers.status =
            cli_fail(cli, EXIT_FAILED, "%zu object%s unreadable. %s",
                     n_unreadable, n_unreadable == 1 ? " is" : "s are",
                     row_text(json_array_get(v.unreadable, 0), "reason"));
    }
    if (s->hidden != NULL) {
        v.brokers.status = cli_fail(
            cli, EXIT_FAILED,
            "%s Allow it to read all tiered topics, or name the topics to "
            "verify.",
            s->hidden);
    }
    json_decref(all);
    brokers_close(&v.brokers);
    return v.brokers.status;
}

int tier_verify_run(struct cli *cli)
{
    return tier_with_selection(cli, verify);
}
