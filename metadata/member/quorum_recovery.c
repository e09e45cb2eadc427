#include "metadata/member/quorum_recovery.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/metadata_impl.h"
#include "metadata/image/record.h"
#include "metadata/image/replica_eras.h"
#include "raft/membership/force_recover.h"
#include "raft/recovery/divergence.h"

/* A forced recovery adds this to the Raft term, to exceed any term that the
 * lost voters could have reached. */
#define TERMS_LATER 1000
/* A forced recovery adds this to the next producer id, to skip the ids that the
 * lost majority may have issued. */
#define PRODUCERS_LATER 1000000000
#define TEXT_MAX 32
/* How long a forced recovery waits after startup. If a majority is alive, its
 * leader contacts this broker within that time. */
#define LISTEN_MS 5000

static char *path_of(const char *dir)
{
    size_t size = strlen(dir) + sizeof "/" QUORUM_RECOVERY_FILE;
    char *path = mem_alloc(size);
    snprintf(path, size, "%s/%s", dir, QUORUM_RECOVERY_FILE);
    return path;
}

void quorum_recovery_load(struct metadata *m)
{
    ASSERT(m->group != NULL && m->quorum_recovery.term == 0);
    void *data = NULL;
    size_t size = 0;
    char *path = path_of(m->options.dir);
    enum err e = env_file_read_whole(m->env, path, TEXT_MAX, &data, &size);
    if (e == ERR_OK) {
        char text[TEXT_MAX + 1] = "";
        memcpy(text, data, size);
        m->quorum_recovery.term = strtoull(text, NULL, 10);
    }
    if (e == ERR_OK && m->quorum_recovery.term == 0) {
        char chosen[TEXT_MAX];
        uint64_t term = group_stored_term(m->group).v + TERMS_LATER;
        int n =
            snprintf(chosen, sizeof chosen, "%llu\n", (unsigned long long)term);
        e = env_file_write_whole(m->env, path, chosen, (size_t)n);
        m->quorum_recovery.term = e == ERR_OK ? term : 0;
    }
    if (e != ERR_OK && e != ERR_NOT_FOUND) {
        log_error("metadata",
                  "cannot read or update the forced recovery marker %s: %s",
                  path, err_text(e));
    }
    if (m->quorum_recovery.term != 0) {
        log_warn("metadata",
                 "forced recovery: the majority was declared lost, so this "
                 "broker becomes the only metadata voter, with its own copy of "
                 "the metadata");
    }
    mem_free(data);
    mem_free(path);
}

enum err quorum_recovery_discard(struct metadata *m, char *why, size_t why_size)
{
    ASSERT(m->identity.state == IDENTITY_EMPTY);
    char *path = path_of(m->options.dir);
    enum err e = env_file_unlink(m->env, path);
    if (e == ERR_OK) {
        log_warn("metadata",
                 "forced recovery cancelled: this broker has no "
                 "metadata to recover");
    } else if (e == ERR_NOT_FOUND) {
        e = ERR_OK;
    } else {
        snprintf(why, why_size,
                 "cannot remove the forced recovery marker %s: %s", path,
                 err_text(e));
    }
    mem_free(path);
    return e;
}

struct removal {
    struct env_work work;
    struct metadata *m;
    char *path;
    enum err e;
    void (*then)(struct metadata *m); /* may be NULL */
};

static void remove_run(struct env_work *work)
{
    struct removal *r = work->arg;
    r->e = env_file_unlink(work->env, r->path);
}

static void remove_done(struct env_work *work)
{
    struct removal *r = work->arg;
    /* Only warn. A leftover file is harmless, because the Raft group has
     * already reached the term stored in it. */
    if (r->e != ERR_OK) {
        log_warn("metadata", "cannot remove the forced recovery marker %s: %s",
                 r->path, err_text(r->e));
    }
    if (metadata_work_end(r->m) && r->then != NULL) {
        r->then(r->m);
    }
    mem_free(r->path);
    mem_free(r);
}

/* The lost entries may have created the registry's topic, or begun a lineage.
 */
