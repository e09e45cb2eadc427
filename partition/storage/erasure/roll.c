/* A request is a read of one byte, whose offset is the follower's last log
 * index. Only the leader responds without an error. */
#include "partition/storage/erasure/roll.h"

#include "base/assert.h"
#include "base/feature_level.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "raft/recovery/catchup.h"

#define RESPONSE_BYTES 1

bool roll_is_pending(const struct partition *p)
{
    return p->roll.last.v > flush_state(&p->flush)->index.v;
}

bool roll_is_supported(const struct partition *p)
{
    return group_level(p->group) >= LEVEL_ROLL_ENTRIES;
}

void roll_appended(struct partition *p, log_index index)
{
    ASSERT(index.v == p->log.last.v && index.v > p->roll.last.v);
    p->roll.last = index;
}

void roll_truncated(struct partition *p)
{
    if (p->roll.last.v <= p->log.last.v) {
        return;
    }
    p->roll.last.v = 0;
    for (uint32_t i = 0; i < ring_count(&p->log.ring); i++) {
        if (ring_at(&p->log.ring, i)->rolls) {
            p->roll.last = ring_index(&p->log.ring, i);
        }
    }
}

/* ---- the leader ---------------------------------------------------------- */
static enum err propose(struct partition *p)
{
    enum err status = control_propose_roll(p);
    if (status == ERR_OK) {
        ASSERT(roll_is_pending(p));
        log_info("partition",
                 "%s: closing the active segment at offset %lld, to erase or "
                 "compact its records",
                 p->name, (long long)p->log.end.v);
    }
    return status;
}

static enum err respond(struct catchup_job *job)
{
    job->data[0] = 0;
    return ERR_OK;
}

enum err roll_serve_begin(struct partition *p, struct catchup_job *job)
{
    if (job->range.size != RESPONSE_BYTES || p->life != PARTITION_OPEN ||
        !partition_role(p).ready) {
        return ERR_NOT_FOUND;
    }
    job->run = respond;
    /* The follower may only have yet to receive the last one. */
    return p->roll.last.v > job->range.offset ? ERR_OK : propose(p);
}

/* ---- a follower ---------------------------------------------------------- */
static bool is_accepted(struct group_fetch *request, const uint8_t *bytes)
{
    (void)request, (void)bytes;
    return true;
}

void roll_stop(struct partition *p)
{
    if (p->roll.request != NULL) {
        group_fetch_cancel(p->roll.request);
        mem_free(p->roll.request);
        p->roll.request = NULL;
    }
}

static void responded(struct group_fetch *request, enum err status,
                      const uint8_t *bytes)
{
    (void)status, (void)bytes;
    roll_stop(request->arg);
}

static void send_request(struct partition *p)
{
    p->roll.request = mem_alloc(sizeof *p->roll.request);
    *p->roll.request = (struct group_fetch){
        .range = {CATCHUP_FILE_REQUEST, p->log.last.v, RESPONSE_BYTES},
        .check = is_accepted,
        .cb = responded,
        .arg = p};
    if (!group_fetch(p->group, p->roll.request)) {
        roll_stop(p);
    }
}

void roll_request(struct partition *p)
{
    struct group_role role = partition_role(p);
    if (!roll_is_supported(p) || roll_is_pending(p)) {
        return;
    }
    if (role.ready) {
        (void)!propose(p);
    } else if (!role.is_leader && role.leader >= 0 && p->roll.request == NULL) {
        send_request(p);
    }
}
