/* One share group that consumes the ordinary topics of a seed, with a
 * dead-letter topic. It exists only with the option `queues`, so that other
 * seeds keep their events. Without it, the functions for the world do nothing.
 * All of it is memory of the test, outside of every node. */
#ifndef TESTS_SIM_WHOLE_QUEUE_QUEUE_H
#define TESTS_SIM_WHOLE_QUEUE_QUEUE_H

#include "jepsen/checker_queue.h"
#include "partition/record/batch.h"
#include "tests/sim/whole/impl.h"

/* ---- for the world ------------------------------------------------------- */
/* Before the brokers start: adds to their properties. */
void queue_plan(struct world *w);
/* Creates the dead-letter topic and configures the group, until queue_ready. */
void queue_prepare(struct world *w);
bool queue_ready(void *world);
/* Gives some records a delivery time. Returns the number of headers, 0 or 1. */
int queue_time_header(struct client *producer, uint8_t value[8],
                      struct record_header *out);
void queue_note_clock(struct world *w, int64_t offset_ms);
void queue_add_workers(struct world *w);
int queue_actors(const struct world *w);
struct sim_node *queue_node(const struct world *w, int n);
/* Every replica has finished every record, and the dead letters are read. */
bool queue_done(const struct world *w);
void queue_print(const struct world *w);
/* Fails the run if the history or a replica's totals are wrong. */
void queue_finish(struct world *w);
void queue_free(struct world *w);

/* ---- within this folder -------------------------------------------------- */
#define QUEUE_GROUP "workers"
#define QUEUE_LETTERS "dlq.workers"
#define QUEUE_TIME_HEADER "at"
#define QUEUE_WORKERS_MAX 4

struct queue {
    int n_workers, count_limit, lock_ms, backoff_ms, delay_ms;
    bool schedules;
    int64_t clock_lead_ms; /* the most that a broker's clock has been ahead */
    struct client *workers[QUEUE_WORKERS_MAX];
    struct queue_owner { /* prepares the group, then reads its dead letters */
        struct client client;
        struct env_timer timer;
        struct uuid topic;
        int broker;
        int64_t position;
        bool ready;
    } owner;
    struct queue_event *events;
    size_t n_events, capacity;
};

void queue_note(struct world *w, struct queue_event event);
/* Checks the bytes of a record, and that it belongs at this offset. */
void queue_check_record(struct world *w, int part, int64_t offset,
                        const struct batch_record *record);
typedef void (*queue_record_fn)(void *arg, int64_t offset,
                                const struct batch_record *record);
void queue_each_record(struct world *w, const struct wire_records *batches,
                       queue_record_fn visit, void *arg);
/* The newest term of a partition, or QUEUE_TERM_DEPOSED if `broker` leads it in
 * an older one. -1 stands for any broker. */
int64_t queue_term(const struct client *c, int part, int broker);

/* Free its `actor` after client_drop. */
struct client *queue_worker_new(struct world *w, int at);

#endif
