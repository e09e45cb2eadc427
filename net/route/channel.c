#include "net/route/channel.h"

#include <utlist.h>

#include "base/mem.h"
#include "net/limits.h"
#include "net/route/envelope.h"

#define WATCH_MS 100 /* how often pending calls check that the broker is up */
#define BACKOFF_MS 10
/* Calls have no timeout, because a JoinGroup can wait for minutes. The
 * transport fails the calls of a dead connection. */
#define NO_TIMEOUT_MS INT32_MAX

bool channel_reaches(const struct broker_shard *shard, node_id node)
{
    return transport_peer_is_up(shard->transport, node) &&
           transport_peer_level(shard->transport, node) >= LEVEL_ROUTING;
}

/* A token can have hundreds of groups, so they are sent only with a
 * generation's first request, and with the first after they have changed. The
 * other broker executes no later request before that one. A broker without
 * LEVEL_ACL_ROLES keeps the cluster below that level, where groups have no
 * effect, and its upgrade starts a new generation. */
static bool sends_groups(struct route_channel *channel, uint64_t sequence)
{
    const struct request_client *client = channel->client;
    if (channel->groups_version != client->groups_version) {
        channel->groups_version = client->groups_version;
        channel->groups_sequence = sequence;
    }
    return client->groups_version != 0 &&
           (sequence == 0 || sequence == channel->groups_sequence) &&
           transport_peer_level(channel->shard->transport, channel->node) >=
               LEVEL_ACL_ROLES;
}

/* `call` is NULL unless the kind is ENVELOPE_REQUEST. */
static void transmit(struct route_channel *channel, enum envelope_kind kind,
                     const struct channel_call *call, struct rpc_call *rpc)
{
    struct transport *transport = channel->shard->transport;
    struct envelope e = {.kind = kind,
                         .incarnation = transport_incarnation(transport),
                         .connection = channel->client->connection,
                         .generation = channel->generation,
                         .sequence = call != NULL ? call->sequence : 0,
                         .hurried = call != NULL && call->hurried,
                         .client = *channel->client};
    e.has_groups = call != NULL && sends_groups(channel, call->sequence);
    /* Only the first request opens the connection on the other broker. */
    if (e.sequence > 0 ||
        image_level(channel->shard->image) < ENVELOPE_LIBRARY_LEVEL) {
        e.client.library[0] = '\0';
    }
    struct wire_writer head;
    wire_writer_init(&head, 0);
    envelope_write(&head, &e);
    size_t size = head.size + (call != NULL ? call->frame.size : 0);
    uint8_t *body = mem_alloc(size);
    wire_writer_copy(&head, body);
    if (call != NULL) {
        wire_writer_copy(&call->frame, body + head.size);
    }
    transport_call(transport, channel->node, RPC_CLIENT_REQUEST, body, size,
                   NO_TIMEOUT_MS, rpc);
    mem_free(body);
    wire_writer_free(&head);
}

static void on_response(struct rpc_call *rpc, enum err status,
                        const uint8_t *body, size_t size);

/* Sends ENVELOPE_HURRY or ENVELOPE_CLOSE without retries. If the message is
 * lost, a fetch waits its full time, or the channel is closed only once it is
 * idle. */
static void notify(struct route_channel *channel, enum envelope_kind kind)
{
    struct transport *transport = channel->shard->transport;
    struct rpc_call rpc = {.cb = on_response};
    if (transport_peer_level(transport, channel->node) >= LEVEL_ROUTING) {
        transmit(channel, kind, NULL, &rpc);
        transport_cancel(transport, &rpc);
    }
}

static void send_window(struct route_channel *channel)
{
    size_t bytes = 0;
    if (channel->backs_off || !channel_reaches(channel->shard, channel->node)) {
        return;
    }
    for (struct channel_call *call = channel->calls;
         call != NULL && bytes < LIMIT_ROUTE_WINDOW; call = call->next) {
        bytes += call->frame.size;
        if (!call->sent) {
            call->sent = true;
            transmit(channel, ENVELOPE_REQUEST, call, &call->rpc);
        }
    }
}

