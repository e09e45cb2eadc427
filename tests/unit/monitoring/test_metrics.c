/* Checks that every metric is valid in the Prometheus text format 0.0.4 and
 * follows the Prometheus naming rules. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/codec/codec.h"
#include "base/env/store/object_store.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "broker/fault_tolerance.h"
#include "monitoring/alerts.h"
#include "monitoring/page.h"
#include "schema/apis.h"
#include "schema/metadata.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tools/commands/debug/generate.h"

/* A group called "g", 5 records and 2 s behind in the topic "t". */
static void add_lag(struct lags *l)
{
    struct lag_row *row = mem_zalloc(sizeof *row);
    row->key = mem_alloc(4);
    memcpy(row->key, "g\0t", 4);
    row->group = row->key;
    row->topic = row->key + 2;
    row->committed_ms = -1;
    row->partitions[LAG_UNKNOWN] = 2;
    HASH_ADD_KEYPTR(hh, l->rows, row->key, 3, row);
    l->ends = mem_zalloc(2 * sizeof *l->ends);
    l->partitions = mem_zalloc(2 * sizeof *l->partitions);
    l->partitions[0] = l->partitions[1] =
        (struct lag_partition){.row = row, .committed_ms = 7, .records = -1};
    l->ends[0] = (struct end){.offset = {9},
                              .start = 10,
                              .high_watermark = {15},
                              .timestamp_ms = 1000};
    l->ends[1] = (struct end){.id = {.partition = 1},
                              .offset = {10},
                              .high_watermark = {-1},
                              .timestamp_ms = -1};
    l->n = 2;
    lags_count(l, 3000);
    ck_assert_uint_eq(row->records, 5);
    ck_assert_int_eq(row->age_ms, 2000);
    l->groups = mem_zalloc(sizeof *l->groups);
    l->groups[0] = (struct lag_group){mem_strdup("g"), 2};
    l->n_groups = 1;
    l->left_out = 1;
}

static void add_queue(struct queues *q)
{
    q->rows = arena_alloc(&q->arena, sizeof *q->rows);
    *q->rows = (struct queue_row){.group = "q",
                                  .topic = "t",
                                  .n_partitions = 1,
                                  .n_reported = 1,
                                  .sum = {.lag = 10,
                                          .oldest_timestamp = 1000,
                                          .in_flight = 1,
                                          .waiting = 2,
                                          .archiving = 3,
                                          .blocked = 1,
                                          .invalid_times = 1,
                                          .limits = (1 << SHARE_LIMITS) - 1,
                                          .accepted = 4,
                                          .redeliveries = 5,
                                          .dead_letters = 6,
                                          .discarded = 7,
                                          .expired = 8}};
    q->left_out = 1;
}

static void add_link(struct link_stats *stats)
{
    struct link_row *link = &stats->links[stats->n_links++];
    struct mirror_row *row = mem_alloc(sizeof *row);
    *link = (struct link_row){
        .name = "l", .partitions = {1, 2, 3, 4}, .sync_age_ms = 5};
    *row = (struct mirror_row){
        .topic = "t", .lag_ms = 6, .lag_records = 7, .skipped_offsets = 8};
    HASH_ADD_STR(link->mirrors, topic, row);
}

static void add_tier(struct tier_stats *stats, struct tier_sums *topic)
{
    static struct object_store store = {
        .counts = {{1, 2, 3}, {4, 5, 6}, {7, 8, 0}, {9, 1, 0}}};
    *stats = (struct tier_stats){&store, true, 1};
    *topic = (struct tier_sums){1, 2, 3, 4, 5, 6};
}

static void add_exported(struct exported_partitions *e)
{
    static struct exported_broker broker = {1, "b:9092"};
    const struct exported_partition row = {"t", 0, 2, 3, 2, 1, true, true};
    const struct end end = {.start = 1, .high_watermark = {2}};
    *e = (struct exported_partitions){
        .brokers = &broker, .n_brokers = 1, .n = 1};
    buffer_append(&e->rows, &row, sizeof row);
    buffer_append(&e->ends, &end, sizeof end);
}

