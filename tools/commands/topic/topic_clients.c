#include "tools/commands/topic/topic_clients.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "schema/describe_topic_usage.h"
#include "tools/cli/output.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/cli/time_text.h"
#include "tools/client/broker_apis.h"

#define BROKERS_WAIT_MS 5000

const struct cli_option topic_clients_options[] = {
    CLI_CLIENT_OPTIONS,
    {"user", 0, "NAME", "only the clients of this user"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

const char topic_clients_more[] =
    "Without a TOPIC, it lists the clients of all topics. RATE is per second,\n"
    "over the last 10 to 20 seconds. Client ids and libraries are as the\n"
    "clients report them. Exits with 5 if a broker does not respond.\n"
    "Examples:\n"
    "  flotilla topic clients orders\n"
    "  flotilla topic clients --user billing -o json\n";

/* Returns an exit status, after printing the reason if it is not 0. */
static int query(const struct cli *cli, const char *failed,
                 struct describe_topic_usage_request *in, struct arena *arena,
                 struct describe_topic_usage_response *out)
{
    int status;
    const struct client_request call = {
        .cli = cli, .api = API_DESCRIBE_TOPIC_USAGE, .patient = true};
    if (!client_meet(cli, &status)) {
        return status;
    }
    enum api_support support = broker_api_support(&call);
    if (support == API_IS_MISSING) {
        return cli_fail(cli, EXIT_FAILED,
                        "%s: the broker does not record them "
                        "(UNSUPPORTED_VERSION). All brokers must run Flotilla "
                        "0.6.0 or later.",
                        failed);
    }
    in->timeout_ms = MIN(BROKERS_WAIT_MS, client_timeout_ms(cli) / 4);
    if (support != API_IS_SERVED || !client_request(&call, in, arena, out)) {
        return client_no_answer(cli, failed);
    }
    return out->error_code == KAFKA_NONE
               ? EXIT_DONE
               : admin_rejected(cli, failed, out->error_code,
                                out->error_message);
}

static bool warn_of_silent_brokers(
    const struct cli *cli, const struct describe_topic_usage_response *r)
{
    for (int i = 0; i < r->n_silent_brokers; i++) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Broker %d did not report its clients. It may be "
                 "down, or run an older release.",
                 (int)r->silent_brokers[i]);
    }
    return r->n_silent_brokers > 0;
}

static void note_hidden_topics(const struct cli *cli,
                               const struct describe_topic_usage_response *r)
{
    if (r->hides_topics) {
        cli_fail(cli, EXIT_DONE,
                 "Only the topics that this user may see are included.");
    }
}

static json_t *time_ago(int64_t ms)
{
    return output_time((int64_t)time(NULL) * 1000 - ms);
}

/* ---- topic clients ------------------------------------------------------- */
static int compare_text(struct wire_str a, struct wire_str b)
{
    size_t n = (size_t)MAX(0, MIN(a.n, b.n));
    int order = n > 0 ? memcmp(a.p, b.p, n) : 0;
    return order != 0 ? order : a.n - b.n;
}

/* Roles are in reverse order, which puts writers first. */
static int compare_clients(const void *left, const void *right)
{
    const struct describe_topic_usage_response_client *a = left, *b = right;
    int order = compare_text(a->topic, b->topic);
    order = order != 0 ? order : compare_text(b->role, a->role);
    order = order != 0 ? order : compare_text(a->user, b->user);
    order = order != 0 ? order : compare_text(a->client_id, b->client_id);
    return order != 0 ? order : compare_text(a->host, b->host);
}

static json_t *client_row(const struct describe_topic_usage_response_client *c)
{
    json_t *notes = json_array();
    for (int i = 0; i < c->n_notes; i++) {
        json_array_append_new(notes, output_wire(c->notes[i]));
    }
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:I, s:I, s:o}", "topic",
        output_wire(c->topic), "role", output_wire(c->role), "user",
        output_wire(c->user), "client_id", output_wire(c->client_id), "host",
        output_wire(c->host), "library",
        c->library.n > 0 ? output_wire(c->library) : json_null(), "bytes",
        (json_int_t)c->bytes, "records", (json_int_t)c->records,
        "bytes_per_second", (json_int_t)c->bytes_per_second, "idle_ms",
        (json_int_t)c->idle_ms, "notes", notes);
}

static void add_texts(json_t *row, struct arena *arena)
{
    char age[QUANTITY_AGE_SIZE];
    const json_t *notes = json_object_get(row, "notes");
    const char *note = "";
    for (size_t i = 0; i < json_array_size(notes); i++) {
        note = arena_printf(arena, "%s%s%s", note, i > 0 ? ", " : "",
                            json_string_value(json_array_get(notes, i)));
    }
    json_object_set_new(row, "note", json_string(note));
    json_object_set_new(
        row, "seen",
        json_string(quantity_ago(row_number(row, "idle_ms"), age)));
}

