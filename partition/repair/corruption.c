#include "partition/repair/corruption.h"

#include <stdio.h>

#include "base/limits.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"

/* ---- the files ----------------------------------------------------------- */
struct marking {
    struct env_work work;
    bool corrupt;
    char path[LIMIT_PATH];
};

/* Creates or deletes a `.corrupt` file. Errors are ignored, because the scrub
 * checks the segment again. */
static void mark_run(struct env_work *work)
{
    const struct marking *m = work->arg;
    (void)!(m->corrupt ? env_file_write_whole(work->env, m->path, "", 0)
                       : removal_discard(work->env, m->path, REMOVAL_OBSOLETE));
}

static void mark_done(struct env_work *work)
{
    mem_free(work->arg);
}

static void mark(struct partition *p, const struct segment *s, bool corrupt)
{
    struct marking *m = mem_zalloc(sizeof *m);
    m->corrupt = corrupt;
    segment_file(m->path, p->dir, s, CORRUPTION_SUFFIX);
    partition_work(p->env, &m->work, mark_run, mark_done, m);
}

/* ---- the list ------------------------------------------------------------ */
void corruption_recount(struct partition *p)
{
    bool counts = p->corruption.n > 0 && !p->config.deleted;
    atomic_int *replicas = p->shard->options.corrupt_replicas;
    if (replicas != NULL) {
        atomic_fetch_add(replicas, counts - p->corruption.counted);
    }
    p->corruption.counted = counts;
}

static void set_count(struct partition *p, size_t n)
{
    p->corruption.n = n;
    corruption_recount(p);
}

/* Moves the segment to the end of the list. False: it is not listed. */
static bool move_to_end(struct corrupt_segments *c, const struct segment *s)
{
    for (size_t i = 0; i < c->n; i++) {
        struct corrupt_segment one = c->list[i];
        if (one.segment.base.v == s->base.v &&
            one.segment.generation == s->generation) {
            memmove(c->list + i, c->list + i + 1, (c->n - i - 1) * sizeof one);
            c->list[c->n - 1] = one;
            return true;
        }
    }
    return false;
}

void corruption_note(struct partition *p, struct corrupt_segment found)
{
    struct corrupt_segments *c = &p->corruption;
    if (found.batches == 0) {
        found.first = found.segment.base;
        found.last.v = found.segment.end.v - 1;
    }
    if (!move_to_end(c, &found.segment)) {
        c->list = mem_realloc(c->list, (c->n + 1) * sizeof *c->list);
        set_count(p, c->n + 1);
        mark(p, &found.segment, true);
    }
    c->list[c->n - 1] = found;
}

void corruption_clear(struct partition *p, const struct segment *segment)
{
    if (move_to_end(&p->corruption, segment)) {
        set_count(p, p->corruption.n - 1);
        mark(p, segment, false);
    }
}

static void forget_removed(struct partition *p)
{
    for (size_t i = p->corruption.n; i-- > 0;) {
        struct segment s = p->corruption.list[i].segment;
        if (!segments_have_file(p, &s)) {
            corruption_clear(p, &s);
        }
    }
}

void corruption_maintain(struct partition *p)
{
    forget_removed(p);
    if (p->corruption.n > 0) {
        repair_found(p, p->corruption.list[0].segment.base);
    }
}

void corruption_free(struct partition *p)
{
    set_count(p, 0);
    mem_free(p->corruption.list);
    p->corruption.list = NULL;
}

/* ---- reporting ----------------------------------------------------------- */
static void describe(const struct corrupt_segments *c, char *text, size_t size)
{
    struct corrupt_segment all = c->list[0];
    char what[48] = "corrupt data";
    for (size_t i = 1; i < c->n; i++) {
        const struct corrupt_segment *s = &c->list[i];
        all.first = s->first.v < all.first.v ? s->first : all.first;
        all.last = s->last.v > all.last.v ? s->last : all.last;
        all.batches =
            all.batches > 0 && s->batches > 0 ? all.batches + s->batches : 0;
    }
    if (all.batches > 0) {
        snprintf(what, sizeof what, "%llu corrupt batch%s",
                 (unsigned long long)all.batches, all.batches > 1 ? "es" : "");
    }
    snprintf(text, size, "%s %s offsets %lld to %lld", what,
             all.batches == 1 ? "at" : "within", (long long)all.first.v,
             (long long)all.last.v);
}

bool partition_is_unusable(const struct partition *p)
{
    return flush_is_unusable(&p->flush);
}

enum replica_condition partition_condition(struct partition *p, char *text,
                                           size_t size)
{
    text[0] = '\0';
    if (flush_is_unusable(&p->flush)) {
        snprintf(text, size, REPLICA_UNUSABLE_TEXT);
        return REPLICA_UNUSABLE;
    }
    forget_removed(p);
    if (p->corruption.n > 0) {
        describe(&p->corruption, text, size);
    } else if (leftovers_are_aside(&p->leftovers) &&
               partition_role(p).leader < 0) {
        snprintf(text, size,
                 "*.aside files, which may hold records beyond its end");
    }
    return repair_is_verifying(&p->repair) ? REPLICA_VERIFYING
           : p->corruption.n > 0           ? REPLICA_CORRUPT
                                           : REPLICA_USABLE;
}