/* Returns nonzero statistics, to catch metrics that report 0 by mistake. */
static struct broker_stats *some_numbers(void)
{
    struct broker_stats *n = broker_stats_new();
    for (int i = 0; i < HEALTH_CHECKS; i++) {
        n->health.checks[i].ok = true;
    }
    n->version = "1.0";
    n->commit = "a\"b\\c\nd";
    n->started_ms = 1500;
    n->is_controller = true;
    n->backup_ms = 2500;
    n->devices = (struct device_stats){
        .n = 1, .paths = {"/data"}, .io = {{.window_bytes = 5000}}};
    for (int i = 0; i < IO_CLASSES; i++) {
        n->devices.io[0].classes[i] = (struct io_class_stats){2, 3000, 4000000};
    }
    n->clock_offset_ms = n->expiry_delay_ms = 6000;
    n->brokers = 3;
    n->brokers_up = 2;
    n->unfit[n->n_unfit++] =
        (struct unfit_broker){3, {FITNESS_DISK_SLOW, .demoted = true}};
    n->cluster.health.leaderless.n = n->cluster.health.under_min_isr.n = 1;
    for (int i = 0; i < PROBLEM_KINDS; i++) {
        struct problem p = {.kind = (enum problem_kind)i,
                            .next = n->cluster.health.problems};
        n->cluster.health.problems = arena_copy(&n->arena, &p, sizeof p);
    }
    static struct fault_tolerance tolerance = {.survives_broker = true,
                                               .survives_rack = true,
                                               .n_brokers = 3,
                                               .n_racks = 3};
    n->cluster.tolerance = &tolerance;
    n->disk_bytes = 200;
    n->disk_available = 100;
    n->process = (struct env_usage){1, 2, 3, 4};
    for (int16_t key = 0; key < 2; key++) {
        struct api_stats *a = net_stats_of(n->net, key);
        histogram_add(&a->seconds, 3000000);
        a->errors[KAFKA_NOT_LEADER_OR_FOLLOWER - STATS_ERROR_FIRST] = 7;
        a->n_errors = 7;
    }
    n->net->connections = n->net->opened = n->net->bytes_in = 11;
    n->net->stuck = 1;
    n->client_limits.known = true;
    for (int i = 0; i < CLIENT_LIMITS; i++) {
        n->client_limits.value[i] = 18;
        n->client_limits.rejections[i] = 19;
    }
    n->net->bytes_out = n->net->memory = n->net->memory_max = 12;
    n->net->throttled = n->net->throttled_ms = n->net->faults = 13;
    static struct certificate_expiry expiry = {"SSL", "ssl.truststore", 5000};
    n->self_check = self_check_copy(&(struct self_check){
        .findings = {"A problem.", ""}, .n_certificates = 1, &expiry});
    n->partitions.read_bytes = n->partitions.read_bytes_max = 14;
    n->partitions.recycled_segments = 17;
    n->partitions.append_conflicts = 18;
    n->partitions.cached_bytes = n->partitions.device_bytes = 15;
    for (int i = 0; i < N_WAIT_CAUSES; i++) {
        n->partitions.slow_requests[i] = 16;
    }
    n->http = (struct http_stats){
        .n_servers = 1, .connections = 2, .responses[200] = 3};
    for (int i = 0; i < HTTP_STATS_METHODS; i++) {
        histogram_add(&n->http.seconds[i], 3000000);
    }
    add_lag(&n->lags);
    add_queue(&n->lags.queues);
    add_link(&n->links);
    n->has_registry = true;
    n->registry = (struct registry_status){
        .loaded = true,
        .writable = true,
        .state = {.versions = 1, .unreadable = 2, .id_conflicts = 3},
        .writes = 4,
        .write_conflicts = 5,
        .failed_calls = 6};
    n->validation = (struct validator_stats){.invalid = 7, .unavailable = 8};
    struct topic_row *topic = mem_zalloc(sizeof *topic);
    *topic = (struct topic_row){mem_strdup("t"), 1, 2, 3, 4, 5, 6, 7, 8, 9,
                                .hh = {0}};
    add_tier(&n->tier, &topic->tier);
    HASH_ADD_KEYPTR(hh, n->topics.rows, topic->name, 1, topic);
    n->node = 1;
    n->topics.sizes = mem_alloc(sizeof *n->topics.sizes);
    n->topics.sizes[n->topics.n_sizes++] = (struct replica_size){"t", 0, 2};
    add_exported(&n->exported);
    struct raft_stats *r = &n->raft;
    r->groups = r->leaders = r->elections = r->terms = r->lagging = 15;
    r->log_written = r->log_files = r->log_bytes = r->log_bytes_max = 16;
    r->log_bypassed = r->isr_shrinks = r->isr_expands = 16;
    r->corrupt_logs = n->net->failed_logins = n->offline_dirs = 1;
    n->copies = (struct disk_copy_stats){1, 2, 3};
    n->erasure = (struct erasure_health){.status.age_ms = 1, .deadline_ms = 2};
    n->kept.known = true;
    for (int i = 0; i < KEPT_REASONS; i++) {
        n->kept.of[i] = (struct kept_size){1, 100};
    }
    n->partitions.corruptions_found = n->partitions.corruptions_repaired = 2;
    r->buffer_bytes = r->buffer_bytes_max = 17;
    histogram_add(&r->flush, 1);
    r->n_peers = 2;
    r->peers[0] = (struct raft_peer_stats){2, true, 1, 2, 3, 4, 9};
    r->peers[1] = (struct raft_peer_stats){3, true, 5, 6, 7, 8, 10};
    return n;
}

