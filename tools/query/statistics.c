#include "tools/query/statistics.h"

#include <stdlib.h>

#include "base/kafka_error.h"
#include "tools/client/request.h"
#include "tools/query/nodes.h"

#define FAILED "The statistics could not be read"
#define DECODED_MAX ((size_t)1 << 30)

static int by_row_id(const void *a, const void *b)
{
    const struct describe_statistics_response_client *x = a, *y = b;
    return (x->row_id > y->row_id) - (x->row_id < y->row_id);
}

/* Stores the response in out->brokers[out->n]. On failure, prints a warning and
 * returns false. */
static bool request_from(const struct cli *cli, const struct node *node,
                         const struct describe_statistics_request *request,
                         struct statistics *out)
{
    const struct client_request call = {.cli = cli,
                                        .address = node->address,
                                        .timeout_ms = NODE_CALL_MS,
                                        .api = API_DESCRIBE_STATISTICS};
    if (client_request(&call, request, &out->arena, &out->brokers[out->n])) {
        return true;
    }
    out->n_silent++;
    cli_fail(cli, EXIT_DONE,
             "Broker %d returned no statistics (%s). It may be down, or run an "
             "older release.",
             (int)node->id, client_why());
    return false;
}

static int add_broker(const struct cli *cli, const struct node *node,
                      struct describe_statistics_request *request,
                      bool clients_optional, struct statistics *out)
{
    struct describe_statistics_response *r = &out->brokers[out->n];
    bool responded = request_from(cli, node, request, out);
    if (responded && clients_optional && request->include_clients &&
        r->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        request->include_clients = false;
        responded = request_from(cli, node, request, out);
    }
    if (!responded) {
        return EXIT_DONE;
    }
    if (r->error_code != KAFKA_NONE) {
        return admin_rejected(cli, FAILED, r->error_code, r->error_message);
    }
    if (r->n_clients > 0) {
        qsort(r->clients, (size_t)r->n_clients, sizeof *r->clients, by_row_id);
    }
    out->n++;
    return EXIT_DONE;
}

int statistics_take(const struct cli *cli,
                    struct describe_statistics_request request,
                    bool clients_optional, struct statistics *out)
{
    struct nodes nodes;
    int status = EXIT_DONE;
    *out = (struct statistics){0};
    arena_init(&out->arena, DECODED_MAX);
    client_restart_timeout();
    if (!client_meet(cli, &status)) {
        return status;
    }
    if (!nodes_query_brokers(cli, client_timeout_ms(cli), &nodes)) {
        return client_no_answer(cli, FAILED);
    }
    size_t n = (size_t)nodes.n + 1;
    out->brokers = arena_array(&out->arena, n, sizeof *out->brokers);
    for (int i = 0; i < nodes.n && status == EXIT_DONE; i++) {
        if (nodes.list[i].up) {
            status = add_broker(cli, &nodes.list[i], &request, clients_optional,
                                out);
        }
    }
    out->nodes = nodes;
    if (status == EXIT_DONE && out->n == 0) {
        return cli_fail(cli, EXIT_FAILED,
                        FAILED
                        " from any broker. Run `flotilla cluster health`.");
    }
    return status;
}

void statistics_free(struct statistics *sample)
{
    nodes_free(&sample->nodes);
    arena_free(&sample->arena);
    *sample = (struct statistics){0};
}

const struct describe_statistics_response *statistics_of(
    const struct statistics *sample, int32_t node)
{
    for (int i = 0; i < sample->n; i++) {
        if (sample->brokers[i].node_id == node) {
            return &sample->brokers[i];
        }
    }
    return NULL;
}

bool statistics_span(const struct statistics *before,
                     const struct statistics *after, int32_t node,
                     struct statistics_span *out)
{
    out->before = statistics_of(before, node);
    out->after = statistics_of(after, node);
    if (out->before == NULL || out->after == NULL ||
        out->before->started_ms != out->after->started_ms) {
        return false;
    }
    out->seconds =
        (double)(out->after->uptime_ms - out->before->uptime_ms) / 1000;
    return out->seconds > 0;
}

struct describe_statistics_response_client statistics_client_before(
    const struct statistics_span *span, int64_t row_id)
{
    const struct describe_statistics_response_client key = {.row_id = row_id};
    const struct describe_statistics_response_client *found =
        span->before->n_clients == 0
            ? NULL
            : bsearch(&key, span->before->clients,
                      (size_t)span->before->n_clients, sizeof key, by_row_id);
    return found != NULL ? *found : key;
}

double statistics_mean_ms(
    const struct describe_statistics_response_histogram *before,
    const struct describe_statistics_response_histogram *after)
{
    int64_t n = 0;
    for (int i = 0; i < after->n_counts; i++) {
        n += after->counts[i] - (i < before->n_counts ? before->counts[i] : 0);
    }
    return n <= 0 ? -1
                  : (double)(after->sum_us - before->sum_us) / 1000 / (double)n;
}
