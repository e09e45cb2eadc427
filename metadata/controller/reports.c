#include "metadata/controller/reports.h"

#include "base/assert.h"
#include "metadata/image/record.h"
#include "metadata/image/replica_eras.h"
#include "metadata/limits.h"
#include "metadata/metadata_impl.h"
#include "metadata/image/topic_history.h"

struct buffer *reports_batch(struct reports *r)
{
    if (r->batch.size == 0) {
        record_batch_begin(&r->batch);
    }
    return &r->batch;
}

void reports_propose(struct metadata *m)
{
    struct reports *r = &m->controller.reports;
    log_index index;
    if (r->batch.size == 0) {
        return;
    }
    enum err e = controller_propose(m, &r->batch, &index);
    if (e == ERR_OK) {
        r->proposed = index;
    }
    if (e != ERR_BUSY && e != ERR_NOT_READY) {
        buffer_clear(&r->batch); /* brokers repeat the dropped reports */
    }
}

bool reports_in_flight(const struct metadata *m)
{
    return m->applied.v < m->controller.reports.proposed.v;
}

void reports_clear(struct reports *r)
{
    r->proposed = (log_index){0};
    buffer_clear(&r->batch);
}

void reports_free(struct reports *r)
{
    buffer_free(&r->batch);
}

void reports_check(const struct metadata *m)
{
    ASSERT(IMPLIES(!controller_is_active(&m->controller),
                   m->controller.reports.batch.size == 0));
}

void reports_add_leader(void *arg, const struct leadership_report *report)
{
    struct metadata *m = arg;
    if (m->controller.reports.batch.size < LIMIT_METADATA_ENTRY / 2) {
        record_put_leader(reports_batch(&m->controller.reports),
                          &report->group.topic, report->group.partition,
                          report->leader, report->epoch);
        controller_wake(m);
    }
}

/* Whether the reported replicas were assigned by a metadata majority that has
 * since been lost (quorum_recovery.h), and so were intended. Otherwise a leader
 * continued a move that had been cancelled. */
static bool predates_recovery(const struct metadata *m,
                              const struct replica_report *report)
{
    const struct image_partition *p =
        &image_stored_topic(m->image, &report->id.topic)
             ->partitions[report->id.partition];
    replica_id next = image_next_replica(m->image);
    int n = 0; /* replicas in only one of the two lists */
    for (int i = 0; i < report->n_replicas + p->n_replicas; i++) {
        bool ours = i >= report->n_replicas;
        const struct group_replica *r =
            ours ? &p->replicas[i - report->n_replicas] : &report->replicas[i];
        const struct group_replica *of = ours ? report->replicas : p->replicas;
        int n_of = ours ? report->n_replicas : p->n_replicas;
        bool both = false;
        for (int k = 0; k < n_of; k++) {
            both = both || of[k].id == r->id;
        }
        if (!both && replica_was_given(next, r->id)) {
            return false;
        }
        n += !both;
    }
    return n > 0 && image_move(m->image, &report->id) == NULL;
}

static void put_as_wanted(struct metadata *m,
                          const struct replica_report *report)
{
    struct image_move move = {.id = report->id,
                              .n_target = report->n_replicas,
                              .n_origin = report->n_replicas};
    memcpy(move.target, report->replicas, sizeof move.target);
    memcpy(move.origin, report->replicas, sizeof move.origin);
    record_put_move(reports_batch(&m->controller.reports), &move);
}

void reports_add_replicas(void *arg, const struct replica_report *report)
{
    struct metadata *m = arg;
    if (m->controller.reports.batch.size < LIMIT_METADATA_ENTRY / 2) {
        struct image_partition p = {.n_replicas = report->n_replicas,
                                    .members_term = report->term,
                                    .members_index = report->index};
        memcpy(p.replicas, report->replicas, sizeof p.replicas);
        if (predates_recovery(m, report)) {
            put_as_wanted(m, report);
        }
        record_put_members(reports_batch(&m->controller.reports), &report->id,
                           &p);
        controller_wake(m);
    }
}
