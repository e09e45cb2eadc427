#include "monitoring/metrics.h"

#include <stdio.h>

#include "base/kafka_error.h"
#include "broker/fault_tolerance.h"
#include "monitoring/features/queue_metrics.h"
#include "monitoring/page.h"

#define SECONDS(ms) ((double)(ms) / 1e3)

/* ---- the broker ---------------------------------------------------------- */
static void build_info(struct page *p, const struct broker_stats *n)
{
    page_count(p, 1, n->version, n->commit);
}

static void ready(struct page *p, const struct broker_stats *n)
{
    bool ready = true;
    for (int i = 0; i < HEALTH_CHECKS; i++) {
        ready = ready && (n->health.checks[i].ok ||
                          !health_decides_readiness((enum health_check_id)i));
    }
    page_count(p, ready);
}

static void last_backup(struct page *p, const struct broker_stats *n)
{
    page_count(p, (uint64_t)n->backup_ms / 1000);
}

static void registered(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->health.checks[HEALTH_REGISTERED].ok);
}

static void controller(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->is_controller);
}

static void brokers(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->brokers_up, "up");
    page_count(p, n->brokers - n->brokers_up, "down");
}

static void unfit(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < n->n_unfit; i++) {
        char node[16];
        snprintf(node, sizeof node, "%d", (int)n->unfit[i].node);
        page_count(p, 1, node, fitness_cause_name(n->unfit[i].fitness.cause));
    }
}

static void demoted(struct page *p, const struct broker_stats *n)
{
    uint64_t count = 0;
    for (int i = 0; i < n->n_unfit; i++) {
        count += n->unfit[i].fitness.demoted;
    }
    page_count(p, count);
}

static void clock_offset(struct page *p, const struct broker_stats *n)
{
    page_number(p, (double)n->clock_offset_ms / 1000);
}

static void expiry_delay(struct page *p, const struct broker_stats *n)
{
    page_number(p, (double)n->expiry_delay_ms / 1000);
}

/* ---- clients ------------------------------------------------------------- */
/* Converts "init_producer_id" to "InitProducerId". Valid until the next
 * call. */
static const char *api_name(const struct codec_api *api)
{
    static _Thread_local char name[64];
    size_t n = 0;
    bool begins = true;
    for (const char *c = api->name; *c != '\0' && n + 1 < sizeof name; c++) {
        if (*c != '_') {
            name[n++] = begins ? (char)(*c - 'a' + 'A') : *c;
        }
        begins = *c == '_';
    }
    name[n] = '\0';
    return name;
}

static void requests(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < codec_n_apis; i++) {
        if (n->net->apis[i] != NULL) {
            page_histogram(p, &n->net->apis[i]->seconds,
                           api_name(&codec_apis[i]));
        }
    }
}

static void errors(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < codec_n_apis; i++) {
        const struct api_stats *a = n->net->apis[i];
        for (int k = 0; a != NULL && a->n_errors > 0 && k < STATS_ERRORS; k++) {
            if (a->errors[k] > 0) {
                int16_t code = (int16_t)(k + STATS_ERROR_FIRST);
                page_count(p, a->errors[k], api_name(&codec_apis[i]),
                           kafka_error_name(code));
            }
        }
    }
}

static void faults(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->faults);
}

static void failed_logins(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->failed_logins);
}

static void client_bytes(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->bytes_in, "in");
    page_count(p, n->net->bytes_out, "out");
}

static void connections(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->connections);
}

static void stuck_connections(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->stuck);
}

static void connections_opened(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->opened);
}

static void client_limits(struct page *p, const struct broker_stats *n)
{
    const struct client_limit_stats *l = &n->client_limits;
    for (enum client_limit i = 0; l->known && i < CLIENT_LIMITS; i++) {
        if (l->value[i] >= 0) {
            page_count(p, (uint64_t)l->value[i], client_limit_name(i));
        }
    }
}

static void connections_rejected(struct page *p, const struct broker_stats *n)
{
    for (enum client_limit i = 0; i < CLIENT_LIMITS; i++) {
        page_count(p, n->client_limits.rejections[i], client_limit_name(i));
    }
}

static void throttled(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->throttled);
}

static void throttled_seconds(struct page *p, const struct broker_stats *n)
{
    page_number(p, SECONDS(n->net->throttled_ms));
}

static void registry_writable(struct page *p, const struct broker_stats *n)
{
    if (n->registry.loaded) {
        page_count(p, n->registry.writable);
    }
}

static void registry_versions(struct page *p, const struct broker_stats *n)
{
    if (n->registry.loaded) {
        page_count(p, (uint64_t)n->registry.state.versions);
    }
}

static void registry_faults(struct page *p, const struct broker_stats *n)
{
    if (n->registry.loaded) {
        page_count(p, (uint64_t)n->registry.state.unreadable, "unreadable");
        page_count(p, (uint64_t)n->registry.state.id_conflicts, "id_conflict");
    }
}

static void registry_writes(struct page *p, const struct broker_stats *n)
{
    if (n->has_registry) {
        page_count(p, n->registry.writes, "committed");
        page_count(p, n->registry.write_conflicts, "conflict");
    }
}

