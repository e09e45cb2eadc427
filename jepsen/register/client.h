/* A client of compare-and-set registers that are built on conditional append
 * (README.md). It does no network I/O: the simulator and the chaos worker send
 * its requests, one at a time, and hand it the responses. */
#ifndef JEPSEN_REGISTER_CLIENT_H
#define JEPSEN_REGISTER_CLIENT_H

#include <stdio.h>

#include "base/prng.h"
#include "schema/create_topics.h"
#include "schema/fetch.h"
#include "schema/init_producer_id.h"
#include "schema/list_offsets.h"
#include "schema/metadata.h"
#include "schema/produce.h"

#define REGISTER_TOPIC "registers"
#define REGISTER_PARTITIONS 2
#define REGISTER_KEYS 6
#define REGISTER_CONFIGS 6

struct register_request {
    int16_t api_key;
    int version;
    int32_t broker; /* its node id; -1: any */
    const void *body;
};

/* The record at `offset` wrote `value`, and is its key's last one below `end`.
 * A register begins with the value 0. A tombstone's value is negative. */
struct register_view {
    int64_t value, offset, end;
};

struct register_client {
    /* Set by the owner, before register_client_init. */
    int64_t number; /* unique in the history */
    FILE *history;
    int16_t replication; /* of the topic; -1: the brokers' default */
    bool deletes;        /* it writes tombstones too */
    struct prng prng;

    uint64_t swaps; /* conditional writes that succeeded */
    bool has_topic;
    char problem[256]; /* a response that no fault explains; or empty */

    /* private */
    char keys[REGISTER_KEYS][8];
    struct register_view seen[REGISTER_KEYS]; /* in the log */
    struct register_view held[REGISTER_KEYS]; /* as of the key's last read */
    struct register_partition {
        int32_t leader, sequence;
        int64_t position;
    } partitions[REGISTER_PARTITIONS];
    int64_t producer_id, n_values;
    int16_t epoch, api_key;
    struct register_op {
        enum { OP_NONE, OP_READ, OP_WRITE, OP_CAS, OP_CREATE } kind;
        int key, lost; /* attempts without a definite response */
        int64_t call_ns, from, to;
        int64_t offset;     /* of the condition, or the end to read up to */
        const char *header; /* of the condition, or NULL */
        uint8_t batch[512];
        size_t size;
    } op;
    union {
        struct {
            struct create_topics_request q;
            struct create_topics_request_topic t;
            struct create_topics_request_config configs[REGISTER_CONFIGS];
        } create;
        struct {
            struct metadata_request q;
            struct metadata_request_topic t;
        } metadata;
        struct init_producer_id_request init;
        struct {
            struct list_offsets_request q;
            struct list_offsets_request_topic t;
            struct list_offsets_request_partition p;
        } list;
        struct {
            struct fetch_request q;
            struct fetch_request_topic t;
            struct fetch_request_partition p;
        } fetch;
        struct {
            struct produce_request q;
            struct produce_request_topic t;
            struct produce_request_partition p;
        } produce;
    } body;
};

void register_client_init(struct register_client *c);
/* The next request. It is valid until register_client_take. */
struct register_request register_client_next(struct register_client *c,
                                             int64_t now_ns, int64_t wall_ms);
/* Takes its response, or NULL if there is none. Returns the milliseconds to
 * wait before the next request. */
unsigned register_client_take(struct register_client *c, const void *response,
                              int64_t now_ns);
/* Records a write that is still in progress as unknown. */
void register_client_stop(struct register_client *c, int64_t now_ns);

#endif
