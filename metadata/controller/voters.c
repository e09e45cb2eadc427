#include "metadata/controller/voters.h"

#include <string.h>

#include "base/assert.h"
#include "metadata/limits.h"

#define VOTERS_MOST 5

const char VOTER_KEY[] = "metadata.voter";

enum voter_setting image_voter_setting(const struct image *image, node_id node)
{
    const char *value = image_broker_config(image, node, VOTER_KEY);
    return value == NULL                  ? VOTER_AUTO
           : strcmp(value, "always") == 0 ? VOTER_ALWAYS
           : strcmp(value, "never") == 0  ? VOTER_NEVER
                                          : VOTER_AUTO;
}

static bool survives_rack_loss(const struct voter_candidate *list, int n,
                               int n_voters);

int voters_count(const struct voter_candidate *list, int n)
{
    int members = 0, allowed = 0, staying = 0, named = 0, dedicated = 0;
    for (int i = 0; i < n; i++) {
        const struct voter_candidate *c = &list[i];
        bool may = !c->is_new && c->setting != VOTER_NEVER;
        members += !c->is_new;
        allowed += may;
        staying += may && !c->drained;
        dedicated += may && !c->drained && c->dedicated;
        named += may && !c->drained && c->setting == VOTER_ALWAYS;
    }
    int preferred = dedicated > 0 ? dedicated : staying;
    int count = preferred >= VOTERS_MOST ? VOTERS_MOST : members >= 3 ? 3 : 1;
    if (count == VOTERS_MOST && named <= 3 &&
        !survives_rack_loss(list, n, count) && survives_rack_loss(list, n, 3)) {
        count = 3;
    }
    if (named > count) {
        return named < GROUP_REPLICAS_MAX ? named : GROUP_REPLICAS_MAX;
    }
    return allowed >= count ? count : allowed > 0 ? allowed : 1;
}

enum rank {
    RANK_NAMED,
    RANK_DEDICATED,
    RANK_USUAL,
    RANK_DRAINED,
    RANK_ABSENT,
    RANK_NEVER,
    RANK_NEW
};

static enum rank rank_of(const struct voter_candidate *c)
{
    return c->is_new                    ? RANK_NEW
           : c->setting == VOTER_NEVER  ? RANK_NEVER
           : c->absent                  ? RANK_ABSENT
           : c->drained                 ? RANK_DRAINED
           : c->setting == VOTER_ALWAYS ? RANK_NAMED
           : c->dedicated               ? RANK_DEDICATED
                                        : RANK_USUAL;
}

static int chosen_in_rack(const struct voter_candidate *list, int n,
                          const char *rack)
{
    int count = 0;
    for (int i = 0; i < n; i++) {
        const char *its = list[i].rack;
        count += list[i].chosen &&
                 (its == NULL || rack == NULL ? its == rack
                                              : strcmp(its, rack) == 0);
    }
    return count;
}

static bool is_better(const struct voter_candidate *list, int n, int a, int b)
{
    if (rank_of(&list[a]) != rank_of(&list[b])) {
        return rank_of(&list[a]) < rank_of(&list[b]);
    }
    return chosen_in_rack(list, n, list[a].rack) <
           chosen_in_rack(list, n, list[b].rack);
}

void voters_choose(struct voter_candidate *list, int n, int n_voters)
{
    for (int i = 0; i < n; i++) {
        list[i].chosen = false;
    }
    for (int k = 0; k < n_voters; k++) {
        int best = -1;
        for (int i = 0; i < n; i++) {
            if (!list[i].chosen && (best < 0 || is_better(list, n, i, best))) {
                best = i;
            }
        }
        ASSERT(best >= 0);
        list[best].chosen = true;
    }
}

/* Whether `n_voters` voters keep a majority without any one rack. Assumes that
 * all brokers are up. */
static bool survives_rack_loss(const struct voter_candidate *list, int n,
                               int n_voters)
{
    struct voter_candidate trial[LIMIT_BROKERS];
    ASSERT(n <= LIMIT_BROKERS);
    for (int i = 0; i < n; i++) {
        trial[i] = list[i];
        trial[i].absent = false;
    }
    voters_choose(trial, n, n_voters);
    for (int i = 0; i < n; i++) {
        if (2 * chosen_in_rack(trial, n, trial[i].rack) >= n_voters) {
            return false;
        }
    }
    return true;
}
