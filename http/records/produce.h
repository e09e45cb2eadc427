/* Writes the records of a REST call to one topic, with acks=all. Runs on the
 * call's shard, one operation per call at a time.
 *
 * Invariants: a record without an error is durable. Records of one partition
 * keep their order. Retries use an idempotent producer, so they never write a
 * record twice. */
#ifndef HTTP_RECORDS_PRODUCE_H
#define HTTP_RECORDS_PRODUCE_H

#include "http/call/call.h"
#include "partition/record/batch.h"

struct rest_record {
    struct wire_bytes key, value; /* n == -1: null */
    struct record_header *headers;
    int32_t n_headers;
    /* A header is a condition that the topic must enforce. */
    bool conditional;
    /* rest_produce overwrites the next two fields with the values that it used.
     * For partition -1, it hashes the key as Java's producer does, or picks any
     * partition if there is no key. */
    int32_t partition;
    int64_t timestamp; /* -1: now */
    /* Results. After REQUEST_TIMED_OUT the record may have been written; after
     * any other error it was not. */
    int64_t offset;
    int16_t error;
    const char *message; /* error text; valid until the next rest_produce */
};

/* Whether the record was rejected because its condition failed. */
bool rest_record_conflicts(const struct rest_record *r);

struct rest_produce {
    struct wire_str topic;
    /* The caller must first pass the record count to rest_admit_records. */
    struct rest_record *records;
    int32_t n_records;
    enum batch_codec codec;
    /* Create a missing topic, if auto.create.topics.enable allows it. */
    bool auto_create;
    int32_t timeout_ms; /* 0: LIMIT_REST_TIMEOUT_MS */
    /* If set, a record that the leader rejects for its size, key, timestamp or
     * condition fails alone. If not set, the later records for the same
     * partition are not sent. */
    bool skips_rejected;
    /* Result: the first record with an error, or NULL. An error of the whole
     * topic is reported in every record, and sets `topic_failed`. */
    const struct rest_record *failed;
    bool topic_failed;
};
/* `produce` and its records must live until `done`. Ends the call with status
 * 400 if a record's condition would be ignored, or has no definite partition.
 */
void rest_produce(struct rest_call *call, struct rest_produce *produce,
                  rest_step done);
/* After `done`: frees the batches and the error messages early. */
void rest_produce_clear(struct rest_call *call);

#endif
