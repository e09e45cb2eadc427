#include "tools/commands/cluster/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "broker/cluster_health.h"
#include "tools/cli/row.h"
#include "tools/client/address.h"
#include "tools/client/advertised.h"
#include "tools/client/loop.h"
#include "tools/client/metadata.h"
#include "tools/commands/cluster/broker_self.h"
#include "tools/commands/partition/surviving_replicas.h"
#include "tools/commands/cluster/cluster_level.h"
#include "tools/commands/cluster/health_packets.h"
#include "tools/commands/cluster/health_steps.h"
#include "tools/commands/cluster/health_tolerance.h"
#include "tools/commands/cluster/health_warnings.h"
#include "tools/commands/cluster/local_health.h"
#include "tools/commands/cluster/min_isr.h"
#include "tools/commands/partition/move_state.h"
#include "tools/commands/node/node_command.h"
#include "tools/query/nodes.h"
#include "tools/cli/output.h"
#include "tools/client/probe.h"
#include "tools/commands/cluster/unreachable_brokers.h"
#include "tools/client/request.h"

#define PROBE_MS 5000 /* a broker that needs longer is not well */

/* For what is asked beside the rest. */
static int probe_ms(const struct cli *cli)
{
    int left = client_timeout_ms(cli);
    return left < PROBE_MS ? left : PROBE_MS;
}

/* How many partitions `node` leads and holds; both counted over all topics. */
static void count_node(const struct metadata_response *m, int32_t node,
                       int *leads, int *replicas)
{
    *leads = *replicas = 0;
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            *leads += p->leader_id == node;
            for (int r = 0; r < p->n_replica_nodes; r++) {
                *replicas += p->replica_nodes[r] == node;
            }
        }
    }
}

static void add_partitions(struct cluster_health *h,
                           const struct metadata_response *m,
                           const int *min_isr)
{
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            cluster_health_add_partition(
                h, m->topics[t].name.p, p->partition_index,
                (struct partition_facts){p->leader_id, p->n_replica_nodes,
                                         p->n_isr_nodes, p->replica_nodes,
                                         p->isr_nodes},
                min_isr[t]);
        }
    }
}

static int compare_brokers(const void *a, const void *b)
{
    const struct metadata_response_broker *x = a, *y = b;
    return x->node_id < y->node_id ? -1 : x->node_id > y->node_id;
}

static bool is_listed(const struct metadata_response *m, json_t *rows,
                      int32_t node)
{
    size_t i;
    json_t *row;
    for (int b = 0; b < m->n_brokers; b++) {
        if (m->brokers[b].node_id == node) {
            return true;
        }
    }
    json_array_foreach(rows, i, row)
    {
        if (row_integer(row, "node") == node) {
            return true;
        }
    }
    return false;
}

/* Brokers that nobody knows any more, but that hold replicas. */
static void add_down(const struct metadata_response *m, json_t *rows)
{
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            for (int r = 0; r < p->n_replica_nodes; r++) {
                int leads, replicas;
                if (is_listed(m, rows, p->replica_nodes[r])) {
                    continue;
                }
                count_node(m, p->replica_nodes[r], &leads, &replicas);
                json_array_append_new(
                    rows, json_pack("{s:i, s:s, s:n, s:n, s:b, s:i, s:i}",
                                    "node", p->replica_nodes[r], "state",
                                    "down", "host", "port", "controller", 0,
                                    "leads", leads, "replicas", replicas));
            }
        }
    }
}

/* Registered brokers that Metadata omits, also those without replicas. A broker
 * that has come up since then counts as down, because nothing checks it. */
static void add_registered(const struct cli *cli,
                           const struct metadata_response *m, json_t *rows)
{
    struct nodes nodes;
    if (!nodes_query_brokers(cli, probe_ms(cli), &nodes)) {
        return;
    }
    for (int i = 0; i < nodes.n; i++) {
        const struct node *n = &nodes.list[i];
        if (!is_listed(m, rows, n->id)) {
            int leads, replicas;
            count_node(m, n->id, &leads, &replicas);
            json_array_append_new(
                rows,
                json_pack("{s:i, s:s, s:o, s:i, s:b, s:i, s:i}", "node",
                          (int)n->id, "state", "down", "host",
                          output_text(n->host), "port", n->port, "controller",
                          0, "leads", leads, "replicas", replicas));
        }
    }
    nodes_free(&nodes);
}

