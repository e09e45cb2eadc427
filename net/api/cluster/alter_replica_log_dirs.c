/* AlterReplicaLogDirs: replicas of this broker go to another of its data
 * directories. Answered when that has begun; DescribeLogDirs tells how far it
 * is. */
#include <stdlib.h>

#include "base/env/process/working_dir.h"
#include "broker/disk/relocations.h"
#include "net/api/audit_event.h"
#include "net/route/group_api.h"
#include "schema/alter_replica_log_dirs.h"

/* One replica; the shard that has it decides. */
struct move_part {
    struct partition_id id;
    struct wire_str topic;
    int dir;
    int16_t *error;
};

struct move_call {
    struct group_step step;
    struct request *rq;
    struct alter_replica_log_dirs_request in;
    struct alter_replica_log_dirs_response out;
    struct move_part *parts;
    size_t n_parts;
    struct request_audit audit;
    unsigned at; /* the shard that is asked */
};

static void shard_begin(struct group_step *step, struct coordinator *c)
{
    struct move_call *call = (struct move_call *)step;
    struct broker_shard *s = step->task.to;
    (void)c;
    for (size_t i = 0; i < call->n_parts; i++) {
        struct move_part *part = &call->parts[i];
        if (shard_owner(s, &part->id) == s) {
            *part->error = (int16_t)relocation_request(s, &part->id, part->dir);
        }
    }
    shard_task_end(&step->task);
}

/* One shard after the other. */
static void shard_back(struct group_step *step)
{
    struct move_call *call = (struct move_call *)step;
    const struct broker *b = call->rq->shard->broker;
    if (++call->at < broker_n_shards(b)) {
        group_api_begin(call->rq, step, broker_shard(b, call->at));
        return;
    }
    for (size_t i = 0; i < call->n_parts; i++) {
        const struct move_part *part = &call->parts[i];
        if (*part->error == KAFKA_NONE) {
            audit_event_add(call->rq, &call->audit, AUDIT_MOVE_DIR, ACL_TOPIC,
                            part->topic, "%d>%d:%s", (int)part->id.partition,
                            broker_node(b),
                            data_dir(broker_data_dirs(b), part->dir)->path);
        }
    }
    audit_event_respond(call->rq, &call->audit,
                        &alter_replica_log_dirs_response_message, &call->out);
}

static bool is_here(const struct image_partition *p, node_id self)
{
    for (int i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == self) {
            return true;
        }
    }
    return false;
}

/* What can be said without the replica; NONE: it is to be asked. */
static enum kafka_error part_error(struct request *rq, int dir,
                                   const struct image_topic *topic,
                                   int32_t index)
{
    const struct broker *b = rq->shard->broker;
    enum kafka_error e = access_cluster(rq, ACCESS_ALTER);
    if (e == KAFKA_NONE && rq->client->view == VIEW_GATEWAY) {
        e = KAFKA_INVALID_REQUEST; /* it would act on an arbitrary broker */
    }
    if (e != KAFKA_NONE) {
        return e;
    }
    if (dir < 0) {
        return KAFKA_LOG_DIR_NOT_FOUND;
    }
    if (atomic_load(&data_dir(broker_data_dirs(b), dir)->failed)) {
        return KAFKA_KAFKA_STORAGE_ERROR;
    }
    if (topic == NULL || index < 0 || index >= topic->n_partitions) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return is_here(&topic->partitions[index], broker_node(b))
               ? KAFKA_NONE
               : KAFKA_REPLICA_NOT_AVAILABLE;
}

/* A topic under one directory of the request. */
struct move_entry {
    const struct alter_replica_log_dirs_request_topic *topic;
    int dir;
    size_t position;
};

static int entry_order(const void *left, const void *right)
{
    const struct move_entry *a = left, *b = right;
    struct wire_str x = a->topic->name, y = b->topic->name;
    int32_t n = x.n < y.n ? x.n : y.n;
    int order = n > 0 ? memcmp(x.p, y.p, (size_t)n) : 0;
    return order != 0 ? order
           : x.n != y.n
               ? (x.n < y.n ? -1 : 1)
               : (a->position > b->position) - (a->position < b->position);
}

