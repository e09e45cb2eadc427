#include "tools/commands/records/consume_share.h"

#include <poll.h>
#include <signal.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "tools/cli/interrupt.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/client/share/share_client.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/records/share_print.h"
#include "tools/query/share_state.h"

#define FETCH_RECORDS 500
#define IDLE_ROUND_MS 200 /* the time to poll all brokers once */
#define RETRY_MS 100

struct consumer {
    const struct cli *cli;
    struct share_client client;
    struct share_printer printer;
    int64_t count, idle_ms;
    int64_t idle_since_ms;
    int64_t failing_since_ms; /* 0: the last round had no error */
    bool failed;              /* this round had a retriable error */
    bool drained;
    int status;
};

/* ---- options ------------------------------------------------------------- */
static int8_t ack_type(const struct cli *cli)
{
    static const char *const names[] = {"accept", "release", "reject"};
    const char *given = cli_value(cli, "ack", names[0]);
    cli_once(cli, "ack");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(given, names[i]) == 0) {
            return (int8_t)(i + 1);
        }
    }
    cli_usage(cli, "--ack %s: expected accept, release or reject.", given);
}

void consume_share_check(const struct cli *cli)
{
    static const char *const selectors[] = {"until", "partition", "key",
                                            "last"};
    if (!cli_has(cli, "share")) {
        if (cli_has(cli, "ack")) {
            cli_usage(cli, "--ack requires --share.");
        }
        return;
    }
    if (!cli_has(cli, "group")) {
        cli_usage(cli, "--share requires --group.");
    }
    if (cli_has(cli, "offset")) {
        cli_usage(
            cli,
            "--share and --offset cannot be used together. Set the group's "
            "position with `flotilla group reset-offsets --share`.");
    }
    for (size_t i = 0; i < sizeof selectors / sizeof *selectors; i++) {
        if (cli_has(cli, selectors[i])) {
            cli_usage(cli,
                      "--share and --%s cannot be used together: the brokers "
                      "choose the records for each member.",
                      selectors[i]);
        }
    }
    for (int i = 0; i < cli_n_arguments(cli); i++) {
        if (cli_has(cli, "regex") || cli_argument(cli, i)[0] == '^') {
            cli_usage(cli,
                      "A share group cannot subscribe to a regular expression. "
                      "Name each topic.");
        }
    }
}

/* ---- errors -------------------------------------------------------------- */
static bool is_retriable(int16_t error)
{
    switch (error) {
        case KAFKA_UNKNOWN_MEMBER_ID:
        case KAFKA_FENCED_MEMBER_EPOCH:
        case KAFKA_INVALID_RECORD_STATE:
        case KAFKA_SHARE_SESSION_NOT_FOUND:
        case KAFKA_INVALID_SHARE_SESSION_EPOCH:
            return true;
        default:
            return partition_error_is_retriable(error);
    }
}

static void note_error(struct consumer *c, int16_t error)
{
    if (is_retriable(error)) {
        c->failed = true;
    } else if (error != KAFKA_NONE && c->status == EXIT_DONE) {
        char what[320];
        snprintf(what, sizeof what,
                 "Cannot consume as a member of share group %.250s",
                 c->client.group);
        c->status = admin_rejected(
            c->cli, what, error,
            error == KAFKA_GROUP_ID_NOT_FOUND
                ? WIRE_STR("a group of another type has this name")
                : WIRE_NULL_STR);
    }
}

static void note_link_error(struct consumer *c, int16_t error)
{
    c->client.routed = c->client.routed && error == KAFKA_NONE;
    note_error(c, error);
}

/* ---- consuming ----------------------------------------------------------- */
static bool is_over(const struct consumer *c)
{
    return c->status != EXIT_DONE || c->drained ||
           c->printer.n_printed >= c->count || interrupt_came();
}

static struct share_acknowledge_request_topic print_topic(
    struct consumer *c, const struct share_fetch_response_topic *t,
    struct arena *arena)
{
    struct wire_str name = share_client_topic(&c->client, &t->topic_id);
    const char *topic = arena_printf(arena, "%.*s", (int)name.n, name.p);
    struct share_acknowledge_request_topic acks = {
        .topic_id = t->topic_id,
        .partitions = arena_array(arena, (size_t)t->n_partitions,
                                  sizeof *acks.partitions)};
    for (int i = 0; i < t->n_partitions; i++) {
        const struct share_fetch_response_partition *p = &t->partitions[i];
        note_link_error(c, p->error_code);
        if (p->n_acquired_records == 0) {
            continue;
        }
        if (share_print(&c->printer, topic, p, arena,
                        &acks.partitions[acks.n_partitions])) {
            acks.n_partitions++;
        } else {
            c->status =
                cli_fail(c->cli, EXIT_FAILED,
                         "Cannot decode the records from offset %lld of %s/%d "
                         "(CORRUPT_MESSAGE). They were not acknowledged. Try "
                         "reading them without --share.",
                         (long long)p->acquired_records->first_offset, topic,
                         (int)p->partition_index);
        }
    }
    return acks;
}

