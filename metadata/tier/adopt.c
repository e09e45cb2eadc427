/* Takes over the generation that the dynamic key tier.adopt names, and clears
 * the key. The controller first watches the generation's claims for some
 * rounds, and rejects the adoption if another cluster still renews one. */
#include "base/log/log.h"
#include "metadata/image/record.h"
#include "metadata/tier/round_impl.h"

static const char *requested(const struct tier_round *r)
{
    return image_broker_config(r->m->image, -1, TIER_ADOPT_KEY);
}

bool round_is_adopting(const struct tier_round *r,
                       const struct tier_generation *generation)
{
    struct tier_generation named;
    return requested(r) != NULL &&
           tier_generation_parse(requested(r), &named) &&
           uuid_equal(&named.cluster, &generation->cluster) &&
           uuid_equal(&named.id, &generation->id);
}

/* Ends the round, because a purge needs a claim in every owned generation. */
static void finish(struct tier_round *r, const struct tier_record *record)
{
    struct buffer batch = {0};
    record_batch_begin(&batch);
    if (record != NULL) {
        record_put_tier(&batch, record);
    }
    record_put_broker_config(&batch, -1, TIER_ADOPT_KEY, NULL);
    r->adoption.quiet_rounds = 0;
    round_commit_batch(r, &batch, round_end);
}

static void reject(struct tier_round *r, const char *why)
{
    log_warn("tier", "cannot adopt the generation in %s: %s", TIER_ADOPT_KEY,
             why);
    finish(r, NULL);
}

static bool is_foreign_claim(struct tier_round *r, const char *key)
{
    uint64_t token;
    return tier_claim_parse(key, &token) && !tier_claim_is_own(r->state, token);
}

static void take_over(struct tier_round *r)
{
    const struct tier_record record =
        round_tenure_record(r, r->adoption.generation, TIER_ADOPTED);
    log_info("tier", "adopting a generation folder=%s", r->key);
    finish(r, &record);
}

static void claims_listed(struct tier_round *r)
{
    if (r->adoption.quiet_rounds == 0) {
        r->adoption.foreign_sum = r->scan.claims.foreign_sum;
    }
    if (r->adoption.foreign_sum != r->scan.claims.foreign_sum) {
        reject(r, "a running cluster still uses it");
    } else if (r->adoption.quiet_rounds++ < TIER_NOTICE_ROUNDS) {
        round_purge(r);
    } else {
        r->adoption.quiet_rounds = 0; /* after a failure, watch again */
        round_scan(r, is_foreign_claim, take_over);
    }
}

static void marker_read(struct tier_round *r)
{
    if (r->request.status == OBJECT_MISSING) {
        reject(r, "the object store has no such generation");
        return;
    }
    tier_owner_prefix(&r->adoption.generation, r->key);
    round_scan(r, NULL, claims_listed);
}

void round_adopt(struct tier_round *r)
{
    struct tier_generation *generation = &r->adoption.generation;
    if (!round_is_adopting(r, generation)) {
        r->adoption.quiet_rounds = 0;
    }
    if (requested(r) == NULL) {
        round_purge(r);
    } else if (!tier_generation_parse(requested(r), generation)) {
        reject(r, "the value must have the form CLUSTER/GENERATION");
    } else if (tier_is_owned(tier_generation_find(&r->state->ownership,
                                                  &generation->id))) {
        finish(r, NULL);
    } else {
        tier_marker_key(generation, r->key);
        round_request(r, OBJECT_GET, marker_read);
    }
}