static json_t *broker_rows(const struct cli *cli,
                           const struct metadata_response *m,
                           int32_t controller)
{
    json_t *rows = json_array();
    if (m->n_brokers > 0) {
        qsort(m->brokers, (size_t)m->n_brokers, sizeof *m->brokers,
              compare_brokers);
    }
    for (int i = 0; i < m->n_brokers; i++) {
        const struct metadata_response_broker *b = &m->brokers[i];
        int leads, replicas;
        count_node(m, b->node_id, &leads, &replicas);
        json_array_append_new(
            rows,
            json_pack("{s:i, s:s, s:o, s:i, s:b, s:i, s:i}", "node", b->node_id,
                      "state", "up", "host", output_wire(b->host), "port",
                      b->port, "controller", b->node_id == controller, "leads",
                      leads, "replicas", replicas));
    }
    add_registered(cli, m, rows);
    add_down(m, rows);
    return rows;
}

static void print_status(const struct cli *cli, json_t *status)
{
    static const struct output_column columns[] = {
        {"NODE", "node", true, false},
        {"STATE", "state", false, false},
        {"HOST", "host", false, false},
        {"PORT", "port", true, false},
        {"CONTROLLER", "controller", false, false},
        {"LEADS", "leads", true, false},
        {"REPLICAS", "replicas", true, false},
        {0}};
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(status);
        return;
    }
    const char *id = json_string_value(json_object_get(status, "cluster"));
    const char *note = json_string_value(json_object_get(status, "level_note"));
    printf(
        "cluster %s: %d topics, %d partitions, %d without a leader, %d "
        "under-replicated, %d below min.insync.replicas\nfeature level "
        "%d%s%s\n\n",
        id != NULL ? id : "-", (int)row_integer(status, "topics"),
        (int)row_integer(status, "partitions"),
        (int)row_integer(status, "leaderless"),
        (int)row_integer(status, "under_replicated"),
        (int)row_integer(status, "under_min_isr"),
        (int)row_integer(status, "level"), note != NULL ? ": " : "",
        note != NULL ? note : "");
    output_table(cli, json_object_get(status, "brokers"), columns);
}

/* In Metadata, a broker that is out of service names another as the controller,
 * to send changes there. DescribeCluster has the one that it knows. */
static int32_t find_controller(const struct cli *cli,
                               const struct metadata_response *m)
{
    int32_t id = m->controller_id;
    struct nodes nodes;
    if (id >= 0 && nodes_query_brokers(cli, probe_ms(cli), &nodes)) {
        id = nodes.cluster.controller_id;
        nodes_free(&nodes);
    }
    return id;
}

static json_t *status_json(const struct cli *cli,
                           const struct metadata_response *m,
                           struct cluster_health *h, const json_t *dead)
{
    struct wire_str id = m->cluster_id;
    int32_t controller =
        json_array_size(dead) > 0 ? -1 : find_controller(cli, m);
    int *min_isr = min_isr_find(cli, m);
    add_partitions(h, m, min_isr);
    mem_free(min_isr);
    json_t *all = json_pack(
        "{s:o, s:i, s:i, s:i, s:i, s:i, s:i, s:o}", "cluster",
        id.n > 0 ? output_wire(id) : json_null(), "controller", (int)controller,
        "topics", m->n_topics, "partitions", h->partitions, "leaderless",
        h->leaderless.n, "under_replicated", h->under_replicated.n,
        "under_min_isr", h->under_min_isr.n, "brokers",
        broker_rows(cli, m, controller));
    return all;
}