static void registry_failures(struct page *p, const struct broker_stats *n)
{
    if (n->has_registry) {
        page_count(p, n->registry.failed_calls);
    }
}

static void registry_rejections(struct page *p, const struct broker_stats *n)
{
    if (n->has_registry) {
        page_count(p, n->validation.invalid, "invalid");
        page_count(p, n->validation.unavailable, "unavailable");
    }
}

static void http_responses(struct page *p, const struct broker_stats *n)
{
    for (int status = 0; status < HTTP_STATS_STATUSES; status++) {
        if (n->http.responses[status] > 0) {
            char label[12];
            snprintf(label, sizeof label, "%d", status);
            page_count(p, n->http.responses[status], label);
        }
    }
}

static void http_seconds(struct page *p, const struct broker_stats *n)
{
    if (n->http.n_servers > 0) {
        page_histogram(p, &n->http.seconds[HTTP_STATS_GET], "GET");
        page_histogram(p, &n->http.seconds[HTTP_STATS_POST], "POST");
        page_histogram(p, &n->http.seconds[HTTP_STATS_OTHER], "other");
    }
}

static void http_connections(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->http.connections);
}

static void certificates(struct page *p, const struct broker_stats *n)
{
    const struct self_check *check = n->self_check;
    for (int i = 0; check != NULL && i < check->n_certificates; i++) {
        const struct certificate_expiry *c = &check->certificates[i];
        page_number(p, SECONDS(c->expires_ms), c->listener, c->store);
    }
}

static void restart_blocked(struct page *p, const struct broker_stats *n)
{
    if (n->self_check != NULL) {
        page_count(p, self_findings_block_restart(n->self_check->findings));
    }
}

/* ---- topics -------------------------------------------------------------- */
/* NOLINTBEGIN(bugprone-macro-parentheses): it declares a name */
#define EACH_TOPIC(row, n)                                            \
    for (const struct topic_row *row = (n)->topics.rows; row != NULL; \
         (row) = (row)->hh.next)
/* NOLINTEND(bugprone-macro-parentheses) */

static void topic_bytes(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_count(p, row->bytes_in, row->name, "in");
        page_count(p, row->bytes_out, row->name, "out");
    }
}

static void topic_records(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_count(p, row->records_in, row->name);
    }
}

static void topic_log_bytes(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_count(p, row->bytes, row->name);
    }
}

static void largest_partition(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_count(p, row->largest_bytes, row->name);
    }
}

static void topic_open_transaction(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_number(p, SECONDS(row->open_transaction_ms), row->name);
    }
}

static void compaction_backlog(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_count(p, row->compaction_backlog, row->name);
    }
}

static void future_timestamp(struct page *p, const struct broker_stats *n)
{
    EACH_TOPIC(row, n)
    {
        page_number(p, SECONDS(row->future_timestamp_ms), row->name);
    }
}

static void segment_reads(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->partitions.cached_bytes, "cache");
    page_count(p, n->partitions.device_bytes, "device");
}

static void append_conflicts(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->partitions.append_conflicts);
}

static void recycled_segments(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->partitions.recycled_segments);
}

static void slow_requests(struct page *p, const struct broker_stats *n)
{
    for (enum wait_cause cause = 0; cause < N_WAIT_CAUSES; cause++) {
        page_count(p, n->partitions.slow_requests[cause],
                   wait_cause_label(cause));
    }
}

/* ---- corruption ---------------------------------------------------------- */
static void corruptions_found(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->partitions.corruptions_found, "segment");
    page_count(p, n->raft.corrupt_logs, "wal");
}

static void corruptions_repaired(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->partitions.corruptions_repaired);
}

static void corrupt_replicas(struct page *p, const struct broker_stats *n)
{
    uint64_t sum = 0;
    EACH_TOPIC(row, n)
    {
        sum += row->corrupt_replicas;
    }
    page_count(p, sum);
}

static void erasure_age(struct page *p, const struct broker_stats *n)
{
    page_number(p, SECONDS(n->erasure.status.age_ms));
}

static void erasure_deadline(struct page *p, const struct broker_stats *n)
{
    page_number(p, SECONDS(n->erasure.deadline_ms));
}

static void kept_files(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < KEPT_REASONS && n->kept.known; i++) {
        page_count(p, n->kept.of[i].files,
                   kept_text((enum kept_reason)i)->name);
    }
}

static void kept_bytes(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < KEPT_REASONS && n->kept.known; i++) {
        page_count(p, n->kept.of[i].bytes,
                   kept_text((enum kept_reason)i)->name);
    }
}

/* ---- memory -------------------------------------------------------------- */
static void memory(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->memory, "requests");
    page_count(p, n->raft.buffer_bytes, "log");
    page_count(p, n->partitions.read_bytes, "reads");
}

static void memory_max(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->net->memory_max, "requests");
    page_count(p, n->raft.buffer_bytes_max, "log");
    page_count(p, n->partitions.read_bytes_max, "reads");
}

