#include "net/route/forwarded.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/route/envelope.h"
#include "net/wire/inner.h"
#include "raft/peer/rpc_pieces.h"
#include "schema/apis.h"

#define SWEEP_MS 1000
/* Estimated bytes of a request's slot and handler state. */
#define REQUEST_OVERHEAD 2048

struct pending {
    struct pending *prev, *next;
    struct rpc_request *rpc;
    size_t cost;
};

struct client_key {
    int64_t node;
    uint64_t incarnation, connection;
};

/* A client whose requests another broker forwards here. */
struct remote_client {
    UT_hash_handle hh;
    struct client_key key;
    struct forwarded *all;
    struct connection *connection;
    uint64_t generation, next_sequence, active_ms;
    struct pending *pending; /* oldest first */
    unsigned n_pending;
};

struct forwarded {
    struct broker_shard *shard;
    struct remote_client *clients; /* uthash */
    size_t used, budget;
    struct env_timer sweep; /* runs while there are clients */
};

static struct rpc_request *take_first(struct remote_client *client)
{
    struct pending *first = client->pending;
    struct rpc_request *rpc = first->rpc;
    DL_DELETE(client->pending, first);
    client->n_pending--;
    client->all->used -= first->cost;
    client->active_ms = env_now_ms(client->all->shard->env);
    mem_free(first);
    return rpc;
}

static void respond_in_pieces(struct rpc_request *rpc,
                              const struct wire_writer *frame)
{
    struct iovec iov[RPC_PIECES_MAX];
    int n = wire_writer_iov(frame, iov, RPC_PIECES_MAX);
    struct transport_piece *pieces = mem_alloc((size_t)n * sizeof *pieces);
    for (int i = 0; i < n; i++) {
        pieces[i] = (struct transport_piece){.data = iov[i].iov_base,
                                             .size = iov[i].iov_len};
    }
    rpc_respond_pieces(rpc, pieces, n);
    mem_free(pieces);
}

static void on_response(void *arg, const struct wire_writer *frame,
                        uint32_t throttle_ms)
{
    struct rpc_request *rpc = take_first(arg);
    (void)throttle_ms;
    if (frame->size > RPC_SIZE_MAX) {
        rpc_respond(rpc, ERR_TOO_LARGE, NULL, 0);
    } else if (frame->n_refs == 0) {
        rpc_respond(rpc, ERR_OK, frame->own, frame->size);
    } else if (2 * frame->n_refs + 1 <= RPC_PIECES_MAX) {
        respond_in_pieces(rpc, frame);
    } else {
        uint8_t *body = mem_alloc(frame->size);
        wire_writer_copy(frame, body);
        rpc_respond(rpc, ERR_OK, body, frame->size);
        mem_free(body);
    }
}

static void on_ended(void *arg, const char *why)
{
    struct remote_client *client = arg;
    struct forwarded *all = client->all;
    if (why != NULL && client->pending != NULL) {
        rpc_respond(take_first(client), ERR_CLOSED, NULL, 0);
    }
    while (client->pending != NULL) {
        rpc_respond(take_first(client), ERR_CANCELED, NULL, 0);
    }
    HASH_DEL(all->clients, client);
    mem_free(client);
    if (all->clients == NULL) {
        env_timer_stop(&all->sweep);
    }
}

static void client_close(struct remote_client *client)
{
    inner_close(client->connection);
    on_ended(client, NULL);
}

static struct remote_client *client_open(struct forwarded *all,
                                         const struct client_key *key,
                                         const struct envelope *e)
{
    static const struct inner_ops ops = {on_response, on_ended};
    struct remote_client *client = mem_zalloc(sizeof *client);
    struct request_client identity = e->client;
    identity.forwarded = true;
    identity.entry = (node_id)key->node;
    client->connection =
        inner_open(all->shard->clients->connections, &identity, &ops, client);
    if (client->connection == NULL) {
        mem_free(client);
        return NULL;
    }
    client->key = *key;
    client->all = all;
    client->generation = e->generation;
    if (all->clients == NULL) {
        env_timer_start(&all->sweep, SWEEP_MS);
    }
    HASH_ADD(hh, all->clients, key, sizeof client->key, client);
    return client;
}

/* A quarter of the budget is reserved for small requests, such as heartbeats.
 * The last request may exceed the budget, so that a request of any size makes
 * progress. */
static bool has_space(const struct forwarded *all, size_t size)
{
    size_t reserve = size > LIMIT_FRAME_SCARCE ? all->budget / 4 : 0;
    return all->used < all->budget - reserve;
}