static bool ends_with(const char *text, const char *end)
{
    size_t n = strlen(text), m = strlen(end);
    return n >= m && strcmp(text + n - m, end) == 0;
}

static void check_name(const struct metric *m)
{
    static const char *const wrong[] = {"_ms",    "_us",  "_ns",    "_kb",
                                        "_count", "_sum", "_bucket"};
    for (const char *c = m->name; *c != '\0'; c++) {
        ck_assert(islower(*c) || *c == '_');
    }
    ck_assert(strncmp(m->name, "flotilla_", 9) == 0 ||
              strncmp(m->name, "process_", 8) == 0);
    ck_assert_msg(ends_with(m->name, "_total") == (m->type == METRIC_COUNTER),
                  "%s: counters, and they alone, end with _total", m->name);
    ck_assert(m->type != METRIC_HISTOGRAM || ends_with(m->name, "_seconds"));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert_msg(!ends_with(m->name, wrong[i]), "%s", m->name);
    }
    ck_assert(ends_with(m->help, "."));
    ck_assert_ptr_null(strchr(m->help, '\n'));
}

/* Checks `{a="x",b="y"}`: the metric's labels in order, followed by `le` for
 * buckets. Returns the text after the labels. */
static const char *check_labels(const struct metric *m, const char *at,
                                bool bucket)
{
    int n = 0;
    while (n < METRIC_LABELS_MAX && m->labels[n] != NULL) {
        n++;
    }
    if (n + bucket == 0) {
        ck_assert_int_eq(*at, ' ');
        return at;
    }
    for (int i = 0; i < n + bucket; i++) {
        const char *label = i < n ? m->labels[i] : "le";
        ck_assert_int_eq(*at++, i == 0 ? '{' : ',');
        ck_assert_msg(strncmp(at, label, strlen(label)) == 0, "%s: %s", m->name,
                      at);
        at += strlen(label);
        ck_assert_int_eq(strncmp(at, "=\"", 2), 0);
        for (at += 2; *at != '"'; at++) {
            ck_assert_int_ne(*at, '\n');
            at += *at == '\\';
        }
        at++;
    }
    ck_assert_int_eq(*at++, '}');
    return at;
}

static void check_line(const struct metric *m, const char *line)
{
    size_t n = strlen(m->name);
    bool bucket = false;
    ck_assert_msg(strncmp(line, m->name, n) == 0, "%s: %s", m->name, line);
    if (m->type == METRIC_HISTOGRAM) {
        bucket = strncmp(line + n, "_bucket", 7) == 0;
        n += bucket ? 7 : strncmp(line + n, "_sum", 4) == 0 ? 4 : 6;
    }
    const char *at = check_labels(m, line + n, bucket);
    char *end;
    ck_assert_int_eq(*at, ' ');
    double value = strtod(at + 1, &end);
    ck_assert_msg(*end == '\n' && end > at + 1, "%s: %.60s", m->name, at);
    ck_assert_msg(value > 0 || bucket, "%s tells 0", m->name);
}

