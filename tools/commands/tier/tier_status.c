/* flotilla tier status: the store, and what each topic has in both tiers. */
#include "broker/tier/tier_report.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/commands/cluster/health_warnings.h"
#include "tools/commands/tier/tier_inspect.h"

typedef struct describe_tier_response_tiered_replica tiered_replica;

const char tier_status_more[] =
    "Lists the tiered topics, or the partitions of the named topics. Sizes\n"
    "count one replica. PENDING is the local data that is not uploaded yet.\n";

static json_t *text_of(struct wire_str text)
{
    return text.n > 0 ? output_wire(text) : json_null();
}

static bool is_worse(struct wire_str state, const json_t *row)
{
    for (int i = 0; i < TIER_STATES; i++) {
        if (wire_str_is(state, tier_state_names[i])) {
            return false;
        }
        if (row_is(row, "state", tier_state_names[i])) {
            break;
        }
    }
    return true;
}

static void set_numbers(json_t *row, int32_t leader, const tiered_replica *r)
{
    const struct {
        const char *key;
        int64_t value;
    } fields[] = {{"leader", leader},
                  {"start", r->log_start_offset},
                  {"local_start", r->local_start_offset},
                  {"tiered_end", r->tiered_end_offset},
                  {"end", r->end_offset},
                  {"local_bytes", r->local_bytes},
                  {"remote_bytes", r->remote_bytes},
                  {"pending_bytes", r->pending_bytes},
                  {"objects", r->objects}};
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        row_set_number(row, fields[i].key, leader < 0 ? -1 : fields[i].value);
    }
}

static void add_replica(json_t *rows, int32_t node, const tiered_replica *r)
{
    json_t *row = json_array_get(rows, (size_t)r->partition_index);
    if (row == NULL) {
        return; /* the topic has just grown */
    }
    if (r->is_leader) {
        set_numbers(row, node, r);
    }
    if (row_is(row, "state", tier_state_names[TIER_STATE_OFFLINE]) ||
        is_worse(r->state, row)) {
        json_object_set_new(row, "state", text_of(r->state));
        json_object_set_new(row, "detail", text_of(r->detail));
    }
}

static json_t *partition_rows(const struct tier_overview *o,
                              const tiered_topic *topic)
{
    json_t *rows = json_array();
    for (int i = 0; i < topic->partition_count; i++) {
        json_t *row = json_pack("{s:i, s:s, s:n}", "partition", i, "state",
                                tier_state_names[TIER_STATE_OFFLINE], "detail");
        set_numbers(row, -1, &(tiered_replica){0});
        json_array_append_new(rows, row);
    }
    for (int b = 0; b < o->n_brokers; b++) {
        const tiered_topic *seen = tier_find_topic(&o->brokers[b], topic->name);
        for (int i = 0; seen != NULL && i < seen->n_replicas; i++) {
            add_replica(rows, o->brokers[b].node, &seen->replicas[i]);
        }
    }
    return rows;
}

/* A sum is null if one of its parts is. */
static json_t *topic_row(const struct tier_overview *o,
                         const tiered_topic *topic)
{
    static const char *const sums[] = {"local_bytes", "remote_bytes",
                                       "pending_bytes", "objects"};
    json_t *parts = partition_rows(o, topic);
    json_t *row = json_pack("{s:o, s:s}", "topic", text_of(topic->name),
                            "state", tier_state_names[TIER_STATE_OK]);
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i);
        if (is_worse(wire_str_of(row_text(part, "state")), row)) {
            json_object_set(row, "state", json_object_get(part, "state"));
        }
        for (size_t k = 0; k < sizeof sums / sizeof *sums; k++) {
            int64_t sum = i == 0 ? 0 : row_number(row, sums[k]);
            int64_t n = row_number(part, sums[k]);
            row_set_number(row, sums[k], sum < 0 || n < 0 ? -1 : sum + n);
        }
    }
    json_object_set_new(row, "partitions", parts);
    return row;
}

static json_t *broker_rows(const struct tier_overview *o)
{
    json_t *rows = json_array();
    for (int i = 0; i < o->n_brokers; i++) {
        const struct tier_broker *b = &o->brokers[i];
        json_array_append_new(
            rows, json_pack("{s:i, s:o, s:b}", "node", b->node, "url",
                            text_of(b->tier->store_url), "usable",
                            b->tier->store_usable));
    }
    return rows;
}

