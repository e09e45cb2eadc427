/* Commits restored group offsets through the coordinators, and reports the
 * offsets that could not be restored. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"
#include "tools/cli/output.h"
#include "tools/commands/backup/restore.h"

#define OFFSETS_PER_REQUEST 1000
/* Offsets listed in a skipped group's message. The JSON output has all
 * offsets. */
#define OFFSETS_SHOWN 8

/* ---- requests ------------------------------------------------------------ */
/* Each function takes offsets of one group and topic, and returns the first
 * error. */
struct group_requests {
    int16_t (*read_current)(struct restore *r, struct group_offset *offsets,
                            int32_t n);
    int16_t (*commit)(struct restore *r, const struct group_offset *offsets,
                      int32_t n);
};

static void list_partitions(const struct group_offset *offsets, int32_t n,
                            int32_t *out)
{
    for (int32_t i = 0; i < n; i++) {
        out[i] = offsets[i].partition;
    }
}

static void set_current(struct group_offset *offsets, int32_t n,
                        int32_t partition, int64_t current)
{
    for (int32_t i = 0; i < n; i++) {
        if (offsets[i].partition == partition) {
            offsets[i].current = current;
        }
    }
}

static int16_t read_consumer(struct restore *r, struct group_offset *offsets,
                             int32_t n)
{
    int32_t partitions[OFFSETS_PER_REQUEST];
    struct offset_fetch_request_topic topic = {.name = offsets->topic->name,
                                               .partition_indexes = partitions,
                                               .n_partition_indexes = n};
    const struct offset_fetch_request in = {
        .group_id = offsets->group, .topics = &topic, .n_topics = 1};
    struct offset_fetch_response out;
    const struct exchange x = {API_OFFSET_FETCH, 7, &in, &out};
    list_partitions(offsets, n, partitions);
    int16_t error = brokers_request(&r->brokers, in.group_id, &x);
    for (int32_t i = 0; out.n_topics == 1 && i < out.topics->n_partitions;
         i++) {
        const struct offset_fetch_response_partition *p =
            &out.topics->partitions[i];
        set_current(offsets, n, p->partition_index, p->committed_offset);
    }
    return error;
}

static int16_t read_share(struct restore *r, struct group_offset *offsets,
                          int32_t n)
{
    int32_t partitions[OFFSETS_PER_REQUEST];
    struct describe_share_group_offsets_request_topic topic = {
        .topic_name = offsets->topic->name,
        .partitions = partitions,
        .n_partitions = n};
    struct describe_share_group_offsets_request_group group = {
        .group_id = offsets->group, .topics = &topic, .n_topics = 1};
    const struct describe_share_group_offsets_request in = {.groups = &group,
                                                            .n_groups = 1};
    struct describe_share_group_offsets_response out;
    const struct exchange x = {API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &in, &out};
    list_partitions(offsets, n, partitions);
    int16_t error = brokers_request(&r->brokers, group.group_id, &x);
    bool found = out.n_groups == 1 && out.groups->n_topics == 1;
    for (int32_t i = 0; found && i < out.groups->topics->n_partitions; i++) {
        const struct describe_share_group_offsets_response_partition *p =
            &out.groups->topics->partitions[i];
        set_current(offsets, n, p->partition_index, p->start_offset);
    }
    return error;
}

static int16_t commit_consumer(struct restore *r,
                               const struct group_offset *offsets, int32_t n)
{
    struct offset_commit_request_partition partitions[OFFSETS_PER_REQUEST];
    struct offset_commit_request_topic topic = {.name = offsets->topic->name,
                                                .partitions = partitions,
                                                .n_partitions = n};
    struct offset_commit_request in;
    struct offset_commit_response out;
    const struct exchange x = {API_OFFSET_COMMIT, 8, &in, &out};
    offset_commit_request_init(&in);
    in.group_id = offsets->group;
    in.topics = &topic;
    in.n_topics = 1;
    for (int32_t i = 0; i < n; i++) {
        partitions[i] = (struct offset_commit_request_partition){
            .partition_index = offsets[i].partition,
            .committed_offset = offsets[i].offset,
            .committed_leader_epoch = -1,
            .committed_metadata = offsets[i].metadata};
    }
    return brokers_request(&r->brokers, in.group_id, &x);
}

static int16_t commit_share(struct restore *r,
                            const struct group_offset *offsets, int32_t n)
{
    struct alter_share_group_offsets_request_partition
        partitions[OFFSETS_PER_REQUEST];
    struct alter_share_group_offsets_request_topic topic = {
        .topic_name = offsets->topic->name,
        .partitions = partitions,
        .n_partitions = n};
    const struct alter_share_group_offsets_request in = {
        .group_id = offsets->group, .topics = &topic, .n_topics = 1};
    struct alter_share_group_offsets_response out;
    const struct exchange x = {API_ALTER_SHARE_GROUP_OFFSETS, 0, &in, &out};
    for (int32_t i = 0; i < n; i++) {
        partitions[i].partition_index = offsets[i].partition;
        partitions[i].start_offset = offsets[i].offset;
    }
    return brokers_request(&r->brokers, in.group_id, &x);
}

static const struct group_requests consumer_requests = {read_consumer,
                                                        commit_consumer};
static const struct group_requests share_requests = {read_share, commit_share};

/* ---- committing ---------------------------------------------------------- */
/* The first offsets of a list, as " 0=17 1=4". */
struct offsets_text {
    char text[OFFSETS_SHOWN * 40];
    int32_t n;
};

