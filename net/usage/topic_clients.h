/* Which clients use which topics through one shard, and when each topic was
 * last used. Counting costs one hash lookup for a request, and one for each of
 * its topics. Pure; times are monotonic milliseconds.
 *
 * Invariants:
 * - The rows and their names take about LIMIT_TOPIC_CLIENTS_BYTES at most.
 * Space is taken from the user with the most rows, whose oldest rows are folded
 * into one for each topic and role. Only dropping such a row loses traffic.
 * - A topic's last use is never evicted. It goes only with the topic. */
#ifndef NET_USAGE_TOPIC_CLIENTS_H
#define NET_USAGE_TOPIC_CLIENTS_H

#include "base/name_list.h"
#include "base/types.h"
#include "broker/memory.h"
#include "net/usage/usage.h"

#define LIMIT_TOPIC_CLIENTS_BYTES MEMORY_TOPIC_CLIENTS
/* The groups of tokens may take this part of it, and those of one token this.
 */
#define LIMIT_GROUPS_BYTES (LIMIT_TOPIC_CLIENTS_BYTES / 4)
#define LIMIT_TOKEN_GROUPS_BYTES ((size_t)32 << 10)
/* The client id and the host of a folded row. */
#define CLIENT_FOLDED "*"
#define USAGE_NEVER INT64_MIN

/* Only the first two count as a use of the topic. */
enum client_role {
    ROLE_WRITES,
    ROLE_READS,
    ROLE_DENIED,
    ROLE_BACKUP,
    ROLE_LINK,
    ROLE_CONSOLE,
};
const char *client_role_name(enum client_role role);

/* Sent to peers: only append. */
enum client_flag {
    CLIENT_ACKS_0 = 1 << 0,
    CLIENT_ACKS_1 = 1 << 1,
    CLIENT_NOT_IDEMPOTENT = 1 << 2,
    CLIENT_OTHER_RACK = 1 << 3,
    CLIENT_DENIED_WRITE = 1 << 4,
    CLIENT_DENIED_READ = 1 << 5,
    CLIENT_DENIED_DESCRIBE = 1 << 6,
};
/* In place of flags, for a request that failed and so shows nothing new. */
#define CLIENT_SAME_FLAGS (-1)
/* Flags that are this much older than others of the same client are outdated,
 * such as those from a former leader, or from before a change of settings. */
#define CLIENT_FLAGS_VALID_MS 60000

struct client_use {
    int64_t bytes, records;
    int flags;
};

struct client_row {
    struct usage_client client;
    struct wire_str library;
    const struct uuid *topic;
    enum client_role role;
    struct client_use total;
    int64_t bytes_per_second, idle_ms;
    struct name_list groups; /* in its latest token */
    bool groups_are_known;
};

struct topic_use {
    struct uuid id;
    int64_t used_ms; /* or USAGE_NEVER */
    /* Set by last_use.c, to notice an undeletion; at first -1. */
    int64_t stamp;
    /* A use at or after this time calls `on_due`, and sets it to INT64_MAX. */
    int64_t due_ms;
};

struct topic_clients *topic_clients_new(void);
void topic_clients_free(struct topic_clients *table);

/* The callback must not change the table. */
void topic_clients_on_due(struct topic_clients *table,
                          void (*on_due)(void *arg, const struct uuid *topic),
                          void *arg);

/* Selects the client and the time of the following topic_clients_add calls.
 * `connection` only speeds up the lookup. */
void topic_clients_select(struct topic_clients *table, uint64_t connection,
                          struct usage_client client, struct wire_str library,
                          int64_t now_ms);
/* Sets the groups in the token of the selected client. */
void topic_clients_set_groups(struct topic_clients *table,
                              struct name_list groups);
/* Counts a use before its result is known, so that it is reported sooner. */
void topic_clients_begin_use(struct topic_clients *table,
                             const struct uuid *topic, int64_t now_ms);
void topic_clients_add(struct topic_clients *table, const struct uuid *topic,
                       enum client_role role, struct client_use use);

/* The callbacks of these three must not change the table. */
void topic_clients_each_row(const struct topic_clients *table, int64_t now_ms,
                            void (*each)(void *arg,
                                         const struct client_row *row),
                            void *arg);
void topic_clients_each_topic(const struct topic_clients *table,
                              void (*each)(void *arg,
                                           const struct topic_use *topic),
                              void *arg);
/* Removes the topics that no longer exist, with their rows. */
void topic_clients_prune(struct topic_clients *table,
                         bool (*exists)(const void *arg, const struct uuid *id),
                         const void *arg);

/* NULL if the table lacks the topic. */
const struct topic_use *topic_clients_find(const struct topic_clients *table,
                                           const struct uuid *id);
/* Adds the topic if necessary. */
struct topic_use *topic_clients_topic(struct topic_clients *table,
                                      const struct uuid *id);
/* The latest activity in any dropped row, or USAGE_NEVER. */
int64_t topic_clients_dropped_ms(const struct topic_clients *table);
size_t topic_clients_bytes(const struct topic_clients *table);

#endif
