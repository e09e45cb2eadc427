/* The second half of a routed request: collects the legs' responses, replaces
 * missing ones with retriable errors, and merges them. */
#include "net/api/api.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/route/envelope.h"
#include "net/route/router_impl.h"
#include "net/wire/connection.h"
#include "schema/apis.h"
#include "schema/describe_log_dirs.h"

/* ---- memory -------------------------------------------------------------- */
static void charge(struct relay *relay)
{
    size_t more = relay->responses.used - relay->charged;
    relay->charged += more;
    relay->router->relayed += more;
    connections_take_memory(relay->rq->shard->clients->connections, more);
}

void relay_release(struct request *rq)
{
    struct relay *relay = rq->handler_data;
    relay->router->relayed -= relay->charged;
    connections_return_memory(rq->shard->clients->connections, relay->charged);
    arena_free(&relay->responses);
}

/* Whether there is memory for a leg's response. A response about as large as
 * its request always fits, because request memory is already limited. The other
 * legs of the same request do not count against the limit. */
static bool has_space(const struct relay *relay, size_t size)
{
    const struct router *router = relay->router;
    return size <= LIMIT_FRAME_SCARCE + relay->rq->body_size ||
           router->relayed - relay->charged < router->relayed_max;
}

/* ---- merging ------------------------------------------------------------- */
static void respond(struct api_walk *walk)
{
    struct relay *relay = walk->rq->handler_data;
    tree_union_end(&relay->merged);
    charge(relay);
    if (relay->api->key == API_FETCH) {
        relay_fetch_respond(relay);
    } else {
        request_respond(relay->rq, relay->api->response, relay->merged.message);
    }
}

static void merge_leg(struct relay *relay, struct leg *leg)
{
    relay->merging = leg;
    relay->path = (struct tree_path){.nodes = {leg->response}};
    tree_union_begin(&relay->merged, leg->response);
}

static int merge_step(struct api_walk *walk)
{
    struct relay *relay = walk->rq->handler_data;
    if (tree_next(&relay->response_shape, relay->merged.depth, &relay->path)) {
        tree_union_add(&relay->merged, &relay->path);
    } else if (relay->merging->next != NULL) {
        merge_leg(relay, relay->merging->next);
    } else {
        return 0;
    }
    return 1;
}

static void merge(struct relay *relay)
{
    if (relay->rule == NULL || relay->n_legs == 1) {
        relay->merged.message = relay->legs->response;
        respond(&relay->walk);
        return;
    }
    relay->merged = (struct tree_union){
        .shape = &relay->response_shape,
        .arena = &relay->responses,
        .depth = relay->rule->depth > 0 ? relay->rule->depth : 1};
    merge_leg(relay, relay->legs);
    api_walk_begin(&relay->walk, relay->rq, merge_step, respond);
}

/* Why the leg's result ends the client's connection, or NULL. */
static const char *why_close(const struct relay *relay, const struct leg *leg)
{
    if (leg->status == ERR_OK) {
        return NULL;
    }
    if (relay->silent) {
        return "a produce request with acks=0 failed; use acks=all to see the "
               "error";
    }
    if (leg->status == ERR_TOO_LARGE) {
        return "the request or its response is too large to forward between "
               "brokers; request fewer items at once, or use a direct listener";
    }
    if (leg->status == ERR_CLOSED) {
        return "the broker that the request was forwarded to rejected it; see "
               "that broker's log";
    }
    return relay->client->selected >= 0
               ? "the broker that the client selected did not respond; check "
                 "`flotilla cluster health`"
               : NULL;
}

static void finish(struct relay *relay)
{
    const char *why = NULL;
    relay_produce_release(relay);
    for (struct leg *l = relay->legs; l != NULL && why == NULL; l = l->next) {
        why = why_close(relay, l);
    }
    if (why != NULL) {
        request_close(relay->rq, why);
    } else if (relay->silent || relay->legs->response == NULL) {
        /* If a response was expected, session.c reports that it is missing. */
        request_no_response(relay->rq);
    } else {
        merge(relay);
    }
}

/* ---- legs ---------------------------------------------------------------- */
static enum err decode(struct leg *leg, const uint8_t *frame, size_t size)
{
    struct relay *relay = leg->relay;
    if (size == 0 || !has_space(relay, size)) {
        return ERR_UNREACHABLE;
    }
    if (relay->api->key == API_FETCH) {
        /* Exempt fetched records from the arena's limit. has_space has already
         * limited them. */
        relay->responses.limit += size;
    }
    leg->response = envelope_read_response(
        relay->api, relay->rq->api_version,
        arena_copy(&relay->responses, frame, size), size, &relay->responses);
    return leg->response != NULL ? ERR_OK : ERR_TOO_LARGE;
}

static enum kafka_error error_of(const struct leg *leg)
{
    int16_t key = leg->relay->api->key;
    if (leg->relay->rule->owner != OWNER_LEADER) {
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    bool writes = key == API_PRODUCE || key == API_DELETE_RECORDS ||
                  key == API_WRITE_TXN_MARKERS;
    return writes && leg->status != ERR_REFUSED ? KAFKA_REQUEST_TIMED_OUT
                                                : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* Prefixes each directory with its broker's id. A broker that did not respond
 * is listed as one directory with an error. */
static void name_log_dirs(struct leg *leg)
{
    struct arena *arena = &leg->relay->responses;
    struct describe_log_dirs_response *out = leg->response;
    if (out == NULL) {
        leg->response = out = arena_zalloc(arena, sizeof *out);
        out->results = arena_alloc(arena, sizeof *out->results);
        out->results[out->n_results++] =
            (struct describe_log_dirs_response_result){
                .error_code = KAFKA_BROKER_NOT_AVAILABLE,
                .log_dir = WIRE_STR(""),
                .total_bytes = -1,
                .usable_bytes = -1};
    }
    for (int i = 0; i < out->n_results; i++) {
        struct wire_str *dir = &out->results[i].log_dir;
        *dir = wire_str_of(arena_printf(arena, "%d:%.*s", (int)leg->node,
                                        (int)dir->n, dir->p));
    }
}

static void complete_response(struct leg *leg)
{
    struct relay *relay = leg->relay;
    int depth = relay->rule->depth;
    if (relay->api->key == API_DESCRIBE_LOG_DIRS) {
        name_log_dirs(leg);
    } else if (leg->status != ERR_OK) {
        leg->response =
            tree_failure(&relay->request_shape, &relay->response_shape, depth,
                         depth > 0 ? leg->items.nodes[0] : relay->request,
                         (int16_t)error_of(leg), &relay->responses);
    }
}

void relay_leg_done(struct channel_call *call, enum err status,
                    const uint8_t *frame, size_t size)
{
    struct leg *leg = call->arg;
    struct relay *relay = leg->relay;
    wire_writer_free(&call->frame);
    leg->status =
        status == ERR_OK && !relay->silent ? decode(leg, frame, size) : status;
    if (relay->rule != NULL) {
        complete_response(leg);
    }
    charge(relay);
    relay_produce_done(leg);
    if (--relay->n_pending == 0) {
        finish(relay);
    } else if (relay->api->key == API_FETCH) {
        /* Make the other leaders respond now, because one leader has already
         * returned records or an error, or has reached the maximum wait. */
        for (struct leg *other = relay->legs; other != NULL;
             other = other->next) {
            channel_hurry(&other->call);
        }
    }
}
