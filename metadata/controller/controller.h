/* The controller: what only the leader of the metadata group does. This
 * module starts and stops it with leadership, and runs its parts in order:
 * reports, maintenance, then the change queue. It is active only while this
 * broker is the ready leader of `term`. Runs on shard 0. */
#ifndef METADATA_CONTROLLER_CONTROLLER_H
#define METADATA_CONTROLLER_CONTROLLER_H

#include "metadata/controller/change_queue.h"
#include "metadata/controller/maintenance.h"
#include "metadata/controller/reports.h"
#include "metadata/controller/sessions.h"
#include "metadata/disks/disk_poll.h"

struct metadata;

#define CONTROLLER_TICK_MS 100

struct controller {
    bool active;
    bool woken; /* controller_run has work to do */
    raft_term_t term;
    struct env_timer tick;

    /* Access each of the modules below only through its own header. */
    struct change_queue changes;
    struct sessions sessions;
    struct reports reports;
    struct maintenance maintenance;
    struct disk_poll disk_poll;
    struct tier_round *tier_round; /* NULL without an object store */
};

void controller_init(struct metadata *m);
void controller_free(struct metadata *m);
void controller_role_changed(struct metadata *m);
void controller_applied(struct metadata *m, const struct group_entry *entry);
/* Requests a controller_run at the end of the event loop iteration. */
void controller_wake(struct metadata *m);
void controller_run(struct metadata *m);
/* Appends a batch of records to the log. Fails with ERR_TOO_LARGE or an error
 * of group_propose. */
enum err controller_propose(struct metadata *m, const struct buffer *b,
                            log_index *index);
void controller_check(const struct metadata *m);

static inline bool controller_is_active(const struct controller *c)
{
    return c->active;
}
static inline raft_term_t controller_term(const struct controller *c)
{
    return c->term;
}

#endif