static void add_level(const struct cli *cli, const struct metadata_response *m,
                      json_t *all)
{
    struct cluster_level level;
    cluster_level_query(cli, m, &level);
    json_object_set_new(all, "level", json_integer(level.now));
    json_object_set_new(all, "newest_level", json_integer(level.newest));
    json_object_set_new(
        all, "level_note",
        level.note[0] == '\0' ? json_null() : output_text(level.note));
}

/* Takes the ids of those that unreachable_brokers_remove found. */
static void mark_dead(json_t *all, json_t *ids)
{
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(all, "brokers"), i, row)
    {
        if (move_state_has(ids, row_integer(row, "node"))) {
            json_object_set_new(row, "state", json_string("down"));
        }
    }
    json_decref(ids);
}

int cluster_status_run(struct cli *cli)
{
    int status = EXIT_FAILED;
    cli_output(cli);
    const struct metadata_response *m = move_state_metadata(cli, &status);
    if (m != NULL) {
        json_t *dead = unreachable_brokers_report(cli, m);
        json_t *all = status_json(cli, m, &(struct cluster_health){0}, dead);
        mark_dead(all, dead);
        add_level(cli, m, all);
        node_warn_hidden(cli);
        print_status(cli, all);
        json_decref(all);
        client_metadata_free(m);
    }
    return status;
}

/* ---- health -------------------------------------------------------------- */

#define HEALTH_AGAIN_MS 500
#define NEARLY_FULL 20 /* of so many parts one is free */