/* Appends to the partitions of `out`, which have space for that. */
static void move_topic(struct move_call *call, int dir,
                       const struct alter_replica_log_dirs_request_topic *in,
                       struct alter_replica_log_dirs_response_result *out)
{
    struct request *rq = call->rq;
    const struct image_topic *topic = NULL;
    (void)access_topic(rq, ACCESS_GRANTED, in->name, NULL, &topic);
    for (int i = 0; i < in->n_partitions; i++) {
        int32_t index = in->partitions[i];
        enum kafka_error e = part_error(rq, dir, topic, index);
        int at = out->n_partitions++;
        out->partitions[at].partition_index = index;
        out->partitions[at].error_code = (int16_t)e;
        if (e == KAFKA_NONE) {
            call->parts[call->n_parts++] =
                (struct move_part){.id = {topic->id, index},
                                   .topic = in->name,
                                   .dir = dir,
                                   .error = &out->partitions[at].error_code};
        }
    }
}

static const char *skip_dots(const char *path)
{
    while (path[0] == '.' && path[1] == '/') {
        path += 1 + strspn(path + 1, "/");
    }
    return path;
}

/* The directory's index, or -1. Kafka's tools name a relative entry of
 * `log.dirs` by its absolute path. */
static int find_dir(struct request *rq, struct wire_str path)
{
    struct data_dirs *dirs = broker_data_dirs(rq->shard->broker);
    int found = data_dirs_find(dirs, path.p, (size_t)path.n);
    while (path.n > 1 && path.p[path.n - 1] == '/') {
        path.n--;
    }
    const char *given = api_cstr(rq, path);
    for (int i = 0; found < 0 && i < data_dirs_count(dirs); i++) {
        const char *own = data_dir(dirs, i)->path;
        char base[LIMIT_PATH];
        if (own[0] == '/' || !env_working_dir(base, sizeof base)) {
            continue;
        }
        size_t n = strcmp(base, "/") == 0 ? 0 : strlen(base);
        if (strncmp(given, base, n) == 0 && given[n] == '/' &&
            strcmp(skip_dots(given + n + 1), skip_dots(own)) == 0) {
            found = i;
        }
    }
    return found;
}

/* Like Kafka, responds with one result for each topic, even if the request
 * names the topic under several directories. */
static void move_topics(struct move_call *call, size_t n_topics, size_t n_parts)
{
    struct request *rq = call->rq;
    struct move_entry *entries = api_alloc(rq, n_topics + 1, sizeof *entries);
    size_t n = 0;
    for (int d = 0; d < call->in.n_dirs; d++) {
        int dir = find_dir(rq, call->in.dirs[d].path);
        for (int t = 0; t < call->in.dirs[d].n_topics; t++, n++) {
            entries[n] =
                (struct move_entry){&call->in.dirs[d].topics[t], dir, n};
        }
    }
    qsort(entries, n, sizeof *entries, entry_order);
    struct alter_replica_log_dirs_response_result *out = NULL;
    struct alter_replica_log_dirs_response_partition *unused =
        api_alloc(rq, n_parts + 1, sizeof *unused);
    call->out.results = api_alloc(rq, n_topics, sizeof *call->out.results);
    for (const struct move_entry *e = entries; e < entries + n; e++) {
        if (out == NULL || !wire_str_equal(out->topic_name, e->topic->name)) {
            out = &call->out.results[call->out.n_results++];
            *out = (struct alter_replica_log_dirs_response_result){
                .topic_name = e->topic->name, .partitions = unused};
        }
        move_topic(call, e->dir, e->topic, out);
        unused = out->partitions + out->n_partitions;
    }
}

void api_alter_replica_log_dirs(struct request *rq)
{
    struct move_call *call = api_alloc(rq, 1, sizeof *call);
    size_t n_topics = 0, n_parts = 0;
    if (!request_decode(rq, &alter_replica_log_dirs_request_message,
                        &call->in)) {
        return;
    }
    for (int d = 0; d < call->in.n_dirs; d++) {
        n_topics += (size_t)call->in.dirs[d].n_topics;
        for (int t = 0; t < call->in.dirs[d].n_topics; t++) {
            n_parts += (size_t)call->in.dirs[d].topics[t].n_partitions;
        }
    }
    call->rq = rq;
    call->parts = api_alloc(rq, n_parts, sizeof *call->parts);
    alter_replica_log_dirs_response_init(&call->out);
    move_topics(call, n_topics, n_parts);
    call->step.start = shard_begin;
    call->step.back = shard_back;
    group_api_begin(rq, &call->step, broker_shard(rq->shard->broker, 0));
}