/* Only the leaders of attached partitions know the generations of those. */
static json_t *generation_rows(const struct tier_overview *o)
{
    json_t *rows = json_array(), *seen = json_object();
    for (int b = 0; b < o->n_brokers; b++) {
        for (int i = 0; i < o->brokers[b].tier->n_generations; i++) {
            const struct describe_tier_response_generation *g =
                &o->brokers[b].tier->generations[i];
            char cluster[UUID_TEXT_SIZE], id[UUID_TEXT_SIZE];
            uuid_format(&g->cluster_id, cluster);
            uuid_format(&g->generation_id, id);
            if (json_object_get(seen, id) == NULL) {
                json_object_set_new(seen, id, json_true());
                json_array_append_new(
                    rows, json_pack("{s:s++, s:o}", "generation", cluster, "/",
                                    id, "state", text_of(g->state)));
            }
        }
    }
    json_decref(seen);
    return rows;
}

static void print_with_sizes(const struct cli *cli, json_t *rows,
                             const struct output_column *columns)
{
    quantity_show_as_size(rows, "local_bytes");
    quantity_show_as_size(rows, "remote_bytes");
    quantity_show_as_size(rows, "pending_bytes");
    output_table(cli, rows, columns);
}

static void print_partitions(const struct cli *cli, const json_t *topics)
{
    static const struct output_column columns[] = {
        {"PARTITION", "partition", true, false},
        {"STATE", "state", false, false},
        {"LEADER", "leader", true, true},
        {"START", "start", true, false},
        {"LOCAL-START", "local_start", true, false},
        {"TIERED-END", "tiered_end", true, false},
        {"END", "end", true, false},
        {"LOCAL", "local_bytes", true, false},
        {"REMOTE", "remote_bytes", true, false},
        {"PENDING", "pending_bytes", true, false},
        {"OBJECTS", "objects", true, true},
        {"DETAIL", "detail", false, true},
        {0}};
    for (size_t i = 0; i < json_array_size(topics); i++) {
        const json_t *topic = json_array_get(topics, i);
        printf("%s%s\n", i > 0 ? "\n" : "", row_text(topic, "topic"));
        print_with_sizes(cli, json_object_get(topic, "partitions"), columns);
    }
}

static void print_summary(const struct cli *cli, const json_t *all,
                          bool some_hidden)
{
    static const struct output_column brokers[] = {
        {"BROKER", "node", true, false},
        {"STORE", "url", false, false},
        {"USABLE", "usable", false, false},
        {0}};
    static const struct output_column generations[] = {
        {"GENERATION", "generation", false, false},
        {"STATE", "state", false, false},
        {0}};
    static const struct output_column topics[] = {
        {"TOPIC", "topic", false, false},
        {"STATE", "state", false, false},
        {"LOCAL", "local_bytes", true, false},
        {"REMOTE", "remote_bytes", true, false},
        {"PENDING", "pending_bytes", true, false},
        {"OBJECTS", "objects", true, false},
        {0}};
    const json_t *first = json_array_get(json_object_get(all, "brokers"), 0);
    json_t *rows = json_object_get(all, "generations");
    output_table(cli, json_object_get(all, "brokers"), brokers);
    if (json_array_size(rows) == 0) {
        puts(
            row_is(first, "url", "")
                ? "\nSet tier.url on all brokers to use tiered storage."
                : "\nThe controller has not written to the store yet. It needs "
                  "tier.url too, and a\nfinalized upgrade.");
    }
    putchar('\n');
    if (json_array_size(rows) > (cli_output(cli) == OUTPUT_WIDE ? 0 : 1)) {
        output_table(cli, rows, generations);
        putchar('\n');
    }
    rows = json_object_get(all, "topics");
    if (json_array_size(rows) == 0) {
        puts(some_hidden ? "No tiered topic is visible."
                         : "No topic is tiered.");
    } else {
        print_with_sizes(cli, rows, topics);
    }
}

static int show(const struct cli *cli, struct tier_selection *s)
{
    const struct tier_overview *o = &s->overview;
    json_t *topics = json_array();
    for (int i = 0; i < s->n_topics; i++) {
        json_array_append_new(topics, topic_row(o, s->topics[i]));
    }
    if (s->hidden != NULL) {
        json_array_append_new(o->warnings, output_text(s->hidden));
    }
    topics = output_sorted(topics, "topic");
    json_t *all = json_pack("{s:o, s:o, s:o, s:O}", "brokers", broker_rows(o),
                            "generations", generation_rows(o), "topics", topics,
                            "warnings", o->warnings);
    health_warnings_print(cli, o->warnings);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(all);
    } else if (cli_n_arguments(cli) > 0) {
        print_partitions(cli, topics);
    } else {
        print_summary(cli, all, s->hidden != NULL);
    }
    json_decref(all);
    return EXIT_DONE;
}

int tier_status_run(struct cli *cli)
{
    return tier_with_selection(cli, show);
}