const struct cli_option cluster_health_options[] = {
    CLI_CLIENT_OPTIONS,
    {"until-healthy", 0, NULL,
     "retry until the cluster is healthy or --wait expires"},
    {"local", 0, NULL, "check only the broker on this machine, for probes"},
    {"ready", 0, NULL,
     "with --local: check that its replicas have caught up since it started"},
    {"config", 0, "FILE", "with --local: server.properties, for log.dirs"},
    {"define", 'D', "KEY=VALUE", "with --local: log.dirs=DIR"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char cluster_health_more[] =
    "The cluster is healthy if it has a controller; every broker with\n"
    "replicas is up, responds at its advertised address and has disk space;\n"
    "no broker has a disk or network fault that makes it unfit to lead;\n"
    "and every partition has a leader and all replicas in sync. The exit\n"
    "status is 0 if healthy, 1 if not, and 124 if --until-healthy times out.\n"
    "For each problem, it prints the next step.\n"
    "It also shows whether the cluster would survive the loss of any one\n"
    "broker or rack, and warns of expiring certificates and of brokers that\n"
    "could not restart. These do not affect the exit status.\n"
    "--until-healthy also waits until every broker passes --ready. Use it\n"
    "between restarts:\n"
    "  flotilla cluster health --until-healthy --wait 120\n"
    "--local checks that the broker on this machine serves clients and is in\n"
    "contact with the controller. With --ready, it checks that the next\n"
    "broker can be restarted. The data directory is taken from --config,\n"
    "KAFKA_LOG_DIRS or -D log.dirs=DIR, or else from the usual locations. The\n"
    "exit status is 0 or 1.\n";

/* Empty if the user may not describe their topics. */
static const char *corrupt_partitions(const struct cli *cli,
                                      const struct metadata_response *m,
                                      int node, struct arena *text)
{
    struct partition_examples found = {0};
    size_t i, k;
    json_t *rows = json_array(), *row, *replica;
    for (int t = 0; t < m->n_topics; t++) {
        for (int p = 0; p < m->topics[t].n_partitions; p++) {
            json_array_append_new(
                rows, json_pack("{s:s, s:i}", "topic", m->topics[t].name.p,
                                "partition", p));
        }
    }
    survivors_add(cli, rows);
    json_array_foreach(rows, i, row)
    {
        json_array_foreach(json_object_get(row, "left"), k, replica)
        {
            if (row_integer(replica, "node") == node &&
                json_is_string(json_object_get(replica, "problem"))) {
                partition_examples_add(&found, row_text(row, "topic"),
                                       (int)row_integer(row, "partition"));
            }
        }
    }
    json_decref(rows);
    return arena_strdup(text, found.names);
}

/* A broker that is drained is cordoned with any disk. */
static bool disk_is_full(const struct cli *cli, const char *address, int node,
                         int timeout_ms, const struct probe_disk *disk)
{
    struct node_settings set;
    return disk->cordoned &&
           (!nodes_query_settings(cli, address, node, timeout_ms, &set) ||
            !set.cordoned || disk->available < disk->bytes / NEARLY_FULL);
}

struct findings {
    struct health_check check;
    struct cluster_health health;
    json_t *unreachable; /* reasons that only a client can find */
    json_t *offline;     /* log directories */
    json_t *steps;
    const json_t *dead; /* from unreachable_brokers_remove */
    struct missing_brokers missing;
};

static void add_reason(json_t *reasons, struct findings *f, int node,
                       const char *what, const char *detail, const char *end)
{
    json_array_append_new(
        reasons, output_text(arena_printf(f->health.arena, "broker %d %s%s%s",
                                          node, what, detail, end)));
}

/* Notes a broker that is down or does not respond. Returns whether it runs with
 * an empty data directory, and then counts it as down. */
static bool add_missing(struct findings *f, json_t *broker,
                        struct broker_facts *facts)
{
    facts->empty = broker_self_is_empty(&f->check, f->dead, facts->node);
    json_array_append_new(facts->empty ? f->missing.empty : f->missing.silent,
                          json_integer(facts->node));
    if (facts->empty) {
        facts->up = false;
        json_object_set_new(broker, "state", json_string("down"));
    }
    return facts->empty;
}

/* The cluster takes a while to see that one is gone; and it does not see
 * whether clients reach one by the address that it tells them. */
static void add_ailing(struct findings *f, const json_t *brokers,
                       json_t *broker, struct broker_facts *facts)
{
    const struct cli *cli = f->check.cli;
    int timeout_ms = probe_ms(cli), node = facts->node;
    char address[ADDRESS_TEXT_SIZE], why[512];
    struct probe probe;
    const char *host = json_string_value(json_object_get(broker, "host"));
    address_write(host, (int)row_integer(broker, "port"), address);
    if (!probe_broker(cli, address, timeout_ms, &probe)) {
        snprintf(why, sizeof why, "%s", client_why());
        if (!add_missing(f, broker, facts)) {
            add_reason(f->unreachable, f, node, "does not respond (", why, ")");
            health_steps_add_finding(f->steps, FINDING_NO_RESPONSE, node);
        }
        return;
    }
    if (large_packets_are_lost(cli, address, timeout_ms)) {
        add_reason(f->unreachable, f, node,
                   "responds to small requests, but not to large ones",
                   ": check the MTU on the path to ", address);
        health_steps_add_finding(f->steps, FINDING_LARGE_PACKETS, node);
        return;
    }
    if (broker_self_is_misdirected(cli, brokers, broker, timeout_ms, why,
                                   sizeof why)) {
        add_reason(f->unreachable, f, node, "", why,
                   ": check advertised.listeners");
        health_steps_add_finding(f->steps, FINDING_MISDIRECTED, node);
        return;
    }
    struct broker_damage damage = broker_self_damage(cli, address, timeout_ms);
    facts->diverged = damage.diverged;
    if (damage.corrupt) {
        facts->corrupt =
            corrupt_partitions(cli, f->check.metadata, node, f->health.arena);
    }
    struct probe_disk disk;
    if (!probe_disk(cli, address, timeout_ms, &disk)) {
        return;
    }
    if (disk.offline[0] != '\0') {
        add_reason(f->offline, f, node,
                   "has an offline log directory: ", disk.offline, "");
        health_steps_add_finding(f->steps, FINDING_OFFLINE_DIRECTORY, node);
    }
    if (disk_is_full(cli, address, node, timeout_ms, &disk)) {
        facts->disk_full = arena_printf(
            f->health.arena,
            ": %lld of %lld "
            "MiB are free in %s (free some space, for example with `flotilla "
            "topic trim`)%s",
            (long long)disk.available >> 20, (long long)disk.bytes >> 20,
            disk.dir,
            disk.available > disk.bytes / 8
                ? "; also check its inodes (`df -i`) and disk quota (`quota`)"
                : "");
    }
}

static bool is_up(json_t *broker)
{
    return row_is(broker, "state", "up");
}

/* Who was drained of everything may be stopped. */
static bool is_missed(const struct cli *cli, json_t *broker)
{
    struct node_settings set;
    int node = (int)row_integer(broker, "node");
    return row_integer(broker, "replicas") > 0 ||
           !nodes_query_settings(cli, client_addresses(cli), node,
                                 probe_ms(cli), &set) ||
           set.drain < DRAIN_REPLICAS;
}

static void add_brokers(struct findings *f, const json_t *brokers)
{
    const struct cli *cli = f->check.cli;
    size_t i;
    json_t *row;
    struct nodes nodes;
    bool listed = nodes_query_brokers(cli, probe_ms(cli), &nodes);
    if (listed) {
        nodes_query_isolated(cli, &nodes);
    }
    json_array_foreach(brokers, i, row)
    {
        struct broker_facts facts = {
            .node = (int)row_integer(row, "node"),
            .up = is_up(row),
            .drained = !is_up(row) && !is_missed(cli, row)};
        const struct node *n = listed ? nodes_find(&nodes, facts.node) : NULL;
        if (n != NULL && n->fitness.faulty) {
            facts.unfit_cause = n->fitness.cause;
            facts.unfit_detail = n->fitness.detail;
        } else if (n != NULL && n->fitness.cause[0] != '\0' && n->up) {
            health_warn(&f->check, "Broker %d is unfit to lead (%s): %s.",
                        (int)n->id, n->fitness.cause, n->fitness.detail);
        }
        if (facts.up) {
            add_ailing(f, brokers, row, &facts);
        } else if (!facts.drained) {
            add_missing(f, row, &facts);
        }
        cluster_health_add_broker(&f->health, &facts);
    }
    if (listed) {
        nodes_free(&nodes);
    }
}

static json_t *reasons_of(struct findings *f, json_t *all)
{
    const struct cli *cli = f->check.cli;
    json_t *reasons = f->unreachable = json_array();
    json_t *offline = f->offline = json_array(), *row;
    size_t i = 0;
    f->missing = (struct missing_brokers){json_array(), json_array()};
    add_brokers(f, json_object_get(all, "brokers"));
    cluster_health_finish(&f->health, row_integer(all, "controller") >= 0);
    /* Unreachable brokers stay ahead of the partitions that they affect. */
    for (const struct problem *p = f->health.problems; p != NULL; p = p->next) {
        json_array_insert_new(
            reasons,
            p->kind < PROBLEM_LEADERLESS ? i++ : json_array_size(reasons),
            output_text(p->reason));
    }
    if (json_array_size(reasons) > 0) {
        json_array_extend(reasons, offline);
        health_steps_add_problems(f->steps, &f->health, &f->check, &f->missing);
    } else { /* no replica is missed there */
        json_array_clear(f->steps);
        json_array_foreach(offline, i, row)
        {
            cli_fail(cli, EXIT_DONE, "Warning: %s. No replica is affected.",
                     json_string_value(row));
        }
    }
    json_decref(offline);
    json_decref(f->missing.empty);
    json_decref(f->missing.silent);
    return reasons;
}

static int n_up(json_t *all)
{
    int n = 0;
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(all, "brokers"), i, row)
    {
        n += is_up(row);
    }
    return n;
}

static void print_health(const struct cli *cli, json_t *all)
{
    size_t i;
    json_t *reason;
    json_t *reasons = json_object_get(all, "reasons");
    if (json_array_size(reasons) == 0) {
        client_tell_hidden(cli, probe_ms(cli));
    }
    health_warnings_print(cli, json_object_get(all, "warnings"));
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(all);
        return;
    }
    if (json_array_size(reasons) == 0) {
        int n = n_up(all);
        int parts = (int)row_integer(all, "partitions");
        printf(
            "healthy: %d broker%s up, %d partition%s, all replicas in "
            "sync\n",
            n, n == 1 ? "" : "s", parts, parts == 1 ? "" : "s");
        tolerance_print(all);
    }
    json_array_foreach(reasons, i, reason)
    {
        cli_print(stdout, "not healthy: %s", json_string_value(reason));
        putchar('\n');
    }
    json_array_foreach(json_object_get(all, "next_steps"), i, reason)
    {
        printf("next step: %s\n", json_string_value(reason));
    }
}

