#include "partition/tier/rebuild/tier_rebuild.h"

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/tier/rebuild/tier_scan.h"
#include "partition/tier/tier_leader.h"

/* Reads and sweeps report further pages again. */
#define QUEUE_MAX 16
#define SOURCES_MAX 8
#define DEPTH_MAX 32
/* The new pages of a rebuild have consecutive nonces. */
#define NONCES_MAX ((uint64_t)1 << 20)
/* A page is read this often, because the transfer may have corrupted it. */
#define READS_MAX 4
/* The pause doubles with each failure in a row, up to 85 minutes. */
#define PAUSE_MIN_MS ((uint64_t)2500)
#define DOUBLINGS_MAX 11

struct sources {
    struct uuid topics[SOURCES_MAX];
    int n;
};

struct tier_rebuild {
    struct partition *partition;
    kafka_offset queue[QUEUE_MAX]; /* an offset of each lost page */
    uint32_t n_queued;
    struct sources sources;
    struct rebuild_job *job; /* or NULL */
    uint64_t first_nonce;
    struct env_timer pause;
    uint32_t doublings;
    /* Any other offset ends the pause. */
    kafka_offset failed[QUEUE_MAX];
    uint32_t n_failed;
    bool searched_store;     /* in vain, which is too expensive to repeat */
    uint64_t reported_nonce; /* of the last page that could not be rebuilt */
};

struct new_page {
    struct tier_entry entry;
    struct buffer bytes;
};

struct rebuild_job {
    struct tier_rebuild *owner; /* NULL once it is cancelled */
    struct partition *partition;
    kafka_offset offset;
    struct tier_entry top;   /* the entry of the list that is replaced */
    struct buffer ancestors; /* struct tier_page, from `top` down */
    bool is_lost;            /* scan.page, which descends from `top` */
    struct sources sources;
    struct tier_scan scan;  /* its requests also read and write the pages */
    struct tier_entry next; /* the origin, term and nonce of the next page */
    struct buffer pages;    /* struct new_page */
    struct tier_entry result;
    bool has_result;
};

/* ---- the queue ----------------------------------------------------------- */
static bool contains(const kafka_offset *offsets, uint32_t n,
                     kafka_offset offset)
{
    while (n > 0 && offsets[n - 1].v != offset.v) {
        n--;
    }
    return n > 0;
}

static void enqueue(struct tier_rebuild *r, kafka_offset offset)
{
    if (r->n_queued == QUEUE_MAX || contains(r->queue, r->n_queued, offset)) {
        return;
    }
    r->queue[r->n_queued++] = offset;
    if (r->n_failed < QUEUE_MAX && !contains(r->failed, r->n_failed, offset)) {
        r->queue[r->n_queued - 1] = r->queue[0];
        r->queue[0] = offset;
        env_timer_stop(&r->pause);
    }
    tier_leader_wake(r->partition);
}

void tier_rebuild_note(struct tier_rebuild *r, const struct tier_entry *page,
                       const struct uuid *sources, int n_sources)
{
    ASSERT(n_sources <= SOURCES_MAX);
    if (n_sources > r->sources.n) { /* a failed search may succeed now */
        r->n_failed = r->n_queued = 0;
    }
    for (int i = 0; i < n_sources; i++) {
        r->sources.topics[i] = sources[i];
        r->sources.n = i + 1;
    }
    if (page->end.v > r->partition->log.start.v) {
        enqueue(r, tier_later(page->base, r->partition->log.start));
    }
}

/* ---- the end of a job ---------------------------------------------------- */
static struct new_page *page_at(const struct rebuild_job *job, size_t i)
{
    return (struct new_page *)job->pages.data + i;
}

static size_t count_pages(const struct rebuild_job *job)
{
    return job->pages.size / sizeof(struct new_page);
}

static void job_free(struct rebuild_job *job)
{
    struct partition *p = job->partition;
    if (job->owner != NULL) {
        ASSERT(job->owner->job == job);
        job->owner->job = NULL;
        tier_leader_wake(p);
    }
    for (size_t i = 0; i < count_pages(job); i++) {
        buffer_free(&page_at(job, i)->bytes);
    }
    buffer_free(&job->pages);
    buffer_free(&job->ancestors);
    tier_scan_free(&job->scan);
    mem_free(job);
    partition_unref(p);
}

static void job_cancel(struct rebuild_job *job)
{
    ASSERT(job->owner != NULL && job->owner->job == job);
    job->owner->job = NULL;
    job->owner = NULL;
    if (job->has_result) {
        job_free(job);
    } else {
        tier_requests_fail(&job->scan.requests, "cancelled");
    }
}

