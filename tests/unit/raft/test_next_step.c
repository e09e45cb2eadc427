/* The steps between two member lists, for every configuration of up to five
 * replicas and every desired list, with each replica dead, behind or caught
 * up. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "raft/membership/next_step.h"
#include "tests/unit/support/runner/test.h"

#define N 5
#define STEPS_MAX 60

/* Replica i has the id i + 1. */
enum state { DEAD, BEHIND, THERE };

struct play {
    struct raft_member members[GROUP_MEMBERS_MAX];
    int n;
    enum state state[N];
    struct group_replica wanted[N];
    int n_wanted, n_voters;
    replica_id leader;
    struct step last;
    const char *wrong; /* the violation, or NULL */
};

static enum state state_of(const struct play *p, replica_id id)
{
    return p->state[id - 1];
}

static bool shall_vote(const struct play *p, replica_id id)
{
    for (int i = 0; i < p->n_voters; i++)
        if (p->wanted[i].id == id)
            return true;
    return false;
}

static enum member_role role_of(const struct raft_member *list, int n,
                                replica_id id, bool *member)
{
    *member = false;
    for (int i = 0; i < n; i++)
        if (list[i].id == id) {
            *member = true;
            return list[i].role;
        }
    return MEMBER_SPARE;
}

static void count(const struct play *p, const struct raft_member *list, int n,
                  int *voters, int *fit)
{
    *voters = *fit = 0;
    for (int i = 0; i < n; i++) {
        *voters += list[i].role == MEMBER_VOTER;
        *fit +=
            list[i].role == MEMBER_VOTER && state_of(p, list[i].id) == THERE;
    }
}

static bool has_majority(const struct play *p, const struct raft_member *list,
                         int n)
{
    int voters, fit;

    count(p, list, n, &voters, &fit);
    return fit > voters / 2;
}

static void wrong(struct play *p, const char *what)
{
    if (p->wrong == NULL)
        p->wrong = what;
}

/* Checks the invariants of a single change. */
static void check_change(struct play *p, const struct raft_member *after,
                         int n_after)
{
    int votes_changed = 0, changed = 0;

    for (replica_id id = 1; id <= N; id++) {
        bool was, is;
        enum member_role before = role_of(p->members, p->n, id, &was);
        enum member_role now = role_of(after, n_after, id, &is);
        bool voted = was && before == MEMBER_VOTER;
        bool votes = is && now == MEMBER_VOTER;

        votes_changed += voted != votes;
        changed += was != is || before != now;
        if (voted && !is && state_of(p, id) != DEAD)
            wrong(p, "a voter that lives is removed at once");
        if (!was && votes)
            wrong(p, "a newcomer votes before it learned");
        if (!voted && votes && state_of(p, id) != THERE)
            wrong(p, "one that is behind gets a vote");
        if (id == p->leader && !votes)
            wrong(p, "the leader loses its vote");
    }
    if (votes_changed > 1 || changed > 1)
        wrong(p, "two changes at once");
    if (!has_majority(p, after, n_after))
        wrong(p, "no majority lives");
    if (n_after > p->n_wanted + p->n + 1 || n_after > N)
        wrong(p, "too many members");
}

static struct step play_next(const struct play *p,
                             struct step_member out[GROUP_MEMBERS_MAX])
{
    for (int i = 0; i < p->n; i++)
        out[i] = (struct step_member){
            .m = p->members[i],
            .lives = state_of(p, p->members[i].id) != DEAD,
            .ready = state_of(p, p->members[i].id) == THERE,
            .knows = state_of(p, p->members[i].id) == THERE,
        };
    return next_step(out, p->n, p->leader, p->wanted, p->n_wanted, p->n_voters);
}

/* Takes steps until the change finishes or waits. */
static void play_steps(struct play *p)
{
    for (int i = 0; i < STEPS_MAX && p->wrong == NULL; i++) {
        struct step_member now[GROUP_MEMBERS_MAX];
        struct raft_member after[GROUP_MEMBERS_MAX];
        int n;

        p->last = play_next(p, now);
        if (p->last.kind == STEP_NONE || p->last.kind == STEP_WAIT)
            return;
        if (p->last.kind == STEP_HAND_OVER) {
            if (state_of(p, p->last.who) != THERE ||
                !shall_vote(p, p->last.who))
                wrong(p, "leadership goes to one who cannot lead, or leaves");
            p->leader = p->last.who;
            continue;
        }
        n = step_members(&p->last, now, p->n, p->wanted, p->n_wanted, after);
        check_change(p, after, n);
        memcpy(p->members, after, sizeof after);
        p->n = n;
    }
    wrong(p, "it never ends");
}

