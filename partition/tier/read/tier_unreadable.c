#include "partition/tier/read/tier_unreadable.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_find.h"
#include "partition/tier/tier_leader.h"

/* Each check costs requests, so they become rarer while a failure lasts. */
#define RECHECK_MS 5000
#define RECHECK_MAX_MS 600000
#define RECHECK_PART 8
#define FAILURES_MAX 16

struct tier_unreadable {
    struct tier_failure failures[FAILURES_MAX]; /* replaced in turn */
    uint32_t n_noted;
    uint64_t since_ms;
    kafka_offset offset; /* where the read of the reported object has failed */
    char text[OBJECT_KEY_MAX + OBJECT_MESSAGE_MAX];
    struct env_timer timer;
    struct tier_find find;
};

void tier_unreadable_clear(struct partition *p)
{
    struct tier_unreadable *u = p->tier_reads.unreadable;
    if (u != NULL) {
        env_timer_stop(&u->timer);
        tier_find_cancel(&u->find);
        mem_free(u);
        p->tier_reads.unreadable = NULL;
    }
}

static struct tier_failure *failure_of(struct tier_unreadable *u,
                                       uint64_t nonce)
{
    for (uint32_t i = 0; u != NULL && i < u->n_noted && i < FAILURES_MAX; i++) {
        if (u->failures[i].nonce == nonce) {
            return &u->failures[i];
        }
    }
    return NULL;
}

static void describe(struct tier_unreadable *u, const struct tier_entry *entry,
                     const char *message)
{
    char key[OBJECT_KEY_MAX];
    tier_entry_key(entry, key);
    (void)snprintf(u->text, sizeof u->text, "%s: %s", key, message);
}

/* If the object has expired, the result is that of the oldest one. */
static void rechecked(struct tier_find *find)
{
    struct partition *p = find->arg;
    struct tier_unreadable *u = p->tier_reads.unreadable;
    ASSERT(u != NULL && find == &u->find);
    if (find->status != ERR_UNREACHABLE) {
        log_info("tier", "%s: resolved: %s", p->name, u->text);
        tier_unreadable_clear(p);
        return;
    }
    const struct tier_failure *failure = failure_of(u, find->entry.nonce);
    if (failure != NULL) {
        describe(u, &find->entry, failure->message);
    }
    uint64_t ms = (env_now_ms(p->env) - u->since_ms) / RECHECK_PART;
    env_timer_start(&u->timer, MIN(MAX(ms, RECHECK_MS), RECHECK_MAX_MS));
}

static void recheck(struct env_timer *timer)
{
    struct partition *p = timer->arg;
    struct tier_unreadable *u = p->tier_reads.unreadable;
    u->find = (struct tier_find){
        .offset = u->offset, .wants_chunk = true, .cb = rechecked, .arg = p};
    tier_find(p, &u->find);
}

void tier_unreadable_note(struct partition *p, const struct tier_entry *entry,
                          kafka_offset offset, const struct object_request *get)
{
    struct tier_unreadable *u = p->tier_reads.unreadable;
    if (!tier_store_works(p) || partition_is_closed(p)) {
        return;
    }
    if (u == NULL) {
        u = p->tier_reads.unreadable = mem_zalloc(sizeof *u);
        u->offset = offset;
        u->since_ms = env_now_ms(p->env);
        describe(u, entry, get->message);
        env_timer_init(p->env, &u->timer, recheck, p);
        env_timer_start(&u->timer, RECHECK_MS);
    }
    struct tier_failure *failure = failure_of(u, entry->nonce);
    if (failure == NULL) {
        failure = &u->failures[u->n_noted++ % FAILURES_MAX];
    }
    failure->nonce = entry->nonce;
    failure->rejected = get->status == OBJECT_REJECTED;
    memcpy(failure->message, get->message, sizeof failure->message);
}

/* An outage of the whole store has its own report. */
const struct tier_failure *tier_unreadable_find(const struct partition *p,
                                                const struct tier_entry *entry)
{
    return tier_store_works(p)
               ? failure_of(p->tier_reads.unreadable, entry->nonce)
               : NULL;
}

const char *tier_read_failure(const struct partition *p)
{
    const struct tier_unreadable *u = p->tier_reads.unreadable;
    return u != NULL && tier_store_works(p) ? u->text : NULL;
}
