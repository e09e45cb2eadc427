/* What is always true of the metadata on this broker, looked at when a turn
 * ends. (What it holds is image_invariants.c's.) */
#include <utlist.h>

#include "base/assert.h"
#include "metadata/metadata_impl.h"

static void check_calls(const struct metadata *m)
{
    const struct call *call;
    int n = 0;
    DL_FOREACH(m->calls, call)
    {
        n++;
        ASSERT(call->m == m);
        ASSERT((call->state != CALL_SENDING) || call->asked >= 0);
        ASSERT(call->state != CALL_PAUSED || call->asked < 0);
        ASSERT(call->state != CALL_APPLYING ||
               call->answer.index.v > m->applied.v);
        ASSERT(call->state != CALL_DONE || m->turn_queued);
        ASSERT(env_timer_running(&call->timer) ==
               (call->state == CALL_PAUSED || call->state == CALL_APPLYING));
        /* one of them is told */
        ASSERT((call->user == NULL) == (call->done != NULL));
    }
    ASSERT(m->n_calls == n);
}

static void check_place(const struct metadata *m)
{
    ASSERT(image_version(m->image).v <= m->applied.v);
    ASSERT(m->snapshot_before.index.v <= m->snapshot.index.v);
    ASSERT(m->snapshot.index.v <= m->applied.v);
    ASSERT(IMPLIES(m->group == NULL, !m->role.is_leader));
    ASSERT(IMPLIES(m->formation != NULL, m->group == NULL));
    ASSERT(IMPLIES(m->role.ready, m->role.is_leader));
    ASSERT(IMPLIES(m->role.is_leader, m->role.leader == m->options.node));
    ASSERT(IMPLIES(m->group != NULL, m->identity.state != IDENTITY_EMPTY));
}

static void check_registration(const struct metadata *m)
{
    ASSERT(IMPLIES(m->registering != NULL, m->registered.v == 0));
    ASSERT(IMPLIES(m->registering != NULL, m->registering->m == m));
    ASSERT(IMPLIES(m->beating, m->beat_to >= 0));
    /* one may be under way when the group closes */
    ASSERT(
        IMPLIES(m->beating && m->group != NULL, m->beat_to == m->role.leader));
    ASSERT(IMPLIES(m->heard, m->heard_ms > 0));
    ASSERT(IMPLIES(m->telling == TELLING_ASKED && m->group != NULL,
                   m->role.leader >= 0));
    ASSERT(IMPLIES(m->rising != NULL, m->rising->m == m));
}

void metadata_check(const struct metadata *m)
{
    const struct controller *c = &m->controller;
    ASSERT(!m->dead && m->n_works_out >= 0);
    ASSERT(IMPLIES(m->check_wanted || m->quorum_wanted || m->beat_wanted,
                   m->turn_queued));
    check_place(m);
    check_registration(m);
    ASSERT(IMPLIES(c->active, metadata_is_ready_leader(m)));
    ASSERT(IMPLIES(c->active, c->term.v == m->role.term.v));
    if (assert_is_thorough()) {
        check_calls(m);
    }
    controller_check_works(m);
}
