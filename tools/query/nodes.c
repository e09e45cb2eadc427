#include "tools/query/nodes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "client/leaders.h"
#include "metadata/placement/balance.h"
#include "metadata/placement/replica_policy.h"
#include "schema/describe_log_dirs.h"
#include "tools/cli/partition_index.h"
#include "tools/cli/row.h"
#include "tools/client/connect.h"
#include "tools/client/metadata.h"
#include "tools/client/probe.h"
#include "tools/client/request.h"
#include "tools/query/configs.h"
#include "tools/query/move_list.h"

/* The timeout for DescribeQuorum, which gets no response without a majority. */
#define VOTES_MS 1000
#define PROBE_MS 1000
#define CLUSTER_VERSION 2
#define DIRS_VERSION 4
#define CONFIGS_VERSION 4
#define SENDS_KEY "leader.replication.throttled.rate"
#define RECEIVES_KEY "follower.replication.throttled.rate"

/* ---- one broker ---------------------------------------------------------- */
static int broker_timeout_ms(int timeout_ms)
{
    return timeout_ms < NODE_CALL_MS ? timeout_ms : NODE_CALL_MS;
}

static int64_t bytes_in(const struct describe_log_dirs_response_result *dir)
{
    int64_t bytes = 0;
    for (int t = 0; t < dir->n_topics; t++) {
        for (int i = 0; i < dir->topics[t].n_partitions; i++) {
            bytes += dir->topics[t].partitions[i].partition_size;
        }
    }
    return bytes;
}

int64_t nodes_query_bytes(const struct cli *cli, const struct node *node,
                          int timeout_ms)
{
    struct describe_log_dirs_request in;
    struct describe_log_dirs_response out;
    const struct client_request call = {.cli = cli,
                                        .address = node->address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_DESCRIBE_LOG_DIRS,
                                        .version = DIRS_VERSION};
    int64_t bytes = -1;
    describe_log_dirs_request_init(&in);
    in.n_topics = -1; /* all topics */
    if (!node->settings.silent && client_request(&call, &in, NULL, &out) &&
        out.n_results > 0) {
        bytes = 0;
        for (int i = 0; i < out.n_results; i++) {
            bytes += bytes_in(&out.results[i]);
        }
    }
    return bytes;
}

/* Sends DescribeConfigs. Returns NULL if there is no response. The result has
 * no keys after an error, and is valid until the next request. */
static const struct describe_configs_response_result *query_resource(
    const struct cli *cli, const char *addresses, int timeout_ms,
    struct describe_configs_request_resource resource)
{
    static const struct describe_configs_response_result refused = {
        .error_code = KAFKA_UNKNOWN_SERVER_ERROR};
    struct describe_configs_request in = {.resources = &resource,
                                          .n_resources = 1};
    struct describe_configs_response out;
    const struct client_request call = {.cli = cli,
                                        .address = addresses,
                                        .timeout_ms = timeout_ms,
                                        .api = API_DESCRIBE_CONFIGS,
                                        .version = CONFIGS_VERSION};
    if (!client_request(&call, &in, NULL, &out)) {
        return NULL;
    }
    return out.n_results == 1 && out.results->error_code == KAFKA_NONE
               ? out.results
               : &refused;
}

/* Queries the settings of broker `id`, or the cluster-wide defaults for -1. */
static const struct describe_configs_response_result *query_configs(
    const struct cli *cli, const char *addresses, int32_t id, int timeout_ms,
    struct wire_str *keys, int n_keys)
{
    char name[16] = "";
    if (id >= 0) {
        snprintf(name, sizeof name, "%d", (int)id);
    }
    const struct describe_configs_request_resource resource = {
        RESOURCE_BROKER, wire_str_of(name), keys, n_keys};
    return query_resource(cli, addresses, timeout_ms, resource);
}

bool nodes_query_throttled(const struct cli *cli, int timeout_ms,
                           const char *topic)
{
    struct wire_str keys[] = {
        WIRE_STR("leader.replication.throttled.replicas"),
        WIRE_STR("follower.replication.throttled.replicas")};
    const struct describe_configs_request_resource resource = {
        RESOURCE_TOPIC, wire_str_of(topic), keys, 2};
    const struct describe_configs_response_result *r =
        query_resource(cli, NULL, timeout_ms, resource);
    return configs_value(r, keys[0].p).n > 0 ||
           configs_value(r, keys[1].p).n > 0;
}

static int64_t number_in(struct wire_str value)
{
    char text[24] = "";
    if (value.n > 0) {
        snprintf(text, sizeof text, "%.*s", (int)value.n, value.p);
    }
    return strtoll(text, NULL, 10);
}

