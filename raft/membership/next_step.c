#include "raft/membership/next_step.h"

#include "base/assert.h"

struct view {
    const struct step_member *members;
    int n;
    replica_id leader;
    const struct group_replica *wanted;
    int n_wanted, n_voters; /* the first `n_voters` should vote */
    int voters;
    int fit;          /* voters that are alive and caught up */
    bool newcomers;   /* a desired voter has no vote yet */
    bool replacement; /* a desired voter could be promoted now */
    struct step wait; /* the first reason to wait; STEP_NONE: none */
};

/* ---- the current state --------------------------------------------------- */

static const struct group_replica *wanted_find(const struct view *v,
                                               replica_id id)
{
    for (int i = 0; i < v->n_wanted; i++)
        if (v->wanted[i].id == id)
            return &v->wanted[i];
    return NULL;
}

static const struct step_member *member_find(const struct view *v,
                                             replica_id id)
{
    for (int i = 0; i < v->n; i++)
        if (v->members[i].m.id == id)
            return &v->members[i];
    return NULL;
}

static bool votes(const struct step_member *s)
{
    return s != NULL && s->m.role == MEMBER_VOTER;
}

static bool is_fit(const struct step_member *s)
{
    return s->lives && s->ready;
}

static bool leaves(const struct view *v, const struct step_member *s)
{
    return wanted_find(v, s->m.id) == NULL;
}

static bool shall_vote(const struct view *v, replica_id id)
{
    const struct group_replica *w = wanted_find(v, id);

    return w != NULL && w - v->wanted < v->n_voters;
}

static bool is_majority(int some, int all)
{
    return some > all / 2;
}

static void summarize(struct view *v)
{
    for (int i = 0; i < v->n; i++) {
        v->voters += votes(&v->members[i]);
        v->fit += votes(&v->members[i]) && is_fit(&v->members[i]);
    }
    for (int i = 0; i < v->n_voters; i++) {
        const struct step_member *s = member_find(v, v->wanted[i].id);

        if (votes(s))
            continue;
        v->newcomers = true;
        v->replacement |= s != NULL && is_fit(s) && s->knows;
    }
}

/* Whether there are more voters than desired, so that a voter may leave before
 * another joins. */
static bool too_many(const struct view *v)
{
    return v->voters > v->n_voters;
}

static bool found(struct step *out, enum step_kind kind, replica_id who)
{
    *out = (struct step){.kind = kind, .who = who};
    return true;
}

static void wait_for(struct view *v, enum group_wait why, replica_id who)
{
    if (v->wait.kind == STEP_NONE)
        v->wait = (struct step){.kind = STEP_WAIT, .who = who, .why = why};
}

/* Waits for a dead or lagging voter that is needed for a majority. */
static void wait_for_majority(struct view *v)
{
    for (int i = 0; i < v->n; i++)
        if (votes(&v->members[i]) && !is_fit(&v->members[i])) {
            wait_for(v, GROUP_WAIT_MAJORITY, v->members[i].m.id);
            return;
        }
    UNREACHABLE("some voter is unfit when there is no majority");
}

/* ---- the steps, in the order in which they are tried --------------------- */

/* Removes an unwanted learner. A demoted voter must learn of its demotion
 * first, or it would keep requesting votes. */
static bool remove_learner(struct view *v, struct step *out)
{
    for (int i = 0; i < v->n; i++) {
        const struct step_member *s = &v->members[i];

        if (votes(s) || !leaves(v, s))
            continue;
        if (s->knows || !is_fit(s))
            return found(out, STEP_REMOVE, s->m.id);
        wait_for(v, GROUP_WAIT_LOG, s->m.id);
    }
    return false;
}

/* Whether the replica is lost, which shows in its broker being assigned a
 * different replica. A lost replica never returns, so removing it costs no
 * usable vote. */
static bool is_lost(const struct view *v, const struct step_member *s)
{
    for (int i = 0; i < v->n_wanted; i++)
        if (v->wanted[i].node == s->m.node && leaves(v, s))
            return true;
    return false;
}

static bool remove_dead(struct view *v, struct step *out)
{
    for (int i = 0; i < v->n; i++) {
        const struct step_member *s = &v->members[i];

        if (votes(s) && !shall_vote(v, s->m.id) && !s->lives &&
            (too_many(v) || v->replacement || is_lost(v, s)))
            return found(out, leaves(v, s) ? STEP_REMOVE : STEP_DEMOTE,
                         s->m.id);
    }
    return false;
}

static bool demote(struct view *v, struct step *out)
{
    for (int i = 0; i < v->n && too_many(v); i++) {
        const struct step_member *s = &v->members[i];

        if (!votes(s) || shall_vote(v, s->m.id) || !s->lives ||
            s->m.id == v->leader)
            continue;
        if (is_majority(v->fit - is_fit(s), v->voters - 1))
            return found(out, STEP_DEMOTE, s->m.id);
        wait_for_majority(v);
    }
    return false;
}

/* Whether the newcomer's broker still has a member of this Raft group. If so,
 * waits for that member to leave, because a broker can hold only one. */