static void deliver(struct consumer *c, struct share_link *link,
                    const struct share_fetch_response *r, struct arena *arena)
{
    struct share_acknowledge_request_topic *acks =
        arena_array(arena, (size_t)r->n_responses, sizeof *acks);
    int32_t n = 0;
    for (int i = 0; i < r->n_responses; i++) {
        acks[n] = print_topic(c, &r->responses[i], arena);
        n += acks[n].n_partitions > 0;
    }
    if (n == 0) {
        return;
    }
    if (cli_output_fails()) {
        c->status = EXIT_FAILED;
        return;
    }
    int16_t error = share_link_acknowledge(link, acks, n);
    note_link_error(c, error);
    if (error != KAFKA_NONE && c->status == EXIT_DONE) {
        c->status = cli_fail(c->cli, is_over(c) ? EXIT_PARTLY : EXIT_DONE,
                             "An acknowledgement was not confirmed (%s), so "
                             "some printed records may be delivered again.",
                             kafka_error_name(error));
    }
}

static void poll_link(struct consumer *c, struct share_link *link, bool waits)
{
    int64_t left = c->count - c->printer.n_printed;
    struct share_fetch_response r;
    struct arena arena = {0};
    int16_t error = share_link_fetch(
        link, left < FETCH_RECORDS ? (int32_t)left : FETCH_RECORDS,
        waits ? IDLE_ROUND_MS / c->client.n_links + 1 : 0, &arena, &r);
    note_link_error(c, error);
    if (error == KAFKA_NONE) {
        deliver(c, link, &r, &arena);
        /* Sleep for the throttle time, during which the broker does not read
         * the connection. */
        (void)poll(
            NULL, 0,
            is_over(c) || r.throttle_time_ms < 0 ? 0 : r.throttle_time_ms);
    }
    arena_free(&arena);
}

/* Queries the share state, because an empty fetch does not prove that no
 * records are available: the assignment may be incomplete. */
static bool nothing_is_available(struct consumer *c)
{
    client_restart_timeout();
    const struct describe_share_state_request in = {
        .group_id = wire_str_of(c->client.group),
        .topics = c->client.topics,
        .n_topics = c->client.n_topics};
    json_t *rows = share_state_rows(c->cli, &in, &c->status);
    bool nothing = rows != NULL;
    for (size_t i = 0; nothing && i < json_array_size(rows); i++) {
        const json_t *n = json_object_get(json_array_get(rows, i), "available");
        nothing = json_is_integer(n) && json_integer_value(n) == 0;
    }
    json_decref(rows);
    return nothing;
}

static void after_empty_round(struct consumer *c)
{
    int64_t now = cli_now_ms();
    if (c->failed) {
        c->idle_since_ms = now;
        if (c->failing_since_ms == 0) {
            c->failing_since_ms = now;
        } else if (now - c->failing_since_ms > client_patience_ms(c->cli)) {
            char what[320];
            snprintf(
                what, sizeof what,
                "The partitions of share group %.250s could not be fetched",
                c->client.group);
            c->status = client_no_answer(c->cli, what);
        }
        (void)poll(NULL, 0, RETRY_MS);
    } else if (cli_has(c->cli, "exit") && nothing_is_available(c)) {
        c->drained = true;
    } else if (c->idle_ms > 0 && now - c->idle_since_ms > c->idle_ms) {
        c->status = cli_fail(c->cli, EXIT_TIMED_OUT,
                             "No new record arrived for %lld s (--idle); %lld "
                             "records were read.",
                             (long long)c->idle_ms / 1000,
                             (long long)c->printer.n_printed);
    }
}

static void run(struct consumer *c)
{
    interrupt_catch(false);
    interrupt_catch_hangup();
    signal(SIGPIPE, SIG_IGN);
    c->idle_since_ms = cli_now_ms();
    for (bool empty = false; !is_over(c);) {
        int64_t before = c->printer.n_printed;
        c->failed = false;
        note_error(c, share_client_refresh(&c->client));
        for (int i = 0; i < c->client.n_links && !is_over(c); i++) {
            poll_link(c, &c->client.links[i], empty);
        }
        empty = c->printer.n_printed == before;
        if (!empty || !c->failed) {
            c->failing_since_ms = 0;
        }
        if (!empty) {
            c->idle_since_ms = cli_now_ms();
        } else if (!is_over(c)) {
            after_empty_round(c);
        }
    }
    share_client_close(&c->client);
}

static int check_topics(const struct cli *cli)
{
    int status = EXIT_FAILED;
    const struct metadata_response *m = client_metadata(cli, &status);
    if (m != NULL) {
        status = EXIT_DONE;
        for (int i = 0; i < cli_n_arguments(cli); i++) {
            if (client_find_topic(m, cli_argument(cli, i)) == NULL) {
                status = client_no_topic(cli, cli_argument(cli, i));
            }
        }
        client_metadata_free(m);
    }
    return status;
}

int consume_share(const struct cli *cli, const struct record_style *style,
                  int64_t count, int64_t idle_ms)
{
    int n = cli_n_arguments(cli);
    struct consumer c = {.cli = cli,
                         .client = {.cli = cli,
                                    .group = cli_value(cli, "group", ""),
                                    .n_topics = n},
                         .printer = {.style = style, .ack_type = ack_type(cli)},
                         .count = count < 0 ? INT64_MAX : count,
                         .idle_ms = idle_ms};
    c.status = check_topics(cli);
    if (c.status == EXIT_DONE) {
        c.status = membership_check_support(cli, c.client.group);
    }
    if (c.status != EXIT_DONE) {
        return c.status;
    }
    c.client.topics = mem_alloc((size_t)n * sizeof *c.client.topics);
    for (int i = 0; i < n; i++) {
        c.client.topics[i] = wire_str_of(cli_argument(cli, i));
    }
    run(&c);
    mem_free(c.client.topics);
    interrupt_end_if_hung_up();
    return c.status;
}
