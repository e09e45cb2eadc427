#include "metadata/tier/tier_state.h"

#include "base/mem.h"
#include "metadata/image/image_impl.h"

const struct tier_state *image_tier(const struct image *image)
{
    return &image->tier;
}

const struct tier_generation *image_tier_generation(const struct image *image)
{
    const struct tier_ownership *o = &image->tier.ownership;
    for (int i = 0; i < o->n; i++) {
        if (o->generations[i].tenure == TIER_CURRENT) {
            return &o->generations[i];
        }
    }
    return NULL;
}

const struct tier_generation *tier_generation_find(
    const struct tier_ownership *ownership, const struct uuid *id)
{
    for (int i = 0; i < ownership->n; i++) {
        if (uuid_equal(&ownership->generations[i].id, id)) {
            return &ownership->generations[i];
        }
    }
    return NULL;
}

const char *tier_tenure_name(enum tier_tenure tenure)
{
    static const char *const NAMES[] = {[TIER_CURRENT] = "current",
                                        [TIER_ADOPTED] = "adopted",
                                        [TIER_SHARED] = "shared",
                                        [TIER_BORROWED] = "borrowed"};
    return NAMES[tenure];
}

struct tier_lineage tier_lineage_of(const struct image_topic *topic)
{
    return (struct tier_lineage){topic->id, topic->tier_sources};
}

/* ---- forced recoveries --------------------------------------------------- */
static int recovery_index(const struct tier_state *state,
                          const struct partition_id *partition)
{
    int i = 0;
    while (i < state->n_recoveries &&
           !partition_id_equal(&state->recoveries[i].partition, partition)) {
        i++;
    }
    return i;
}

raft_term_t tier_recovery_term(const struct tier_state *state,
                               const struct partition_id *partition)
{
    int i = recovery_index(state, partition);
    return i < state->n_recoveries ? state->recoveries[i].term
                                   : (raft_term_t){0};
}

void tier_state_recovered(struct tier_state *state,
                          struct tier_recovery recovery)
{
    int i = recovery_index(state, &recovery.partition);
    if (i == state->n_recoveries) {
        state->n_recoveries++;
        state->recoveries =
            mem_realloc(state->recoveries, (size_t)(i + 1) * sizeof recovery);
    }
    state->recoveries[i] = recovery;
}

/* ---- deleted topics ------------------------------------------------------ */
static int purge_index(const struct tier_state *state, const struct uuid *topic)
{
    int i = 0;
    while (i < state->n_purges &&
           !uuid_equal(&state->purges[i].lineage.topic, topic)) {
        i++;
    }
    return i;
}

static void remove_purge(struct tier_state *state, int i)
{
    if (i < state->n_purges) {
        state->n_purges--;
        memmove(&state->purges[i], &state->purges[i + 1],
                (size_t)(state->n_purges - i) * sizeof *state->purges);
    }
}

static void put_purge(struct tier_state *state, struct tier_purge purge)
{
    int i = purge_index(state, &purge.lineage.topic);
    if (i == TIER_PURGES_MAX) {
        remove_purge(state, 0);
        i--;
    }
    if (i == state->n_purges) {
        state->n_purges++;
        state->purges =
            mem_realloc(state->purges, (size_t)(i + 1) * sizeof purge);
    }
    state->purges[i] = purge;
}

void tier_state_topic_purged(struct tier_state *state,
                             const struct image_topic *topic)
{
    if (topic->tier_version == 0) {
        return;
    }
    put_purge(state,
              (struct tier_purge){.lineage = tier_lineage_of(topic),
                                  .since_ms = state->ownership.clock_ms});
    int n = 0;
    for (int i = 0; i < state->n_recoveries; i++) {
        if (!uuid_equal(&state->recoveries[i].partition.topic, &topic->id)) {
            state->recoveries[n++] = state->recoveries[i];
        }
    }
    state->n_recoveries = n;
}

/* ---- ownership ----------------------------------------------------------- */
static bool set_ownership(struct tier_state *state,
                          const struct tier_ownership *to)
{
    bool changed = to->n != state->ownership.n, adopted = false;
    for (int i = 0; i < to->n; i++) {
        const struct tier_generation *now = &to->generations[i];
        const struct tier_generation *was =
            tier_generation_find(&state->ownership, &now->id);
        if (was == NULL || was->tenure != now->tenure) {
            changed = true;
            adopted = adopted || now->tenure == TIER_ADOPTED;
        }
    }
    /* The adopted generation may have objects of topics deleted long ago. */
    for (int i = 0; adopted && i < state->n_purges; i++) {
        state->purges[i].parked = false;
        state->purges[i].since_ms = to->clock_ms;
    }
    state->ownership = *to;
    return changed;
}

bool tier_state_forked(struct tier_state *state)
{
    for (int i = 0; i < state->ownership.n; i++) {
        state->ownership.generations[i].tenure = TIER_BORROWED;
    }
    state->n_claims = 0;
    return state->ownership.n > 0;
}

bool tier_state_apply(struct tier_state *state,
                      const struct tier_record *record)
{
    switch (record->kind) {
        case TIER_RECORD_OWNERSHIP:
            return set_ownership(state, &record->u.ownership);
        case TIER_RECORD_CLAIM:
            memmove(&state->claims[1], &state->claims[0],
                    sizeof state->claims - sizeof *state->claims);
            state->claims[0] = record->u.claim;
            state->n_claims += state->n_claims < TIER_CLAIMS_MAX;
            break;
        case TIER_RECORD_PURGE:
            put_purge(state, record->u.purge);
            break;
        case TIER_RECORD_PURGED:
            remove_purge(state,
                         purge_index(state, &record->u.purge.lineage.topic));
            break;
        case TIER_RECORD_RECOVERY:
            tier_state_recovered(state, record->u.recovery);
            break;
        case TIER_RECORD_TOPIC:
        case TIER_RECORD_SOURCES:
            UNREACHABLE("the image applies it to the topic");
    }
    return false;
}

void tier_state_dump(const struct tier_state *state,
                     void (*each)(void *arg, const struct tier_record *record),
                     void *arg)
{
    struct tier_record record = {.kind = TIER_RECORD_OWNERSHIP,
                                 .u.ownership = state->ownership};
    if (state->ownership.n > 0) {
        each(arg, &record);
    }
    record.kind = TIER_RECORD_PURGE;
    for (int i = 0; i < state->n_purges; i++) {
        record.u.purge = state->purges[i];
        each(arg, &record);
    }
    record.kind = TIER_RECORD_RECOVERY;
    for (int i = 0; i < state->n_recoveries; i++) {
        record.u.recovery = state->recoveries[i];
        each(arg, &record);
    }
    record.kind = TIER_RECORD_CLAIM;
    for (int i = state->n_claims; i-- > 0;) {
        record.u.claim = state->claims[i];
        each(arg, &record);
    }
}

void tier_state_clear(struct tier_state *state)
{
    mem_free(state->purges);
    mem_free(state->recoveries);
    memset(state, 0, sizeof *state);
}
