/* flotilla tier verify: the leaders read and check all tiered objects. */
#include "schema/verify_tier.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/commands/backup/brokers.h"
#include "tools/commands/tier/tier_inspect.h"

/* The leader reads these in parallel, through the cache of its consumers. */
#define PARTITIONS_PER_REQUEST 4

const char tier_verify_more[] =
    "The partitions' leaders download every object and check its checksums,\n"
    "so this command needs no access to the store. Lists the objects that\n"
    "are missing or corrupt, and exits with 1 if there are any.\n";

struct cursor {
    struct leader_item item;
    struct verify_tier_request_partition next;
    json_t *topic; /* the row with the topic's totals */
};

struct verification {
    struct brokers brokers;
    json_t *topics, *faults;
};

static void add_to(json_t *row, const char *key, int64_t n)
{
    row_set_number(row, key, row_number(row, key) + n);
}

static void take_result(struct verification *v, struct cursor *c,
                        const struct verify_tier_response_partition *r)
{
    const char *topic = row_text(c->topic, "topic");
    struct wire_str advice =
        r->error_code == KAFKA_KAFKA_STORAGE_ERROR
            ? WIRE_STR("the object store fails; see `flotilla tier status`.")
            : WIRE_NULL_STR;
    if (!brokers_check(&v->brokers, r->error_code, advice, "verify %s/%d",
                       topic, r->partition_index)) {
        return;
    }
    add_to(c->topic, "intact_objects", r->intact_objects);
    add_to(c->topic, "intact_bytes", r->intact_bytes);
    if (r->bad_key.n > 0) {
        add_to(c->topic, "bad_objects", 1);
        json_array_append_new(
            v->faults,
            json_pack("{s:s, s:i, s:I, s:I, s:o}", "topic", topic, "partition",
                      r->partition_index, "start", (json_int_t)r->bad_offset,
                      "end", (json_int_t)r->next_offset, "key",
                      output_wire(r->bad_key)));
    }
    c->next.offset = r->next_offset;
    c->item.pending = r->next_offset >= 0;
    brokers_advanced(&v->brokers);
}

static void send_batch(void *arg, struct leader_batch *batch)
{
    struct verification *v = arg;
    struct verify_tier_request_topic topics[PARTITIONS_PER_REQUEST];
    struct verify_tier_request in = {.topics = topics, .n_topics = batch->n};
    struct verify_tier_response out;
    for (int i = 0; i < batch->n; i++) {
        struct cursor *c = (struct cursor *)batch->items[i];
        topics[i] =
            (struct verify_tier_request_topic){.topic_id = c->item.id.topic,
                                               .partitions = &c->next,
                                               .n_partitions = 1};
    }
    if (!brokers_call(&v->brokers, batch->leader,
                      &(struct exchange){API_VERIFY_TIER, 0, &in, &out})) {
        return;
    }
    for (int t = 0; t < out.n_topics; t++) {
        const struct verify_tier_response_topic *topic = &out.topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            struct cursor *c = leader_batch_find(
                batch, &topic->topic_id, topic->partitions[i].partition_index);
            if (c != NULL) {
                take_result(v, c, &topic->partitions[i]);
            }
        }
    }
}

static bool verify_topic(struct verification *v, const tiered_topic *topic)
{
    struct arena arena = {0};
    size_t n = (size_t)topic->partition_count;
    struct cursor *cursors = arena_array(&arena, n, sizeof *cursors);
    struct leader_item **items =
        arena_array(&arena, n, sizeof(struct leader_item *));
    json_t *row = json_pack("{s:s, s:i, s:i, s:i}", "topic",
                            client_text(&arena, topic->name), "intact_objects",
                            0, "intact_bytes", 0, "bad_objects", 0);
    json_array_append_new(v->topics, row);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        cursors[i] = (struct cursor){
            .item = {.id = {topic->topic_id, i}, .pending = true},
            .next = {.partition_index = i, .offset = -1},
            .topic = row};
        items[i] = &cursors[i].item;
    }
    bool ok = brokers_each_leader(&v->brokers, items, n, PARTITIONS_PER_REQUEST,
                                  send_batch, v);
    arena_free(&arena);
    return ok;
}

static void print_tables(const struct cli *cli, const struct verification *v)
{
    static const struct output_column topics[] = {
        {"TOPIC", "topic", false, false},
        {"INTACT", "intact_objects", true, false},
        {"SIZE", "intact_bytes", true, false},
        {"MISSING-OR-CORRUPT", "bad_objects", true, false},
        {0}};
    static const struct output_column faults[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"START", "start", true, false},
        {"END", "end", true, false},
        {"OBJECT", "key", false, false},
        {0}};
    quantity_show_as_size(v->topics, "intact_bytes");
    output_rows_or(cli, v->topics, topics, "No topic is tiered.\n");
    output_section(cli, v->faults, faults);
}

static int verify(const struct cli *cli, struct tier_selection *s)
{
    struct verification v = {.topics = json_array(), .faults = json_array()};
    bool complete = brokers_open(
        &v.brokers, cli,
        "The user needs ClusterAction on the cluster and Read on the topic.");
    for (int i = 0; complete && i < s->n_topics; i++) {
        complete = verify_topic(&v, s->topics[i]);
    }
    json_t *all =
        json_pack("{s:b, s:o, s:o}", "complete", complete && s->hidden == NULL,
                  "topics", v.topics, "faults", v.faults);
    size_t n_faults = json_array_size(v.faults);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(all);
    } else if ((complete && (s->n_topics > 0 || s->hidden == NULL)) ||
               n_faults > 0) {
        print_tables(cli, &v);
    }
    if (n_faults > 0) {
        (void)brokers_fail(&v.brokers, EXIT_FAILED,
                           "%zu object%s missing or corrupt. Restore each from "
                           "a version or copy of the bucket, or skip its "
                           "records with `flotilla topic trim`.",
                           n_faults, n_faults == 1 ? " is" : "s are");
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
