/* Empties the folders of deleted topics. It runs right after the claims have
 * been confirmed, and pauses when the next round is due. */
#include "metadata/tier/round_impl.h"

/* A round may delete this many objects even if the next one is due, so that a
 * slow store still makes progress. */
#define DELETES_MIN 32

static bool is_overdue(const struct tier_round *r)
{
    return env_now_ms(r->m->env) >= r->due_ms;
}

static bool delete_if_time_remains(struct tier_round *r, const char *key)
{
    (void)key;
    r->purge.paused = r->purge.n_deleted >= DELETES_MIN && is_overdue(r);
    r->purge.n_deleted++;
    r->scan.stopped = r->purge.paused;
    return !r->purge.paused;
}

static void topic_done(struct tier_round *r)
{
    if (is_overdue(r)) {
        round_end(r);
    } else {
        round_purge(r);
    }
}

/* Remembers the topic if a later adoption may bring more of its objects. */
static void finish_topic(struct tier_round *r)
{
    const struct tier_ownership *o = &r->state->ownership;
    struct tier_record record = {.u.purge = r->purge.topic};
    bool parked = r->purge.topic.lineage.sources.n > 0;
    for (int i = 0; i < o->n; i++) {
        parked = parked || !tier_is_owned(&o->generations[i]);
    }
    record.kind = parked ? TIER_RECORD_PURGE : TIER_RECORD_PURGED;
    record.u.purge.parked = parked;
    round_commit(r, &record, topic_done);
}

static void empty_next_folder(struct tier_round *r)
{
    struct tier_folder folder;
    if (r->purge.paused) {
        round_end(r);
    } else if (tier_next_folder(r->m->image, &r->purge.topic.lineage,
                                &r->purge.cursor, &folder)) {
        tier_topic_prefix(&folder.generation, &folder.topic, r->key);
        round_scan(r, delete_if_time_remains, empty_next_folder);
    } else {
        finish_topic(r);
    }
}

void round_purge(struct tier_round *r)
{
    for (int i = 0; i < r->state->n_purges; i++) {
        if (tier_purge_is_due(r->state, &r->state->purges[i], r->timing)) {
            memset(&r->purge, 0, sizeof r->purge);
            r->purge.topic = r->state->purges[i];
            empty_next_folder(r);
            return;
        }
    }
    round_end(r);
}