static bool is_reached(const struct play *p)
{
    for (int i = 0; i < p->n; i++)
        if (p->members[i].id != p->wanted[i].id ||
            p->members[i].role !=
                (i < p->n_voters ? MEMBER_VOTER : MEMBER_LEARNER))
            return false;
    return p->n == p->n_wanted;
}

/* Whether the new replicas, and a majority of the desired ones, are caught
 * up. */
static bool can_be_reached(const struct play *p)
{
    int there = 0;

    for (int i = 0; i < p->n_voters; i++) {
        replica_id id = p->wanted[i].id;
        bool member;
        bool votes = role_of(p->members, p->n, id, &member) == MEMBER_VOTER;

        there += state_of(p, id) == THERE;
        if (!(member && votes) && state_of(p, id) != THERE)
            return false;
    }
    return there > p->n_voters / 2;
}

static void describe(const struct play *p, char *out, size_t size)
{
    size_t at =
        (size_t)snprintf(out, size, "leader %d members", (int)p->leader);

    for (int i = 0; i < p->n; i++)
        at += (size_t)snprintf(out + at, size - at, " %d%s",
                               (int)p->members[i].id,
                               p->members[i].role == MEMBER_VOTER ? "v" : "l");
    at += (size_t)snprintf(out + at, size - at, " wanted");
    for (int i = 0; i < p->n_wanted; i++)
        at +=
            (size_t)snprintf(out + at, size - at, " %d", (int)p->wanted[i].id);
    at +=
        (size_t)snprintf(out + at, size - at, " (%d vote) states", p->n_voters);
    for (int i = 0; i < N; i++)
        at += (size_t)snprintf(out + at, size - at, " %d", (int)p->state[i]);
}

/* Takes steps until the change finishes or waits. Then lets all replicas catch
 * up, after which the change must finish. */
static void play_all(const struct play *begin)
{
    struct play p = *begin;
    bool can = can_be_reached(&p);
    char text[200];

    describe(begin, text, sizeof text);
    play_steps(&p);
    ck_assert_msg(p.wrong == NULL, "%s: %s", text, p.wrong);
    ck_assert_msg(is_reached(&p) == (p.last.kind == STEP_NONE), "%s", text);
    ck_assert_msg(is_reached(&p) || !can, "%s: waits for %d, %d", text,
                  (int)p.last.why, (int)p.last.who);
    ck_assert_msg(
        is_reached(&p) || (p.last.why != GROUP_WAIT_NONE && p.last.who != 0 &&
                           state_of(&p, p.last.who) != THERE),
        "%s: no reason", text);
    for (int i = 0; i < N; i++)
        p.state[i] = THERE;
    play_steps(&p);
    ck_assert_msg(p.wrong == NULL && is_reached(&p), "%s: in the end %s", text,
                  p.wrong != NULL ? p.wrong : "it waits");
}

static void play_leaders(struct play *p)
{
    if (!has_majority(p, p->members, p->n))
        return; /* without a majority there is no leader */
    for (int i = 0; i < p->n; i++) {
        p->leader = p->members[i].id;
        if (p->members[i].role == MEMBER_VOTER &&
            state_of(p, p->leader) == THERE)
            play_all(p);
    }
}

static void play_wanted(struct play *p)
{
    for (int wanted = 1; wanted < 1 << N; wanted++) {
        int turn = wanted % N; /* varies the order */

        p->n_wanted = 0;
        for (int i = 0; i < N; i++) {
            int at = (i + turn) % N;

            if ((wanted >> at & 1) != 0)
                p->wanted[p->n_wanted++] =
                    (struct group_replica){(replica_id)at + 1, at};
        }
        p->n_voters = p->n_wanted;
        play_leaders(p);
        /* Some of the desired replicas stay learners. */
        p->n_voters = 1 + (wanted + p->n) % p->n_wanted;
        if (p->n_voters < p->n_wanted)
            play_leaders(p);
    }
}

/* `roles` has a base-3 digit for each replica: 0 absent, 1 learner, 2 voter. */
static void set_members(struct play *p, int roles)
{
    p->n = 0;
    for (int i = 0; i < N; i++, roles /= 3)
        if (roles % 3 != 0)
            p->members[p->n++] = (struct raft_member){
                (replica_id)i + 1, i,
                roles % 3 == 1 ? MEMBER_LEARNER : MEMBER_VOTER};
}

