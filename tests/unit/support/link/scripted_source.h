/* A simulated source cluster that a test controls by changing this struct. It
 * has brokers 1 and 2, at source:9001 and source:9002, and the topic "t". */
#ifndef TESTS_UNIT_SUPPORT_LINK_SCRIPTED_SOURCE_H
#define TESTS_UNIT_SUPPORT_LINK_SCRIPTED_SOURCE_H

#include "auth/scram.h"
#include "schema/apis.h"
#include "schema/fetch.h"
#include "tests/sim/sim_env.h"

#define SCRIPT_PARTITIONS 2
#define SCRIPT_BATCHES 256
#define SCRIPT_PASSWORD "correct-horse"

struct script_log {
    node_id leader;
    int32_t epoch;
    int64_t start, end;
    int16_t fetch_error;
    int n_batches;
    struct script_batch {
        int64_t base, end; /* the batch has one record, at `base` */
        int32_t epoch, value_size;
        int64_t timestamp;
        bool transactional;
        bool empty; /* compaction has removed the record */
    } batches[SCRIPT_BATCHES];
};

struct scripted_source {
    struct script_log logs[SCRIPT_PARTITIONS];
    const char *cluster_id;
    struct uuid topic_id;
    const char *delete_retention_ms; /* NULL: not reported */
    const char *cleanup_policy; /* reported only with delete_retention_ms */
    bool old;                   /* the API versions of Kafka 2.1 */
    /* If false, a request for all topics closes its connection, which keeps the
     * link's controller out of a test. */
    bool lists_topics;
    bool no_sessions, holds_fetches;
    int32_t session_id, throttle_ms;
    int32_t quota_bytes; /* a Fetch up to this size is not throttled */
    bool needs_login;
    int64_t login_lifetime_ms;
    int scram_iterations;
    /* May change a response before it is encoded, and its frame afterwards. */
    void (*edit)(int16_t api, void *response);
    void (*tamper)(int16_t api, struct buffer *frame);

    struct sim_node *node;
    unsigned n_connections, n_logins, n_expired_logins;
    unsigned n_fetches, n_full_fetches;
    int fetch_version;
    struct script_broker {
        struct scripted_source *source;
        node_id id;
    } brokers[2];
};

void scripted_source_start(struct scripted_source *s, struct sim *sim);
/* Appends a batch that spans `n_offsets` offsets. */
struct script_batch *script_append(struct script_log *log, int64_t n_offsets);
void script_truncate(struct script_log *log, int64_t end);
void script_batch_write(const struct script_batch *batch, struct buffer *out);

/* ---- private ------------------------------------------------------------- */
struct script_peer {
    struct scripted_source *source;
    node_id broker;
    struct env *env;
    struct arena arena; /* for the current request */
    int version;
    struct script_slot {
        bool used;
        struct fetch_request_partition request;
        int64_t start, end; /* as last reported */
    } session[SCRIPT_PARTITIONS];
    int32_t session_epoch;
    struct uuid session_topic;
    enum scram_mechanism scram; /* 0: PLAIN */
    struct scram_exchange exchange;
    bool challenged;
    uint64_t logged_in_until_ms;
};
enum script_outcome { SCRIPT_RESPOND, SCRIPT_WAIT, SCRIPT_CLOSE };
/* Called again while it returns SCRIPT_WAIT. */
enum script_outcome script_handle(struct script_peer *peer, int16_t api,
                                  const void *request, uint64_t waited_ms,
                                  void *response);

#endif
