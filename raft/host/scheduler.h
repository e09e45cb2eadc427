/* When Raft groups run. One timer ticks them: at every tick during an
 * election or a leadership transfer, less often otherwise, and not at all
 * when quiesced. Work that gains from batching, such as announcing commits,
 * waits for the end of the event loop iteration (a "turn").
 *
 * Invariant: a Raft group is queued for a turn at most once, and then so is
 * its host. Runs on the shard's thread. */
#ifndef RAFT_HOST_SCHEDULER_H
#define RAFT_HOST_SCHEDULER_H

#include "raft/group.h"

/* How often a Raft group is ticked: in every lap (one pass over all Raft
 * groups), in every other lap, or not at all. */
enum group_pace { PACE_ALL, PACE_HALF, PACE_RESTING };

struct group_schedule {
    uint64_t active_until_ms; /* ticked at every tick until then */
    struct group *turn_next;
    bool turn_queued;
};

struct scheduler {
    struct env_timer ticker;
    /* Each tick serves one phase, a subset of the Raft groups. A lap is one
     * pass through all phases. */
    uint32_t phase, lap;
    uint8_t *pace; /* enum group_pace of the host's groups[i] */
    struct env_deferred turn;
    struct group *turn_head, **turn_tail;
    struct { /* announcing commits to followers */
        struct env_timer timer;
        uint64_t next_ms; /* earliest time of the next announcement */
        bool told;        /* a commit was announced in this loop iteration */
    } tell;
};

void scheduler_init(struct raft_host *host);
void scheduler_start_ticks(struct raft_host *host);
void scheduler_stop_ticks(struct raft_host *host);
/* Stops the timers and empties the queue. The host must have no work queued for
 * the end of the event loop iteration. */
void scheduler_shut_down(struct raft_host *host);
void scheduler_free(struct raft_host *host);
void scheduler_check_invariants(const struct raft_host *host);

/* Called when the host's array of Raft groups has grown, and when a Raft group
 * has moved within the array. */
void scheduler_resize(struct raft_host *host);
void scheduler_move_slot(struct raft_host *host, uint32_t from, uint32_t to);

void raft_host_tick(struct raft_host *host);
/* Makes the Raft group run at every timer tick for the next `ms`, or until
 * group_is_restless returns false. */
void group_activate(struct group *group, uint64_t ms);
/* Whether the time given to group_activate is still running. */
bool scheduler_is_active(const struct group *group);
enum group_pace scheduler_pace(const struct group *group);
void scheduler_set_pace(struct group *group, enum group_pace pace);
/* Whether the WAL waits for disk space. Meanwhile, no ticks or messages reach
 * the Raft groups. */
bool scheduler_is_stalled(const struct raft_host *host);

/* Request work at the end of this event loop iteration. */
void raft_host_want_turn(struct raft_host *host);
void group_want_turn(struct group *group);
/* Whether the leader `g` may announce a commit now. If not, schedules the
 * announcement for later. */
bool raft_host_may_tell(struct raft_host *host, struct group *g);

static inline bool scheduler_turn_is_queued(
    const struct group_schedule *schedule)
{
    return schedule->turn_queued;
}

#endif
