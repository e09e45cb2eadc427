/* Measures what the brokers hold. */
#include "base/mem.h"
#include "metadata/image/snapshot.h"
#include "net/front.h"
#include "net/usage/topic_clients.h"
#include "raft/host/host_impl.h"
#include "raft/log/wal_internal.h"
#include "tests/sim/year/impl.h"

/* The audit log is a ring that this churn does not fill in a year, so its share
 * is measured on a copy of the metadata, and subtracted. */
struct audit_share {
    int64_t memory, snapshot;
};

static void copy_record(void *copy, const uint8_t *record, size_t size)
{
    ASSERT(image_apply(copy, (log_index){1}, record, size, NULL, NULL) ==
           ERR_OK);
}

static int64_t snapshot_size(const struct image *image)
{
    struct buffer bytes = {0};
    struct snapshot_ref ref;
    snapshot_make(image, &bytes, &ref);
    buffer_free(&bytes);
    return (int64_t)ref.size;
}

static struct audit_share audit_share_of(const struct image *image)
{
    struct mem_arena *arena = mem_arena_new();
    struct mem_arena *outer = mem_arena_enter(arena);
    struct image *copy = image_new();
    image_dump(image, copy_record, copy);
    int64_t with = snapshot_size(copy);
    int64_t memory = (int64_t)mem_arena_bytes(arena);
    audit_clear((struct audit *)(uintptr_t)image_audit(copy));
    memory -= (int64_t)mem_arena_bytes(arena);
    int64_t without = snapshot_size(copy);
    mem_arena_enter(outer);
    mem_arena_drop(arena);
    return (struct audit_share){memory, with - without};
}

static void count_file(void *arg, const char *path, uint64_t file_size)
{
    int64_t *of = arg, size = (int64_t)file_size;
    of[RESOURCE_FILES]++;
    if (strstr(path, "/metadata-") != NULL) {
        if (size > of[RESOURCE_METADATA_SNAPSHOT]) {
            of[RESOURCE_METADATA_SNAPSHOT] = size;
        }
    } else if (strstr(path, "/checkpoint-copy") != NULL) {
        /* One per shard. Deltas come and go, and count for the disk. */
        of[RESOURCE_CHECKPOINTS] += size;
    } else if (strstr(path, ".producers") != NULL) {
        of[RESOURCE_PARTITION_SNAPSHOTS] += size;
    } else if (strstr(path, "/wal-") != NULL) {
        of[RESOURCE_WAL] += size;
    } else {
        of[RESOURCE_DISK] += size;
    }
}

/* A topic's past clients stay listed until their table is full. */
static int64_t topic_clients_memory(struct broker *broker)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < broker_n_shards(broker); i++) {
        bytes += topic_clients_bytes(
            broker_shard(broker, i)->clients->topic_clients);
    }
    return (int64_t)bytes;
}

static int64_t log_buffer_memory(struct broker *broker)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < broker_n_shards(broker); i++) {
        const struct log_buffer *b =
            wal_buffer_chunks(&broker_shard(broker, i)->host->wal->buffer);
        bytes += b->bytes_live + (uint64_t)b->n_free * b->chunk_bytes;
    }
    return (int64_t)bytes;
}

struct usage usage_measure(const struct year *y)
{
    struct audit_share audit = audit_share_of(cluster_image(y));
    struct usage sum = {0};
    for (int i = 0; i < LONG_RUNNING; i++) {
        struct sim_node *node = y->sites[i].node;
        struct usage u = {0};
        sim_disk_list(node, count_file, u.of);
        u.of[RESOURCE_METADATA_SNAPSHOT] -= audit.snapshot;
        u.of[RESOURCE_LOG_BUFFER] = log_buffer_memory(y->sites[i].broker);
        /* Each shard has an image. So has the metadata group, which also keeps
         * the bytes of its snapshot. */
        u.of[RESOURCE_MEMORY] = (int64_t)sim_node_bytes(node) -
                                (SHARDS + 1) * audit.memory - audit.snapshot -
                                u.of[RESOURCE_LOG_BUFFER] -
                                topic_clients_memory(y->sites[i].broker);
        u.of[RESOURCE_DESCRIPTORS] =
            (int64_t)(sim_disk_open_files(node) + sim_net_open_streams(node));
        for (int r = 0; r < RESOURCE_COUNT; r++) {
            sum.of[r] += u.of[r];
        }
    }
    return sum;
}

int64_t usage_of_restart(struct year *y)
{
    int64_t bytes = cluster_restart_broker(y);
    /* It reads the snapshot and its copy. */
    return bytes - 2 * audit_share_of(cluster_image(y)).snapshot;
}