static void print_clients(const struct cli *cli,
                          struct describe_topic_usage_response *r,
                          struct arena *arena)
{
    const struct output_column columns[] = {
        {"TOPIC", "topic", false, cli_n_arguments(cli) == 1},
        {"ACTIVITY", "role", false, false},
        {"USER", "user", false, false},
        {"CLIENT-ID", "client_id", false, false},
        {"HOST", "host", false, false},
        {"LIBRARY", "library", false, false},
        {"RATE", "bytes_per_second", true, false},
        {"BYTES", "bytes", true, true},
        {"RECORDS", "records", true, true},
        {"LAST-SEEN", "seen", false, false},
        {"NOTE", "note", false, false},
        {0}};
    const struct describe_topic_usage_response_coverage *c =
        &r->clients_coverage;
    json_t *rows = json_array(), *since = time_ago(c->complete_ms);
    if (r->n_clients > 1) {
        qsort(r->clients, (size_t)r->n_clients, sizeof *r->clients,
              compare_clients);
    }
    for (int i = 0; i < r->n_clients; i++) {
        json_array_append_new(rows, client_row(&r->clients[i]));
    }
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack(
            "{s:O, s:O, s:o, s:o}", "clients", rows, "complete_since",
            c->complete_ms > 0 ? since : json_null(), "complete_reason",
            output_wire(c->reason), "silent_brokers",
            output_ids(r->silent_brokers, r->n_silent_brokers)));
    } else {
        for (size_t i = 0; i < json_array_size(rows); i++) {
            add_texts(json_array_get(rows, i), arena);
        }
        quantity_show_as_size(rows, "bytes_per_second");
        quantity_show_as_size(rows, "bytes");
        output_rows_or(cli, rows, columns, "No client was seen.\n");
        if (c->complete_ms > 0) {
            cli_print(stdout, "Complete since %s, when %s.",
                      json_string_value(since), client_text(arena, c->reason));
        } else {
            cli_print(stdout, "Incomplete: %s.", client_text(arena, c->reason));
        }
        printf("\n");
    }
    json_decref(since);
    json_decref(rows);
}

static int check_topics(const struct cli *cli, const char *failed,
                        const struct describe_topic_usage_response *r,
                        struct arena *arena)
{
    for (int i = 0; i < r->n_topics; i++) {
        const char *name = client_text(arena, r->topics[i].name);
        if (r->topics[i].error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
            return client_no_topic(cli, name);
        }
        if (r->topics[i].error_code != KAFKA_NONE) {
            return cli_fail(cli, EXIT_FAILED,
                            "%s: the user needs the permissions `describe` and "
                            "`describe-configs` on topic %s (%s).",
                            failed, name,
                            kafka_error_name(r->topics[i].error_code));
        }
    }
    return EXIT_DONE;
}

int topic_clients_run(struct cli *cli)
{
    static const char failed[] = "The clients could not be listed";
    struct arena arena = {0};
    int n = cli_n_arguments(cli);
    struct describe_topic_usage_request in = {
        .topics = arena_array(&arena, (size_t)n, sizeof *in.topics),
        .n_topics = n > 0 ? n : -1,
        .include_clients = true,
        .user = wire_str_of(cli_value(cli, "user", NULL))};
    struct describe_topic_usage_response out = {0};
    cli_output(cli);
    cli_once(cli, "user");
    for (int i = 0; i < n; i++) {
        in.topics[i] = wire_str_of(cli_argument(cli, i));
    }
    int status = query(cli, failed, &in, &arena, &out);
    if (status == EXIT_DONE) {
        status = check_topics(cli, failed, &out, &arena);
    }
    if (status == EXIT_DONE) {
        print_clients(cli, &out, &arena);
        note_hidden_topics(cli, &out);
        if (warn_of_silent_brokers(cli, &out) ||
            out.clients_coverage.complete_ms == 0) {
            status = EXIT_PARTLY;
        }
    }
    arena_free(&arena);
    return status;
}

/* ---- topic list --unused ------------------------------------------------- */
static void print_unused(const struct cli *cli,
                         const struct describe_topic_usage_response *r,
                         int64_t period_ms)
{
    static const struct output_column columns[] = {
        {"NAME", "topic", false, false},
        {"UNUSED-SINCE", "unused_since", false, false},
        {0}};
    json_t *rows = json_array();
    for (int i = 0; i < r->n_topics; i++) {
        const struct describe_topic_usage_response_topic *t = &r->topics[i];
        if (t->idle_ms >= period_ms) {
            json_array_append_new(
                rows,
                json_pack("{s:o, s:I, s:o}", "topic", output_wire(t->name),
                          "idle_ms", (json_int_t)t->idle_ms, "unused_since",
                          time_ago(t->idle_ms)));
        }
    }
    output_rows_or(cli, rows, columns, "No topic is known to be unused.\n");
    json_decref(rows);
}

int topic_list_unused(const struct cli *cli)
{
    const char *period = cli_value(cli, "unused", "");
    int64_t period_ms;
    if (!time_text_span(period, &period_ms) || period_ms <= 0) {
        cli_usage(cli, "--unused %s: expected a duration such as 12h or 7d.",
                  period);
    }
    if (cli_has(cli, "deleted")) {
        cli_usage(cli, "--unused and --deleted cannot be combined.");
    }
    struct arena arena = {0};
    struct describe_topic_usage_request in = {.n_topics = -1,
                                              .user = WIRE_NULL_STR};
    struct describe_topic_usage_response out = {0};
    int status = query(cli, "The topics' last uses could not be read", &in,
                       &arena, &out);
    if (status == EXIT_DONE) {
        char age[QUANTITY_AGE_SIZE];
        print_unused(cli, &out, period_ms);
        note_hidden_topics(cli, &out);
        if (warn_of_silent_brokers(cli, &out)) {
            status = cli_fail(cli, EXIT_PARTLY,
                              "No topic counts as unused until every broker "
                              "responds.");
        } else if (out.topics_coverage.complete_ms < period_ms) {
            status = cli_fail(
                cli, EXIT_PARTLY,
                "The brokers cannot tell for %s: their knowledge begins %s, "
                "when %s. Use a shorter period, or try again later.",
                period, quantity_ago(out.topics_coverage.complete_ms, age),
                client_text(&arena, out.topics_coverage.reason));
        }
    }
    arena_free(&arena);
    return status;
}
