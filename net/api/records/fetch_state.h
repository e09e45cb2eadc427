/* The states of a Fetch request, and the only functions that change them. Each
 * transition asserts the states that it may start from. Pure: fetch.c observes
 * the events and does the work. net/README.md has the table.
 *
 *   NEW -> READING -> FINISHING -> RESPONDING
 *           ^   |
 *           |   v
 *           |  REGISTERING <-+
 *           |   |            |
 *           |   v            |
 *           +- WAITING ------+
 */
#ifndef NET_API_RECORDS_FETCH_STATE_H
#define NET_API_RECORDS_FETCH_STATE_H

#include <stdbool.h>

enum fetch_phase {
    FETCH_NEW,
    /* A round: each shard reads its partitions. */
    FETCH_READING,
    /* Each shard adds the request to the wait lists of its partitions. */
    FETCH_REGISTERING,
    /* No shard works for the request until it is woken. */
    FETCH_WAITING,
    /* The last round is over. A wake-up may still be queued, and must run
     * before the response frees the request. */
    FETCH_FINISHING,
    /* The quota is charged, and the response is built and written. */
    FETCH_RESPONDING
};

/* Why the request may wait. With a reason, it has a deadline timer. */
enum fetch_patience {
    FETCH_NO_WAIT,
    FETCH_LONG_POLL, /* the client has asked to wait */
    /* The client has not, but the only records are still in the object store.
     */
    FETCH_AWAITS_STORE
};

/* What has happened that ends a wait. It may happen in any phase. */
enum fetch_news {
    FETCH_NO_NEWS,
    FETCH_WOKEN, /* another round is worthwhile */
    FETCH_DUE    /* the response follows the next round, whatever that finds */
};

/* The zero value is a new request that does not wait. */
struct fetch_state {
    enum fetch_phase phase;
    enum fetch_patience patience;
    enum fetch_news news;
};

/* ---- the phase ----------------------------------------------------------- */
void fetch_round_begun(struct fetch_state *state);
/* The round has found too little. It has seen all earlier wake-ups. */
void fetch_round_fell_short(struct fetch_state *state);
/* Partitions of the session have become ready, and must wait with the rest. */
void fetch_partitions_joined(struct fetch_state *state);
/* Every shard has registered the request. */
void fetch_registered(struct fetch_state *state);
/* The round's result is the response. */
void fetch_round_sufficed(struct fetch_state *state);
/* No wake-up is queued. */
void fetch_response_begun(struct fetch_state *state);

/* ---- the patience -------------------------------------------------------- */
void fetch_long_poll_requested(struct fetch_state *state);
/* A round has found only partitions that wait for the object store. */
void fetch_store_awaited(struct fetch_state *state);

/* ---- the news ------------------------------------------------------------ */
/* A partition has enough records or an error, or the deadline has passed. */
void fetch_woken(struct fetch_state *state);
/* A partition has failed without being read, or the client no longer waits. */
void fetch_became_due(struct fetch_state *state);

#endif
