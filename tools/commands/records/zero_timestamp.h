/* An idempotent producer for records with the timestamp 0, which librdkafka
 * would replace with the current time. Blocking, with one record per request.
 */
#ifndef TOOLS_COMMANDS_RECORDS_ZERO_TIMESTAMP_H
#define TOOLS_COMMANDS_RECORDS_ZERO_TIMESTAMP_H

#include "partition/record/batch.h"
#include "tools/client/routes.h"
#include "tools/commands/records/line_record.h"

/* Starts zeroed, except for `codec` and for `routes`, which names one topic. */
struct zero_producer {
    struct routes routes;
    enum batch_codec codec;
    int64_t id;
    int16_t epoch;
    int32_t *sequences;  /* by partition */
    int32_t n_sequences; /* 0: there is no producer id yet */
};

/* Writes the record with acks=all, and retries until --wait is over. Returns a
 * Kafka error. After REQUEST_TIMED_OUT, the record may have been written. */
int16_t zero_producer_send(struct zero_producer *z, const struct line_record *r,
                           int64_t *offset);
void zero_producer_free(struct zero_producer *z);

#endif
