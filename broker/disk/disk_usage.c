#include "broker/disk/disk_usage.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/disk/data_dirs.h"
#include "metadata/disks/disk_report.h"
#include "metadata/image/config_effective.h"

/* One request, which visits the shards in turn. */
struct survey {
    struct shard_task task;
    struct rpc_request *request;
    struct buffer sizes; /* of struct replica_size */
};

int disk_usage_high_percent(const struct broker_shard *s)
{
    return (int)config_broker_effective_int(
        s->image, broker_current_config(s->broker), broker_node(s->broker),
        DISK_HIGH_KEY);
}

/* The sum of the file systems. A replica must fit in one of them, and needs the
 * WAL in the first. */
static struct placement_disk measure(const struct broker_shard *s)
{
    struct data_dirs *dirs = s->broker->dirs;
    struct placement_disk disk = {.high_percent = disk_usage_high_percent(s)};
    bool wal_has_space = disk_space_writable(data_dir(dirs, 0)->space) > 0;
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        const struct data_dir *dir = data_dir(dirs, i);
        uint64_t total, available;
        if (atomic_load(&dir->failed) || data_dirs_repeats_space(dirs, i) ||
            !disk_space_measured(dir->space, &total, &available)) {
            continue;
        }
        int64_t writable = (int64_t)disk_space_writable(dir->space);
        disk.total += (int64_t)total;
        disk.free += (int64_t)disk_space_unclaimed(dir->space);
        if (wal_has_space && writable > disk.writable) {
            disk.writable = writable;
        }
    }
    return disk;
}

static void respond(const struct broker_shard *s, struct rpc_request *request,
                    struct buffer *sizes)
{
    struct buffer b = {0};
    size_t n = sizes->size / sizeof(struct replica_size);
    struct disk_report report = {.disk = measure(s),
                                 .replicas = (void *)sizes->data};
    if (n > LIMIT_REPORTED_SIZES) {
        qsort(report.replicas, n, sizeof *report.replicas,
              replica_size_compare);
        n = LIMIT_REPORTED_SIZES;
    }
    report.n_replicas = (int)n;
    disk_report_encode(&report, &b);
    rpc_respond(request, ERR_OK, b.data, b.size);
    buffer_free(&b);
}

static void list_sizes(struct shard_task *task)
{
    struct survey *survey = task->arg;
    for (const struct shard_partition *sp =
             task->to->closing ? NULL : task->to->partitions;
         sp != NULL; sp = sp->hh.next) {
        if (sp->partition == NULL) {
            continue;
        }
        int64_t has = partition_size_bytes(sp->partition);
        int64_t gets = partition_received_bytes(sp->partition);
        const struct replica_size size = {sp->id, has > gets ? has : gets};
        if (size.bytes > 0) {
            buffer_append(&survey->sizes, &size, sizeof size);
        }
    }
    shard_task_end(task);
}

static void shard_done(struct shard_task *task)
{
    struct survey *survey = task->arg;
    const struct broker *b = task->home->broker;
    unsigned next = task->to->index + 1;
    if (next < b->options.n_shards && !task->home->closing) {
        shard_task_begin(task, task->home, b->shards[next]);
        return;
    }
    if (task->home->closing) {
        rpc_respond(survey->request, ERR_NOT_READY, NULL, 0);
    } else {
        respond(task->home, survey->request, &survey->sizes);
    }
    buffer_free(&survey->sizes);
    mem_free(survey);
}

static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct broker_shard *s = arg;
    (void)from;
    if (size < 2 || body[0] != DISK_REPORT_FORMAT) {
        rpc_respond(request, ERR_UNSUPPORTED, NULL, 0);
    } else if (!broker_is_open(s->broker) || s->closing) {
        rpc_respond(request, ERR_NOT_READY, NULL, 0);
    } else if (body[1] == 0) {
        respond(s, request, &(struct buffer){0});
    } else {
        struct survey *survey = mem_zalloc(sizeof *survey);
        survey->request = request;
        survey->task = (struct shard_task){
            .start = list_sizes, .finish = shard_done, .arg = survey};
        shard_task_begin(&survey->task, s, s);
    }
}

void disk_usage_serve(struct broker_shard *first)
{
    transport_serve(first->transport, RPC_DISKS, serve, first);
}