/* NULL: nobody answers; *status, and a sentence was printed. */
static json_t *health(const struct cli *cli, int *status)
{
    const struct metadata_response *m = move_state_metadata(cli, status);
    if (m == NULL) {
        return NULL;
    }
    json_t *dead = unreachable_brokers_remove(cli, m);
    const struct health_check check = {.cli = cli,
                                       .metadata = m,
                                       .timeout_ms = probe_ms(cli),
                                       .warnings = json_array()};
    struct arena text = {0};
    struct findings found = {.check = check,
                             .health.arena = &text,
                             .steps = json_array(),
                             .dead = dead};
    json_t *all = status_json(cli, m, &found.health, dead);
    json_t *reasons = reasons_of(&found, all);
    mark_dead(all, dead); /* the reasons say how they failed to answer */
    arena_free(&text);
    /* The metadata can be older than a restart, and a broker can be in sync
     * before it can serve. A rolling restart must wait for both. */
    if (json_array_size(reasons) == 0 && cli_has(cli, "until-healthy")) {
        broker_self_check_ready(
            &(struct health_check){.cli = cli,
                                   .metadata = m,
                                   .timeout_ms = probe_ms(cli),
                                   .warnings = reasons});
        if (json_array_size(reasons) > 0) {
            health_steps_add_finding(found.steps, FINDING_NOT_READY, -1);
        }
    }
    bool healthy = json_array_size(reasons) == 0;
    json_object_set_new(all, "healthy", json_boolean(healthy));
    json_object_set_new(all, "reasons", reasons);
    json_object_set_new(all, "next_steps", found.steps);
    if (healthy || !cli_has(cli, "until-healthy")) {
        health_warnings_find(&check);
        tolerance_check_health(&check, all);
    }
    json_object_set_new(all, "warnings", check.warnings);
    *status = healthy ? EXIT_DONE : EXIT_FAILED;
    client_metadata_free(m);
    return all;
}

