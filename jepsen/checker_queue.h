/* Judges the history of one share group that has a dead-letter topic. Pure.
 * The events may come in any order, so that each client can write a history
 * of its own. Resets, redrives, compaction and retention are not modelled.
 *
 * A record may be both accepted and dead-lettered: as in Kafka, a late
 * acknowledgement below the start offset succeeds without an effect. */
#ifndef JEPSEN_CHECKER_QUEUE_H
#define JEPSEN_CHECKER_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

#define QUEUE_PARTITIONS_MAX 64
#define QUEUE_OFFSET_MAX (1 << 24)
#define QUEUE_COUNT_MAX 31
#define QUEUE_TERM_UNKNOWN 0
/* The term of a delivery by a leader that may already have been replaced. */
#define QUEUE_TERM_DEPOSED (-1)

enum queue_event_kind {
    QUEUE_PRODUCED,
    QUEUE_DELIVERED,
    QUEUE_ACCEPT, /* an accept is about to be sent */
    QUEUE_REJECT,
    QUEUE_ACCEPT_FAILED, /* the accept certainly had no effect */
    QUEUE_REJECT_FAILED,
    QUEUE_CONFIRMED,   /* the broker confirmed an accept or a reject */
    QUEUE_DEAD_LETTER, /* read from the dead-letter topic */
    QUEUE_EVENT_KINDS
};

struct queue_event {
    enum queue_event_kind kind;
    int64_t partition, first, last;
    /* DELIVERED: before the ShareFetch was sent. CONFIRMED: after the response
     * arrived. All times are positive and come from the same clock. */
    int64_t time;
    int64_t count; /* DELIVERED, DEAD_LETTER: the delivery count */
    /* DELIVERED: the leader's term. A record's delivery counts are compared
     * only within its newest known term. */
    int64_t term;
};

/* Reads "KIND PARTITION FIRST LAST [TIME [COUNT [TERM]]]", where KIND is for
 * example "accept-failed". False if the line is not of that form. */
bool queue_event_parse(const char *line, struct queue_event *event);

enum queue_anomaly {
    QUEUE_REDELIVERED,
    QUEUE_LOST,
    QUEUE_DOUBLE_LOCK,
    QUEUE_BAD_COUNT,
    QUEUE_EARLY_DEAD_LETTER,
    QUEUE_PHANTOM,
    QUEUE_MALFORMED,
    QUEUE_ANOMALIES
};
/* Returns the anomaly's name and meaning, as a static string. */
const char *queue_anomaly_text(enum queue_anomaly anomaly);

struct queue_verdict {
    bool valid;
    struct queue_finding {
        uint64_t count;
        int64_t partition, offset; /* where the anomaly first occurred */
    } findings[QUEUE_ANOMALIES];
    uint64_t records, deliveries, confirmed, dead_letters;
};

struct queue_checker;
/* `count_limit` is share.delivery.count.limit. */
struct queue_checker *queue_checker_new(int count_limit);
void queue_checker_add(struct queue_checker *c, const struct queue_event *e);
/* Call it when the group has no lag, and all dead letters have been read. */
struct queue_verdict queue_checker_judge(const struct queue_checker *c);
void queue_checker_free(struct queue_checker *c);

#endif
