/* What the files of this folder share. The scenario is sequential: each call
 * runs the simulator until it has its response, while faults continue. */
#ifndef TESTS_SIM_LINKS_IMPL_H
#define TESTS_SIM_LINKS_IMPL_H

#include "base/arena.h"
#include "broker/broker.h"
#include "jepsen/support/random.h"
#include "metadata/links/link_change.h"
#include "partition/record/control_batch.h"
#include "schema/apis.h"
#include "tests/sim/client/connection.h"

#define REGION_BROKERS 3
#define TOPICS 2
#define COMPACTED_TOPIC 1
#define TOPIC_PARTITIONS 2
#define LOGS (TOPICS * TOPIC_PARTITIONS)
#define LOG_OFFSETS 4096
#define GROUP "readers"
#define WRITERS 3 /* the first is idempotent, the others transactional */
/* The time limit for any step of the scenario. */
#define PATIENCE_NS (600 * SIM_S)

/* ---- the model ----------------------------------------------------------- */
enum outcome { OUTCOME_OPEN, OUTCOME_COMMITTED, OUTCOME_ABORTED };

/* What was acknowledged at one offset. */
struct cell {
    int64_t value; /* unique; 0 for a transaction marker */
    int64_t timestamp;
    int key;
    bool tombstone;
    int writer;
    enum outcome outcome;
    /* The offset of the marker that ended the record's transaction, or 0. */
    int64_t marker;
    bool optional; /* compaction may have removed the record */
    bool read;     /* set whenever a consumer reads the record */
    uint32_t crc;  /* the CRC of the batch that begins here, or 0 */
    /* The leader epoch as first read from either cluster; -1 until then. */
    int32_t epoch;
};

struct model_log {
    int topic, partition;
    char renamed[64]; /* the topic's name after a failback; else empty */
    bool exists;
    /* `start` is the highest log start offset that was ever requested. */
    int64_t start, end;
    int64_t group_offset;
    struct cell cells[LOG_OFFSETS];
};

struct writer {
    char transactional_id[24];
    int64_t id;
    int16_t epoch;
    int32_t sequence[LOGS];
};

/* ---- the clusters -------------------------------------------------------- */
struct site {
    struct region *region;
    struct sim_node *node;
    struct broker *broker;
    bool ready;
    uint64_t storage_errors_until_ns; /* a disk fault excuses them */
    struct sim_connection connection; /* the scenario's */
};

struct region {
    struct linked *world;
    char name;
    unsigned n_shards;
    uint64_t settle_ms;
    struct site sites[REGION_BROKERS];
    int next_site;
    struct uuid topic_ids[TOPICS];
};

enum tally {
    TALLY_SECONDS,
    TALLY_RECORDS,
    TALLY_CHECKED,
    TALLY_TRANSACTIONS,
    TALLY_FAULTS,
    TALLY_TRIMS,
    TALLY_PAUSES,
    TALLY_COMPACTED,
    TALLY_SKIPPED,
    TALLY_PROMOTIONS,
    TALLY_FAILOVERS,
    TALLY_ABORTED,
    TALLY_IN_PLACE,
    TALLY_TAILS,
    TALLY_EXPIRED,
    TALLY_RESTORES,
    TALLY_LATE_STARTS,
    TALLY_COUNT
};

struct linked {
    struct sim *sim;
    struct prng *rng;
    struct sim_node *client;
    struct arena arena; /* has the newest response */
    struct region regions[2];
    struct region *primary, *standby;
    bool separated; /* no traffic passes between the regions */
    uint64_t fault_gap_ms;
    bool faults_paused; /* in the second half of a wait */
    int round;
    char link[24];
    /* The offset at which each mirror left its source in the last promotion or
     * failover. */
    int64_t forks[LOGS];
    /* For a log that became a mirror in a failback without being renamed: the
     * consumer group's offset on the old primary, which the link does not
     * rewind. Otherwise 0. */
    int64_t already_read[LOGS];
    int64_t last_value;
    struct writer writers[WRITERS];
    struct model_log logs[LOGS];
    uint64_t *tallies;
};

#define EXPECT(w, condition, ...) \
    ((condition) ? (void)0 : sim_fail((w)->sim, __VA_ARGS__))

static inline const char *topic_name_of(int topic)
{
    return topic == COMPACTED_TOPIC ? "table" : "events";
}

static inline const char *log_name(const struct model_log *log)
{
    return log->renamed[0] != '\0' ? log->renamed : topic_name_of(log->topic);
}

/* scenario.c */
void await_convergence(struct linked *w);

/* mishaps.c */
void fault_expired_tombstone(struct linked *w);
void fault_restored_source(struct linked *w);

/* regions.c */
void regions_start(struct linked *w);
void regions_separate(struct linked *w, bool separated);
/* Returns the newest metadata of a running broker. Waits until a broker
 * runs. */
const struct image *region_image(struct region *r);
/* Waits until every broker has had the newest metadata. */
void region_await_metadata(struct region *r);
/* Waits until a fault of the log's mirror is committed. */
void region_await_stored_fault(struct region *r, const struct model_log *log);
/* Cuts the power of all the region's brokers. They restart later. */
void region_crash(struct region *r);

/* calls.c */
/* Tries one broker after another, until the error is not a retriable one. The
 * response is valid until the next call. */
const void *region_call(struct region *r, struct call call);
/* Advances the simulation between two polls. Fails the test if the wait for
 * `what`, which began at `since_ns`, has timed out. */
void keep_waiting(struct linked *w, uint64_t since_ns, const char *what);

/* operator.c */
void link_alter(struct linked *w, enum link_action action);
/* Waits until all mirror topics have this state. After a promotion or failover,
 * stores in w->forks the offset at which each mirror stopped copying. */
void link_await(struct linked *w, const char *state);
/* Whether the log's mirror is faulted. Waits until the mirror has a leader. */
bool link_is_faulted(struct linked *w, const struct model_log *log);
void link_rebuild(struct linked *w, int topic);

/* load.c */
void load_find_coordinators(struct region *r);
void load_create_topic(struct linked *w, int topic, int n_partitions);
void load_add_partition(struct linked *w, int topic);
void load_start_writers(struct linked *w);
void load_step(struct linked *w);
void load_write(struct linked *w, struct model_log *log, uint8_t key,
                bool tombstone);
void load_trim(struct region *r, struct model_log *log);
void load_set_delete_retention(struct linked *w, const char *ms);
void load_end_transactions(struct linked *w);
void load_expect_rejection(struct linked *w, const struct model_log *log);

/* check.c */
struct bounds {
    int64_t start, stable, end;
};
struct bounds log_bounds(struct region *r, const struct model_log *log);
/* Compares what a read_committed consumer gets with the model. */
void check_log(struct region *r, struct model_log *log);
int64_t group_offset(struct region *r, const struct model_log *log);

/* model.c */
void model_append(struct linked *w, struct model_log *log, struct cell cell);
void model_end_transaction(struct linked *w, struct model_log *log, int writer,
                           bool commits);
/* Records that compaction may remove the tombstones that exist now. */
void model_expire_tombstones(struct linked *w);
/* Truncates the model log at `fork`, and appends abort markers up to `end`. */
void model_fail_over(struct linked *w, struct model_log *log, int64_t fork,
                     int64_t end);

#endif