/* A cluster that is being started is waited for in silence. */
static void await_answer(const struct cli *cli)
{
    const struct metadata_response *m = NULL;
    for (int left;
         m == NULL && (left = client_timeout_ms(cli)) > 2 * HEALTH_AGAIN_MS;) {
        m = client_try_metadata(cli, left - HEALTH_AGAIN_MS);
    }
    client_metadata_free(m);
}

int cluster_health_run(struct cli *cli)
{
    int status = EXIT_FAILED;
    bool until = cli_has(cli, "until-healthy");
    if (cli_has(cli, "local")) {
        return local_health_run(cli);
    }
    if (cli_has(cli, "ready")) {
        cli_usage(cli, "--ready requires --local.");
    }
    cli_output(cli);

    if (until) {
        await_answer(cli);
    }
    json_t *all = health(cli, &status);
    while (all != NULL && status != EXIT_DONE && until) {
        /* there is time to wait and to ask once more */
        if (client_timeout_ms(cli) < 3 * HEALTH_AGAIN_MS) {
            status = EXIT_TIMED_OUT;
            break;
        }
        loop_sleep(HEALTH_AGAIN_MS);
        json_decref(all);
        all = health(cli, &status);
    }
    if (all != NULL) {
        print_health(cli, all);
        advertised_skip(); /* the reasons name such addresses */
        json_decref(all);
    } else {
        local_explain_silence(cli);
    }
    return status;
}