TEST_CASE("steps", .timeout = 120);

/* ---- single steps, as a reader would expect them ------------------------- */

/* Desired replicas after a comma are learners. In "1v 2v 3vx 4l", x means dead,
 * b behind, and u unaware of the configuration. */
static struct step step_of(const char *members, replica_id leader,
                           const char *wanted)
{
    struct step_member list[GROUP_MEMBERS_MAX];
    struct group_replica want[N];
    int n = 0, n_wanted = 0, n_voters = 0;

    for (const char *c = members; *c != '\0'; c++) {
        struct step_member *s = &list[n > 0 ? n - 1 : 0];

        if (*c >= '1' && *c <= '9')
            list[n++] = (struct step_member){
                .m = {(replica_id)(*c - '0'), *c - '0', MEMBER_LEARNER},
                .lives = true,
                .ready = true,
                .knows = true};
        if (*c == 'v')
            s->m.role = MEMBER_VOTER;
        if (*c == 's')
            s->m.role = MEMBER_SPARE;
        if (*c == 'x')
            s->lives = s->ready = s->knows = false;
        if (*c == 'b')
            s->ready = s->knows = false;
        if (*c == 'u')
            s->knows = false;
    }
    for (const char *c = wanted; *c != '\0'; c++)
        if (*c == ',')
            n_voters = n_wanted;
        else
            want[n_wanted++] =
                (struct group_replica){(replica_id)(*c - '0'), *c - '0'};
    return next_step(list, n, leader, want, n_wanted,
                     n_voters > 0 ? n_voters : n_wanted);
}

static const struct {
    const char *members;
    replica_id leader;
    const char *wanted;
    struct step step;
} steps[] = {
    {"1v 2v 3v", 1, "123", {STEP_NONE, 0, GROUP_WAIT_NONE}},
    {"1v 2v 3v", 1, "312", {STEP_ORDER, 0, GROUP_WAIT_NONE}},
    /* replacing a live replica */
    {"1v 2v 3v", 1, "124", {STEP_ADD, 4, GROUP_WAIT_NONE}},
    {"1v 2v 3v 4lb", 1, "124", {STEP_WAIT, 4, GROUP_WAIT_LOG}},
    {"1v 2v 3v 4l", 1, "124", {STEP_PROMOTE, 4, GROUP_WAIT_NONE}},
    {"1v 2v 3v 4v", 1, "124", {STEP_DEMOTE, 3, GROUP_WAIT_NONE}},
    {"1v 2v 4v 3lu", 1, "124", {STEP_WAIT, 3, GROUP_WAIT_LOG}},
    {"1v 2v 4v 3l", 1, "124", {STEP_REMOVE, 3, GROUP_WAIT_NONE}},
    /* a dead replica is kept until its replacement is ready */
    {"1v 2v 3vx", 1, "124", {STEP_ADD, 4, GROUP_WAIT_NONE}},
    {"1v 2v 3vx 4lb", 1, "124", {STEP_WAIT, 4, GROUP_WAIT_LOG}},
    {"1v 2v 3vx 4l", 1, "124", {STEP_REMOVE, 3, GROUP_WAIT_NONE}},
    {"1v 2v 4l", 1, "124", {STEP_PROMOTE, 4, GROUP_WAIT_NONE}},
    /* a departing leader transfers leadership first */
    {"4v 1v 2v 3v", 1, "423", {STEP_HAND_OVER, 4, GROUP_WAIT_NONE}},
    {"4vx 1v 2v 3v", 1, "423", {STEP_HAND_OVER, 2, GROUP_WAIT_NONE}},
    {"1v 2v", 1, "2", {STEP_HAND_OVER, 2, GROUP_WAIT_NONE}},
    {"1v 2v", 2, "2", {STEP_DEMOTE, 1, GROUP_WAIT_NONE}},
    /* a dead replica that is not involved causes no wait */
    {"1v 2vx 3v 4l", 1, "124", {STEP_PROMOTE, 4, GROUP_WAIT_NONE}},
    {"1v 2vx 3v 4v", 1, "124", {STEP_DEMOTE, 3, GROUP_WAIT_NONE}},
    /* a dead replica causes a wait if the majority needs it */
    {"1v 2vx 3v", 1, "12", {STEP_WAIT, 2, GROUP_WAIT_MAJORITY}},
    {"1v 2vx", 1, "13", {STEP_WAIT, 2, GROUP_WAIT_MAJORITY}},
    /* cancelled: a learner is removed at once, even with an empty log */
    {"1v 2v 3v 4lb", 1, "123", {STEP_REMOVE, 4, GROUP_WAIT_NONE}},
    {"1v 2v 3v 4lx", 1, "123", {STEP_REMOVE, 4, GROUP_WAIT_NONE}},
    /* a dead learner does not prevent adding the next learner */
    {"1v 4lx", 1, "145", {STEP_ADD, 5, GROUP_WAIT_NONE}},
    {"1v 4lx 5lb", 1, "145", {STEP_WAIT, 4, GROUP_WAIT_MEMBER}},
    {"1v 4s", 1, "14", {STEP_ADD, 4, GROUP_WAIT_NONE}},
    /* a permanent learner is added without waiting for it */
    {"1v 2v 3v", 1, "123,45", {STEP_ADD, 4, GROUP_WAIT_NONE}},
    {"1v 2v 3v 4lb", 1, "123,45", {STEP_ADD, 5, GROUP_WAIT_NONE}},
    {"1v 2v 3v 4lx 5lb", 1, "123,45", {STEP_NONE, 0, GROUP_WAIT_NONE}},
    {"1v 2v 3v 4l", 1, "12,34", {STEP_DEMOTE, 3, GROUP_WAIT_NONE}},
    {"1v 2v 3vx 4l", 1, "124,3", {STEP_DEMOTE, 3, GROUP_WAIT_NONE}},
};

