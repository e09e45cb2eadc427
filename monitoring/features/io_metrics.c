#include "monitoring/features/io_metrics.h"

#include "monitoring/page.h"

static const char *const classes[IO_CLASSES] = {
    [IO_COMMIT] = "commit", [IO_CONSUME] = "consume", [IO_COPY] = "copy",
    [IO_FLUSH] = "flush",   [IO_COMPACT] = "compact", [IO_UPLOAD] = "upload",
    [IO_SCRUB] = "scrub"};

void device_stats_gather(struct data_dirs *dirs, struct device_stats *out)
{
    out->n = 0;
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        const struct data_dir *dir = data_dir(dirs, i);
        if (dir->owns_io) {
            out->paths[out->n] = dir->path;
            io_scheduler_stats(dir->io, &out->io[out->n++]);
        }
    }
}

void io_metric_bytes(struct page *p, const struct broker_stats *n)
{
    const struct device_stats *d = &n->devices;
    for (int i = 0; i < d->n; i++) {
        for (int c = IO_COMMIT; c < IO_CLASSES; c++) {
            page_count(p, d->io[i].classes[c].bytes, d->paths[i], classes[c]);
        }
    }
}

void io_metric_steps(struct page *p, const struct broker_stats *n)
{
    const struct device_stats *d = &n->devices;
    for (int i = 0; i < d->n; i++) {
        for (int c = IO_COMMIT; c < IO_CLASSES; c++) {
            page_count(p, d->io[i].classes[c].steps, d->paths[i], classes[c]);
        }
    }
}

void io_metric_waits(struct page *p, const struct broker_stats *n)
{
    const struct device_stats *d = &n->devices;
    for (int i = 0; i < d->n; i++) {
        for (int c = IO_CONSUME; c < IO_CLASSES; c++) {
            page_number(p, (double)d->io[i].classes[c].wait_ns / 1e9,
                        d->paths[i], classes[c]);
        }
    }
}

void io_metric_window(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < n->devices.n; i++) {
        page_count(p, n->devices.io[i].window_bytes, n->devices.paths[i]);
    }
}