static void skip_schema_ids(struct metadata *m, struct buffer *records)
{
    if (image_level(m->image) >= LEVEL_SCHEMAS) {
        const struct registry_ownership next = {
            image_registry(m->image).topic,
            registry_new_lineage(env_random(m->env))};
        record_put_registry(records, &next);
    }
}

bool quorum_recovery_ids_are_safe(struct metadata *m, struct buffer *records)
{
    replica_id next = image_next_replica(m->image);
    ASSERT(controller_is_active(&m->controller) && records->size == 0);
    if (m->quorum_recovery.term == 0) {
        return true;
    }
    if (m->quorum_recovery.first_id == 0) {
        m->quorum_recovery.first_id = replica_next_era(next);
    }
    if (next >= m->quorum_recovery.first_id) {
        return true;
    }
    record_batch_begin(records);
    if (image_level(m->image) >= LEVEL_REPLICA_ERAS) {
        record_put_era_end(records, next);
    }
    record_put_counters(
        records, m->quorum_recovery.first_id,
        (uint64_t)image_next_producer_id(m->image) + PRODUCERS_LATER);
    skip_schema_ids(m, records);
    return false;
}

static void file_remove(struct metadata *m, void (*then)(struct metadata *m))
{
    ASSERT(m->quorum_recovery.term != 0);
    struct removal *r = mem_zalloc(sizeof *r);
    r->m = m;
    r->then = then;
    r->path = path_of(m->options.dir);
    r->work.run = remove_run;
    r->work.done = remove_done;
    r->work.arg = r;
    m->quorum_recovery.term = 0;
    metadata_work_begin(m);
    env_work_submit(m->env, ENV_POOL_IO, &r->work);
}

/* Cancels a recovery that has no usable metadata. The marker file is removed
 * first, so that the broker can rejoin a cluster that is recovered from another
 * survivor. */
static void fail_without_metadata(struct metadata *m)
{
    metadata_refuse(
        m,
        "forced recovery cancelled: the metadata snapshot or the checkpoint in "
        "%s is missing or corrupt, and so is its copy. No data was deleted. "
        "Run `flotilla cluster force-recover` on another surviving broker, or "
        "put the file back and run it here again. Otherwise, restore a backup",
        m->options.dir);
}

void quorum_recovery_step(struct metadata *m)
{
    bool reached = m->role.term.v >= m->quorum_recovery.term;
    if (m->group != NULL && group_divergence(m->group) == DIVERGENCE_FORCED) {
        metadata_refuse(
            m,
            "the cluster was force-recovered from a copy of the metadata that "
            "is older than this broker's. Either stop the other brokers and "
            "run `flotilla cluster force-recover` on this one, or discard the "
            "changes that only this broker has: move its data directory away "
            "(it may have the only copy of records), start it with an empty "
            "one, and run `flotilla node replace-disk %d`",
            m->options.node);
        return;
    }
    if (m->quorum_recovery.term == 0 || m->group == NULL) {
        return;
    }
    node_id more = group_better_survivor(m->group);
    if (m->role.leader >= 0 && !reached) {
        log_error("metadata",
                  "forced recovery cancelled: broker %d is the controller, so "
                  "the majority is not lost; this broker stays in the cluster",
                  m->role.leader);
        file_remove(m, NULL);
    } else if (!reached && more >= 0) {
        log_error("metadata",
                  "forced recovery cancelled: broker %d has a newer copy of "
                  "the metadata; run `flotilla cluster force-recover` on that "
                  "broker instead",
                  more);
        file_remove(m, NULL);
    } else if (!m->role.is_leader || !m->role.ready) {
        raft_term_t term = {m->quorum_recovery.term};
        bool listened =
            env_now_ms(m->env) - heartbeat_started_ms(&m->heartbeat) >=
            LISTEN_MS;
        if ((reached || listened) &&
            group_force_recover(m->group, term) == ERR_LOST && listened) {
            file_remove(m, fail_without_metadata);
        }
    } else if (m->quorum_recovery.first_id != 0 &&
               image_next_replica(m->image) >= m->quorum_recovery.first_id) {
        /* The id counters are now past any id of the lost majority. The
         * recovery is complete, so remove QUORUM_RECOVERY_FILE. */
        file_remove(m, NULL);
    }
}