static void complete(struct route_channel *channel, struct channel_call *call,
                     enum err status, const uint8_t *frame, size_t size)
{
    transport_cancel(channel->shard->transport, &call->rpc);
    DL_DELETE(channel->calls, call);
    call->channel = NULL;
    if (channel->calls == NULL) {
        env_timer_stop(&channel->timer);
        channel->backs_off = false;
    }
    call->done(call, status, frame, size);
}

static void next_generation(struct route_channel *channel)
{
    if (channel->next_sequence > 0) {
        notify(channel, ENVELOPE_CLOSE);
    }
    channel->generation++;
    channel->next_sequence = 0;
}

static void fail_all(struct route_channel *channel)
{
    next_generation(channel);
    while (channel->calls != NULL) {
        struct channel_call *call = channel->calls;
        complete(channel, call, call->sent ? ERR_UNREACHABLE : ERR_REFUSED,
                 NULL, 0);
    }
}

/* Resends all calls after the other broker has forgotten the channel. No call
 * runs twice: the broker did not execute the first call, and so none of the
 * later calls. */
static void start_again(struct route_channel *channel)
{
    next_generation(channel);
    for (struct channel_call *c = channel->calls; c != NULL; c = c->next) {
        transport_cancel(channel->shard->transport, &c->rpc);
        c->sent = false;
        c->sequence = channel->next_sequence++;
    }
    send_window(channel);
}

static void on_response(struct rpc_call *rpc, enum err status,
                        const uint8_t *body, size_t size)
{
    struct channel_call *call = rpc->arg;
    struct route_channel *channel = call->channel;
    if (status == ERR_OK) {
        complete(channel, call, ERR_OK, body, size);
        send_window(channel);
    } else if (status == ERR_OUT_OF_ORDER && call == channel->calls &&
               call->sequence > 0) {
        start_again(channel);
    } else if (status == ERR_OUT_OF_ORDER || status == ERR_BUSY) {
        call->sent = false;
        channel->backs_off = true;
        env_timer_start(&channel->timer, BACKOFF_MS);
    } else if (status == ERR_CLOSED || status == ERR_TOO_LARGE) {
        complete(channel, call, status, NULL, 0);
        fail_all(channel);
    } else {
        call->sent = status != ERR_NOT_READY;
        fail_all(channel);
    }
}

static void on_timer(struct env_timer *timer)
{
    struct route_channel *channel = timer->arg;
    const struct channel_call *first = channel->calls;
    uint64_t now = env_now_ms(channel->shard->env);
    if (!channel_reaches(channel->shard, channel->node) ||
        (channel->linger_until_ms != 0 && now >= channel->linger_until_ms) ||
        (!first->sent && now - first->submitted_ms >= LIMIT_ROUTE_BUSY_MS)) {
        fail_all(channel);
        return;
    }
    channel->backs_off = false;
    send_window(channel);
    env_timer_start(timer, WATCH_MS);
}

void channel_init(struct route_channel *channel, struct broker_shard *shard,
                  const struct request_client *client, node_id node)
{
    *channel =
        (struct route_channel){.node = node, .shard = shard, .client = client};
    env_timer_init(shard->env, &channel->timer, on_timer, channel);
}

void channel_submit(struct route_channel *channel, struct channel_call *call)
{
    call->channel = channel;
    call->sequence = channel->next_sequence++;
    call->submitted_ms = env_now_ms(channel->shard->env);
    call->rpc = (struct rpc_call){.cb = on_response, .arg = call};
    if (channel->calls == NULL) {
        env_timer_start(&channel->timer, WATCH_MS);
    }
    DL_APPEND(channel->calls, call);
    send_window(channel);
}

void channel_hurry(struct channel_call *call)
{
    if (call->channel != NULL && call->sent && !call->hurried) {
        notify(call->channel, ENVELOPE_HURRY);
    }
    call->hurried = true;
}

void channel_end(struct route_channel *channel)
{
    for (struct channel_call *c = channel->calls; c != NULL; c = c->next) {
        if (c->lingers) {
            channel->linger_until_ms =
                env_now_ms(channel->shard->env) + LIMIT_ROUTE_LINGER_MS;
            return;
        }
    }
    fail_all(channel);
}
