/* Invariants of this broker's metadata module, checked at the end of an event
 * loop iteration. The image's invariants are in image_invariants.c. */
#include "base/assert.h"
#include "metadata/metadata_impl.h"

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

void metadata_check(const struct metadata *m)
{
    ASSERT(!m->dead && m->n_works_out >= 0);
    check_place(m);
    heartbeat_check(m);
    level_report_check(m);
    auto_finalize_check(m);
    quorum_check(m);
    controller_check(m);
    if (assert_is_thorough()) {
        calls_check(m);
    }
}
