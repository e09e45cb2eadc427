#include "http/confluent/instance_store.h"

#include "base/crc32c.h"
#include "base/prng.h"
#include "broker/shard/shard.h"
#include "http/confluent/proxy.h"
#include "metadata/controller/dedicated_controllers.h"
#include "net/api/rest/instance_copies.h"

#define HOLDERS 3
/* The most save conflicts that a request tolerates. */
#define CONFLICTS_MAX 20

struct holder {
    node_id node;
    uint64_t rank;
    bool responds;
    int64_t version, receipt;
};

struct store {
    rest_step loaded, saved;
    bool must_exist;
    struct holder holders[HOLDERS]; /* by descending rank */
    int n_holders, at;
    int64_t version, based_on;
    struct wire_bytes state; /* the encoded instance at `version` */
    int conflicts;
};

static struct store *store_of(const struct rest_call *call)
{
    return ((const struct consumer *)call->state)->store;
}

/* ---- holders ------------------------------------------------------------- */
static void offer_holder(struct store *s, struct holder candidate)
{
    for (int i = 0; i < s->n_holders; i++) {
        if (candidate.rank > s->holders[i].rank) {
            struct holder displaced = s->holders[i];
            s->holders[i] = candidate;
            candidate = displaced;
        }
    }
    if (s->n_holders < HOLDERS) {
        s->holders[s->n_holders++] = candidate;
    }
}

/* Chooses the brokers that store the instance, by rendezvous hashing. Adding or
 * removing a broker changes at most one holder. */
static void choose_holders(struct rest_call *call)
{
    struct consumer *c = call->state;
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(call->shard->image, &brokers);
    uint64_t hash = crc32c(crc32c(0, c->group.p, (size_t)c->group.n), c->name.p,
                           (size_t)c->name.n);
    c->store->n_holders = 0;
    for (int i = 0; i < n; i++) {
        struct prng prng;
        node_id node = brokers[i]->node;
        prng_seed(&prng, hash << 32 | (uint32_t)node);
        if (!is_dedicated_controller(brokers[i])) {
            offer_holder(c->store,
                         (struct holder){.node = node,
                                         .rank = prng_next(&prng),
                                         .responds = shard_broker_is_up(
                                             call->shard, node)});
        }
    }
}

static void send_to(struct rest_call *call, node_id node,
                    enum instance_action action, rest_kafka_done done)
{
    struct consumer *c = call->state;
    const struct rest_instance_request request = {
        .group_id = c->group,
        .name = c->name,
        .action = (int8_t)action,
        .based_on = c->store->based_on,
        .version = c->store->version,
        .state = action == INSTANCE_WRITE ? c->store->state
                                          : (struct wire_bytes){0}};
    const struct rest_kafka_options options = {.api_key = API_REST_INSTANCE,
                                               .request = &request,
                                               .done = done,
                                               .retry_ms = REST_NO_RETRY,
                                               .arena = &c->arena,
                                               .to_broker = true,
                                               .broker = node,
                                               .optional = true};
    rest_kafka_with(call, &options);
}

/* Sends the action to the next broker that stores a copy of the instance. After
 * the last broker, runs `then` if a majority responded. */
static void send_to_next(struct rest_call *call, enum instance_action action,
                         rest_kafka_done done, rest_step then)
{
    struct store *s = store_of(call);
    int responded = 0;
    while (++s->at < s->n_holders) {
        if (s->holders[s->at].responds) {
            send_to(call, s->holders[s->at].node, action, done);
            return;
        }
    }
    for (int i = 0; i < s->n_holders; i++) {
        responded += s->holders[i].responds;
    }
    if (responded > s->n_holders / 2) {
        then(call);
    } else {
        proxy_fail(call, PROXY_RETRIABLE,
                   "Only %d of the %d brokers that hold this consumer instance "
                   "responded. Try again.",
                   responded, s->n_holders);
    }
}

static bool is_rejected(struct rest_call *call,
                        const struct rest_instance_response *r)
{
    const struct consumer *c = call->state;
    if (r != NULL && r->error_code == KAFKA_POLICY_VIOLATION) {
        rest_fail(call, HTTP_TOO_MANY_REQUESTS,
                  "There are too many consumer instances. Reuse instances, and "
                  "delete those that are not needed.");
        return true;
    }
    return r != NULL && rest_failed(call, r->error_code, WIRE_NULL_STR,
                                    "use consumer group %s", c->group.p);
}

/* ---- loading ------------------------------------------------------------- */
static void finish_load(struct rest_call *call, int64_t receipt)
{
    struct consumer *c = call->state;
    instance_confirm(&c->instance, receipt == c->store->version);
    c->store->loaded(call);
}

static void on_receipt_read(struct rest_call *call, const void *response)
{
    const struct rest_instance_response *r = response;
    finish_load(call, r != NULL ? r->receipt : 0);
}

static void find_receipt(struct rest_call *call, node_id witness)
{
    const struct store *s = store_of(call);
    for (int i = 0; i < s->n_holders; i++) {
        if (s->holders[i].node == witness) {
            finish_load(call, s->holders[i].receipt);
            return;
        }
    }
    if (witness >= 0 && shard_broker_is_up(call->shard, witness)) {
        send_to(call, witness, INSTANCE_READ, on_receipt_read);
    } else {
        finish_load(call, 0);
    }
}

