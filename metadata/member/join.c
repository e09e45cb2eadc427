/* Adds a broker to an existing cluster.
 *
 * The broker sends a request to any member among its seeds. That member has the
 * controller assign it a metadata replica (JOINED), which catches up first and
 * votes only if needed (quorum.c). The broker starts its metadata group with
 * that replica id, waits for the leader, and then starts as usual. A repeated
 * request gets the same replica.
 *
 *   request   u8 format (1), i32 node, uuid directory, text peer address
 *   response  u8 format (1), u64 replica, text reason
 *
 * Replica 0 means rejected. From LEVEL_DISKS on, 2^64 - 1 means retry. Format 2
 * with 2^64 - 2 means that a broker with this node id is running; older
 * releases cannot parse that, and retry. */
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "config/limits.h"
#include "metadata/controller/decide.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "metadata/metadata_impl.h"
#include "metadata/image/record.h"
#include "metadata/placement/replace_disk.h"

#define JOIN_FORMAT 1
#define JOIN_FORMAT_TAKEN 2
#define JOIN_TIMEOUT_MS 5000

/* ---- the controller's decision ------------------------------------------- */
static void reject(struct decide *d, const char *why)
{
    snprintf(d->answer.sentence, sizeof d->answer.sentence, "%s", why);
    d->answer.error = KAFKA_INVALID_REQUEST;
}

static bool has_too_many_joined(const struct image *image)
{
    const struct image_joined *all;
    return image_all_joined(image, &all) == LIMIT_JOINED;
}

/* Counts the members of the metadata group, as quorum.c lists them. */
static bool is_full(const struct decide *d)
{
    const struct image_joined *all;
    int n = image_all_joined(d->image, &all), members = 0;
    for (int i = 0; d->founders != NULL && i < d->founders->n_members; i++) {
        node_id node = d->founders->members[i].node;
        members += image_joined(d->image, node) == NULL &&
                   !image_is_removed(d->image, node);
    }
    for (int i = 0; i < n; i++) {
        members += !image_is_removed(d->image, all[i].node);
    }
    return members >= LIMIT_BROKERS;
}

/* Whether the broker has a new directory while the cluster still relies on the
 * old directory, even if the broker was unregistered meanwhile. */
static bool had_another_disk(const struct image *image,
                             const struct image_broker *new)
{
    const struct image_broker *known = image_broker(image, new->node);
    const struct image_joined *joined = image_joined(image, new->node);
    const struct uuid *directory = joined != NULL  ? &joined->directory
                                   : known != NULL ? &known->directory
                                                   : NULL;
    return directory != NULL ? !uuid_equal(directory, &new->directory)
                             : image_has_replica_on(image, new->node);
}

void decide_join(struct decide *d, const struct change *change)
{
    const struct image_broker *new = &change->u.broker;
    const struct image_joined *joined = image_joined(d->image, new->node);
    bool other = had_another_disk(d->image, new);
    if (other && image_level(d->image) >= LEVEL_DISKS &&
        (joined != NULL || !has_too_many_joined(d->image))) {
        decide_replace(d, new);
    } else if (other) {
        reject(d,
               "its node.id is registered with another data directory: start "
               "it with that directory, or give it an unused node.id");
    } else if (image_level(d->image) < LEVEL_MEMBERS) {
        reject(d,
               "brokers cannot be added until all brokers are upgraded and the "
               "upgrade is finalized: see `flotilla cluster status`, then run "
               "`flotilla cluster finalize`");
    } else if (joined != NULL) {
        d->answer.first_id = (int64_t)joined->replica;
    } else if (has_too_many_joined(d->image)) {
        reject(
            d,
            "the cluster has used the maximum number of node ids: give it the "
            "id of a removed broker, after `flotilla node undrain` with that "
            "id");
    } else if (is_full(d)) {
        reject(d,
               "the cluster has reached the maximum number of brokers: remove "
               "one first with `flotilla node remove`");
    } else {
        /* Skip replica ids up to LIMIT_SEEDS, which belong to the seed
         * brokers. */
        replica_id id =
            d->next_replica > LIMIT_SEEDS ? d->next_replica : LIMIT_SEEDS + 1;
        const struct image_joined record = {.node = new->node,
                                            .directory = new->directory,
                                            .replica = id,
                                            .address = new->peer_address};
        d->next_replica = id + 1;
        d->answer.first_id = (int64_t)id;
        record_put_joined(decide_records(d), &record);
    }
}

