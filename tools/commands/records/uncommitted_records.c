#include "tools/commands/records/uncommitted_records.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/mem.h"
#include "tools/query/where.h"

#define LEADER_MS 2000

struct both_ends {
    struct offset_list *list;
    struct uncommitted_end *ends;
};

/* Reads the high watermark first. Without an open transaction, the last stable
 * offset is then at least as high, whatever is written in between. */
static void find_both(struct where_batch *b, void *arg)
{
    const struct both_ends *both = arg;
    bool responded = true;
    b->to.timeout_ms = MIN(client_timeout_ms(b->to.cli) / 4 + 1, LEADER_MS);
    for (int committed = 0; committed <= 1 && responded; committed++) {
        where_list_offsets(b, WHERE_LATEST, committed);
        responded = false;
        for (int i = 0; i < b->n; i++) {
            struct uncommitted_end *end =
                &both->ends[b->of[i] - both->list->items];
            if (b->of[i]->error == KAFKA_NONE) {
                *(committed ? &end->stable : &end->written) = b->of[i]->offset;
                responded = true;
            }
        }
    }
}

/* Queries the ends of only those partitions whose offset is below `wanted`. */
static struct uncommitted_end *ends_below(const struct cli *cli,
                                          const struct offset_list *list,
                                          int64_t wanted)
{
    struct both_ends both = {
        offset_list_copy(list),
        mem_zalloc((size_t)list->n * sizeof *both.ends + 1)};
    for (int i = 0; i < list->n; i++) {
        both.ends[i] = (struct uncommitted_end){-1, -1};
        both.list->items[i].error = list->items[i].offset < wanted
                                        ? KAFKA_LEADER_NOT_AVAILABLE
                                        : KAFKA_NONE;
    }
    where_each_leader(cli, both.list, find_both, &both);
    offset_list_free(both.list);
    return both.ends;
}

struct uncommitted uncommitted_find(const struct cli *cli,
                                    const struct offset_list *ends,
                                    int64_t wanted)
{
    struct uncommitted held = {0};
    struct uncommitted_end *found = ends_below(cli, ends, wanted);
    for (int i = 0; i < ends->n; i++) {
        const struct partition_offset *p = &ends->items[i];
        if (found[i].stable == p->offset && found[i].written > p->offset &&
            held.n++ == 0) {
            snprintf(held.topic, sizeof held.topic, "%s", p->topic);
            held.partition = p->partition;
            held.offset = p->offset;
        }
    }
    mem_free(found);
    return held;
}

struct uncommitted_end *uncommitted_ends(const struct cli *cli,
                                         const struct offset_list *list)
{
    return ends_below(cli, list, INT64_MAX);
}

void uncommitted_report(const struct cli *cli, const struct uncommitted *held)
{
    char more[40] = "";
    if (held->n == 0) {
        return;
    }
    if (held->n > 1) {
        snprintf(more, sizeof more, ", and in %d more partition(s)",
                 held->n - 1);
    }
    fflush(stdout);
    cli_fail(cli, EXIT_DONE,
             "Reading stopped at an open transaction, at offset %lld in "
             "partition %d of %s%s. Run `flotilla txn list --open` to see open "
             "transactions. Use -X isolation.level=read_uncommitted to read "
             "past them, including aborted records.",
             (long long)held->offset, (int)held->partition, held->topic, more);
}
