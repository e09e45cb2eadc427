#include "metadata/member/replica_reports.h"

#include "base/assert.h"
#include "base/hash.h"
#include "metadata/image/pending_reassignments.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/image/topic_history.h"

/* A report is sent again after this long, in case the controller failed before
 * recording it. */
#define REPEAT_MS 1000

struct pending {
    struct replica_report report;
    uint64_t sent_ms;
    bool sent;
    UT_hash_handle hh;
};

struct replica_reports {
    struct pending *pending; /* uthash, by report.id */
};

struct replica_reports *replica_reports_new(void)
{
    return mem_zalloc(sizeof(struct replica_reports));
}

static void pending_drop(struct replica_reports *m, struct pending *p)
{
    HASH_DEL(m->pending, p);
    mem_free(p);
}

void replica_reports_free(struct replica_reports *m)
{
    struct pending *p, *next;
    HASH_ITER(hh, m->pending, p, next)
    {
        pending_drop(m, p);
    }
    mem_free(m);
}

/* Whether the report and the partition list the same replicas, in any order. */
static bool same_members(const struct replica_report *report,
                         const struct image_partition *p)
{
    int n = 0;
    for (int i = 0; i < report->n_replicas; i++) {
        for (int k = 0; k < p->n_replicas; k++) {
            n += report->replicas[i].id == p->replicas[k].id;
        }
    }
    return n == report->n_replicas && n == p->n_replicas;
}

/* Whether the report is new information: its members differ from the recorded
 * ones, or are the target of the partition's move. */
static bool is_news(const struct image *image,
                    const struct replica_report *report)
{
    const struct image_topic *topic =
        image_stored_topic(image, &report->id.topic);
    if (topic == NULL || report->id.partition >= topic->n_partitions) {
        return false; /* the topic was deleted */
    }
    const struct image_partition *p = &topic->partitions[report->id.partition];
    const struct image_move *move = image_move(image, &report->id);
    if (report->term < p->members_term ||
        (report->term == p->members_term && report->index < p->members_index)) {
        return false;
    }
    return !same_members(report, p) ||
           (move != NULL &&
            replica_lists_equal(move->target, move->n_target, report->replicas,
                                report->n_replicas));
}

bool replica_reports_add(struct replica_reports *m, const struct image *image,
                         const struct replica_report *report)
{
    struct pending *p;
    ASSERT(report->n_replicas <= GROUP_REPLICAS_MAX);
    ASSERT(report->n_replicas > 0 && report->id.partition >= 0);
    if (!is_news(image, report)) {
        return false;
    }
    HASH_FIND(hh, m->pending, &report->id, sizeof report->id, p);
    if (p != NULL && p->report.term == report->term &&
        p->report.index == report->index) {
        return false;
    }
    if (p == NULL) {
        p = mem_zalloc(sizeof *p);
        p->report.id = report->id;
        HASH_ADD(hh, m->pending, report.id, sizeof p->report.id, p);
    }
    p->report = *report;
    p->sent = false;
    return true;
}

static void put_report(struct buffer *b, const struct replica_report *report)
{
    struct image_partition p = {.n_replicas = report->n_replicas,
                                .members_term = report->term,
                                .members_index = report->index};
    memcpy(p.replicas, report->replicas, sizeof p.replicas);
    record_put_members(b, &report->id, &p);
}

void replica_reports_write(struct replica_reports *m, const struct image *image,
                           uint64_t now_ms, struct buffer *out)
{
    struct pending *p, *next;
    struct buffer batch = {0};
    int n = 0;
    record_batch_begin(&batch);
    HASH_ITER(hh, m->pending, p, next)
    {
        ASSERT(!p->sent || p->sent_ms <= now_ms);
        if (!is_news(image, &p->report)) {
            pending_drop(m, p);
            continue;
        }
        bool due = !p->sent || now_ms - p->sent_ms >= REPEAT_MS;
        if (due && n < LIMIT_LEADER_REPORTS) {
            put_report(&batch, &p->report);
            p->sent = true;
            p->sent_ms = now_ms;
            n++;
        }
    }
    codec_put_blob(out, batch.data, (uint32_t)batch.size);
    buffer_free(&batch);
}

void replica_reports_repeat(struct replica_reports *m)
{
    struct pending *p, *next;
    HASH_ITER(hh, m->pending, p, next)
    {
        p->sent = false;
    }
}

bool replica_reports_read(struct reader *r, const struct image *image,
                          void (*each)(void *arg,
                                       const struct replica_report *report),
                          void *arg)
{
    uint32_t size;
    struct reader batch;
    const uint8_t *bytes = codec_get_blob(r, &size);
    if (!codec_ok(r) || record_batch_open(&batch, bytes, size) != ERR_OK) {
        return false;
    }
    while (batch.left > 0) {
        struct record record;
        if (record_next(&batch, &record) != ERR_OK) {
            return false;
        }
        if (record.type != RECORD_MEMBERS) {
            record_free(&record);
            return false;
        }
        struct replica_report report = {.id = record.u.members.id,
                                        .term = record.u.members.term,
                                        .index = record.u.members.index,
                                        .n_replicas = record.u.members.n};
        memcpy(report.replicas, record.u.members.replicas,
               sizeof report.replicas);
        if (is_news(image, &report)) {
            each(arg, &report);
        }
    }
    return true;
}