bool nodes_query_settings(const struct cli *cli, const char *address,
                          int32_t id, int timeout_ms, struct node_settings *out)
{
    struct wire_str keys[] = {wire_str_of(DRAIN_KEY), wire_str_of(CORDON_KEY),
                              wire_str_of(SENDS_KEY), wire_str_of(RECEIVES_KEY),
                              wire_str_of(DISK_HIGH_KEY)};
    const struct describe_configs_response_result *r =
        query_configs(cli, address, id, timeout_ms, keys, 5);
    *out = (struct node_settings){
        .silent = r == NULL,
        .told = r != NULL && r->error_code == KAFKA_NONE,
        .disk_high_percent = (int)number_in(configs_value(r, DISK_HIGH_KEY)),
        .sends = number_in(configs_value(r, SENDS_KEY)),
        .receives = number_in(configs_value(r, RECEIVES_KEY))};
    for (enum drain d = DRAIN_NONE; d <= DRAIN_REMOVE; d++) {
        if (wire_str_is(configs_value(r, DRAIN_KEY), drain_name(d))) {
            out->drain = d;
        }
    }
    out->cordoned =
        configs_value(r, CORDON_KEY).n > 0 || out->drain >= DRAIN_REPLICAS;
    return out->told;
}

bool nodes_query_flag(const struct cli *cli, int timeout_ms, const char *key,
                      const char *value, bool *out)
{
    struct wire_str only = wire_str_of(key);
    const struct describe_configs_response_result *r =
        query_configs(cli, NULL, -1, timeout_ms, &only, 1);
    *out = wire_str_is(configs_value(r, key), value);
    return r != NULL && r->error_code == KAFKA_NONE;
}

bool nodes_query_own_key(const struct cli *cli, const char *address, int32_t id,
                         const char *key, struct wire_str *value)
{
    struct wire_str only = wire_str_of(key);
    const struct describe_configs_response_result *r = query_configs(
        cli, address, id, broker_timeout_ms(client_timeout_ms(cli)), &only, 1);
    *value = configs_value(r, key);
    return r != NULL && r->error_code == KAFKA_NONE;
}

bool nodes_query_balancing(const struct cli *cli, int timeout_ms, bool *out)
{
    return nodes_query_flag(cli, timeout_ms, BALANCE_KEY, "once", out);
}

int64_t nodes_query_number(const struct cli *cli, int timeout_ms,
                           const char *key)
{
    struct wire_str only = wire_str_of(key);
    return number_in(
        configs_value(query_configs(cli, NULL, -1, timeout_ms, &only, 1), key));
}

/* ---- all brokers --------------------------------------------------------- */
static bool query_cluster(const struct client_request *call, struct nodes *out)
{
    struct describe_cluster_request in;
    struct client_request c = *call;
    c.api = API_DESCRIBE_CLUSTER;
    c.version = CLUSTER_VERSION;
    describe_cluster_request_init(&in);
    in.include_fenced_brokers = true;
    return client_request(&c, &in, &out->arena, &out->cluster);
}

