/* The expected content of a log. Every write is retried until it is
 * acknowledged, so the model knows each offset. */
#include "tests/sim/links/impl.h"

static void supersede(struct model_log *log, int64_t offset)
{
    for (int64_t i = 0; i < offset && log->topic == COMPACTED_TOPIC; i++) {
        log->cells[i].optional |= log->cells[i].key == log->cells[offset].key;
    }
}

void model_append(struct linked *w, struct model_log *log, struct cell cell)
{
    EXPECT(w, log->end < LOG_OFFSETS, "the model is full");
    cell.epoch = -1;
    log->cells[log->end++] = cell;
    if (cell.outcome == OUTCOME_COMMITTED) {
        supersede(log, log->end - 1);
    }
}

static void append_marker(struct linked *w, struct model_log *log)
{
    model_append(w, log, (struct cell){.outcome = OUTCOME_ABORTED});
}

void model_end_transaction(struct linked *w, struct model_log *log, int writer,
                           bool commits)
{
    for (int64_t i = 0; i < log->end; i++) {
        struct cell *c = &log->cells[i];
        if (c->outcome == OUTCOME_OPEN && c->writer == writer) {
            c->outcome = commits ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
            c->marker = log->end;
            if (commits) {
                supersede(log, i);
            }
        }
    }
    append_marker(w, log);
}

void model_expire_tombstones(struct linked *w)
{
    for (int i = 0; i < TOPIC_PARTITIONS; i++) {
        struct model_log *log =
            &w->logs[COMPACTED_TOPIC * TOPIC_PARTITIONS + i];
        for (int64_t k = 0; k < log->end; k++) {
            log->cells[k].optional |= log->cells[k].tombstone;
        }
    }
}

void model_fail_over(struct linked *w, struct model_log *log, int64_t fork,
                     int64_t end)
{
    for (int64_t i = 0; i < fork; i++) {
        struct cell *c = &log->cells[i];
        if (c->outcome != OUTCOME_OPEN && c->marker < fork) {
            continue;
        }
        /* The transaction is open at the fork, so the failover aborts it. But
         * compaction may already have made its committed records
         * non-transactional, and then they stay visible. */
        if (log->topic == COMPACTED_TOPIC && c->outcome == OUTCOME_COMMITTED) {
            c->optional = true;
        } else {
            c->outcome = OUTCOME_ABORTED;
        }
        c->marker = 0;
    }
    log->start = log->start < fork ? log->start : fork;
    log->end = fork;
    while (log->end < end) {
        append_marker(w, log);
    }
}