TEST(single_steps)
{
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct step s =
            step_of(steps[i].members, steps[i].leader, steps[i].wanted);

        ck_assert_msg(s.kind == steps[i].step.kind &&
                          s.who == steps[i].step.who &&
                          s.why == steps[i].step.why,
                      "%s to %s: step %d of %d, why %d", steps[i].members,
                      steps[i].wanted, (int)s.kind, (int)s.who, (int)s.why);
    }
}

/* A broker has one replica at a time. */
TEST(one_replica_on_a_broker)
{
    const struct group_replica wanted[] = {{1, 1}, {4, 2}};
    struct step_member members[] = {
        {{1, 1, MEMBER_VOTER}, true, true, true},
        {{2, 2, MEMBER_VOTER}, true, true, true},
        {{3, 3, MEMBER_VOTER}, true, true, true},
    };
    struct step step = next_step(members, 3, 1, wanted, 2, 2);

    ck_assert_int_eq(step.kind, STEP_DEMOTE);
    ck_assert_uint_eq(step.who, 2);
    step = next_step(members, 2, 1, wanted, 2, 2);
    ck_assert_int_eq(step.kind, STEP_WAIT);
    ck_assert_uint_eq(step.who, 2);
}

/* A dead voter whose broker is to get a new replica was on a lost disk. It is
 * removed first, because it cannot return. */
TEST(lost_disk)
{
    const struct group_replica wanted[] = {{1, 1}, {4, 2}, {3, 3}};
    struct step_member members[] = {
        {{1, 1, MEMBER_VOTER}, true, true, true},
        {{3, 3, MEMBER_VOTER}, true, true, true},
        {{2, 2, MEMBER_VOTER}, false, false, false},
    };
    struct step step = next_step(members, 3, 1, wanted, 3, 3);

    ck_assert_int_eq(step.kind, STEP_REMOVE);
    ck_assert_uint_eq(step.who, 2);
    step = next_step(members, 2, 1, wanted, 3, 3);
    ck_assert_int_eq(step.kind, STEP_ADD);
    ck_assert_uint_eq(step.who, 4);
    /* The removal needs both remaining voters. */
    members[1].lives = members[1].ready = false;
    step = next_step(members, 3, 1, wanted, 3, 3);
    ck_assert_int_eq(step.kind, STEP_WAIT);
}

TEST(every_configuration_ends_where_it_shall, 0, 9)
{
    int from = _i * 27, to = from + 27;

    for (int roles = from; roles < to; roles++)
        for (int states = 0; states < 243; states++) {
            struct play p = {0};

            set_members(&p, roles);
            for (int i = 0, rest = states; i < N; i++, rest /= 3)
                p.state[i] = (enum state)(rest % 3);
            play_wanted(&p);
        }
}
