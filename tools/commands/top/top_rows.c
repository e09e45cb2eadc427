#include "tools/commands/top/top_rows.h"

#include <stdlib.h>

#include "base/buffer.h"
#include "tools/cli/output.h"
#include "tools/cli/quantity.h"

#define N_NAMES 3

struct row {
    struct wire_str names[N_NAMES]; /* user, client id and host; or the topic */
    struct statistics_span broker;  /* only in the brokers view */
    double bytes_in, records_in, bytes_out, records_out, requests;
    double throttled; /* percent of the time */
    struct wire_str quota;
    double weight; /* the sort key */
};

struct table {
    struct buffer rows;
    struct statistics_span span; /* the samples of the broker being added */
    double scale;                /* 1 / seconds for rates, or 1 for totals */
};

static double increase(const struct table *t, int64_t before, int64_t after)
{
    return after > before ? (double)(after - before) * t->scale : 0;
}

static struct row traffic_row(const struct table *t,
                              struct describe_statistics_response_traffic from,
                              struct describe_statistics_response_traffic to)
{
    return (struct row){
        .bytes_in = increase(t, from.bytes_in, to.bytes_in),
        .records_in = increase(t, from.records_in, to.records_in),
        .bytes_out = increase(t, from.bytes_out, to.bytes_out),
        .records_out = increase(t, from.records_out, to.records_out)};
}

static void add_unless_idle(struct table *t, const struct row *row)
{
    if (row->bytes_in + row->bytes_out + row->requests + row->throttled > 0) {
        buffer_append(&t->rows, row, sizeof *row);
    }
}

static void add_clients(struct table *t)
{
    for (int i = 0; i < t->span.after->n_clients; i++) {
        const struct describe_statistics_response_client *now =
            &t->span.after->clients[i];
        struct describe_statistics_response_client then =
            statistics_client_before(&t->span, now->row_id);
        struct row row = traffic_row(t, then.traffic, now->traffic);
        double percent = (double)(now->throttled_ms - then.throttled_ms) / 10 /
                         t->span.seconds;
        row.names[0] = now->user;
        row.names[1] = now->client_id;
        row.names[2] = now->host;
        row.requests = increase(t, then.requests, now->requests);
        row.throttled = percent < 100 ? percent : 100;
        row.quota = percent > 0 ? now->quota : WIRE_NULL_STR;
        add_unless_idle(t, &row);
    }
}

static int compare_text(struct wire_str a, struct wire_str b)
{
    int32_t n = a.n < b.n ? a.n : b.n;
    int order = n > 0 ? memcmp(a.p, b.p, (size_t)n) : 0;
    return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

static void add_topics(struct table *t)
{
    const struct describe_statistics_response *before = t->span.before;
    for (int i = 0, k = 0; i < t->span.after->n_topics; i++) {
        const struct describe_statistics_response_topic *now =
            &t->span.after->topics[i];
        struct describe_statistics_response_traffic then = {0};
        while (k < before->n_topics &&
               compare_text(before->topics[k].name, now->name) < 0) {
            k++;
        }
        if (k < before->n_topics &&
            uuid_equal(&before->topics[k].topic_id, &now->topic_id)) {
            then = before->topics[k].traffic;
        }
        struct row row = traffic_row(t, then, now->traffic);
        row.names[0] = now->name;
        add_unless_idle(t, &row);
    }
}

static void add_broker(struct table *t)
{
    struct row row =
        traffic_row(t, t->span.before->traffic, t->span.after->traffic);
    row.broker = t->span;
    buffer_append(&t->rows, &row, sizeof row);
}

static int by_name(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    int order = x->broker.after == NULL
                    ? 0
                    : x->broker.after->node_id - y->broker.after->node_id;
    for (int i = 0; i < N_NAMES && order == 0; i++) {
        order = compare_text(x->names[i], y->names[i]);
    }
    return order;
}

static int by_weight(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    int order = (x->weight < y->weight) - (x->weight > y->weight);
    return order != 0 ? order : by_name(a, b);
}

static void merge_into(struct row *sum, const struct row *more)
{
    sum->bytes_in += more->bytes_in;
    sum->records_in += more->records_in;
    sum->bytes_out += more->bytes_out;
    sum->records_out += more->records_out;
    sum->requests += more->requests;
    /* Quotas apply per broker, so keep the highest throttle and not the sum. */
    if (more->throttled > sum->throttled) {
        sum->throttled = more->throttled;
        sum->quota = more->quota;
    }
}

/* Merges rows of the same name, sorts them, and returns how many remain.
 * Requires n > 0. */
static size_t merge_and_sort(struct row *rows, size_t n, enum top_order order)
{
    size_t kept = 1;
    qsort(rows, n, sizeof *rows, by_name);
    for (size_t i = 1; i < n; i++) {
        if (by_name(&rows[kept - 1], &rows[i]) == 0) {
            merge_into(&rows[kept - 1], &rows[i]);
        } else {
            rows[kept++] = rows[i];
        }
    }
    for (struct row *r = rows; r < rows + kept; r++) {
        const double weights[] = {[TOP_BYTES] = r->bytes_in + r->bytes_out,
                                  [TOP_IN] = r->bytes_in,
                                  [TOP_OUT] = r->bytes_out,
                                  [TOP_REQUESTS] = r->requests,
                                  [TOP_THROTTLED] = r->throttled};
        r->weight = weights[order];
    }
    qsort(rows, kept, sizeof *rows, by_weight);
    return kept;
}

static json_t *client_json(const struct row *r)
{
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o}", "user", output_wire(r->names[0]),
        "client_id", output_wire(r->names[1]), "host", output_wire(r->names[2]),
        "requests", quantity_rounded(r->requests), "throttled_percent",
        quantity_rounded(r->throttled), "quota", output_wire(r->quota));
}

