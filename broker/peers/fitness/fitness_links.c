#include "broker/peers/fitness/fitness_links.h"

static uint32_t loss(const struct fitness_cluster *c, int a, int b)
{
    uint32_t there = fitness_entry_of(c, a, b)->lossy_seconds;
    uint32_t back = fitness_entry_of(c, b, a)->lossy_seconds;
    return there > back ? there : back;
}

/* Whether most links of broker x are lossy or broken. At least one link must be
 * lossy. */
static bool most_links_lose(const struct fitness_cluster *c, int x,
                            uint32_t seconds)
{
    int lossy = 0, broken = 0;
    for (int i = 0; i < c->n; i++) {
        if (fitness_entry_of(c, x, i)->link >= QUALITY_SILENT ||
            fitness_entry_of(c, i, x)->link >= QUALITY_SILENT) {
            broken++;
        } else {
            lossy += loss(c, x, i) >= seconds;
        }
    }
    return lossy > 0 && 2 * (lossy + broken) > c->n - 1;
}

uint32_t fitness_links_loss(const struct fitness_cluster *c, int x)
{
    uint32_t seconds = 0;
    while (seconds < FITNESS_LOSS_SECONDS &&
           most_links_lose(c, x, seconds + 1)) {
        seconds++;
    }
    return seconds;
}

static uint32_t least_loss(const struct fitness_cluster *c, int x)
{
    uint32_t least = MEASURE_UNKNOWN;
    for (int i = 0; i < c->n; i++) {
        if (fitness_entry_of(c, x, i)->link == QUALITY_WORKS &&
            loss(c, x, i) < least) {
            least = loss(c, x, i);
        }
    }
    return least;
}

/* A broker counts as running if some link to it has been up for a while. */
void fitness_links_broken(const struct fitness_cluster *c, uint64_t *broken)
{
    uint64_t running = 0;
    for (int a = 0; a < c->n; a++) {
        for (int b = 0; b < c->n; b++) {
            enum link_quality link = fitness_entry_of(c, a, b)->link;
            if ((link == QUALITY_WORKS || link == QUALITY_STUCK) &&
                fitness_entry_of(c, b, a)->link < QUALITY_SILENT) {
                running |= broker_bit(a) | broker_bit(b);
            }
            if (link >= QUALITY_STUCK && a != b) {
                broken[a] |= broker_bit(b);
                broken[b] |= broker_bit(a);
            }
        }
    }
    for (int a = 0; a < c->n; a++) {
        broken[a] &= (running & broker_bit(a)) != 0 ? running : 0;
    }
}

/* Whether broker x cannot reach a majority. When x is the local broker, silent
 * peers count as running but unreachable, because x cannot tell whether they
 * are down. */
static bool is_isolated(const struct fitness_cluster *c, int x, uint64_t broken)
{
    for (int i = 0; i < c->n && x == c->self; i++) {
        broken |= fitness_entry_of(c, x, i)->link == QUALITY_SILENT
                      ? broker_bit(i)
                      : 0;
    }
    return 2 * __builtin_popcountll(broken) > c->n;
}

void fitness_links_measure(const struct fitness_cluster *c,
                           struct fitness_measures *all)
{
    uint64_t broken[LIMIT_BROKERS] = {0};
    fitness_links_broken(c, broken);
    for (int x = 0; x < c->n; x++) {
        all[x].of[MEASURE_UNREACHED_MAJORITY] = is_isolated(c, x, broken[x]);
        all[x].of[MEASURE_LOSS] = fitness_links_loss(c, x);
        all[x].of[MEASURE_LEAST_LOSS] = least_loss(c, x);
    }
}

/* Both ends of a link must compute the same rank. The criteria, in order: known
 * packet loss, more broken links, another fault, being blamed already, the
 * higher id. */
static uint64_t blame(const struct fitness_cluster *c, int x, int n_broken)
{
    bool faulty = fitness_links_loss(c, x) >= FITNESS_SOME_LOSS;
    bool lossy = false, seen_failing = false, blamed = false;
    for (int i = 0; i < c->n; i++) {
        const struct fitness_entry *e = fitness_entry_of(c, i, x);
        faulty |= e->cause != FITNESS_OK && e->cause != FITNESS_LINK_DOWN;
        lossy |= e->cause == FITNESS_PACKET_LOSS;
        seen_failing |= e->unstable;
        blamed |= e->cause == FITNESS_LINK_DOWN;
    }
    int rank = 8 * (LIMIT_BROKERS * lossy + n_broken) + 4 * faulty +
               2 * seen_failing + blamed;
    return (uint64_t)rank << 32 | (uint32_t)c->brokers[x].node;
}

uint64_t fitness_links_blame(const struct fitness_cluster *c,
                             uint64_t candidates)
{
    uint64_t broken[LIMIT_BROKERS] = {0}, left = candidates;
    fitness_links_broken(c, broken);
    for (;;) {
        uint64_t worst = 0, most = 0;
        for (int i = 0; i < c->n; i++) {
            int n = (left & broker_bit(i)) != 0
                        ? __builtin_popcountll(broken[i] & left)
                        : 0;
            uint64_t rank = n > 0 ? blame(c, i, n) : 0;
            if (rank > most) {
                most = rank;
                worst = broker_bit(i);
            }
        }
        if (worst == 0) {
            return candidates & ~left;
        }
        left &= ~worst;
    }
}

uint32_t fitness_links_delay_ms(const struct fitness_cluster *c)
{
    uint32_t delays[LIMIT_BROKERS]; /* in ascending order */
    uint64_t peers = fitness_peers_of(c, c->self);
    int n = 0;
    for (int i = 0; i < c->n; i++) {
        if ((peers & broker_bit(i)) == 0) {
            continue;
        }
        uint32_t there = fitness_entry_of(c, c->self, i)->delay_ms;
        uint32_t back = fitness_entry_of(c, i, c->self)->delay_ms;
        uint32_t ms = there > back ? there : back;
        int at = n++;
        for (; at > 0 && delays[at - 1] > ms; at--) {
            delays[at] = delays[at - 1];
        }
        delays[at] = ms;
    }
    return n == 0 ? 0 : delays[(n - 1) / 2];
}
