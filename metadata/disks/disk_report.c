#include "metadata/disks/disk_report.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/mem.h"

#define REPLICA_BYTES 28
/* Larger sizes are capped, so that sums of them cannot overflow. */
#define SIZE_MOST ((uint64_t)1 << 48)
#define DISK_MOST ((uint64_t)1 << 60)

static int compare_ids(const void *a, const void *b)
{
    const struct replica_size *x = a, *y = b;
    return memcmp(&x->id, &y->id, sizeof x->id);
}

int replica_size_compare(const void *a, const void *b)
{
    const struct replica_size *x = a, *y = b;
    return x->bytes != y->bytes ? (x->bytes > y->bytes ? -1 : 1)
                                : compare_ids(a, b);
}

void disk_report_encode(const struct disk_report *report, struct buffer *out)
{
    ASSERT(report->n_replicas <= LIMIT_REPORTED_SIZES);
    codec_put_u8(out, DISK_REPORT_FORMAT);
    codec_put_u64(out, (uint64_t)report->disk.total);
    codec_put_u64(out, (uint64_t)report->disk.free);
    codec_put_u64(out, (uint64_t)report->disk.writable);
    codec_put_u8(out, (uint8_t)report->disk.high_percent);
    codec_put_u32(out, (uint32_t)report->n_replicas);
    for (int i = 0; i < report->n_replicas; i++) {
        codec_put_uuid(out, &report->replicas[i].id.topic);
        codec_put_i32(out, report->replicas[i].id.partition);
        codec_put_u64(out, (uint64_t)report->replicas[i].bytes);
    }
}

static int64_t get_bytes(struct reader *r, uint64_t most)
{
    uint64_t bytes = codec_get_u64(r);
    return (int64_t)(bytes < most ? bytes : most);
}

enum err disk_report_decode(const uint8_t *in, size_t size,
                            struct disk_report *out)
{
    struct reader r = codec_reader(in, size);
    memset(out, 0, sizeof *out);
    if (codec_get_u8(&r) != DISK_REPORT_FORMAT) {
        return ERR_INVALID;
    }
    out->disk.total = get_bytes(&r, DISK_MOST);
    out->disk.free = get_bytes(&r, (uint64_t)out->disk.total);
    out->disk.writable = get_bytes(&r, (uint64_t)out->disk.free);
    out->disk.high_percent = codec_get_u8(&r);
    uint32_t n = codec_get_count(&r, REPLICA_BYTES, LIMIT_REPORTED_SIZES);
    if (!codec_ok(&r)) {
        disk_report_free(out);
        return ERR_INVALID;
    }
    out->n_replicas = (int)n;
    out->replicas = mem_zalloc(((size_t)n + 1) * sizeof *out->replicas);
    for (uint32_t i = 0; i < n; i++) {
        out->replicas[i].id.topic = codec_get_uuid(&r);
        out->replicas[i].id.partition = codec_get_i32(&r);
        out->replicas[i].bytes = get_bytes(&r, SIZE_MOST);
    }
    qsort(out->replicas, n, sizeof *out->replicas, compare_ids);
    return ERR_OK;
}

void disk_report_free(struct disk_report *report)
{
    mem_free(report->replicas);
    memset(report, 0, sizeof *report);
}

int64_t disk_report_size(const struct disk_report *report,
                         const struct partition_id *id)
{
    const struct replica_size key = {.id = *id};
    const struct replica_size *found =
        report->n_replicas == 0
            ? NULL
            : bsearch(&key, report->replicas, (size_t)report->n_replicas,
                      sizeof key, compare_ids);
    return found != NULL ? found->bytes : 0;
}

void broker_disks_set_report(struct broker_disks *disks,
                             const struct disk_report *report, bool has_sizes)
{
    disk_report_free(&disks->report);
    disks->report = *report;
    disks->has_sizes = has_sizes;
    disks->unlisted_bytes =
        report->n_replicas < LIMIT_REPORTED_SIZES ? 0 : INT64_MAX;
    for (int i = 0; i < report->n_replicas; i++) {
        if (report->replicas[i].bytes < disks->unlisted_bytes) {
            disks->unlisted_bytes = report->replicas[i].bytes;
        }
    }
}

struct broker_disks *cluster_disks_find(struct cluster_disks *disks,
                                        node_id node)
{
    for (int i = 0; disks != NULL && i < disks->n; i++) {
        if (disks->brokers[i].node == node) {
            return &disks->brokers[i];
        }
    }
    return NULL;
}
