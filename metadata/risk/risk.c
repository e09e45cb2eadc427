#include "metadata/risk/risk.h"

#include <sys/param.h>

#include "base/assert.h"

const char *risk_kind_name(enum risk_kind kind)
{
    static const char *const names[] = {[RISK_RECORDS] = "records",
                                        [RISK_HISTORY] = "history",
                                        [RISK_JOBS] = "jobs",
                                        [RISK_ACCESS] = "access",
                                        [RISK_ORDER] = "order"};
    ASSERT(kind <= RISK_ORDER);
    return names[kind];
}

enum risk_kind risk_kind_find(struct wire_str name)
{
    enum risk_kind kind = RISK_ORDER;
    while (kind != RISK_RECORDS && !wire_str_is(name, risk_kind_name(kind))) {
        kind--;
    }
    return kind;
}

void risk_add(struct risks *out, enum risk_kind kind, const char *key,
              const char *message)
{
    const struct risk risk = {kind, key, message, NULL};
    struct risk **end = &out->first;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = arena_copy(out->arena, &risk, sizeof risk);
}

/* An upper bound: the offsets of the pending records are not known. */
static int64_t dropped_jobs(const struct risk_jobs *j)
{
    return j->pending <= 0 || j->start_offset < 0 || j->cut <= j->start_offset
               ? 0
               : MIN(j->pending, j->cut - j->start_offset);
}

void risk_of_jobs(struct risks *out, const struct risk_jobs *jobs, size_t n)
{
    int64_t sum = 0;
    for (const struct risk_jobs *j = jobs; n > 0; j++, n--) {
        sum += MIN(dropped_jobs(j), INT64_MAX - sum);
        if (sum > 0 && (n == 1 || strcmp(j->group, j[1].group) != 0 ||
                        strcmp(j->topic, j[1].topic) != 0)) {
            risk_add(out, RISK_JOBS, out->jobs_key,
                     arena_printf(out->arena,
                                  "Share group %s can lose up to %lld pending "
                                  "job%s in topic %s.",
                                  j->group, (long long)sum, sum == 1 ? "" : "s",
                                  j->topic));
            sum = 0;
        }
    }
}

void risk_of_dead_letter_originals(struct risks *out,
                                   const struct risk_jobs *jobs, size_t n)
{
    int64_t sum = 0;
    for (size_t i = 0; i < n; i++) {
        int64_t most = MAX(0, MIN(jobs[i].dead_letters, jobs[i].cut));
        sum += MIN(most, INT64_MAX - sum);
    }
    if (sum > 0) {
        risk_add(
            out, RISK_JOBS, out->jobs_key,
            arena_printf(
                out->arena,
                "Share group %s can no longer redrive up to %lld dead letter%s "
                "from topic %s. Letters without a copy lose their contents.",
                jobs->group, (long long)sum, sum == 1 ? "" : "s", jobs->topic));
    }
}

void risk_of_dead_letter_topic(struct risks *out, const char *group,
                               bool deleted)
{
    risk_add(out, RISK_RECORDS, out->jobs_key,
             arena_printf(
                 out->arena,
                 "This is the dead-letter topic of share group %s. %s", group,
                 deleted ? "Its dead letters will be deleted, and records that "
                           "fail stay unfinished until the topic exists again."
                         : "The deleted letters cannot be redriven."));
}

void risk_of_disk_replacement(struct risks *out, const char *partitions)
{
    risk_add(out, RISK_RECORDS, "broker.disk.replace",
             arena_printf(out->arena,
                          "These partitions need the old disk, and can lose "
                          "records without it: %s.",
                          partitions));
}

void risk_of_schema_deletion(struct risks *out, bool permanent)
{
    risk_add(out, RISK_ACCESS, NULL,
             "Running producers that use a deleted schema will be rejected if "
             "their topic validates schemas. Producers that do not register "
             "schemas will fail when they restart.");
    if (permanent) {
        risk_add(out, RISK_RECORDS, NULL,
                 "Stored records that use these schemas become unreadable, "
                 "unless another subject has the same schema.");
    }
}

void risk_of_topic_deletion(struct risks *out)
{
    risk_add(out, RISK_RECORDS, NULL, "This deletes all records of the topic.");
}

void risk_of_replication_factor(struct risks *out, int before, int after)
{
    if (after < before) {
        risk_add(out, RISK_RECORDS, NULL,
                 "A lower replication factor deletes copies of the records.");
    }
}

void risk_of_new_partitions(struct risks *out, const char *group)
{
    risk_add(out, RISK_ORDER, NULL,
             arena_printf(out->arena,
                          "New partitions move keys, so share group %s can get "
                          "a key's new records before its unfinished ones. "
                          "Pause the producers until the group has no lag.",
                          group));
}

void risk_of_redrive(struct risks *out, const char *group)
{
    risk_add(out, RISK_ORDER, NULL,
             arena_printf(out->arena,
                          "Share group %s keeps the order of keys, but a "
                          "redriven record follows the later records of its "
                          "key that were already delivered.",
                          group));
}
