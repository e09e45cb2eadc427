/* The brokers of a cluster and what they hold, as brokers tell it over the
 * Kafka wire: also those that are down. */
#ifndef TOOLS_QUERY_NODES_H
#define TOOLS_QUERY_NODES_H

#include <jansson.h>

#include "base/arena.h"
#include "base/limits.h"
#include "broker/peers/fitness_text.h"
#include "metadata/placement/drain.h"
#include "schema/describe_cluster.h"
#include "schema/metadata.h"
#include "tools/client/address.h"
#include "tools/cli/cli.h"

#define MOVE_LIMIT_KEY "moves.bytes.per.second"
/* For what only one broker can tell: if it hangs, there is time for the rest.
 */
#define NODE_CALL_MS 3000

/* What is set for one broker. */
struct node_settings {
    bool told;               /* else the rest is not known */
    bool silent;             /* who was asked did not answer */
    int64_t sends, receives; /* Kafka's throttles, bytes a second; 0: none */
    enum drain drain;
    bool cordoned; /* it gets no new replicas; as nodes_ask_settings alone knows
                    * it, one of its disks at least does not */
};

/* The brokers' verdict. All zero for a fit broker. */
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
    int64_t bytes; /* of its replicas; -1: not known */
    int votes;     /* on the metadata: 1 or 0; -1: not known */
};

struct nodes {
    struct arena arena;
    void *frames[2];
    struct describe_cluster_response cluster;
    struct metadata_response metadata; /* of all topics */
    int n;
    struct node *list; /* sorted by id */
    /* by nodes_ask_moves alone */
    json_t *moves;  /* as move_list has them; NULL: nobody says */
    json_t *before; /* the same, read before the metadata */
    bool paused;
    int64_t limit; /* of bytes a second; 0: auto */
};

/* `addresses` are asked until one answers, for `timeout_ms`, as -X of `cli` has
 * it. False: `why` is a phrase, and there is nothing to free. */
bool nodes_ask(const struct cli *cli, const char *addresses, int timeout_ms,
               struct nodes *out, char *why, size_t why_size);
/* The same with what moves. The metadata lists the replicas of such a partition
 * from before and after together: who plans needs these. */
bool nodes_ask_moves(const struct cli *cli, const char *addresses,
                     int timeout_ms, struct nodes *out, char *why,
                     size_t why_size);
/* Its row of `moves`, or of one that has just ended; NULL: it stays. */
json_t *nodes_move_of(const struct nodes *nodes, struct wire_str topic,
                      int32_t partition);
/* Whether there is such a partition, and it has no replica on that broker. */
bool nodes_is_without(const struct nodes *nodes, const char *topic,
                      int32_t partition, int32_t id);
/* Only who they are and whether they are up; asks for no partitions. */
bool nodes_ask_brokers(const struct cli *cli, const char *addresses,
                       int timeout_ms, struct nodes *out, char *why,
                       size_t why_size);
/* An isolated broker is down to its peers, so this requests the verdict of each
 * broker that is down from that broker itself. */
void nodes_ask_isolated(const struct cli *cli, struct nodes *nodes);
void nodes_free(struct nodes *nodes);
/* NULL: it is not registered. */
struct node *nodes_find(const struct nodes *nodes, int32_t id);
bool nodes_among(const int32_t *ids, int n, int32_t id);
/* Sets `votes` of each, if the metadata's leader tells in time. Without one
 * nobody declares a broker down: then those are that do not answer themselves,
 * and a sentence says so. */
void nodes_ask_controller(const struct cli *cli, struct nodes *nodes);
/* Its three parts, for who has another list of brokers. */
bool nodes_have_controller(const struct cli *cli);
bool nodes_is_silent(const struct cli *cli, const char *address);
void nodes_warn_of_silent(const struct cli *cli, int n_silent, int of);
/* Bytes of the replicas on a broker that is up; asks that. -1: not known. */
int64_t nodes_ask_bytes(const struct cli *cli, const struct node *node,
                        int timeout_ms);
/* What is set for broker `id`: told by itself when it is up (`address`), else
 * by any other. False: nobody says. */
bool nodes_ask_settings(const struct cli *cli, const char *address, int32_t id,
                        int timeout_ms, struct node_settings *out);
/* Whether a key has this value for all brokers. False: nobody says. */
bool nodes_ask_flag(const struct cli *cli, const char *addresses,
                    int timeout_ms, const char *key, const char *value,
                    bool *out);
/* The same as broker `id` at `address` has it, also from its file. */
bool nodes_ask_own_flag(const struct cli *cli, const char *address, int32_t id,
                        const char *key, const char *value, bool *out);
/* Whether broker `id` at `address` reports a non-empty value for the key. */
bool nodes_has_own_setting(const struct cli *cli, const char *address,
                           int32_t id, const char *key);
/* The number that a key has for all brokers; 0: none, or nobody says. */
int64_t nodes_ask_number(const struct cli *cli, const char *addresses,
                         int timeout_ms, const char *key);
/* Whether the cluster is being made even (metadata/placement/balance.h). */
bool nodes_ask_balancing(const struct cli *cli, const char *addresses,
                         int timeout_ms, bool *out);
/* Whether the topic names throttled replicas; false too when nobody says. */
bool nodes_ask_throttled(const struct cli *cli, const char *addresses,
                         int timeout_ms, const char *topic);

#endif