static json_t *topic_json(const struct row *r)
{
    return json_pack("{s:o}", "topic", output_wire(r->names[0]));
}

static json_t *broker_json(const struct row *r)
{
    const struct describe_statistics_response *then = r->broker.before;
    const struct describe_statistics_response *now = r->broker.after;
    double cpu_seconds = (double)(now->cpu_us - then->cpu_us) / 1e6;
    double produce_ms =
        statistics_mean_ms(&then->produce_latency, &now->produce_latency);
    double fsync_ms =
        statistics_mean_ms(&then->fsync_latency, &now->fsync_latency);
    return json_pack("{s:i, s:o, s:o, s:o, s:I, s:I}", "node",
                     (int)now->node_id, "produce_ms",
                     quantity_rounded(produce_ms), "fsync_ms",
                     quantity_rounded(fsync_ms), "cpu_percent",
                     quantity_rounded(100 * cpu_seconds / r->broker.seconds),
                     "memory_bytes", (json_int_t)now->memory_bytes,
                     "connections", (json_int_t)now->connections);
}

static const struct {
    void (*add)(struct table *t);
    json_t *(*json)(const struct row *r);
} views[] = {[TOP_CLIENTS] = {add_clients, client_json},
             [TOP_TOPICS] = {add_topics, topic_json},
             [TOP_BROKERS] = {add_broker, broker_json}};

static json_t *row_json(const struct row *r, enum top_view view)
{
    json_t *row = views[view].json(r);
    json_object_set_new(row, "bytes_in", quantity_rounded(r->bytes_in));
    json_object_set_new(row, "records_in", quantity_rounded(r->records_in));
    json_object_set_new(row, "bytes_out", quantity_rounded(r->bytes_out));
    json_object_set_new(row, "records_out", quantity_rounded(r->records_out));
    return row;
}

json_t *top_rows(const struct statistics *before,
                 const struct statistics *after, enum top_view view,
                 enum top_order order, size_t limit)
{
    static const struct describe_statistics_response at_start;
    struct table t = {.scale = 1};
    for (int i = 0; i < after->n; i++) {
        const struct describe_statistics_response *now = &after->brokers[i];
        if (before == NULL) {
            t.span = (struct statistics_span){
                &at_start, now, (double)(now->uptime_ms + 1) / 1000};
            views[view].add(&t);
        } else if (statistics_span(before, after, now->node_id, &t.span)) {
            t.scale = 1 / t.span.seconds;
            views[view].add(&t);
        }
    }
    struct row *rows = (struct row *)t.rows.data;
    size_t n = t.rows.size / sizeof *rows;
    json_t *list = json_array();
    n = n > 0 ? merge_and_sort(rows, n, order) : 0;
    for (size_t i = 0; i < n && i < limit; i++) {
        json_array_append_new(list, row_json(&rows[i], view));
    }
    buffer_free(&t.rows);
    return list;
}
