/* An idempotent producer for the records that librdkafka cannot write: it would
 * replace the timestamp 0 with the current time, and drop the message that
 * identifies a failed condition. Blocking, with one record per request. */
#ifndef TOOLS_COMMANDS_RECORDS_DIRECT_PRODUCER_H
#define TOOLS_COMMANDS_RECORDS_DIRECT_PRODUCER_H

#include "http/records/produce.h"
#include "tools/client/routes.h"
#include "tools/commands/records/line_record.h"

/* Starts zeroed, except for `codec` and for `routes`, which names one topic. */
struct direct_producer {
    struct routes routes;
    enum batch_codec codec;
    int64_t id;
    int16_t epoch;
    int32_t *sequences;  /* by partition */
    int32_t n_sequences; /* 0: there is no producer id yet */
    char message[512];
};

/* Copies the record into the arena, with space for one more header. */
struct rest_record direct_record(const struct line_record *r, int64_t timestamp,
                                 struct arena *arena);
/* Writes the record with acks=all, and retries until --wait is over. Sets its
 * results. Without a partition, it uses the key's murmur2 partition, or the
 * topic's only one. */
void direct_producer_send(struct direct_producer *d, struct rest_record *r);
void direct_producer_free(struct direct_producer *d);

#endif