/* ---- the write-ahead log ------------------------------------------------- */
static void wal_flush(struct page *p, const struct broker_stats *n)
{
    page_histogram(p, &n->raft.flush);
}

static void wal_written(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.log_written);
}

static void wal_bypassed(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.log_bypassed);
}

static void wal_files(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.log_files);
}

static void wal_bytes(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.log_bytes);
}

static void wal_bytes_max(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.log_bytes_max);
}

/* ---- partitions and their replicas --------------------------------------- */
static void replicas(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.groups);
}

static void leaders(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.leaders);
}

static void leaderless(struct page *p, const struct broker_stats *n)
{
    page_count(p, (uint64_t)n->cluster.health.leaderless.n);
}

static void under_replicated(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.lagging);
}

static void under_min_isr(struct page *p, const struct broker_stats *n)
{
    page_count(p, (uint64_t)n->cluster.health.under_min_isr.n);
}

static void isr_changes(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.isr_shrinks, "shrink");
    page_count(p, n->raft.isr_expands, "expand");
}

static void elections(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.elections);
}

static void terms(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->raft.terms);
}

static void cluster_problems(struct page *p, const struct broker_stats *n)
{
    bool found[PROBLEM_KINDS] = {false};
    for (const struct problem *q = n->cluster.health.problems; q != NULL;
         q = q->next) {
        found[q->kind] = true;
    }
    for (int i = 0; n->brokers > 0 && i < PROBLEM_KINDS; i++) {
        page_count(p, found[i], problem_kind_names[i]);
    }
}

static void survives_loss(struct page *p, const struct broker_stats *n)
{
    const struct fault_tolerance *t = n->cluster.tolerance;
    if (t != NULL && t->n_brokers >= 3) {
        page_count(p, t->survives_broker, "broker");
    }
    if (t != NULL && t->n_brokers >= 3 && t->n_racks > 1) {
        page_count(p, t->survives_rack, "rack");
    }
}

/* ---- groups -------------------------------------------------------------- */
/* NOLINTBEGIN(bugprone-macro-parentheses): it declares a name */
#define EACH_LAG(row, n)                                          \
    for (const struct lag_row *row = (n)->lags.rows; row != NULL; \
         (row) = (row)->hh.next)
/* NOLINTEND(bugprone-macro-parentheses) */

static void group_members(struct page *p, const struct broker_stats *n)
{
    for (size_t i = 0; i < n->lags.n_groups; i++) {
        page_count(p, n->lags.groups[i].n_members, n->lags.groups[i].name);
    }
}

static void group_lag(struct page *p, const struct broker_stats *n)
{
    EACH_LAG(row, n)
    {
        if (row->known) {
            page_count(p, row->records, row->group, row->topic);
        }
    }
}

static void group_lag_seconds(struct page *p, const struct broker_stats *n)
{
    EACH_LAG(row, n)
    {
        if (row->known) {
            page_number(p, SECONDS(row->age_ms), row->group, row->topic);
        }
    }
}

static void group_commit_age(struct page *p, const struct broker_stats *n)
{
    EACH_LAG(row, n)
    {
        if (row->committed_ms >= 0) {
            page_number(p, SECONDS(row->committed_ms), row->group, row->topic);
        }
    }
}

static void group_deleted(struct page *p, const struct broker_stats *n)
{
    EACH_LAG(row, n)
    {
        if (row->deleted > 0) {
            page_count(p, row->deleted, row->group, row->topic);
        }
    }
}

static void put_states(struct page *p, const char *group, const char *topic,
                       const int partitions[LAG_STATES])
{
    for (int i = 0; i < LAG_STATES; i++) {
        if (partitions[i] > 0) {
            page_count(p, (uint64_t)partitions[i], group, topic,
                       lag_state_names[i]);
        }
    }
}

static void group_partitions(struct page *p, const struct broker_stats *n)
{
    EACH_LAG(row, n)
    {
        put_states(p, row->group, row->topic, row->partitions);
    }
    for (const struct queue_row *r = n->lags.queues.rows; r != NULL;
         r = r->next) {
        put_states(p, r->group, r->topic, r->partitions);
    }
}

static void lag_left_out(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->lags.left_out);
}

/* ---- other brokers ------------------------------------------------------- */
/* The peer's id as a label, valid until the next call. */
static const char *name_of(const struct raft_peer_stats *peer)
{
    static _Thread_local char name[16];
    snprintf(name, sizeof name, "%d", (int)peer->node);
    return name;
}

/* NOLINTBEGIN(bugprone-macro-parentheses): it declares a name */
#define EACH_PEER(peer)                                      \
    for (const struct raft_peer_stats *peer = n->raft.peers; \
         peer < n->raft.peers + n->raft.n_peers; (peer)++)
/* NOLINTEND(bugprone-macro-parentheses) */

static void peer_up(struct page *p, const struct broker_stats *n)
{
    EACH_PEER(peer)
    {
        page_count(p, peer->up, name_of(peer));
    }
}

static void peer_lag(struct page *p, const struct broker_stats *n)
{
    EACH_PEER(peer)
    {
        page_count(p, peer->lag, name_of(peer));
    }
}

