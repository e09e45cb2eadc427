#include "net/api/records/fetch_state.h"

#include "base/assert.h"

/* ---- the phase ----------------------------------------------------------- */
void fetch_round_begun(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_NEW || s->phase == FETCH_WAITING);
    s->phase = FETCH_READING;
}

void fetch_round_fell_short(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_READING && s->news != FETCH_DUE);
    s->phase = FETCH_REGISTERING;
    s->news = FETCH_NO_NEWS;
}

void fetch_partitions_joined(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_WAITING && s->news == FETCH_NO_NEWS);
    s->phase = FETCH_REGISTERING;
}

void fetch_registered(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_REGISTERING);
    s->phase = FETCH_WAITING;
}

void fetch_round_sufficed(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_READING);
    s->phase = FETCH_FINISHING;
}

void fetch_response_begun(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_FINISHING);
    s->phase = FETCH_RESPONDING;
}

/* ---- the patience -------------------------------------------------------- */
void fetch_long_poll_requested(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_NEW && s->patience == FETCH_NO_WAIT);
    s->patience = FETCH_LONG_POLL;
}

void fetch_store_awaited(struct fetch_state *s)
{
    ASSERT(s->phase == FETCH_READING && s->patience == FETCH_NO_WAIT);
    s->patience = FETCH_AWAITS_STORE;
}

/* ---- the news ------------------------------------------------------------ */
void fetch_woken(struct fetch_state *s)
{
    s->news = s->news == FETCH_DUE ? FETCH_DUE : FETCH_WOKEN;
}

void fetch_became_due(struct fetch_state *s)
{
    s->news = FETCH_DUE;
}
