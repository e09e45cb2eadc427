#include "partition/mirror/mirror_attach.h"

#include "base/mem.h"
#include "partition/partition_impl.h"

/* Limits on the entries of a request. A page must be able to store the sums of
 * its entries. */
#define TOTAL_BYTES_MAX ((uint64_t)1 << 53)
#define TOTAL_OBJECTS_MAX ((uint64_t)1 << 30)

struct attach_probe {
    struct object_request get;
    char key[OBJECT_KEY_MAX];
    uint8_t byte;
};

static const struct tier_entry *last_entry(const struct partition_copy *copy)
{
    return &copy->attach[copy->n_attach - 1];
}

static void probe_ended(struct object_request *get)
{
    struct copy_job *job = get->arg;
    bool is_empty = get->op == OBJECT_LIST && get->status == OBJECT_OK &&
                    get->n_objects == 0 && get->next_page == NULL;
    object_request_clear(get);
    if (get->status == OBJECT_MISSING || is_empty) {
        copy_job_fail(job, COPY_INVALID,
                      "the snapshot's objects are not in the broker's store; "
                      "set tier.url to the store of the original cluster, or "
                      "restore without --attach");
    } else if (get->status != OBJECT_OK) {
        copy_job_fail(job, COPY_BUSY,
                      "the broker cannot read the snapshot's objects; see "
                      "`flotilla tier status`");
    }
    mem_free(job->probe);
    job->probe = NULL;
    job->probed = true;
    job->on_worker = false;
    partition_turn_later(job->partition);
    partition_unref(job->partition);
}

/* The command has found the objects, but perhaps in another store. */
static void probe_store(struct copy_job *job)
{
    struct partition *p = job->partition;
    struct attach_probe *probe = job->probe = mem_alloc(sizeof *probe);
    tier_entry_key(last_entry(job->copy), probe->key);
    probe->get = (struct object_request){.op = OBJECT_GET,
                                         .key = probe->key,
                                         .length = sizeof probe->byte,
                                         .into = &probe->byte,
                                         .cb = probe_ended,
                                         .arg = job};
    /* A lost page is rebuilt later, so its folder only needs some object. */
    if (tier_entry_is_page(last_entry(job->copy))) {
        tier_origin_prefix(&last_entry(job->copy)->origin, probe->key);
        probe->get.op = OBJECT_LIST;
    }
    job->on_worker = true;
    partition_ref(p);
    object_submit(p->shard->options.tier.store, p->env, &probe->get);
}

void mirror_attach_cancel(struct copy_job *job)
{
    if (job->probe != NULL && !job->probed) {
        job->probed = true;
        object_cancel(&job->probe->get);
    }
}

static bool is_within_limits(const struct copy_job *job)
{
    const struct tier_entry *last = last_entry(job->copy);
    uint64_t bytes = 0, objects = 0;
    for (const struct tier_entry *e = job->copy->attach; e <= last; e++) {
        bytes += e->bytes;
        objects += tier_entry_objects(e);
    }
    return bytes <= TOTAL_BYTES_MAX && objects <= TOTAL_OBJECTS_MAX &&
           copy_is_within_reach(job->partition, last->end);
}

/* Whether the entries from `next` on complete the partition's list. */
static bool completes_list(const struct copy_job *job,
                           const struct tier_entry *next)
{
    const struct partition *p = job->partition;
    const struct tier_list *list = partition_tier_list(p);
    const struct tier_entry *last = last_entry(job->copy);
    if (next == NULL ||
        (partition_is_attaching(p) && last->end.v != list->attach_end.v)) {
        return false;
    }
    return list->count == 0 ? next->base.v <= p->log.start.v
                            : next->base.v == partition_tiered_end(p).v &&
                                  list->count + (last - next) < TIER_LIST_MAX;
}

static bool propose(struct partition *p, struct tier_change change)
{
    change.version = p->config.tier.version;
    return mirror_proposed_control(p, control_propose_tier(p, &change));
}

static void add_entries(struct partition *p, const struct tier_entry *next,
                        const struct tier_entry *last)
{
    struct tier_change change = {.kind = TIER_ADD,
                                 .log_bytes = p->log.end_bytes};
    do {
        change.entry = *next++;
        change.entry.restored = true;
    } while (propose(p, change) && next <= last);
}

bool mirror_attach_step(struct copy_job *job)
{
    struct partition *p = job->partition;
    const struct partition_copy *copy = job->copy;
    const struct tier_entry *last = last_entry(copy);
    const struct tier_entry *next = tier_entries_find(
        copy->attach, copy->n_attach, partition_tiered_end(p));
    bool attaching = partition_is_attaching(p);
    if (!attaching && (p->log.start.v < p->log.end.v || next == NULL)) {
        job->stage = COPY_STAGE_COMMIT;
        return true;
    }
    if (!is_within_limits(job) || !completes_list(job, next)) {
        return copy_job_fail(job, COPY_INVALID,
                             "the list of objects does not fit the partition");
    }
    if (p->shard->options.tier.store == NULL || !p->config.tier.enabled ||
        p->config.tier.version < partition_tier_list(p)->version) {
        return copy_job_fail(job, COPY_NOT_MIRROR,
                             "the partition is not tiered on this broker");
    }
    if (!job->probed) {
        probe_store(job);
    } else if (!attaching) {
        propose(p,
                (struct tier_change){.kind = TIER_ATTACH, .offset = last->end});
    } else if (copy_job_fill_to(job, last->end)) {
        add_entries(p, next, last);
    }
    return false;
}
