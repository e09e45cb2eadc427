#include "broker/peers/start_check.h"

#include <string.h>

#include "base/mem.h"
#include "broker/broker_impl.h"

/* Polls are counted instead of time, so that a stall of this process does not
 * use up the wait. */
#define POLL_MS 10
#define POLLS_MAX 200
#define POLL_PASSED_MS 100

struct release {
    struct env_post post;
    struct broker_shard *shard;
};

static void release_arrived(struct env_post *post)
{
    struct release *release = post->arg;
    if (release->shard->host != NULL) {
        raft_host_release(release->shard->host);
    }
    mem_free(release);
}

static void pass(struct broker *b)
{
    b->start_check.passed = true;
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        struct release *release = mem_zalloc(sizeof *release);
        release->post =
            (struct env_post){.cb = release_arrived, .arg = release};
        release->shard = b->shards[i];
        env_post(b->shards[i]->env, &release->post);
    }
}

static void fail_as_duplicate(struct broker *b, const char *witness)
{
    broker_fail(
        b,
        "Broker %d is already running: the broker at %s knows another live "
        "process with the identity stored in %s, so one of the two "
        "directories is a copy. This process does not serve. To move the "
        "broker, stop the other process first. To add a broker, use an empty "
        "directory and a new node.id. To open a copy as a separate cluster, "
        "run `flotilla cluster fork NAME` on every copied directory first.",
        (int)b->identity.node, witness, b->dir);
}

static void poll_peers(struct env_timer *timer)
{
    struct broker *b = timer->arg;
    struct start_check *c = &b->start_check;
    const struct transport *t = b->shards[0]->transport;
    if (b->ready && c->passed) {
        return;
    }
    if (!b->ready && transport_duplicate_witness(t)[0] != '\0') {
        fail_as_duplicate(b, transport_duplicate_witness(t));
        return;
    }
    if (!c->passed) {
        peer_history_request(b);
        bool complete =
            transport_has_tried_all(t) && peer_history_is_checked(b);
        c->timed_out = !complete && ++c->polls >= POLLS_MAX;
        if (complete || c->timed_out) {
            pass(b);
        }
    }
    env_timer_start(timer, c->passed ? POLL_PASSED_MS : POLL_MS);
}

/* The peer address stored for `node` in the local data directory, or NULL. */
static const char *stored_address(const struct broker *b, node_id node)
{
    const struct image_broker *registered =
        image_broker(metadata_image(b->metadata), node);
    const struct identity_member *founder =
        identity_member_find(&b->identity, node);
    return registered != NULL ? registered->peer_address
           : founder != NULL  ? founder->address
                              : NULL;
}

/* If this broker's address has changed, also contacts the peers at their stored
 * addresses, to detect a clone. Cloned brokers that start together find each
 * other through their own seeds, and might never contact the original cluster.
 * Skipped in a single-broker cluster, whose clone is harmless. */
static void probe_stored_addresses(struct broker *b)
{
    struct transport *t = b->shards[0]->transport;
    const struct image *image = metadata_image(b->metadata);
    const struct image_broker *const *brokers;
    int n = image_brokers(image, &brokers);
    const char *own = stored_address(b, b->identity.node);
    if ((own != NULL && strcmp(own, b->addresses.peer_advertised) == 0) ||
        (n > 0 ? n : b->identity.n_members) < 2) {
        return;
    }
    for (int i = 0; i < n; i++) {
        transport_probe(t, brokers[i]->peer_address);
    }
    for (int i = 0; n == 0 && i < b->identity.n_members; i++) {
        transport_probe(t, b->identity.members[i].address);
    }
}

void start_check_begin(struct broker *b)
{
    struct start_check *c = &b->start_check;
    c->begun = true;
    env_timer_init(b->env, &c->timer, poll_peers, b);
    env_timer_start(&c->timer, 0);
    if (b->identity.state == IDENTITY_EMPTY) {
        c->passed = true; /* a new broker has no identity to check yet */
    } else {
        probe_stored_addresses(b);
    }
}

void start_check_stop(struct broker *b)
{
    if (b->start_check.begun) {
        env_timer_stop(&b->start_check.timer);
    }
}
