/* For interactive queries: the partitions that each application.server hosts.
 *
 * Clients only echo the epoch of this information. Here it is a checksum of the
 * members that have an endpoint, so it also changes when one of them leaves,
 * and means the same to the next coordinator. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "coordinator/streams/streams_impl.h"

typedef struct streams_group_member_metadata_value_endpoint endpoint;
typedef struct streams_group_heartbeat_response_topic_partition hosted_topic;
typedef struct streams_group_heartbeat_response_partitions_by_user_endpoint
    hosted;

static const endpoint *endpoint_of(const struct roster_member *m)
{
    const streams_member_metadata *v = roster_member_value(m, ROSTER_MEMBER);
    return v->user_endpoint;
}

static int32_t information_epoch(const struct roster *r)
{
    uint32_t sum = 0;
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        if (endpoint_of(m) != NULL) {
            uint32_t tasks = roster_member_record(m, ROSTER_CURRENT)->checksum;
            sum += crc32c(roster_member_record(m, ROSTER_MEMBER)->checksum,
                          &tasks, sizeof tasks);
        }
    }
    return (int32_t)(sum & INT32_MAX);
}

static int by_endpoint(const void *a, const void *b)
{
    const endpoint *x = endpoint_of(*(const struct roster_member *const *)a);
    const endpoint *y = endpoint_of(*(const struct roster_member *const *)b);
    return x->port != y->port ? x->port - y->port
                              : text_compare(&x->host, &y->host);
}

/* An input topic may have fewer partitions than there are tasks, so only the
 * partitions that exist are listed. */
static void add_inputs(const struct image *image, const streams_subtopology *s,
                       int32_t *partitions, int32_t n, struct buffer *out)
{
    for (int i = 0; i < subtopology_n_inputs(s); i++) {
        hosted_topic t = {.topic = subtopology_input(s, i)};
        const struct image_topic *topic = roster_find_topic(image, t.topic);
        t.partitions = partitions;
        while (topic != NULL && t.n_partitions < n &&
               partitions[t.n_partitions] < topic->n_partitions) {
            t.n_partitions++;
        }
        if (t.n_partitions > 0) {
            buffer_append(out, &t, sizeof t);
        }
    }
}

static hosted_topic *partitions_of(struct arena *a, const struct roster *r,
                                   struct task_set *tasks, int32_t *count)
{
    const streams_topology *topology = r->records[ROSTER_TOPICS].value;
    struct buffer topics = {0};
    task_set_sort(tasks);
    for (int32_t at = 0, n = 0; at < tasks->n; at += n) {
        int32_t *partitions = task_set_run(a, tasks, at, &n);
        int s = topology_find(topology, tasks->list[at].subtopology);
        if (s >= 0) {
            add_inputs(r->group->owner->c->options.image,
                       &topology->subtopologies[s], partitions, n, &topics);
        }
    }
    *count = (int32_t)(topics.size / sizeof(hosted_topic));
    hosted_topic *out =
        *count == 0 ? NULL : arena_copy(a, topics.data, topics.size);
    buffer_free(&topics);
    return out;
}

/* Lists the partitions hosted at one endpoint, which all threads of an
 * application instance share. */
static hosted describe_endpoint(struct arena *a,
                                const struct roster_member *const *threads,
                                size_t n)
{
    const endpoint *e = endpoint_of(threads[0]);
    const struct roster *r = threads[0]->roster;
    struct task_set active = {0}, standby = {0};
    for (size_t i = 0; i < n; i++) {
        const struct streams_group_current_member_assignment_value *v =
            roster_member_value(threads[i], ROSTER_CURRENT);
        TASK_SET_READ(a, &active, v, active_tasks);
        TASK_SET_READ(a, &standby, v, standby_tasks);
    }
    hosted out = {.user_endpoint = {.host = e->host, .port = e->port}};
    out.active_partitions =
        partitions_of(a, r, &active, &out.n_active_partitions);
    out.standby_partitions =
        partitions_of(a, r, &standby, &out.n_standby_partitions);
    return out;
}

void streams_fill_endpoints(const struct roster *r,
                            struct streams_group_heartbeat *beat)
{
    struct streams_group_heartbeat_response *out = &beat->out;
    out->endpoint_information_epoch = information_epoch(r);
    if (out->endpoint_information_epoch ==
        beat->in.endpoint_information_epoch) {
        return;
    }
    struct arena a;
    arena_init(&a, 0);
    const struct roster_member **members =
        arena_array(&a, HASH_COUNT(r->members), sizeof *members);
    size_t n = 0;
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        members[n] = m;
        n += endpoint_of(m) != NULL;
    }
    qsort(members, n, sizeof *members, by_endpoint);
    out->partitions_by_user_endpoint = arena_array(&a, n, sizeof(hosted));
    out->n_partitions_by_user_endpoint = 0;
    for (size_t begin = 0, end = 0; begin < n; begin = end) {
        while (end < n && by_endpoint(&members[begin], &members[end]) == 0) {
            end++;
        }
        out->partitions_by_user_endpoint[out->n_partitions_by_user_endpoint++] =
            describe_endpoint(&a, &members[begin], end - begin);
    }
    roster_keep(&beat->request, &streams_group_heartbeat_response_message, out);
    arena_free(&a);
}
