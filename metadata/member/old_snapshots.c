#include "metadata/member/old_snapshots.h"

#include "base/mem.h"
#include "metadata/metadata_impl.h"
#include "raft/recovery/unusable.h"

struct snapshot_removal {
    struct env_work work;
    struct metadata *m;
    log_index before;
    enum err status;
};

void old_snapshots_replaced(struct metadata *m)
{
    struct old_snapshots *o = &m->old_snapshots;
    if (m->options.erase_ms > 0 && !env_timer_running(&o->timer)) {
        o->newest = m->snapshot.index;
        env_timer_start(&o->timer, m->options.erase_ms);
    }
}

static void removal_run(struct env_work *work)
{
    struct snapshot_removal *r = work->arg;
    r->status = snapshot_remove_before(work->env, r->m->options.dir, r->before);
}

static void removal_done(struct env_work *work)
{
    struct snapshot_removal *r = work->arg;
    if (metadata_work_end(r->m) && r->status != ERR_OK) {
        old_snapshots_replaced(r->m);
    }
    mem_free(r);
}

static void due(struct env_timer *timer)
{
    struct metadata *m = timer->arg;
    log_index before = m->old_snapshots.newest;
    if (m->group == NULL) {
        return;
    }
    bool may_remove = group_log_is_intact(m->group) &&
                      !snapshot_transfer_is_leased(&m->transfer) &&
                      before.v <= m->snapshot.index.v;
    if (!may_remove || before.v != m->snapshot.index.v) {
        old_snapshots_replaced(m);
    }
    if (may_remove) {
        struct snapshot_removal *r = mem_alloc(sizeof *r);
        *r = (struct snapshot_removal){
            .work = {.run = removal_run, .done = removal_done, .arg = r},
            .m = m,
            .before = before};
        metadata_work_begin(m);
        env_work_submit(m->env, ENV_POOL_IO, &r->work);
    }
}

void old_snapshots_init(struct metadata *m)
{
    env_timer_init(m->env, &m->old_snapshots.timer, due, m);
}

void old_snapshots_stop(struct metadata *m)
{
    env_timer_stop(&m->old_snapshots.timer);
}