/* `client` is NULL if the channel is unknown. */
static enum err admit(const struct forwarded *all,
                      const struct remote_client *client,
                      const struct envelope *e, size_t size)
{
    if (!all->shard->caught_up) {
        return ERR_NOT_READY; /* this broker's ACLs may be out of date */
    }
    if (e->sequence != (client != NULL ? client->next_sequence : 0)) {
        return ERR_OUT_OF_ORDER;
    }
    bool full = client != NULL && client->n_pending >= LIMIT_REQUESTS_IN_FLIGHT;
    return full || !has_space(all, size) ? ERR_BUSY : ERR_OK;
}

/* The bytes to charge to the budget. The body of a JoinGroup or SyncGroup that
 * starts at once is not charged: such requests can wait for minutes, and have
 * their own limit. */
static size_t cost_of(const struct remote_client *client,
                      struct wire_reader request)
{
    size_t size = wire_left(&request);
    int16_t key = wire_read_i16(&request);
    bool parks = client->pending == NULL &&
                 (key == API_JOIN_GROUP || key == API_SYNC_GROUP);
    return REQUEST_OVERHEAD + (parks ? 0 : size);
}

static void execute(struct remote_client *client, struct rpc_request *rpc,
                    const struct wire_reader *request, bool hurried)
{
    size_t size = wire_left(request);
    struct pending *pending = mem_zalloc(sizeof *pending);
    pending->rpc = rpc;
    pending->cost = cost_of(client, *request);
    DL_APPEND(client->pending, pending);
    client->n_pending++;
    client->next_sequence++;
    client->all->used += pending->cost;
    inner_submit(client->connection, memcpy(mem_alloc(size), request->p, size),
                 size, -1);
    if (hurried) {
        inner_hurry(client->connection);
    }
}

static void serve(void *arg, struct rpc_request *rpc, node_id from,
                  const uint8_t *body, size_t size)
{
    struct forwarded *all = arg;
    struct remote_client *client = NULL;
    struct wire_reader r;
    struct envelope e;
    wire_reader_init(&r, body, size);
    if (!envelope_read(&r, &e)) {
        rpc_respond(rpc, ERR_INVALID, NULL, 0);
        return;
    }
    struct client_key key = {from, e.incarnation, e.connection};
    HASH_FIND(hh, all->clients, &key, sizeof key, client);
    if (client != NULL && e.generation < client->generation) {
        rpc_respond(rpc, ERR_FENCED, NULL, 0);
        return;
    }
    if (client != NULL &&
        (e.generation > client->generation || e.kind == ENVELOPE_CLOSE)) {
        client_close(client);
        client = NULL;
    }
    if (e.kind != ENVELOPE_REQUEST) {
        if (client != NULL) {
            inner_hurry(client->connection);
        }
        rpc_respond(rpc, ERR_OK, NULL, 0);
        return;
    }
    enum err status = admit(all, client, &e, wire_left(&r));
    if (status == ERR_OK && client == NULL) {
        client = client_open(all, &key, &e);
        status = client != NULL ? ERR_OK : ERR_NOT_READY;
    }
    if (status == ERR_OK) {
        if (e.has_groups) {
            connection_set_groups(client->connection, e.client.groups);
        }
        execute(client, rpc, &r, e.hurried);
    } else {
        rpc_respond(rpc, status, NULL, 0);
    }
}

static void sweep(struct env_timer *timer)
{
    struct forwarded *all = timer->arg;
    struct remote_client *client, *next;
    uint64_t now = env_now_ms(all->shard->env);
    env_timer_start(timer, SWEEP_MS);
    if (!has_space(all, SIZE_MAX)) {
        inner_evict_waiting(all->shard->clients->connections);
    }
    HASH_ITER(hh, all->clients, client, next)
    {
        bool idle = client->pending == NULL &&
                    now - client->active_ms >= LIMIT_ROUTE_IDLE_MS;
        if (idle || !transport_peer_is_up(all->shard->transport,
                                          (node_id)client->key.node)) {
            client_close(client);
        }
    }
}

struct forwarded *forwarded_new(struct broker_shard *shard, size_t budget)
{
    struct forwarded *all = mem_zalloc(sizeof *all);
    all->shard = shard;
    all->budget = budget;
    env_timer_init(shard->env, &all->sweep, sweep, all);
    transport_serve(shard->transport, RPC_CLIENT_REQUEST, serve, all);
    return all;
}

void forwarded_free(struct forwarded *all)
{
    ASSERT(all->clients == NULL && all->used == 0);
    transport_serve(all->shard->transport, RPC_CLIENT_REQUEST, NULL, NULL);
    mem_free(all);
}
