/* Three simulated brokers with two shards each, a topic "t" of four partitions,
 * and members of share groups that speak the wire protocol. State is created
 * through share_call, without a coordinator. Functions that take no topic or
 * partition mean t-0 and group "g". A failure fails the test. */
#ifndef TESTS_UNIT_SUPPORT_SHARE_SHARE_WORLD_H
#define TESTS_UNIT_SUPPORT_SHARE_SHARE_WORLD_H

#include <check.h>

#include "partition/share/share_op.h"
#include "schema/apis.h"
#include "schema/share_fetch.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define WORLD_BROKERS 3
#define WORLD_PARTITIONS 4
#define WORLD_SESSIONS 5 /* group.share.max.share.sessions */

extern struct share_world {
    struct sim *sim;
    struct sim_bucket *bucket;
    struct unit_broker brokers[WORLD_BROKERS];
    struct arena arena;
    /* Settings for the records that are produced next. A record's key is its
     * number. */
    int32_t value_bytes, next_key;
    int64_t deliver_at;  /* header "at" of a batch's first record; 0: none */
    int64_t producer_id; /* of transaction "x"; -1: none */
    int16_t producer_epoch;
} world;

/* Group "g" starts at offset 0 of t-0. Broker 0 leads all partitions. */
void world_begin(void);
void world_begin_at(const struct levels *levels);
/* The brokers use world.bucket. The settings must include a tier.url. */
void world_begin_with_store(const char *settings);
/* Stops and frees the brokers, which asserts that no read buffer is left. */
void world_end(void);
void world_run_ms(uint64_t ms);
#define WORLD_AWAIT(condition)                                      \
    for (int tries = 0; !(condition); tries++, world_run_ms(100)) { \
        ck_assert_msg(tries < 1200, "never true: %s", #condition);  \
    }

/* NULL if the broker is down or has no replica. */
struct partition *world_replica(int broker, const char *topic,
                                int32_t partition);
/* Waits for a leader, and returns its index. */
int world_leader(const char *topic, int32_t partition);
void world_kill(int broker);
void world_restart(int broker);
void world_request(int broker, int16_t key, int version, const void *request,
                   void *response);
void world_create(const char *topic, int32_t n_partitions);
enum kafka_error world_try_set(bool of_group, const char *name, const char *key,
                               const char *value);
void world_set_cluster(const char *key, const char *value);
struct uuid world_delete_topic(const char *name);
/* Returns the error code. */
int world_undelete_topic(struct uuid id, const char *name);
void world_set_group(const char *key, const char *value);
void world_set_topic(const char *topic, const char *key, const char *value);
void world_produce(int32_t partition, int n_batches, int n_records);
void world_append(int32_t partition, struct wire_records batch);
/* Makes the next records part of transaction "x". False: try again. */
bool world_init_producer(void);
void world_end_transaction(bool commits);
/* Reassigns t-0 so that its only replica is on this broker. */
void world_move_to(int broker);
void world_delete_records(int64_t before);
/* Sends a share_call from a broker that does not lead the partition. */
enum kafka_error world_call(enum share_call_kind kind, const char *group,
                            int32_t partition, int64_t epoch, int64_t start);
struct share_stats world_stats(void);

struct share_member {
    struct unit_client client;
    struct share_fetch_request request; /* the next request; names t-0 */
    struct share_fetch_response response;
    struct share_fetch_request_topic topic;
    struct share_fetch_request_partition partitions[WORLD_PARTITIONS];
    struct share_fetch_request_acknowledgement_batch ack;
    int8_t ack_type;
};

/* Connects to the leader, or to an address. Port 9094 is a gateway. */
struct share_member *member_new(const char *id);
struct share_member *member_at(const char *id, const char *address);
/* Adds an acknowledgement to the next ShareFetch. */
void member_piggyback(struct share_member *m, int64_t first, int64_t last,
                      int8_t type);
void member_send(struct share_member *m, int32_t max_records, int32_t wait_ms);
/* Returns the acquired ranges as "first-last:count ...", or the name of an
 * error. Checks that the batches in the response cover the ranges. */
const char *member_receive(struct share_member *m);
const char *member_fetch(struct share_member *m, int32_t max_records);
/* Sends a ShareAcknowledge request. */
enum kafka_error member_try_ack(struct share_member *m, int64_t first,
                                int64_t last, int8_t type);
void member_ack(struct share_member *m, int64_t first, int64_t last,
                int8_t type);

#endif
