/* Invariants of a partition's classic and consumer groups, checked after each
 * request and each commit. */
#include "base/assert.h"
#include "coordinator/consumer/consumer.h"
#include "coordinator/roster/roster.h"

static void check_member(const struct classic_group *g,
                         const struct group_member *m)
{
    ASSERT(m->group == g && m->id.n > 0);
    ASSERT(group_member_find(g, bytes_text(&m->id)) == m);
    ASSERT(m->n_protocols > 0);
    ASSERT(m->session_timeout_ms >= 0);
    ASSERT(env_timer_running(&m->session)); /* every member can expire */
    ASSERT(IMPLIES(m->join != NULL, g->state == GROUP_PREPARING));
    ASSERT(IMPLIES(m->sync != NULL, g->state == GROUP_COMPLETING));
    ASSERT(IMPLIES(m->sync != NULL, m->synced));
    ASSERT(IMPLIES(m->since != 0, g->state == GROUP_PREPARING));
}

static void check_members(const struct classic_group *g)
{
    uint32_t joined = 0;
    for (const struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        check_member(g, m);
        joined += m->join != NULL;
    }
    ASSERT(g->n_joined == joined);
    for (const struct pending_member *p = g->pending; p != NULL;
         p = p->hh.next) {
        ASSERT(p->group == g && env_timer_running(&p->expiry));
        ASSERT(group_member_find(g, bytes_text(&p->id)) == NULL);
    }
}

static void check_classic(const struct classic_group *g)
{
    bool plans = g->state == GROUP_COMPLETING;
    ASSERT(g->generation >= 0 && g->id.n >= 0);
    ASSERT(IMPLIES(g->state == GROUP_EMPTY, g->members == NULL));
    ASSERT(IMPLIES(plans || g->state == GROUP_STABLE, g->members != NULL));
    ASSERT(IMPLIES(plans, g->generation > 0));
    ASSERT(IMPLIES(plans, g->protocol.p != NULL && g->leader.p != NULL));
    ASSERT(IMPLIES(plans, group_member_find(g, bytes_text(&g->leader))));
    ASSERT(IMPLIES(g->state == GROUP_PREPARING, env_timer_running(&g->timer)));
    ASSERT(IMPLIES(g->initial_delay, g->state == GROUP_PREPARING));
    /* The raw record was parsed and freed after loading. */
    ASSERT(g->record.p == NULL);
    check_members(g);
}

static void check_consumer(const struct consumer_group *cg)
{
    const struct classic_group *g = cg->group;
    ASSERT(g->consumer == cg);
    /* A group cannot have members in both the consumer and the classic
     * table. */
    ASSERT(IMPLIES(cg->members != NULL, g->members == NULL));
    uint32_t n_classic = 0;
    for (const struct consumer_member *m = cg->members; m != NULL;
         m = m->hh.next) {
        n_classic += consumer_is_classic(m);
        ASSERT(m->group == cg && m->id.n > 0);
        ASSERT(consumer_find(cg, bytes_text(&m->id)) == m);
        ASSERT(IMPLIES(
            env_timer_running(&m->revocation),
            m->current.phase == CONSUMER_REVOKES || consumer_is_classic(m)));
    }
    ASSERT(cg->n_classic == n_classic);
}

static void check_offsets(const struct classic_group *g)
{
    for (const struct committed_offset *o = g->offsets; o != NULL;
         o = o->hh.next) {
        size_t n = o->topic.n < 0 ? 0 : (size_t)o->topic.n;
        ASSERT((size_t)o->key.n == n + 1 + sizeof o->partition);
        ASSERT(o->value.metadata.p != NULL);
        ASSERT(o->group == g && o->prev_of_topic != NULL);
    }
}

void group_partition_check(const struct group_partition *gp)
{
    ASSERT(gp->live && gp->index == replicated_index(gp->log));
    for (const struct classic_group *g = gp->groups; g != NULL;
         g = g->hh.next) {
        ASSERT(g->owner == gp);
        ASSERT(classic_group_find(gp, bytes_text(&g->id)) == g);
        check_classic(g);
        check_offsets(g);
        if (g->roster != NULL) {
            roster_check(g->roster);
        }
        if (g->consumer != NULL) {
            check_consumer(g->consumer);
        }
    }
}

void coordinator_check(const struct coordinator *c, int32_t index)
{
    void *state = NULL;
    if (assert_is_thorough() &&
        replicated_state(c->log, index, &state) == KAFKA_NONE) {
        group_partition_check(state);
    }
}