static bool is_taken(struct view *v, const struct group_replica *newcomer)
{
    for (int i = 0; i < v->n; i++)
        if (v->members[i].m.node == newcomer->node) {
            wait_for(v, GROUP_WAIT_MEMBER, v->members[i].m.id);
            return true;
        }
    return false;
}

/* Adds future voters one at a time, but does not wait for a dead one. */
static bool add_learner(struct view *v, struct step *out)
{
    const struct group_replica *next = NULL;

    for (int i = 0; i < v->n_wanted; i++) {
        const struct step_member *s = member_find(v, v->wanted[i].id);

        if (s != NULL && s->m.role == MEMBER_LEARNER && s->lives &&
            i < v->n_voters)
            return false;
        if (next == NULL && (s == NULL ? !is_taken(v, &v->wanted[i])
                                       : s->m.role == MEMBER_SPARE))
            next = &v->wanted[i];
    }
    return next != NULL && found(out, STEP_ADD, next->id);
}

static bool promote(struct view *v, struct step *out)
{
    for (int i = 0; i < v->n_voters; i++) {
        const struct step_member *s = member_find(v, v->wanted[i].id);

        if (s == NULL || votes(s))
            continue;
        if (!s->lives)
            wait_for(v, GROUP_WAIT_MEMBER, s->m.id);
        else if (!s->ready || !s->knows)
            wait_for(v, GROUP_WAIT_LOG, s->m.id);
        else
            return found(out, STEP_PROMOTE, s->m.id);
    }
    return false;
}

/* Transfers leadership, so that the next leader can demote this replica. */
static bool transfer_leadership(struct view *v, struct step *out)
{
    if (shall_vote(v, v->leader) || !too_many(v))
        return false;
    if (!is_majority(v->fit - 1, v->voters - 1)) {
        wait_for_majority(v);
        return false;
    }
    for (int i = 0; i < v->n_voters; i++) {
        const struct step_member *s = member_find(v, v->wanted[i].id);

        if (votes(s) && is_fit(s) && s->knows)
            return found(out, STEP_HAND_OVER, s->m.id);
    }
    wait_for(v, GROUP_WAIT_SUCCESSOR, v->wanted[0].id);
    return false;
}

static bool in_order(const struct view *v)
{
    for (int i = 0; i < v->n; i++)
        if (v->members[i].m.id != v->wanted[i].id)
            return false;
    return true;
}

struct step next_step(const struct step_member *members, int n,
                      replica_id leader, const struct group_replica *wanted,
                      int n_wanted, int n_voters)
{
    struct view v = {.members = members,
                     .n = n,
                     .leader = leader,
                     .wanted = wanted,
                     .n_wanted = n_wanted,
                     .n_voters = n_voters};
    struct step out = {0};

    ASSERT(n > 0 && n_voters > 0 && n_voters <= n_wanted);
    summarize(&v);
    ASSERT(votes(member_find(&v, leader)));
    if (!is_majority(v.fit, v.voters)) {
        wait_for_majority(&v);
        return v.wait;
    }
    if (remove_learner(&v, &out) || remove_dead(&v, &out) || demote(&v, &out) ||
        add_learner(&v, &out) || promote(&v, &out) ||
        transfer_leadership(&v, &out))
        return out;
    if (v.wait.kind != STEP_NONE)
        return v.wait;
    ASSERT(v.n == v.n_wanted && !v.newcomers);
    if (!in_order(&v))
        found(&out, STEP_ORDER, 0);
    return out;
}

/* ---- applying a step ----------------------------------------------------- */

static bool member_after(const struct step *step, const struct step_member *s,
                         struct raft_member *out)
{
    *out = s->m;
    if (step->who != s->m.id)
        return true;
    if (step->kind == STEP_PROMOTE)
        out->role = MEMBER_VOTER;
    if (step->kind == STEP_DEMOTE || step->kind == STEP_ADD)
        out->role = MEMBER_LEARNER;
    return step->kind != STEP_REMOVE;
}

int step_members(const struct step *step, const struct step_member *members,
                 int n, const struct group_replica *wanted, int n_wanted,
                 struct raft_member out[GROUP_MEMBERS_MAX])
{
    struct view v = {
        .members = members, .n = n, .wanted = wanted, .n_wanted = n_wanted};
    int count = 0;

    ASSERT(step->kind >= STEP_ADD && step->kind <= STEP_ORDER);
    ASSERT(n < GROUP_MEMBERS_MAX);
    for (int i = 0; i < n_wanted; i++) {
        const struct step_member *s = member_find(&v, wanted[i].id);
        struct step_member new = {
            .m = {wanted[i].id, wanted[i].node, MEMBER_LEARNER}};

        if (s == NULL && step->kind == STEP_ADD && step->who == wanted[i].id)
            s = &new;
        if (s == NULL || !member_after(step, s, &out[count]))
            continue;
        out[count++].node = wanted[i].node;
    }
    for (int i = 0; i < n; i++)
        if (leaves(&v, &members[i]))
            count += member_after(step, &members[i], &out[count]);
    return count;
}
