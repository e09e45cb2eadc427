/* Reconciles one member with its target assignment. The member first revokes
 * what it must give up, and gets a partition only once no other member owns
 * it. */
#include <stdlib.h>

#include "base/assert.h"
#include "coordinator/consumer/draft.h"

/* Whether the client may still own a partition in `gone`, judging by its
 * request. */
static bool still_owns(const struct draft *d, struct shares gone)
{
    bool any = d->req->n_owned < 0 && gone.n > 0;
    for (int i = 0; i < d->req->n_owned; i++) {
        any = any || shares_have(gone, &d->req->owned[i]);
    }
    return any;
}

/* Revokes the partitions that are not in the target. Once there are none,
 * assigns the target partitions that no other member owns. */
static void move_towards_target(struct draft *d)
{
    struct consumer_current *c = &d->current;
    struct share *stay = arena_array(
        d->arena, (size_t)(c->assigned.n + d->target.n) + 1, sizeof *stay);
    struct share *go =
        arena_array(d->arena, (size_t)c->assigned.n + 1, sizeof *go);
    int n_stay = 0, n_go = 0;
    bool waits = false;
    for (int i = 0; i < c->assigned.n; i++) {
        if (shares_have(d->target, &c->assigned.list[i])) {
            stay[n_stay++] = c->assigned.list[i];
        } else {
            go[n_go++] = c->assigned.list[i];
        }
    }
    ASSERT(n_stay + n_go == c->assigned.n);
    struct shares kept = {n_stay, stay}, gone = {n_go, go};
    if (n_go > 0 && still_owns(d, gone)) {
        c->phase = CONSUMER_REVOKES;
        c->assigned = kept;
        c->revoking = gone;
        return;
    }
    for (int i = 0; i < d->target.n; i++) {
        struct share one = d->target.list[i];
        if (shares_have(kept, &one)) {
            continue;
        }
        if (consumer_others_have(d->cg, d->was, &one)) {
            waits = true;
            continue;
        }
        one.epoch = d->target_epoch;
        stay[n_stay++] = one;
    }
    if (n_stay > 0) {
        qsort(stay, (size_t)n_stay, sizeof *stay, share_compare);
    }
    c->assigned = (struct shares){n_stay, stay};
    c->revoking = (struct shares){0};
    c->phase = waits ? CONSUMER_WAITS : CONSUMER_STABLE;
    if (c->epoch != d->target_epoch) {
        c->previous_epoch = c->epoch;
        c->epoch = d->target_epoch;
    }
}

void draft_reconcile(struct draft *d)
{
    const struct consumer_current *c = &d->current;
    if ((c->phase == CONSUMER_REVOKES && still_owns(d, c->revoking)) ||
        (c->phase == CONSUMER_STABLE && c->epoch == d->target_epoch)) {
        return;
    }
    move_towards_target(d);
}
