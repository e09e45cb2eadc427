/* Queries a cluster's brokers and their replicas over the Kafka protocol,
 * including brokers that are down. */
#ifndef TOOLS_QUERY_NODES_H
#define TOOLS_QUERY_NODES_H

#include <jansson.h>

#include "base/arena.h"
#include "base/limits.h"
#include "broker/peers/fitness_text.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/space.h"
#include "schema/describe_cluster.h"
#include "schema/metadata.h"
#include "tools/client/address.h"
#include "tools/cli/cli.h"

#define MOVE_LIMIT_KEY "moves.bytes.per.second"
/* The timeout for a single broker, so that a hung broker leaves time for the
 * rest. */
#define NODE_CALL_MS 3000

/* One broker's settings. */
struct node_settings {
    bool told;               /* the settings below are known */
    bool silent;             /* the queried broker did not respond */
    int64_t sends, receives; /* Kafka's throttles, bytes a second; 0: none */
    enum drain drain;
    int disk_high_percent; /* 0: the broker's release has no such key */
    /* The broker gets no new replicas. nodes_query_settings on its own sets
     * this flag even if only some of the broker's directories are cordoned. */
    bool cordoned;
};

/* The cluster's assessment of a broker's health. All zero for a healthy
 * broker. */
struct node_fitness {
    char cause[32], detail[FITNESS_TEXT_SIZE];
    bool faulty, demoted;
};

struct node {
    int32_t id;
    char host[LIMIT_ADDRESS];
    int port;
    char address[ADDRESS_TEXT_SIZE];
    char rack[256]; /* "": none */
    bool up;
    struct node_fitness fitness;
    struct node_settings settings;
    int leaders, replicas;
    int64_t bytes; /* the size of the broker's replicas; -1: unknown */
    struct placement_disk disk; /* set only by node_disks_query */
    char full_dir[256]; /* likewise: one of several that is too full, or "" */
    int votes;          /* 1 for a metadata voter, else 0; -1: unknown */
};

struct nodes {
    struct arena arena;
    struct describe_cluster_response cluster;
    struct metadata_response metadata; /* of all topics */
    int n;
    struct node *list; /* sorted by id */
    /* Set only by nodes_query_moves. */
    json_t *moves; /* rows from move_list.h; NULL: unknown */
    /* The same by partition, and the moves as read before the metadata. */
    json_t *move_index;
    bool paused;
    int64_t limit; /* bytes per second; 0: auto */
    json_t *sizes; /* see node_disks_size; NULL: unknown */
};

/* Tries the bootstrap brokers until one responds, for up to `timeout_ms`, with
 * the -X properties of `cli`. On failure, returns false with the reason in
 * client_why and nothing to free. */
bool nodes_query(const struct cli *cli, int timeout_ms, struct nodes *out);
/* As nodes_query, and also fetches the reassignments. Planning needs them,
 * because the metadata lists a moving partition's old and new replicas
 * together. */
bool nodes_query_moves(const struct cli *cli, int timeout_ms,
                       struct nodes *out);
/* The partition's current or just finished move, or NULL. */
json_t *nodes_move_of(const struct nodes *nodes, struct wire_str topic,
                      int32_t partition);
/* These lookups return NULL if nothing is found. */
const struct metadata_response_topic *nodes_topic(const struct nodes *nodes,
                                                  struct wire_str name);
const struct metadata_response_partition *nodes_partition(
    const struct nodes *nodes, struct wire_str topic, int64_t partition);
const struct node *nodes_leader(const struct nodes *nodes,
                                struct wire_str topic, int32_t partition);
/* Whether the partition exists and has no replica on broker `id`. */
bool nodes_is_without(const struct nodes *nodes, const char *topic,
                      int32_t partition, int32_t id);
/* Fetches only the brokers and whether they are up, without partitions. */
bool nodes_query_brokers(const struct cli *cli, int timeout_ms,
                         struct nodes *out);
/* Requests the node_fitness of each broker that is listed as down from that
 * broker itself. The broker may be running, and only cut off from its peers. */
void nodes_query_isolated(const struct cli *cli, struct nodes *nodes);
void nodes_free(struct nodes *nodes);
/* Returns NULL if the broker is not registered. */
struct node *nodes_find(const struct nodes *nodes, int32_t id);
bool nodes_among(const int32_t *ids, int n, int32_t id);
/* Sets each broker's `votes`, if the controller responds in time. Without a
 * controller no broker is declared down, so the function then probes each
 * broker, marks the unreachable ones as down, and prints a warning. */
void nodes_query_controller(const struct cli *cli, struct nodes *nodes);
/* The three steps of nodes_query_controller, for callers with their own list of
 * brokers. */
bool nodes_have_controller(const struct cli *cli);
bool nodes_is_silent(const struct cli *cli, const char *address);
void nodes_warn_of_silent(const struct cli *cli, int n_silent, int of);
/* Queries a running broker for the size of its replicas. -1: unknown. */
int64_t nodes_query_bytes(const struct cli *cli, const struct node *node,
                          int timeout_ms);
/* Fetches the settings of broker `id`. `address` is that broker's, or any other
 * broker's if broker `id` is down. False if the request fails. */
bool nodes_query_settings(const struct cli *cli, const char *address,
                          int32_t id, int timeout_ms,
                          struct node_settings *out);
/* Sets *out to whether a cluster-wide key has this value. False if the request
 * fails. */
bool nodes_query_flag(const struct cli *cli, int timeout_ms, const char *key,
                      const char *value, bool *out);
/* Reads a key of broker `id` at `address`, including its configuration file.
 * *value is valid until the next request. False if the request fails. */
bool nodes_query_own_key(const struct cli *cli, const char *address, int32_t id,
                         const char *key, struct wire_str *value);
/* The value of a numeric cluster-wide key, or 0 if it is unset or
 * unavailable. */
int64_t nodes_query_number(const struct cli *cli, int timeout_ms,
                           const char *key);
/* Whether the cluster is being balanced (metadata/placement/balance.h). */
bool nodes_query_balancing(const struct cli *cli, int timeout_ms, bool *out);
/* Whether the topic has throttled replicas. Also false if the request fails. */
bool nodes_query_throttled(const struct cli *cli, int timeout_ms,
                           const char *topic);

#endif