static void show_offset(struct offsets_text *t, const struct group_offset *o)
{
    size_t at = strlen(t->text);
    if (t->n < OFFSETS_SHOWN) {
        snprintf(t->text + at, sizeof t->text - at, " %d=%" PRId64,
                 (int)o->partition, o->offset);
    } else if (t->n == OFFSETS_SHOWN) {
        snprintf(t->text + at, sizeof t->text - at, " and more");
    }
    t->n++;
}

static void report_skipped(struct restore *r,
                           const struct group_offset *offsets, int32_t n,
                           int16_t error)
{
    struct offsets_text shown = {0};
    struct wire_str topic = offsets->topic->name;
    bool other_type = error == KAFKA_GROUP_ID_NOT_FOUND;
    for (int32_t i = 0; i < n; i++) {
        const struct group_offset *o = &offsets[i];
        show_offset(&shown, o);
        json_array_append_new(
            r->skipped_offsets,
            json_pack("{sososisI}", "group",
                      output_bytes(o->group.p, (size_t)o->group.n), "topic",
                      output_bytes(topic.p, (size_t)topic.n), "partition",
                      (int)o->partition, "offset", (json_int_t)o->offset));
    }
    /* With --as, the restore still counts as complete, because groups are
     * expected to be active on the original topic. */
    r->incomplete = r->incomplete || !cli_has(r->brokers.cli, "as");
    cli_fail(r->brokers.cli, EXIT_PARTLY,
             "The offsets of group %.*s for topic %.*s were not restored, "
             "because the group %s (%s). By partition, they were%s. To restore "
             "them, %s the group and run the same command again.",
             STR_ARG(offsets->group), STR_ARG(topic),
             other_type ? "has another type" : "has active members",
             kafka_error_name(error), shown.text,
             other_type ? "delete" : "stop");
}

/* Moves the offsets that the group lacks to the front, and returns their
 * number. */
static int32_t select_missing(struct restore *r, struct group_offset *offsets,
                              int32_t n, const struct group_requests *requests)
{
    struct offsets_text differing = {0};
    int32_t missing = 0;
    int16_t error = requests->read_current(r, offsets, n);
    if (error != KAFKA_GROUP_ID_NOT_FOUND &&
        !brokers_check(&r->brokers, error, WIRE_NULL_STR,
                       "read the offsets of group %.*s",
                       STR_ARG(offsets->group))) {
        return 0;
    }
    for (int32_t i = 0; i < n; i++) {
        if (offsets[i].current < 0) {
            offsets[missing++] = offsets[i];
        } else if (offsets[i].current != offsets[i].offset) {
            show_offset(&differing, &offsets[i]);
        }
    }
    if (differing.n > 0) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "Group %.*s keeps its own offsets for topic %.*s. By "
                 "partition, the backup has%s. To use those, run `flotilla "
                 "group reset-offsets`.",
                 STR_ARG(offsets->group), STR_ARG(offsets->topic->name),
                 differing.text);
    }
    return missing;
}

/* Commits offsets of one group and topic, and returns whether any was written.
 * If an earlier run finished the topic, the group may have advanced, so only
 * missing offsets are committed. */
static bool commit_some(struct restore *r, struct group_offset *offsets,
                        int32_t n, const struct group_requests *requests)
{
    ASSERT(n > 0 && n <= OFFSETS_PER_REQUEST);
    if (offsets->topic->was_finished) {
        n = select_missing(r, offsets, n, requests);
    }
    if (n == 0) {
        return false;
    }
    int16_t error = requests->commit(r, offsets, n);
    if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_NON_EMPTY_GROUP ||
        error == KAFKA_REBALANCE_IN_PROGRESS ||
        error == KAFKA_GROUP_ID_NOT_FOUND) {
        report_skipped(r, offsets, n, error);
        return false;
    }
    return brokers_check(&r->brokers, error, WIRE_NULL_STR,
                         "restore the offsets of group %.*s",
                         STR_ARG(offsets->group));
}

static int by_group_and_topic(const void *a, const void *b)
{
    const struct group_offset *x = a;
    const struct group_offset *y = b;
    if (x->group.n != y->group.n) {
        return x->group.n - y->group.n;
    }
    int order =
        x->group.n > 0 ? memcmp(x->group.p, y->group.p, (size_t)x->group.n) : 0;
    return order != 0 ? order : (x->topic > y->topic) - (x->topic < y->topic);
}

bool restore_commit_offsets(struct restore *r, struct buffer *list,
                            enum offsets_kind kind)
{
    const struct group_requests *requests =
        kind == OFFSETS_SHARE ? &share_requests : &consumer_requests;
    const struct group_offset *counted = NULL;
    struct group_offset *all = (void *)list->data;
    size_t count = list->size / sizeof *all;
    if (count > 0) {
        qsort(all, count, sizeof *all, by_group_and_topic);
    }
    for (size_t i = 0, n = 0; i < count && r->brokers.status == EXIT_DONE;
         i += n) {
        for (n = 1; i + n < count && n < OFFSETS_PER_REQUEST &&
                    by_group_and_topic(&all[i], &all[i + n]) == 0;) {
            n++;
        }
        if (restore_group_settings(r, all[i].group) &&
            commit_some(r, &all[i], (int32_t)n, requests)) {
            r->groups += counted == NULL ||
                         !wire_str_equal(counted->group, all[i].group);
            counted = &all[i];
        }
    }
    buffer_free(list);
    return r->brokers.status == EXIT_DONE;
}
