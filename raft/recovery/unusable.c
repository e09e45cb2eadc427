#include "raft/recovery/unusable.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/log/log.h"
#include "raft/group/group_impl.h"
#include "raft/recovery/proof.h"

void unusable_keep_files(struct group *g)
{
    ASSERT(g->life == GROUP_FOUND && !members_is_alone(g));
    recovery_files_lost(&g->proof.state);
}

static void start_over(struct group *g)
{
    ASSERT(g->applied == g->settled);
    enum err e = g->ops->set_aside(g->sm);

    if (e == ERR_NOT_READY)
        return;
    if (e != ERR_OK) {
        /* The leader's next message triggers a retry. */
        recovery_set_aside_failed(&g->proof.state);
        return;
    }
    group_stop(g);
    receiver_drop_held(g);
    g->life = GROUP_FOUND;
    recovery_files_set_aside(&g->proof.state);
    bool reset = proof_reset(g);

    e = g->ops->restore(g->sm, (log_index){1}, (raft_term_t){1}, NULL, 0);

    ASSERT(reset && e == ERR_OK);
    group_start(g);
}

void unusable_tick(struct group *g)
{
    if (g->proof.state.files == REPLICA_FILES_REPLACEABLE && g->run < RUN_NOW)
        start_over(g);
}

void group_files_rebuilt(struct group *g)
{
    proof_cancel(g);
    recovery_files_loaded(&g->proof.state);
}

bool group_log_is_intact(const struct group *g)
{
    return proof_log_is_intact(&g->proof);
}

bool group_is_alone(const struct group *g)
{
    return members_is_alone(g);
}

struct tail_job {
    struct env_work work;
    struct group *g;
    struct buffer batches;
    char path[LIMIT_PATH];
    enum err status;
};

static void tail_run(struct env_work *work)
{
    struct tail_job *job = work->arg;

    job->status = env_file_write_whole(work->env, job->path, job->batches.data,
                                       job->batches.size);
}

static void tail_done(struct env_work *work)
{
    struct tail_job *job = work->arg;
    struct group *g = job->g;

    if (job->status == ERR_OK)
        log_warn("raft",
                 "forced recovery saved the record batches after the corrupt "
                 "part of the WAL in %s",
                 job->path);
    else
        log_error("raft",
                  "forced recovery cannot save the record batches after the "
                  "corrupt part of the WAL in %s: %s",
                  job->path, err_text(job->status));
    g->proof.tail_saving = false;
    g->proof.tail_saved = job->status == ERR_OK;
    raft_host_want_turn(g->host); /* it may have been closed */
    buffer_free(&job->batches);
    mem_free(job);
}

/* Saves the log's tail to a file, and returns true once that is done. The file
 * is outside the shard's directory, which is deleted when the shard count
 * changes. A checksum in the name keeps the files of different recoveries
 * apart. */
static bool save_tail(struct group *g)
{
    const struct buffer *tail = &g->proof.tail;
    const struct partition_id *id = &g->creation.id;
    char topic[UUID_TEXT_SIZE];

    if (tail->size == 0 || g->proof.tail_saved ||
        partition_id_equal(id, &GROUP_METADATA))
        return true;
    if (g->proof.tail_saving)
        return false;
    const char *dir = g->host->dir, *slash = strrchr(dir, '/');
    struct tail_job *job = mem_zalloc(sizeof *job);

    uuid_format(&id->topic, topic);
    snprintf(job->path, sizeof job->path, "%.*swal-%s-%d.%08x.saved",
             slash == NULL ? 0 : (int)(slash + 1 - dir), dir, topic,
             (int)id->partition, crc32c(0, tail->data, tail->size));
    buffer_append(&job->batches, tail->data, tail->size);
    job->g = g;
    job->work =
        (struct env_work){.run = tail_run, .done = tail_done, .arg = job};
    g->proof.tail_saving = true;
    env_work_submit(g->host->env, ENV_POOL_IO, &job->work);
    return false;
}

bool group_accept_loss(struct group *g)
{
    if (!proof_files_are_usable(&g->proof) || !save_tail(g) ||
        proof_drop_tail(g) > g->host->durable)
        return false;
    /* Until a checkpoint calls the log intact, a restart finds the hole again.
     */
    if (!group_log_is_intact(g))
        flush_request_checkpoint(g->host);
    proof_cancel(g);
    recovery_loss_accepted(&g->proof.state);
    return true;
}