static void on_all_read(struct rest_call *call)
{
    struct consumer *c = call->state;
    c->exists = c->store->state.n > 0 &&
                instance_decode(c->store->state, &c->arena, &c->instance);
    if (c->exists) {
        find_receipt(call, c->instance.witness);
    } else if (!c->store->must_exist) {
        c->store->loaded(call);
    } else {
        proxy_fail(call, PROXY_NO_INSTANCE,
                   "Consumer instance not found: this user has no instance %s "
                   "in group %s. It may have expired; create it again.",
                   c->name.p, c->group.p);
    }
}

static void on_read(struct rest_call *call, const void *response)
{
    const struct rest_instance_response *r = response;
    struct store *s = store_of(call);
    struct holder *holder = &s->holders[s->at];
    if (is_rejected(call, r)) {
        return;
    }
    holder->responds = r != NULL;
    if (r != NULL) {
        holder->version = r->version;
        holder->receipt = r->receipt;
    }
    if (r != NULL && r->version > s->version) {
        s->version = r->version;
        s->state = r->state;
    }
    send_to_next(call, INSTANCE_READ, on_read, on_all_read);
}

void consumer_reload(struct rest_call *call)
{
    struct consumer *c = call->state;
    json_out_reset(&call->out);
    arena_free(&c->arena);
    c->store->version = 0;
    c->store->state = (struct wire_bytes){0};
    c->store->at = -1;
    choose_holders(call);
    send_to_next(call, INSTANCE_READ, on_read, on_all_read);
}

static void free_arena(void *arena)
{
    arena_free(arena);
}

static void begin(struct rest_call *call, struct wire_str name, void *route,
                  struct store store)
{
    struct consumer *c = call->state = REST_NEW(call, struct consumer, 1);
    c->group = rest_path(call, "group");
    c->name = name;
    c->route = route;
    c->store = arena_copy(&call->arena, &store, sizeof store);
    rest_on_free(call, free_arena, &c->arena);
    if (name.n < 1 || name.n > LIMIT_INSTANCE_NAME ||
        c->group.n > LIMIT_INSTANCE_NAME) {
        proxy_fail(
            call, PROXY_INVALID_CONFIG,
            "The names of a group and an instance must have 1 to %d bytes.",
            LIMIT_INSTANCE_NAME);
    } else {
        consumer_reload(call);
    }
}

void consumer_load(struct rest_call *call, void *route, rest_step loaded)
{
    begin(call, rest_path(call, "instance"), route,
          (struct store){.loaded = loaded, .must_exist = true});
}

void consumer_load_named(struct rest_call *call, struct wire_str name,
                         void *route, rest_step loaded)
{
    begin(call, name, route, (struct store){.loaded = loaded});
}

/* ---- saving -------------------------------------------------------------- */
/* Continues even without a response. A missing delivery receipt only causes the
 * records to be delivered again. */
static void on_receipt_written(struct rest_call *call, const void *response)
{
    if (!is_rejected(call, response)) {
        store_of(call)->saved(call);
    }
}

static void on_all_written(struct rest_call *call)
{
    const struct consumer *c = call->state;
    if (c->instance.witness < 0) {
        c->store->saved(call);
    } else if (rest_check_client_waits(call)) {
        send_to(call, c->instance.witness, INSTANCE_RECEIPT,
                on_receipt_written);
    }
}

static void on_conflict(struct rest_call *call)
{
    struct store *s = store_of(call);
    if (++s->conflicts > CONFLICTS_MAX) {
        proxy_fail(call, PROXY_RETRIABLE,
                   "Other requests keep changing this consumer instance. Send "
                   "one request at a time.");
    } else {
        uint64_t longest_ms = 10 * (uint64_t)s->conflicts;
        rest_after(call, 1 + env_random(call->shard->env) % longest_ms,
                   consumer_reload);
    }
}

static void on_written(struct rest_call *call, const void *response)
{
    const struct rest_instance_response *r = response;
    struct store *s = store_of(call);
    if (r != NULL && r->error_code == KAFKA_INVALID_UPDATE_VERSION) {
        on_conflict(call);
    } else if (!is_rejected(call, r)) {
        s->holders[s->at].responds = r != NULL;
        s->holders[s->at].version = s->version;
        send_to_next(call, INSTANCE_WRITE, on_written, on_all_written);
    }
}

static bool is_stored(const struct store *s, struct wire_bytes state)
{
    bool same =
        state.n == s->state.n &&
        (state.n == 0 || memcmp(state.p, s->state.p, (size_t)state.n) == 0);
    for (int i = 0; i < s->n_holders; i++) {
        same = same &&
               (!s->holders[i].responds || s->holders[i].version == s->version);
    }
    return same;
}

void consumer_save(struct rest_call *call, rest_step saved)
{
    struct consumer *c = call->state;
    struct store *s = c->store;
    struct wire_bytes state = c->exists
                                  ? instance_encode(&c->instance, &c->arena)
                                  : (struct wire_bytes){0};
    if (c->instance.witness < 0 && is_stored(s, state)) {
        saved(call);
        return;
    }
    /* Derive the version from the clock, so that it exceeds the version of any
     * failed save that an unreachable broker may still hold. */
    int64_t now_us = env_wall_ms(call->shard->env) * 1000;
    s->based_on = s->version;
    s->version = now_us > s->version ? now_us : s->version + 1;
    s->state = state;
    s->saved = saved;
    s->at = -1;
    send_to_next(call, INSTANCE_WRITE, on_written, on_all_written);
}

void consumer_save_and_respond(struct rest_call *call)
{
    consumer_save(call, proxy_respond_no_content);
}