/* Checks that the metric has a help line, a type line, and exactly one line for
 * each value. */
static void check_page(const struct metric *m, const struct broker_stats *n)
{
    struct page page = {0};
    page_add(&page, m, n);
    buffer_append(&page.text, "", 1);
    char *text = (char *)page.text.data;
    int lines = 0;
    for (char *line = text; *line != '\0'; lines++) {
        char *next = strchr(line, '\n') + 1;
        if (lines > 1) {
            size_t series = strcspn(line, " ") + 1;
            ck_assert_ptr_null(memmem(next, strlen(next), line, series));
            check_line(m, line);
        } else {
            ck_assert_int_eq(
                strncmp(line, lines == 0 ? "# HELP " : "# TYPE ", 7), 0);
        }
        line = next;
    }
    ck_assert_msg(lines > 2, "%s tells nothing", m->name);
    buffer_free(&page.text);
}

TEST(test_metrics__table_is_what_prometheus_reads)
{
    struct broker_stats *n = some_numbers();
    for (int i = 0; i < n_metrics; i++) {
        check_name(&metrics[i]);
        for (int k = 0; k < i; k++) {
            ck_assert_str_ne(metrics[k].name, metrics[i].name);
        }
        check_page(&metrics[i], n);
    }
    for (int i = 0; i < n_exporter_metrics; i++) {
        if (strncmp(exporter_metrics[i].name, "kafka_", 6) != 0) {
            check_name(&exporter_metrics[i]);
        }
        check_page(&exporter_metrics[i], n);
    }
    broker_stats_free(n);
}

static void check_label(const char *in, size_t n, const char *wanted)
{
    char *out = page_label(in, n);
    ck_assert_str_eq(out, wanted);
    mem_free(out);
}

TEST(test_page_label__is_utf8_whatever_clients_call_themselves)
{
    check_label("a\"b\n\xc3\xa9\xf0\x9f\x98\x80", 10,
                "a\"b\n\xc3\xa9\xf0\x9f\x98\x80");
    check_label("", 0, "");
    check_label("a\0b", 3, "a\\x00b");
    check_label("\xff\xc3", 2, "\\xff\\xc3");          /* truncated */
    check_label("\xc0\x80", 2, "\\xc0\\x80");          /* overlong encoding */
    check_label("\xed\xa0\x80", 3, "\\xed\\xa0\\x80"); /* surrogate */
    check_label("\xf4\x90\x80\x80", 4, "\\xf4\\x90\\x80\\x80");
}

TEST(test_histogram__counts_at_and_below_its_steps)
{
    struct histogram h = {0}, sum = {0};
    histogram_add(&h, 0);
    histogram_add(&h, histogram_steps_ns[0]);
    histogram_add(&h, histogram_steps_ns[0] + 1);
    histogram_add(&h, UINT64_C(10000000001));
    ck_assert_uint_eq(h.counts[0], 2);
    ck_assert_uint_eq(h.counts[1], 1);
    ck_assert_uint_eq(h.counts[HISTOGRAM_STEPS], 1);
    histogram_sum(&sum, &h);
    histogram_sum(&sum, &h);
    ck_assert_uint_eq(sum.counts[0], 4);
    ck_assert_uint_eq(sum.sum_ns, 2 * h.sum_ns);
}

/* ---- dashboards and alerts ----------------------------------------------- */
static const struct metric *find(const char *name, size_t n)
{
    for (int i = 0; i < n_metrics; i++) {
        const char *m = metrics[i].name;
        size_t size = strlen(m);
        if (strncmp(m, name, size) == 0 &&
            (n == size ||
             (metrics[i].type == METRIC_HISTOGRAM && n == size + 7 &&
              strncmp(name + size, "_bucket", 7) == 0))) {
            return &metrics[i];
        }
    }
    return NULL;
}

