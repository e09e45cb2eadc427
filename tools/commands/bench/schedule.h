/* When the records of a benchmark are due, and waiting for that time.
 *
 * With a rate, a record's due time depends only on its number. Latency counts
 * from that time, so a stall also adds to the latency of records that could not
 * be sent on time. Main thread only. */
#ifndef TOOLS_COMMANDS_BENCH_SCHEDULE_H
#define TOOLS_COMMANDS_BENCH_SCHEDULE_H

#include <librdkafka/rdkafka.h>
#include <stdint.h>

#define SCHEDULE_UNLIMITED INT64_MAX

struct schedule {
    int64_t records, duration_ns; /* either may be SCHEDULE_UNLIMITED */
    int64_t rate;                 /* records per second; 0: unlimited */
    int64_t start_ns;
};

/* Without a rate, every record is due at `now_ns`. */
int64_t schedule_due_ns(const struct schedule *s, int64_t record,
                        int64_t now_ns);

/* Waits until `until_ns`, or until a watched queue gets an event. The caller
 * must have emptied those queues. librdkafka's own waits have only millisecond
 * resolution, and cover only one client. */
void schedule_wait(int64_t until_ns);
/* Makes schedule_wait watch the queue. Takes over the caller's reference. */
void schedule_watch(rd_kafka_queue_t *queue);

#endif
