#include "partition/read/read_state.h"

#include "base/assert.h"

void read_state_queued(enum read_state *s)
{
    ASSERT(*s == READ_NEW);
    *s = READ_QUEUED;
}

void read_state_started(enum read_state *s)
{
    ASSERT(*s == READ_NEW || *s == READ_QUEUED);
    *s = READ_RUNNING;
}

void read_state_search_started(enum read_state *s)
{
    ASSERT(*s == READ_RUNNING);
    *s = READ_SEARCHING;
}

void read_state_ahead_started(enum read_state *s)
{
    ASSERT(*s == READ_NEW);
    *s = READ_AHEAD;
}

void read_state_ahead_finished(enum read_state *s)
{
    ASSERT(*s == READ_AHEAD);
    *s = READ_READY;
}

void read_state_claimed(enum read_state *s)
{
    ASSERT(*s == READ_AHEAD || *s == READ_READY);
    *s = READ_RUNNING;
}

void read_state_abandoned(enum read_state *s)
{
    ASSERT(*s == READ_QUEUED || *s == READ_RUNNING || *s == READ_SEARCHING);
    *s = READ_ABANDONED;
}