static void peer_seconds(struct page *p, const struct broker_stats *n)
{
    EACH_PEER(peer)
    {
        page_number(p, peer->rtt_us / 1e6, name_of(peer));
    }
}

static void peer_bytes(struct page *p, const struct broker_stats *n)
{
    EACH_PEER(peer)
    {
        page_count(p, peer->received, name_of(peer), "in");
        page_count(p, peer->sent, name_of(peer), "out");
    }
}

static void peer_corruptions(struct page *p, const struct broker_stats *n)
{
    EACH_PEER(peer)
    {
        page_count(p, peer->checksum_failures, name_of(peer));
    }
}

/* ---- the machine --------------------------------------------------------- */
static void disk(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->disk_bytes);
}

static void disk_available(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->disk_available);
}

static void disk_reserved(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->copies.reserved_bytes);
}

static void space_waits(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->copies.waiting_jobs);
}

static void space_wait_bytes(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->copies.waiting_bytes);
}

static void offline_dirs(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->offline_dirs);
}

static void process_memory(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->process.memory_bytes);
}

static void process_cpu(struct page *p, const struct broker_stats *n)
{
    page_number(p, (double)n->process.cpu_us / 1e6);
}

static void process_files(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->process.files);
}

static void process_files_max(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->process.files_max);
}

static void process_start(struct page *p, const struct broker_stats *n)
{
    page_number(p, SECONDS(n->started_ms));
}

/* ---- the table ----------------------------------------------------------- */
#define COUNTER METRIC_COUNTER
#define GAUGE METRIC_GAUGE
#define HISTOGRAM METRIC_HISTOGRAM
#define EACH NULL /* one series per broker */