static void give_up(struct rebuild_job *job, const char *why)
{
    struct tier_rebuild *r = job->owner;
    const struct tier_entry *page = &job->scan.page;
    if (r->reported_nonce != page->nonce) {
        r->reported_nonce = page->nonce;
        log_warn("tier",
                 "%s: cannot rebuild the page for offsets %lld to %lld, will "
                 "retry: %s",
                 job->partition->name, (long long)page->base.v,
                 (long long)page->end.v - 1, why);
    }
    if (r->n_failed < QUEUE_MAX &&
        !contains(r->failed, r->n_failed, job->offset)) {
        r->failed[r->n_failed++] = job->offset;
    }
    enqueue(r, job->offset);
    env_timer_start(&r->pause, PAUSE_MIN_MS << r->doublings);
    r->doublings += r->doublings < DOUBLINGS_MAX;
    job_free(job);
}

static bool end_if_failed(struct rebuild_job *job)
{
    if (!tier_requests_failed(&job->scan.requests)) {
        return false;
    }
    if (job->owner == NULL) {
        job_free(job);
    } else {
        give_up(job, job->scan.requests.error);
    }
    return true;
}

/* ---- third, write the new pages ------------------------------------------ */
static struct tier_entry add_page(struct rebuild_job *job,
                                  const struct tier_entry *entries,
                                  uint32_t count)
{
    struct new_page page = {.entry = job->next};
    if (count == 1) {
        return *entries;
    }
    ASSERT(count_pages(job) < NONCES_MAX);
    job->next.nonce++;
    tier_page_build(entries, count, &page.entry, &page.bytes);
    buffer_append(&job->pages, &page, sizeof page);
    return page.entry;
}

/* Returns the entry that replaces `top`. Overwrites the entries. */
static struct tier_entry build_pages(struct rebuild_job *job,
                                     struct tier_entry *entries, size_t n)
{
    while (n > 1) {
        size_t folded = 0;
        for (size_t i = 0; i < n; i += TIER_PAGE_ENTRIES) {
            size_t count =
                n - i < TIER_PAGE_ENTRIES ? n - i : TIER_PAGE_ENTRIES;
            entries[folded++] = add_page(job, entries + i, (uint32_t)count);
        }
        n = folded;
    }
    struct tier_entry e = *entries;
    struct tier_page *above = (void *)job->ancestors.data;
    for (size_t i = job->ancestors.size / sizeof *above; i-- > 0;) {
        struct tier_page *page = &above[i];
        page->entries[tier_entries_find(page->entries, page->count, e.base) -
                      page->entries] = e;
        e = add_page(job, page->entries, page->count);
    }
    ASSERT(e.base.v == job->top.base.v && e.end.v == job->top.end.v);
    return e;
}

static void put_page(void *arg, struct tier_task *task)
{
    const struct new_page *page = page_at(arg, task->index);
    tier_entry_key(&page->entry, task->key);
    tier_task_put(task, &page->bytes);
}

static enum tier_task_step check_page(void *arg, struct tier_task *task)
{
    const struct buffer *bytes = &page_at(arg, task->index)->bytes;
    const struct object_request *request = &task->request;
    if (request->op == OBJECT_PUT) {
        tier_task_get(task, 0, bytes->size + 1);
        return TIER_TASK_SEND;
    }
    return request->status == OBJECT_OK && request->got == bytes->size &&
                   memcmp(request->into, bytes->data, bytes->size) == 0
               ? TIER_TASK_DONE
               : TIER_TASK_REPEAT;
}

static void pages_written(void *arg)
{
    struct rebuild_job *job = arg;
    if (!end_if_failed(job)) {
        job->has_result = true;
        tier_leader_wake(job->partition);
    }
}

/* ---- second, find its objects -------------------------------------------- */
static void scanned(struct tier_scan *scan)
{
    static const struct tier_task_ops ops = {put_page, check_page,
                                             pages_written};
    struct rebuild_job *job = scan->arg;
    struct tier_entry *entries = (void *)scan->entries.data;
    size_t n = scan->entries.size / sizeof *entries;
    if (end_if_failed(job)) {
        return;
    }
    if (n == 1 && tier_entry_is_gap(entries)) {
        job->owner->searched_store |= scan->lists_all;
        give_up(job, "the objects with these offsets are missing or corrupt");
        return;
    }
    job->result = build_pages(job, entries, n);
    scan->requests.arg = job;
    tier_requests_run(&scan->requests, count_pages(job), &ops);
}

/* ---- first, descend to the lost page ------------------------------------- */
static void get_page(void *arg, struct tier_task *task)
{
    const struct rebuild_job *job = arg;
    tier_entry_key(&job->scan.page, task->key);
    tier_task_get(task, 0, TIER_PAGE_BYTES_MAX);
    task->note = 0;
}