static bool has_label(const struct metric *m, const char *label, size_t n)
{
    for (int i = 0; i < METRIC_LABELS_MAX && m->labels[i] != NULL; i++) {
        if (strlen(m->labels[i]) == n && memcmp(m->labels[i], label, n) == 0) {
            return true;
        }
    }
    return (n == 2 && memcmp(label, "le", 2) == 0) ||
           (n == 8 && memcmp(label, "instance", 8) == 0);
}

/* Checks that the metrics in a query exist and have the labels used with them.
 * Returns the number of metrics. */
static int check_query(const char *query)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz_";
    int n = 0;
    for (const char *at = query; *at != '\0';) {
        size_t size = strspn(at, letters);
        if (strncmp(at, "flotilla_", 9) != 0 &&
            strncmp(at, "process_", 8) != 0) {
            at += size > 0 ? size : 1;
            continue;
        }
        const struct metric *m = find(at, size);
        ck_assert_msg(m != NULL, "no metric %.*s in %s", (int)size, at, query);
        n++;
        at += size;
        while (*at == '{' || *at == ',') {
            at += 1 + strspn(at + 1, " ");
            size = strspn(at, letters);
            ck_assert_msg(has_label(m, at, size), "label %.*s in %s", (int)size,
                          at, query);
            at = strchr(strchr(at, '"') + 1, '"') + 1;
        }
    }
    return n;
}

TEST(test_alerts__ask_for_what_there_is)
{
    for (int i = 0; i < n_alerts; i++) {
        const struct alert *a = &alerts[i];
        ck_assert_int_eq(strncmp(a->name, "Flotilla", 8), 0);
        ck_assert_int_gt(check_query(a->expression), 0);
        ck_assert(strcmp(a->severity, "critical") == 0 ||
                  strcmp(a->severity, "warning") == 0);
        ck_assert(ends_with(a->what_to_do, "."));
    }
    char *text = generate_alerts();
    ck_assert_ptr_nonnull(strstr(text, "alert: FlotillaBrokerDown\n"));
    free(text);
}

TEST(test_dashboard__has_a_panel_for_each_that_says_so)
{
    char query[512];
    json_t *dashboard = generate_dashboard();
    json_t *panels = json_object_get(dashboard, "panels");
    size_t n = 0;
    for (int i = 0; i < n_metrics; i++) {
        const struct metric *m = &metrics[i];
        if (m->panel != NULL) {
            json_t *panel = json_array_get(panels, n++);
            const char *title =
                json_string_value(json_object_get(panel, "title"));
            ck_assert_str_eq(title, m->panel);
            generate_query(m, "0.5", query, sizeof query);
            ck_assert_int_ge(check_query(query), 1);
            ck_assert_msg(strstr(query, "flotilla_") != NULL,
                          "%s shows other programs too", query);
        }
    }
    ck_assert_uint_eq(json_array_size(panels), n);
    ck_assert_uint_gt(n, 20);
    json_decref(dashboard);
}

/* ---- errors in responses ------------------------------------------------- */
static int n_errors, last_error;

static void on_error(void *arg, int16_t code)
{
    (void)arg;
    n_errors++;
    last_error = code;
}

TEST(test_codec_errors__finds_them_at_any_depth)
{
    struct produce_response_partition p[3] = {{0}};
    struct produce_response_topic t[2] = {
        {.partition_responses = p, .n_partition_responses = 3},
        {.partition_responses = p + 2, .n_partition_responses = 1}};
    struct produce_response r;
    produce_response_init(&r);
    r.responses = t;
    r.n_responses = 2;
    codec_errors(&produce_response_message, &r, 9, on_error, NULL);
    ck_assert_int_eq(n_errors, 0);
    p[1].error_code = 3;
    p[2].error_code = -1;
    codec_errors(&produce_response_message, &r, 9, on_error, NULL);
    ck_assert_int_eq(n_errors, 3);
    ck_assert_int_eq(last_error, -1);
    struct metadata_response m;
    metadata_response_init(&m);
    m.error_code = 5; /* this field exists from version 13 */
    n_errors = 0;
    codec_errors(&metadata_response_message, &m, 12, on_error, NULL);
    ck_assert_int_eq(n_errors, 0);
    codec_errors(&metadata_response_message, &m, 13, on_error, NULL);
    ck_assert_int_eq(n_errors, 1);
}
