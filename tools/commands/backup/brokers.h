/* The connections of a backup or restore to a cluster. Requests are retried
 * across leader changes until nothing has advanced for --wait. The first error
 * that cannot be retried is printed and sets `status`; nothing is sent after
 * that. Blocking. */
#ifndef TOOLS_COMMANDS_BACKUP_BROKERS_H
#define TOOLS_COMMANDS_BACKUP_BROKERS_H

#include "metadata/limits.h"
#include "raft/group.h"
#include "schema/apis.h"
#include "tools/cli/progress.h"
#include "tools/client/routes.h"

struct brokers {
    const struct cli *cli;
    const char *permissions; /* a sentence for authorization errors */
    int status;
    struct progress progress;
    /* If not 0, requests fail at this time (cli_now_ms) and are not retried. */
    int64_t deadline_ms;
    char trouble[640]; /* the latest error that can be retried */
    /* private */
    node_id failed; /* the latest broker that did not respond */
    struct routes routes;
    struct arena reply;
    bool advanced, troubled;
};

/* Call brokers_close even after a failure. */
bool brokers_open(struct brokers *b, const struct cli *cli,
                  const char *permissions);
void brokers_close(struct brokers *b);
/* On the first failure, sets `status` and prints the message. Returns false. */
bool brokers_fail(struct brokers *b, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sets `status` if a step that prints its own errors has failed. Returns `ok`.
 */
bool brokers_require(struct brokers *b, bool ok);
/* True if `error` is 0. Otherwise the error is noted for a retry, or fails the
 * command. The format says what was tried: "read orders/3". */
bool brokers_check(struct brokers *b, int16_t error, struct wire_str message,
                   const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Records progress, which restarts the --wait timeout. */
void brokers_advanced(struct brokers *b);

/* The response is valid until the next request. */
struct exchange {
    int16_t api;
    int version;
    const void *request;
    void *response;
};
/* Sends a request once. Returns false without a response. If `to` is unknown,
 * any broker gets the request, and its error says what is wrong. */
bool brokers_call(struct brokers *b, node_id to, const struct exchange *x);
/* The two halves of brokers_call, so that several brokers can work at once.
 * The second must follow, also if the first returns NULL. */
struct client_pending *brokers_call_begin(struct brokers *b, node_id to,
                                          const struct exchange *x);
bool brokers_call_end(struct brokers *b, node_id to, const struct exchange *x,
                      struct client_pending *pending);
/* Sends to the group's coordinator, or to any broker if `group` is null, until
 * the response has no error that can be retried. Returns its first error, or
 * REQUEST_TIMED_OUT if there is no such response. */
int16_t brokers_request(struct brokers *b, struct wire_str group,
                        const struct exchange *x);

/* Requests the cluster's feature level. Returns 0 for Kafka, or on failure. */
int brokers_level(struct brokers *b);

/* As of the latest metadata. 0 if the topic is unknown. */
int32_t brokers_partition_count(const struct brokers *b,
                                const struct uuid *topic);

/* A partition that has work to do on its leader while it is `pending`. */
struct leader_item {
    struct partition_id id;
    bool pending;
    node_id leader; /* private */
};
/* The items of one request. */
struct leader_batch {
    node_id leader;
    struct leader_item **items;
    int n;
    struct arena arena; /* for the request */
    int cursor;         /* private */
};
/* Calls `send` with at most `batch_max` items of one leader, until no item is
 * pending. `send` calls brokers_advanced if it made progress. */
bool brokers_each_leader(struct brokers *b, struct leader_item *const *items,
                         size_t n, int batch_max,
                         void (*send)(void *arg, struct leader_batch *batch),
                         void *arg);
/* The pending item that a response names; NULL if there is none. */
void *leader_batch_find(struct leader_batch *batch, const struct uuid *topic,
                        int32_t partition);

#endif