/* clang-format off */
const struct metric metrics[] = {
    {"flotilla_build_info", GAUGE, {"version", "commit"}, EACH, NULL,
     "Always 1. The labels identify the release.", build_info},
    {"flotilla_ready", GAUGE, {0}, EACH, NULL,
     "1 if /readyz succeeds: each local replica has caught up since "
     "startup, and the broker is in service.",
     ready},
    {"flotilla_registered", GAUGE, {0}, EACH, NULL,
     "1 if this broker is in contact with the controller.", registered},
    {"flotilla_controller", GAUGE, {0}, EACH, NULL,
     "1 if this broker is the controller.", controller},
    {"flotilla_backup_timestamp_seconds", GAUGE, {0}, "max", NULL,
     "When the newest backup finished, as Unix time; 0 if there is none.",
     last_backup},
    {"flotilla_brokers", GAUGE, {"state"}, "max", "Brokers",
     "Brokers that are up and down, as seen by this broker.", brokers},
    {"flotilla_cluster_problem", GAUGE, {"kind"}, "max", NULL,
     "1 for each kind of problem that makes the cluster unhealthy, as this "
     "broker sees it. `flotilla cluster health` has the details.",
     cluster_problems},
    {"flotilla_cluster_survives_loss", GAUGE, {"of"}, "min", NULL,
     "1 if every partition and the controller would keep a majority, and "
     "min.insync.replicas, without any one broker or any one rack, and every "
     "broker could restart. Absent with fewer than three brokers, and for "
     "racks if there is only one.", survives_loss},
    {"flotilla_broker_unfit", GAUGE, {"broker", "cause"}, "max", NULL,
     "1 for each broker that is unfit to lead, until its backoff ends. Absent "
     "for the others.", unfit},
    {"flotilla_demoted_brokers", GAUGE, {0}, "max", "Demoted brokers",
     "Unfit brokers whose leaderships are moved away, as seen by this broker.",
     demoted},
    {"flotilla_clock_offset_seconds", GAUGE, {0}, "max", NULL,
     "How far this machine's clock is ahead of the cluster time. 0 within five "
     "seconds.", clock_offset},
    {"flotilla_expiry_delay_seconds", GAUGE, {0}, "max", NULL,
     "How far retention and expiry stay behind the cluster time, because that "
     "time has jumped or is unconfirmed.", expiry_delay},

    {"flotilla_leaderless_partitions", GAUGE, {0}, "max",
     "Partitions without a leader",
     "Offline partitions in the cluster, as seen by this broker.",
     leaderless},
    {"flotilla_under_replicated_partitions", GAUGE, {0}, "sum",
     "Partitions with a replica that is not in sync",
     "Partitions led by this broker that have a replica outside the ISR.",
     under_replicated},
    {"flotilla_under_min_isr_partitions", GAUGE, {0}, "max", NULL,
     "Partitions in the cluster that have a leader, but fewer in-sync replicas "
     "than min.insync.replicas, as seen by this broker.", under_min_isr},
    {"flotilla_isr_changes_total", COUNTER, {"change"}, "sum", "ISR changes",
     "Followers that left the ISR (shrink) or returned to it (expand), in "
     "partitions led by this broker.", isr_changes},
    {"flotilla_replicas", GAUGE, {0}, EACH, "Replicas",
     "Replicas on this broker, including its metadata replica.", replicas},
    {"flotilla_leaders", GAUGE, {0}, EACH, "Replicas that lead",
     "Replicas on this broker that are leaders.", leaders},
    {"flotilla_elections_total", COUNTER, {0}, EACH, "Elections won",
     "Leader elections won by replicas on this broker.", elections},
    {"flotilla_terms_total", COUNTER, {0}, EACH, "Terms entered",
     "Raft terms entered by replicas on this broker. Many terms with few "
     "elections won indicate failing elections.", terms},

    {"flotilla_client_bytes_total", COUNTER, {"direction"}, "sum",
     "Bytes from and to clients",
     "Bytes received from and sent to clients.", client_bytes},
    {"flotilla_topic_records_total", COUNTER, {"topic"}, "sum",
     "Records written, by topic",
     "Records produced to partitions led by this broker.", topic_records},
    {"flotilla_topic_bytes_total", COUNTER, {"topic", "direction"}, "sum",
     "Bytes written and read, by topic",
     "Record bytes produced to and fetched from this broker.",
     topic_bytes},
    {"flotilla_topic_log_bytes", GAUGE, {"topic"}, "sum",
     "Size of topics, all replicas together",
     "Disk space used by the topic's replicas on this broker.",
     topic_log_bytes},
    {"flotilla_topic_largest_partition_bytes", GAUGE, {"topic"}, "max", NULL,
     "Disk space used by the topic's largest replica on this broker.",
     largest_partition},
    {"flotilla_topic_open_transaction_seconds", GAUGE, {"topic"}, "max", NULL,
     "Age of the oldest open transaction in partitions led by this broker, "
     "capped at its uptime. It blocks read_committed consumers.",
     topic_open_transaction},
    {"flotilla_topic_compaction_backlog_bytes", GAUGE, {"topic"}, "max",
     "Compaction backlog",
     "Uncompacted bytes in the replicas on this broker that are due for "
     "compaction.", compaction_backlog},
    {"flotilla_topic_timestamp_ahead_seconds", GAUGE, {"topic"}, "max", NULL,
     "How far in the future the latest timestamp is that retention or "
     "compaction waits for, in partitions led by this broker. 0 within five "
     "seconds.", future_timestamp},
    {"flotilla_request_seconds", HISTOGRAM, {"api"}, "sum",
     "Request latency",
     "Time from receiving a request until its response is ready. For Fetch, "
     "this includes waiting for records.", requests},
    {"flotilla_request_errors_total", COUNTER, {"api", "error"}, "sum",
     "Errors in responses",
     "Error codes in responses. One response can contain several.", errors},
    {"flotilla_client_faults_total", COUNTER, {0}, EACH,
     "Connections closed for client errors",
     "Connections closed because of a malformed request, an unsupported API "
     "or version, or a response that the client did not read.", faults},
    {"flotilla_failed_logins_total", COUNTER, {0}, EACH, "Failed logins",
     "SASL and HTTP authentications of clients that were rejected.",
     failed_logins},
    {"flotilla_connections", GAUGE, {0}, EACH, "Connections of clients",
     "Open client connections.", connections},
    {"flotilla_stuck_connections", GAUGE, {0}, EACH, NULL,
     "Client connections that have been silent for 10 seconds in the middle "
     "of a request, or while TCP resent a response.", stuck_connections},
    {"flotilla_connections_opened_total", COUNTER, {0}, EACH,
     "Connections opened", "Client connections accepted.",
     connections_opened},
    {"flotilla_connection_limit", GAUGE, {"limit"}, EACH, NULL,
     "Value of each limit at which the broker rejects or closes a client "
     "connection. Absent for a limit that is not in effect.", client_limits},
    {"flotilla_connections_rejected_total", COUNTER, {"limit"}, "sum",
     "Connections rejected at a limit",
     "Client connections that were rejected or closed at a limit.",
     connections_rejected},
    {"flotilla_http_responses_total", COUNTER, {"status"}, "sum", NULL,
     "Responses of the REST API, the console and the schema registry.", http_responses},
    {"flotilla_http_request_seconds", HISTOGRAM, {"method"}, "sum", NULL,
     "Time from an HTTP request's headers until its response begins, for GET, "
     "POST and other methods. GET includes waiting for records.", http_seconds},
    {"flotilla_http_connections", GAUGE, {0}, EACH, NULL,
     "Open connections to http.listener and schema.registry.listener.", http_connections},
    {"flotilla_certificate_expiry_timestamp_seconds", GAUGE,
     {"listener", "store"}, EACH, NULL,
     "Expiry time of the listener's certificate, or of a CA above it if that "
     "is earlier, as Unix time. With the label store, it is that of a "
     "truststore's CAs, or of a link's client certificate.", certificates},
    {"flotilla_restart_blocked", GAUGE, {0}, EACH, NULL,
     "1 if the broker could not start again or rejoin the cluster, with its "
     "current configuration and files.", restart_blocked},
    {"flotilla_throttled_total", COUNTER, {0}, EACH, "Throttled responses",
     "Responses throttled by a quota.", throttled},
    {"flotilla_throttled_seconds_total", COUNTER, {0}, EACH, NULL,
     "Total throttle time imposed by quotas.",
     throttled_seconds},

    {"flotilla_group_lag", GAUGE, {"group", "topic"}, "max",
     "Records that groups have not read",
     "Records that a consumer group has not read, as reported by its "
     "coordinator. It is a lower bound while flotilla_group_partitions has "
     "the state unknown.", group_lag},
    {"flotilla_group_partitions", GAUGE, {"group", "topic", "state"}, "max",
     NULL,
     "Partitions of a consumer group's or share group's topic, by the state "
     "that `flotilla group explain` shows.", group_partitions},
    {"flotilla_group_lag_seconds", GAUGE, {"group", "topic"}, "max",
     "Age of the oldest record that a group has not read",
     "Age of the oldest record that a consumer group has not read, or 0 if "
     "it has no lag.", group_lag_seconds},
    {"flotilla_group_commit_age_seconds", GAUGE, {"group", "topic"}, "min",
     NULL, "Time since a consumer group last committed an offset.",
     group_commit_age},
    {"flotilla_group_deleted_offsets", GAUGE, {"group", "topic"}, "max", NULL,
     "Offsets that were deleted before a consumer group committed them. Absent "
     "if there are none.", group_deleted},
    {"flotilla_group_members", GAUGE, {"group"}, "max", "Members of groups",
     "Members of a group of any type, as reported by its coordinator.",
     group_members},
    {"flotilla_group_offsets_left_out", GAUGE, {0}, EACH, NULL,
     "Committed offsets omitted from the lag metrics because there are too "
     "many.",
     lag_left_out},

    {"flotilla_share_backlog", GAUGE, {"group", "topic"}, "max",
     "Backlog of share groups",
     "Records that a share group has not finished, as reported by its "
     "coordinator. Partitions whose leader does not respond are omitted.",
     queue_metric_backlog},
    {"flotilla_share_backlog_seconds", GAUGE, {"group", "topic"}, "max",
     "Age of a share group's oldest unfinished record",
     "Age of the oldest record in a share group's backlog, or 0 if it has "
     "none.", queue_metric_age},
    {"flotilla_share_records", GAUGE, {"group", "topic", "state"}, "max",
     "Backlog of share groups by state",
     "The backlog by state: available, in_flight, waiting (in a backoff or a "
     "delay), archiving (a dead letter that is not written yet), or blocked "
     "(behind an earlier record with its key).",
     queue_metric_states},
    {"flotilla_share_finished_total", COUNTER, {"group", "topic", "outcome"},
     "max", "Records that share groups finish",
     "Finished records by outcome: accepted, dead_letter, discarded (failed "
     "without a dead-letter topic), or expired (deleted by retention). "
     "Restarts when the group's offsets are reset.", queue_metric_outcomes},
    {"flotilla_share_redeliveries_total", COUNTER, {"group", "topic"}, "max",
     "Redeliveries of share groups",
     "Records that were returned for another delivery attempt.",
     queue_metric_redeliveries},
    {"flotilla_share_invalid_delivery_times_total", COUNTER, {"group", "topic"},
     "max", NULL,
     "First delivery attempts that ignored an invalid delivery time header.",
     queue_metric_invalid_times},
    {"flotilla_share_limit_reached", GAUGE, {"group", "topic", "limit"}, "max",
     "Limits that share groups have reached",
     "1 if a partition has reached the limit. ranges, locks, blocked, groups "
     "and disk hold delivery back. retention_ms and retention_bytes can "
     "delete records before they are due.", queue_metric_limits},
    {"flotilla_share_partitions_left_out", GAUGE, {0}, EACH, NULL,
     "Partitions omitted from the share group metrics because there are too "
     "many, or their leader did not respond. Their topic's totals are omitted "
     "too.", queue_metric_left_out},
    {"flotilla_link_lag_records", GAUGE, {"link", "topic"}, "sum",
     "Lag of cluster links",
     "Offsets that the mirror partitions led here lack, as of the source's "
     "last response. Absent while that is unknown.", link_metric_lag_records},
    {"flotilla_link_lag_seconds", GAUGE, {"link", "topic"}, "max",
     "Time that cluster links are behind",
     "Longest time since a mirror partition led here had all of the source's "
     "records. It also grows while the link is paused or the source is "
     "unreachable.", link_metric_lag_seconds},
    {"flotilla_link_partitions", GAUGE, {"link", "state"}, "sum",
     "Mirror partitions by state",
     "Mirror partitions led here, by state: mirroring, paused, unavailable or "
     "faulted.", link_metric_partitions},
    {"flotilla_link_skipped_offsets", GAUGE, {"link", "topic"}, "sum", NULL,
     "Offsets that the source deleted before they were copied, in the mirror "
     "partitions led here.", link_metric_skipped},
    {"flotilla_link_sync_age_seconds", GAUGE, {"link"}, "max", NULL,
     "Time since a link last synced topics, settings and group offsets. The "
     "controller reports it, unless the link is paused or stopped.",
     link_metric_sync_age},

    {"flotilla_wal_flush_seconds", HISTOGRAM, {0}, EACH,
     "WAL fsync latency",
     "Latency of writes to the write-ahead log, including fsync.",
     wal_flush},
    {"flotilla_wal_written_bytes_total", COUNTER, {0}, EACH,
     "Bytes written to the write-ahead log",
     "Bytes written to the write-ahead log.", wal_written},
    {"flotilla_wal_bypassed_bytes_total", COUNTER, {0}, EACH, NULL,
     "Bytes that bypassed the write-ahead log, and so were written only once.",
     wal_bypassed},
    {"flotilla_wal_files", GAUGE, {0}, EACH, NULL,
     "Number of write-ahead log files.", wal_files},
    {"flotilla_wal_bytes", GAUGE, {0}, EACH, "Size of the write-ahead log",
     "Total size of the write-ahead log files.", wal_bytes},
    {"flotilla_wal_max_bytes", GAUGE, {0}, EACH, NULL,
     "Limit of flotilla_wal_bytes.", wal_bytes_max},

    {"flotilla_peer_up", GAUGE, {"peer"}, EACH, NULL,
     "1 if this broker can reach the peer.", peer_up},
    {"flotilla_peer_lag_entries", GAUGE, {"peer"}, "sum",
     "Log entries that a broker's replicas lack",
     "Log entries that the peer's replicas lack, in partitions led by this "
     "broker.", peer_lag},
    {"flotilla_peer_round_trip_seconds", GAUGE, {"peer"}, EACH,
     "Round trips between brokers",
     "Round-trip time of the latest ping to the peer.", peer_seconds},
    {"flotilla_peer_bytes_total", COUNTER, {"peer", "direction"}, EACH,
     "Bytes between brokers",
     "Bytes received from and sent to the peer.", peer_bytes},
    {"flotilla_peer_checksum_failures_total", COUNTER, {"peer"}, EACH, NULL,
     "Messages from the peer that failed a checksum, and were dropped.",
     peer_corruptions},

    {"flotilla_disk_bytes", GAUGE, {0}, EACH, NULL,
     "Size of the data file system. With several, the one with the least "
     "free space.", disk},
    {"flotilla_disk_available_bytes", GAUGE, {0}, EACH, "Free disk space",
     "Free space on that file system.",
     disk_available},
    {"flotilla_disk_reserved_bytes", GAUGE, {0}, EACH, NULL,
     "Disk space reserved for the copies that erasure, compaction, repairs "
     "and directory moves are writing.", disk_reserved},
    {"flotilla_disk_waiting_jobs", GAUGE, {0}, EACH, NULL,
     "Erasures, compactions, repairs and state transfers that wait for disk "
     "space. The broker's log names them.", space_waits},
    {"flotilla_disk_waiting_bytes", GAUGE, {0}, EACH, NULL,
     "Disk space that those jobs need, in total.", space_wait_bytes},
    {"flotilla_offline_directories", GAUGE, {0}, EACH, NULL,
     "Directories in log.dirs that have failed.", offline_dirs},
    {"flotilla_io_bytes_total", COUNTER, {"directory", "class"}, EACH,
     "Disk I/O by class",
     "Bytes that each class of work read and wrote on a device: commit, "
     "flush, consume, copy, compact, upload or scrub.", io_metric_bytes},
    {"flotilla_io_steps_total", COUNTER, {"directory", "class"}, EACH, NULL,
     "Steps in which those bytes were read and written.", io_metric_steps},
    {"flotilla_io_wait_seconds_total", COUNTER, {"directory", "class"}, EACH,
     "Waits for the disk by class",
     "Time that those steps waited for their turn. Commits never wait.",
     io_metric_waits},
    {"flotilla_io_window_bytes", GAUGE, {"directory"}, EACH, NULL,
     "Background I/O that may be at a device at once. It falls while commits "
     "are delayed.", io_metric_window},
    {"flotilla_segment_read_bytes_total", COUNTER, {"source"}, EACH,
     "Segment reads",
     "Bytes that fetches read from segments, from the page cache or from the "
     "device.", segment_reads},
    {"flotilla_append_conflicts_total", COUNTER, {0}, "sum", NULL,
     "Batches that were rejected because the condition of a record did not "
     "hold, or was too old to check.", append_conflicts},
    {"flotilla_recycled_segments_total", COUNTER, {0}, EACH, NULL,
     "Segments that reused the file of a segment that retention had deleted.",
     recycled_segments},
    {"flotilla_slow_requests_total", COUNTER, {"cause"}, EACH, "Slow requests",
     "Writes and reads of a partition that took over a second, by what they "
     "waited for.", slow_requests},
    {"flotilla_corruptions_found_total", COUNTER, {"file"}, EACH,
     "Corruption found",
     "Times that corruption was found in a segment, or in a shard's WAL. "
     "A replica counts once until it is repaired.", corruptions_found},
    {"flotilla_corruptions_repaired_total", COUNTER, {0}, EACH, NULL,
     "Corrupt segments that were repaired from another replica.",
     corruptions_repaired},
    {"flotilla_corrupt_replicas", GAUGE, {0}, EACH, NULL,
     "Replicas on this broker with a corrupt segment that is not repaired yet.",
     corrupt_replicas},
    {"flotilla_erasure_age_seconds", GAUGE, {0}, EACH, NULL,
     "Age of the oldest data that is due for erasure on this broker: the time "
     "since its deletion, or since it was written to the WAL.", erasure_age},
    {"flotilla_erasure_deadline_seconds", GAUGE, {0}, EACH, NULL,
     "The age by which deleted data should be erased; 0 if erasure is off.",
     erasure_deadline},
    {"flotilla_kept_files", GAUGE, {"reason"}, EACH, NULL,
     "Files that repairs have kept, as `flotilla log kept` lists them. Absent "
     "until the first scan has finished.", kept_files},
    {"flotilla_kept_bytes", GAUGE, {"reason"}, EACH, NULL,
     "Size of the files that repairs have kept.", kept_bytes},
    {"flotilla_tier_remote_bytes", GAUGE, {"topic"}, "sum",
     "Data in the object store",
     "Bytes in the object store of the partitions led by this broker, without "
     "expired objects.", tier_metric_remote},
    {"flotilla_tier_pending_bytes", GAUGE, {"topic"}, "sum",
     "Data waiting for upload",
     "Bytes not uploaded yet in the tiered partitions led by this broker.",
     tier_metric_pending},
    {"flotilla_tier_upload_overdue_seconds", GAUGE, {"topic"}, "max", NULL,
     "Longest wait for an upload beyond tier.upload.interval.ms, in the "
     "partitions led by this broker.", tier_metric_overdue},
    {"flotilla_tier_faulted_replicas", GAUGE, {"topic"}, "sum", NULL,
     "Replicas on this broker that have found a missing or corrupt object.",
     tier_metric_faulted},
    {"flotilla_tier_unreadable_replicas", GAUGE, {"topic"}, "sum", NULL,
     "Replicas on this broker that cannot read an object although the store "
     "works.", tier_metric_unreadable},
    {"flotilla_tier_store_up", GAUGE, {0}, EACH, NULL,
     "0 if the latest check of the object store failed, or the broker has "
     "tiered replicas and no store.", tier_metric_store_up},
    {"flotilla_tier_shared_generations", GAUGE, {0}, "max", NULL,
     "Generations of objects that a copy of this cluster claims too.",
     tier_metric_shared},
    {"flotilla_tier_requests_total", COUNTER, {"operation"}, "sum",
     "Object store requests",
     "Completed requests to the object store.", tier_metric_requests},
    {"flotilla_tier_request_failures_total", COUNTER, {"operation"}, "sum",
     NULL, "Requests to the object store that failed or timed out.",
     tier_metric_failures},
    {"flotilla_tier_transferred_bytes_total", COUNTER, {"operation"}, "sum",
     "Object store traffic",
     "Bytes uploaded (put) and downloaded (get).", tier_metric_bytes},
    {"flotilla_registry_writable", GAUGE, {0}, EACH, NULL,
     "0 if the schema registry's topic exists but is not adopted, or has "
     "unreadable records.", registry_writable},
    {"flotilla_registry_versions", GAUGE, {0}, "max", NULL,
     "Schema versions, including soft-deleted ones. Absent while they are "
     "being loaded.", registry_versions},
    {"flotilla_registry_faulty_records", GAUGE, {"fault"}, "max", NULL,
     "Records of the registry's topic that are unreadable, or whose id names "
     "another schema (id_conflict).", registry_faults},
    {"flotilla_registry_writes_total", COUNTER, {"result"}, "sum", NULL,
     "Batches of this broker's registry that were committed, or decided again "
     "after a conflict with another broker's.", registry_writes},
    {"flotilla_registry_failures_total", COUNTER, {0}, "sum", NULL,
     "Registry requests that failed because its topic was unavailable or too "
     "slow.", registry_failures},
    {"flotilla_registry_rejected_batches_total", COUNTER, {"reason"}, "sum",
     NULL, "Produced batches that failed schema validation (invalid), or that "
     "must be retried because the registry was unavailable.",
     registry_rejections},
    {"flotilla_memory_bytes", GAUGE, {"use"}, EACH, "Memory by use",
     "Memory used by requests and responses, the log buffer, and reads from "
     "disk.", memory},
    {"flotilla_memory_max_bytes", GAUGE, {"use"}, EACH, NULL,
     "Limit of flotilla_memory_bytes.", memory_max},
    {"process_resident_memory_bytes", GAUGE, {0}, EACH, "Resident memory",
     "Resident memory.", process_memory},
    {"process_cpu_seconds_total", COUNTER, {0}, EACH, "CPU cores in use",
     "CPU time used.", process_cpu},
    {"process_open_fds", GAUGE, {0}, EACH, "Open file descriptors",
     "Open file descriptors.", process_files},
    {"process_max_fds", GAUGE, {0}, EACH, NULL,
     "Limit of open file descriptors.",
     process_files_max},
    {"process_start_time_seconds", GAUGE, {0}, EACH, NULL,
     "Start time of the process, as Unix time.", process_start},
};
/* clang-format on */
const int n_metrics = (int)(sizeof metrics / sizeof metrics[0]);