/* ---- serving a request --------------------------------------------------- */
static uint8_t format_of(replica_id replica)
{
    return replica == JOIN_TAKEN ? JOIN_FORMAT_TAKEN : JOIN_FORMAT;
}

static void respond(struct rpc_request *request, replica_id replica,
                    const char *why)
{
    struct buffer b = {0};
    codec_put_u8(&b, format_of(replica));
    codec_put_u64(&b, replica);
    codec_put_text(&b, why);
    rpc_respond(request, ERR_OK, b.data, b.size);
    buffer_free(&b);
}

static void decided(struct call *call)
{
    ASSERT(call->joiner != NULL);
    const struct change_answer *a = &call->answer;
    if (a->error == KAFKA_NONE && a->first_id > 0) {
        respond(call->joiner, (replica_id)a->first_id, "");
    } else if (a->error == KAFKA_REQUEST_TIMED_OUT) {
        rpc_respond(call->joiner, ERR_NOT_READY, NULL, 0);
    } else {
        respond(call->joiner,
                a->error == KAFKA_DUPLICATE_RESOURCE              ? JOIN_LATER
                : a->error == KAFKA_DUPLICATE_BROKER_REGISTRATION ? JOIN_TAKEN
                                                                  : 0,
                a->sentence);
    }
}

void join_serve(void *arg, struct rpc_request *request, node_id from,
                const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct reader r = codec_reader(body, size);
    char address[LIMIT_ADDRESS] = "";
    static char none[] = "";
    uint8_t format = codec_get_u8(&r);
    struct change change = {.kind = CHANGE_JOIN,
                            .u.broker = {.node = codec_get_i32(&r)}};
    change.u.broker.directory = codec_get_uuid(&r);
    struct text text = codec_get_text(&r);
    if (!codec_done(&r) || format != JOIN_FORMAT ||
        change.u.broker.node != from || text.size >= sizeof address) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    /* Also make the joining broker retry while there is no cluster id: a new
     * cluster has no feature level until its first entry is applied. */
    if (m->group == NULL || m->refused || calls_are_full(&m->calls) ||
        uuid_is_zero(image_cluster_id(m->image))) {
        rpc_respond(request, ERR_NOT_READY, NULL, 0);
        return;
    }
    if (transport_peer_level(m->options.transport, from) <
        image_level(m->image)) {
        respond(request, 0,
                "the cluster's feature level is newer than this release "
                "supports: start the broker with a newer release");
        return;
    }
    memcpy(address, text.s, text.size);
    change.u.broker.host = none;
    change.u.broker.peer_address = address;
    const struct uuid id = call_request_id(m);
    struct call *call = call_new(m, &change, &id, JOIN_TIMEOUT_MS);
    call->done = decided;
    call->joiner = request;
}

/* ---- the joining broker -------------------------------------------------- */
void join_send(struct metadata *m, const char *seed, struct rpc_call *rpc)
{
    struct buffer b = {0};
    codec_put_u8(&b, JOIN_FORMAT);
    codec_put_i32(&b, m->options.node);
    codec_put_uuid(&b, &m->options.directory);
    codec_put_text(&b, m->options.peer_address);
    transport_call_seed(m->options.transport, seed, RPC_JOIN, b.data, b.size,
                        JOIN_TIMEOUT_MS + 1000, rpc);
    buffer_free(&b);
}

bool join_read(const uint8_t *body, size_t size, replica_id *replica, char *why,
               size_t why_size)
{
    struct reader r = codec_reader(body, size);
    uint8_t format = codec_get_u8(&r);
    *replica = codec_get_u64(&r);
    struct text text = codec_get_text(&r);
    if (!codec_done(&r) || format != format_of(*replica)) {
        return false;
    }
    snprintf(why, why_size, "%.*s", (int)text.size, text.s);
    return true;
}