static enum tier_task_step page_received(void *arg, struct tier_task *task)
{
    struct rebuild_job *job = arg;
    struct tier_entry *e = &job->scan.page;
    const struct object_request *get = &task->request;
    struct tier_page page;
    if (get->status != OBJECT_OK || get->got < e->footer_size ||
        tier_page_parse(e, get->into, &page) != ERR_OK) {
        job->is_lost = get->status != OBJECT_OK || ++task->note == READS_MAX;
        return job->is_lost ? TIER_TASK_DONE : TIER_TASK_REPEAT;
    }
    buffer_append(&job->ancestors, &page, sizeof page);
    *e = *tier_entries_find(page.entries, page.count, job->offset);
    if (!tier_entry_is_page(e) ||
        job->ancestors.size == DEPTH_MAX * sizeof page) {
        return TIER_TASK_DONE;
    }
    get_page(job, task);
    return TIER_TASK_SEND;
}

static void descended(void *arg)
{
    struct rebuild_job *job = arg;
    if (end_if_failed(job)) {
        return;
    }
    if (!job->is_lost) {
        job_free(job);
        return;
    }
    job->sources = job->owner->sources;
    job->scan.topics = job->sources.topics;
    job->scan.n_topics = job->owner->searched_store ? 0 : job->sources.n;
    job->scan.start = job->partition->log.start;
    tier_scan_page(&job->scan);
}

/* ---- the leader's interface ---------------------------------------------- */
static const struct tier_entry *top_entry(const struct partition *p,
                                          kafka_offset offset)
{
    const struct tier_list *list = partition_tier_list(p);
    return tier_entries_find(list->entries, list->count, offset);
}

static void job_start(struct tier_rebuild *r, kafka_offset offset)
{
    static const struct tier_task_ops ops = {get_page, page_received,
                                             descended};
    struct partition *p = r->partition;
    const struct tier_config *config = &p->config.tier;
    const struct tier_entry *top = top_entry(p, offset);
    ASSERT(r->job == NULL);
    if (top == NULL || !tier_entry_is_page(top)) {
        return;
    }
    struct rebuild_job *job = r->job = mem_zalloc(sizeof *job);
    r->first_nonce = env_random(p->env);
    job->owner = r;
    job->partition = p;
    job->offset = offset;
    job->top = job->scan.page = *top;
    job->next =
        (struct tier_entry){.origin = {config->cluster, config->generation,
                                       p->id.topic, p->id.partition},
                            .term = p->leadership.led_term,
                            .nonce = r->first_nonce};
    job->scan.cb = scanned;
    job->scan.arg = job->scan.requests.arg = job;
    job->scan.requests.env = p->env;
    job->scan.requests.store = p->shard->options.tier.store;
    partition_ref(p);
    tier_requests_run(&job->scan.requests, 1, &ops);
}

/* The list may have folded, dropped or trimmed the entry in the meantime. */
static bool is_outdated(const struct rebuild_job *job)
{
    const struct tier_entry *top = top_entry(job->partition, job->top.base);
    return top == NULL || top->nonce != job->top.nonce;
}

bool tier_rebuild_step(struct tier_rebuild *r, struct tier_change *change)
{
    if (r->job != NULL && is_outdated(r->job)) {
        enqueue(r, r->job->offset);
        job_cancel(r->job);
    }
    while (r->job == NULL && r->n_queued > 0 && !env_timer_running(&r->pause)) {
        kafka_offset offset = tier_later(r->queue[0], r->partition->log.start);
        memmove(r->queue, r->queue + 1, --r->n_queued * sizeof *r->queue);
        job_start(r, offset);
    }
    if (r->job == NULL || !r->job->has_result) {
        return false;
    }
    *change = (struct tier_change){.kind = TIER_FOLD, .entry = r->job->result};
    return true;
}

void tier_rebuild_proposed(struct tier_rebuild *r)
{
    ASSERT(r->job != NULL && r->job->has_result);
    const struct tier_entry *page = &r->job->scan.page;
    log_info("tier",
             "%s: rebuilt the page for offsets %lld to %lld from %zu objects",
             r->partition->name, (long long)page->base.v,
             (long long)page->end.v - 1,
             r->job->scan.chain.size / sizeof(struct tier_candidate));
    r->doublings = 0;
    job_free(r->job);
}

bool tier_rebuild_is_pending(const struct tier_rebuild *r, uint64_t nonce,
                             bool proposing)
{
    return r != NULL && nonce - r->first_nonce < NONCES_MAX &&
           (r->job != NULL || proposing);
}

static void pause_ended(struct env_timer *timer)
{
    tier_leader_wake(timer->arg);
}

struct tier_rebuild *tier_rebuild_new(struct partition *p)
{
    struct tier_rebuild *r = mem_zalloc(sizeof *r);
    r->partition = p;
    env_timer_init(p->env, &r->pause, pause_ended, p);
    return r;
}

void tier_rebuild_free(struct tier_rebuild *r)
{
    if (r == NULL) {
        return;
    }
    if (r->job != NULL) {
        job_cancel(r->job);
    }
    env_timer_stop(&r->pause);
    mem_free(r);
}
