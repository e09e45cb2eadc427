/* A broker's invariants. Shard 0 checks them after each step of startup and
 * shutdown, and after a configuration change. The checks read another shard's
 * fields only if that shard no longer writes them. */
#include "base/assert.h"
#include "broker/broker_impl.h"

/* The startup order is directories, shards, metadata, clients. */
static void check_start(const struct broker *b)
{
    ASSERT(b->n_up <= b->options.n_shards);
    ASSERT(IMPLIES(b->shards[0] != NULL, b->dirs != NULL));
    ASSERT(IMPLIES(b->n_up > 0, b->shards[0] != NULL));
    ASSERT(IMPLIES(broker_is_open(b), b->peer_status != NULL));
    ASSERT(IMPLIES(broker_is_open(b), b->metadata != NULL || b->failed));
    ASSERT(IMPLIES(b->metadata != NULL, broker_is_open(b)));
    ASSERT(IMPLIES(broker_controller(b) >= 0, broker_is_open(b)));
    ASSERT(IMPLIES(b->ready, b->metadata != NULL));
    ASSERT(b->ready == (b->address[0] != '\0'));
    ASSERT(IMPLIES(b->was_in_sync, b->ready));
}

/* Either all client listeners are open or none are, unless opening a listener
 * failed. */
static void check_listeners(const struct broker *b)
{
    for (int i = 0; i < CONFIG_LISTENERS_MAX; i++) {
        bool listens = b->listeners[i] != NULL;
        bool wanted = i < b->addresses.n && !b->stopping;
        ASSERT(IMPLIES(listens, wanted && (b->ready || b->failed)));
        ASSERT(IMPLIES(wanted && b->ready, listens));
    }
}

static void check_shards(const struct broker *b)
{
    unsigned n_stopped = 0;
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        const struct broker_shard *s = b->shards[i];
        /* All shards are created together. */
        ASSERT((s == NULL) == (b->shards[0] == NULL));
        if (s == NULL) {
            continue;
        }
        ASSERT(s->broker == b && s->index == i);
        ASSERT(s->env == b->options.envs[i]);
        ASSERT(IMPLIES(broker_is_open(b), s->up));
        ASSERT(IMPLIES(b->metadata != NULL, b->transports[i] == s->transport));
        n_stopped += s->stopped;
    }
    ASSERT(b->n_stopped == n_stopped);
}

/* Shutdown begins only after all shards have started. Each shard closes its
 * connections first, and then stops. */
static void check_stop(const struct broker *b)
{
    bool shards_stop = b->stopping && broker_is_open(b);

    ASSERT(b->n_stopped <= b->n_closed && b->n_closed <= b->n_up);
    ASSERT(IMPLIES(b->n_closed > 0, shards_stop));
    ASSERT(IMPLIES(b->first_stop != NULL, shards_stop));
    ASSERT(IMPLIES(b->n_closed > 0,
                   (b->first_stop == NULL) == b->shards[0]->stopped));
    ASSERT(IMPLIES(b->metadata_handed_over, b->stopping));
    ASSERT(IMPLIES(atomic_load(&b->hurry), b->stopping));
}

void broker_check(const struct broker *b)
{
    ASSERT(env_is_current(b->env));
    check_start(b);
    check_listeners(b);
    check_shards(b);
    check_stop(b);
    /* an old configuration is kept only for shards that may still read it */
    ASSERT(IMPLIES(b->reconfiguring != NULL,
                   b->shards[0] != NULL && atomic_load(&b->changed) != NULL));
}