static int by_id(const void *a, const void *b)
{
    const struct node *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

struct node *nodes_find(const struct nodes *nodes, int32_t id)
{
    for (int i = 0; i < nodes->n; i++) {
        if (nodes->list[i].id == id) {
            return &nodes->list[i];
        }
    }
    return NULL;
}

bool nodes_among(const int32_t *ids, int n, int32_t id)
{
    for (int i = 0; i < n; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

/* Finds the voters. False if no controller responds although the user is
 * authorized. */
static bool query_voters(const struct cli *cli, struct nodes *nodes)
{
    int16_t error;
    const struct client_request call = {.cli = cli, .timeout_ms = VOTES_MS};
    const struct describe_quorum_response_partition *p =
        client_quorum(call, "__cluster_metadata", NULL, &error);
    bool told = p != NULL && p->error_code == 0;
    for (int i = 0; told && i < nodes->n; i++) {
        nodes->list[i].votes = 0;
        for (int k = 0; k < p->n_current_voters; k++) {
            nodes->list[i].votes |=
                p->current_voters[k].replica_id == nodes->list[i].id;
        }
    }
    return told || error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

bool nodes_have_controller(const struct cli *cli)
{
    return query_voters(cli, &(struct nodes){0});
}

bool nodes_is_silent(const struct cli *cli, const char *address)
{
    struct probe unused;
    return !probe_broker(cli, address, PROBE_MS, &unused);
}

void nodes_warn_of_silent(const struct cli *cli, int n_silent, int of)
{
    if (n_silent > 0) {
        cli_fail(cli, EXIT_DONE,
                 "No controller responds, and %d of %d brokers are "
                 "unreachable, so the output may be stale. A controller needs "
                 "a majority of the metadata voters.",
                 n_silent, of);
    }
}

void nodes_query_controller(const struct cli *cli, struct nodes *nodes)
{
    if (query_voters(cli, nodes)) {
        return;
    }
    int n_silent = 0;
    for (int i = 0; i < nodes->n; i++) {
        struct node *node = &nodes->list[i];
        if (node->up && nodes_is_silent(cli, node->address)) {
            node->up = false;
            n_silent++;
        }
    }
    nodes_warn_of_silent(cli, n_silent, nodes->n);
}

static void count_partition(struct nodes *nodes,
                            const struct metadata_response_partition *p)
{
    struct node *leader = nodes_find(nodes, p->leader_id);
    if (leader != NULL) {
        leader->leaders++;
    }
    for (int k = 0; k < p->n_replica_nodes; k++) {
        struct node *node = nodes_find(nodes, p->replica_nodes[k]);
        if (node != NULL) {
            node->replicas++;
        }
    }
}

static struct node_fitness fitness_of(
    const struct describe_cluster_response_broker *b)
{
    struct node_fitness f = {.faulty = b->is_faulty, .demoted = b->is_demoted};
    if (b->unfit_cause.n > 0 && b->unfit_detail.n > 0) {
        snprintf(f.cause, sizeof f.cause, "%.*s", (int)b->unfit_cause.n,
                 b->unfit_cause.p);
        snprintf(f.detail, sizeof f.detail, "%.*s", (int)b->unfit_detail.n,
                 b->unfit_detail.p);
    }
    return f;
}

static void make_list(struct nodes *nodes)
{
    const struct describe_cluster_response *c = &nodes->cluster;
    nodes->n = c->n_brokers;
    nodes->list = mem_zalloc(((size_t)c->n_brokers + 1) * sizeof *nodes->list);
    for (int i = 0; i < c->n_brokers; i++) {
        const struct describe_cluster_response_broker *b = &c->brokers[i];
        struct node *node = &nodes->list[i];
        node->id = b->broker_id;
        snprintf(node->host, sizeof node->host, "%.*s", (int)b->host.n,
                 b->host.p);
        node->port = b->port;
        address_write(node->host, node->port, node->address);
        snprintf(node->rack, sizeof node->rack, "%.*s",
                 b->rack.n > 0 ? (int)b->rack.n : 0,
                 b->rack.n > 0 ? b->rack.p : "");
        node->up = !b->is_fenced;
        node->fitness = fitness_of(b);
        node->bytes = -1;
        node->votes = -1;
    }
    qsort(nodes->list, (size_t)nodes->n, sizeof *nodes->list, by_id);
    for (int t = 0; t < nodes->metadata.n_topics; t++) {
        for (int i = 0; i < nodes->metadata.topics[t].n_partitions; i++) {
            count_partition(nodes, &nodes->metadata.topics[t].partitions[i]);
        }
    }
}

/* An unfit broker may have stopped applying the metadata, so the command's
 * further requests go to a fit broker, preferably the controller. An isolated
 * broker stays, because it may be the only survivor. */
static void avoid_unfit(const struct cli *cli,
                        const struct describe_cluster_response *c)
{
    const struct describe_cluster_response_broker *fit = NULL;
    bool any_unfit = false;
    for (int i = 0; i < c->n_brokers; i++) {
        const struct describe_cluster_response_broker *b = &c->brokers[i];
        if (b->unfit_cause.n > 0) {
            any_unfit |= !wire_str_is(b->unfit_cause,
                                      fitness_cause_name(FITNESS_ISOLATED));
        } else if (!b->is_fenced &&
                   (fit == NULL || b->broker_id == c->controller_id)) {
            fit = b;
        }
    }
    if (any_unfit && fit != NULL) {
        char host[LIMIT_ADDRESS], address[ADDRESS_TEXT_SIZE];
        snprintf(host, sizeof host, "%.*s", (int)fit->host.n, fit->host.p);
        address_write(host, fit->port, address);
        client_prefer(cli, address);
    }
}

/* Lists the brokers. With `topics`, also fetches and counts their partitions.
 */
static bool query_list(const struct cli *cli, int timeout_ms, bool topics,
                       struct nodes *out)
{
    const struct client_request call = {.cli = cli,

                                        .timeout_ms = timeout_ms,
                                        .patient = true};
    *out = (struct nodes){0};
    bool listed = query_cluster(&call, out);
    if (listed) {
        avoid_unfit(cli, &out->cluster);
    }
    if (!listed || (topics && client_brokers(call, true, &out->arena,
                                             &out->metadata) == NULL)) {
        nodes_free(out);
        return false;
    }
    make_list(out);
    return true;
}

bool nodes_query_brokers(const struct cli *cli, int timeout_ms,
                         struct nodes *out)
{
    return query_list(cli, timeout_ms, false, out);
}

void nodes_query_isolated(const struct cli *cli, struct nodes *nodes)
{
    int64_t end_ms = cli_now_ms() + PROBE_MS; /* one deadline for all brokers */
    for (struct node *n = nodes->list; n < nodes->list + nodes->n; n++) {
        const struct client_request call = {
            .cli = cli,
            .address = n->address,
            .timeout_ms = (int)(end_ms - cli_now_ms())};
        struct nodes own = {0};
        if (n->up || n->fitness.faulty || call.timeout_ms <= 0) {
            continue;
        }
        if (query_cluster(&call, &own) &&
            wire_str_equal(own.cluster.cluster_id, nodes->cluster.cluster_id)) {
            make_list(&own);
            const struct node *self = nodes_find(&own, n->id);
            if (self != NULL && self->fitness.faulty) {
                n->fitness = self->fitness;
            }
        }
        nodes_free(&own);
    }
}

/* Replaces the drain mode that an unfit broker has reported about itself. */
static void query_current_drain(const struct cli *cli, int timeout_ms,
                                struct node *node)
{
    struct node_settings current;
    node->settings.told =
        nodes_query_settings(cli, NULL, node->id, timeout_ms, &current);
    if (node->settings.told) {
        node->settings.drain = current.drain;
        node->settings.cordoned = current.cordoned;
    }
}

bool nodes_query(const struct cli *cli, int timeout_ms, struct nodes *out)
{
    if (!query_list(cli, timeout_ms, true, out)) {
        return false;
    }
    for (int i = 0; i < out->n; i++) {
        struct node *node = &out->list[i];
        (void)nodes_query_settings(
            cli, node->up ? node->address : NULL, node->id,
            node->up ? broker_timeout_ms(timeout_ms) : timeout_ms,
            &node->settings);
        if (node->up && node->fitness.cause[0] != '\0') {
            query_current_drain(cli, timeout_ms, node);
        }
        if (node->up && node->settings.cordoned &&
            node->settings.drain < DRAIN_REPLICAS) {
            /* Check whether all of the broker's directories are cordoned. */
            struct probe_disk disk;
            node->settings.cordoned =
                !probe_disk(cli, node->address, broker_timeout_ms(timeout_ms),
                            &disk) ||
                disk.all_cordoned;
        }
    }
    return true;
}

bool nodes_query_moves(const struct cli *cli, int timeout_ms, struct nodes *out)
{
    int16_t error;
    int64_t end = cli_now_ms() + timeout_ms;
    json_t *before =
        move_list_query(cli, broker_timeout_ms(timeout_ms), &error);
    int64_t left = end - cli_now_ms();
    if (!nodes_query(cli, left > 0 ? (int)left : 1, out)) {
        json_decref(before);
        return false;
    }
    out->moves = move_list_query(cli, timeout_ms, &error);
    out->move_index = partition_index_of(out->moves);
    partition_index_add(out->move_index, before);
    json_decref(before);
    (void)nodes_query_flag(cli, timeout_ms, PAUSED_KEY, "true", &out->paused);
    out->limit = nodes_query_number(cli, timeout_ms, MOVE_LIMIT_KEY);
    return true;
}

const struct metadata_response_topic *nodes_topic(const struct nodes *nodes,
                                                  struct wire_str name)
{
    for (int i = 0; i < nodes->metadata.n_topics; i++) {
        if (wire_str_equal(nodes->metadata.topics[i].name, name)) {
            return &nodes->metadata.topics[i];
        }
    }
    return NULL;
}

const struct metadata_response_partition *nodes_partition(
    const struct nodes *nodes, struct wire_str topic, int64_t partition)
{
    return kafka_partition(nodes_topic(nodes, topic), partition);
}

const struct node *nodes_leader(const struct nodes *nodes,
                                struct wire_str topic, int32_t partition)
{
    const struct metadata_response_partition *p =
        nodes_partition(nodes, topic, partition);
    return p != NULL ? nodes_find(nodes, p->leader_id) : NULL;
}

bool nodes_is_without(const struct nodes *nodes, const char *topic,
                      int32_t partition, int32_t id)
{
    const struct metadata_response_partition *p =
        nodes_partition(nodes, wire_str_of(topic), partition);
    return p != NULL && !nodes_among(p->replica_nodes, p->n_replica_nodes, id);
}

json_t *nodes_move_of(const struct nodes *nodes, struct wire_str topic,
                      int32_t partition)
{
    return partition_index_get(nodes->move_index, topic, partition);
}

void nodes_free(struct nodes *nodes)
{
    json_decref(nodes->moves);
    json_decref(nodes->move_index);
    json_decref(nodes->sizes);
    mem_free(nodes->list);
    arena_free(&nodes->arena);
    *nodes = (struct nodes){0};
}
