/* Outgoing peer connections, one for each lane: dialing with backoff, login,
 * hello and pings. */
#include "raft/peer/checksum_failures.h"
#include "raft/peer/transport_impl.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "raft/limits.h"

#define DIAL_MS 1000 /* timeout for connecting and the hello */
/* The most that an attempt is extended by once the peer has accepted it. */
#define EXTENSION_MAX_MS 7000
#define BACKOFF_FIRST_MS 50
#define BACKOFF_MAX_MS 1000
/* The minimum interval between identical log messages about a peer. */
#define LOG_AGAIN_MS 10000
/* Replaces LOG_AGAIN_MS for a seed that is no longer needed. */
#define SEED_AGAIN_MS 3600000

static void link_dial(struct link *link);

/* Once other peers are up, an unreachable seed is logged rarely. The seed may
 * belong to a removed broker. */
static uint64_t log_interval_ms(const struct peer *peer)
{
    const struct peer *other;
    if (peer->node >= 0)
        return LOG_AGAIN_MS;
    DL_FOREACH(peer->t->peers, other)
    if (other->up)
        return SEED_AGAIN_MS;
    return LOG_AGAIN_MS;
}

static void peer_note(struct peer *peer, const char *why)
{
    uint64_t now = env_now_ms(peer->t->env);
    char text[sizeof peer->why];
    snprintf(text, sizeof text, "%s: %s", peer->address, why);
    bool same = strcmp(text, peer->why) == 0;
    memcpy(peer->why, text, sizeof text);
    peer->refused = false;
    if (same && peer->logged_ms != 0 &&
        now - peer->logged_ms < log_interval_ms(peer))
        return;
    peer->logged_ms = now == 0 ? 1 : now;
    log_warn("transport",
             "cannot connect to peer node=%d address=%s reason=\"%s\"",
             peer->node, peer->address, why);
}

static void link_count(struct link *link)
{
    struct transport_peer_stats *stats = &link->peer->stats;
    stats->bytes_sent += peer_conn_bytes_sent(link->conn);
    stats->bytes_received += peer_conn_bytes_received(link->conn);
}

/* Switches to the peer's other known address. */
static void peer_switch_to_spare(struct peer *peer)
{
    char address[LIMIT_ADDRESS];
    if (peer->spare[0] == 0)
        return;
    memcpy(address, peer->address, sizeof address);
    memcpy(peer->address, peer->spare, sizeof address);
    memcpy(peer->spare, address, sizeof address);
    peer->spare_first = false;
}

/* Forgets the connection, and schedules a new attempt. */
static void link_reset(struct link *link)
{
    link->conn = NULL;
    link->plain_next = false;
    link->resent = 0;
    link->state = LINK_IDLE;
    link->ping_sent = false;
    env_timer_stop(&link->timer);
    rpc_link_lost(link);
    link_dial_later(link);
}

static void link_down(struct link *link, const char *why)
{
    bool was_up = link->state == LINK_UP;
    peer_note(link->peer, why);
    if (was_up)
        link->backoff_ms = 0;
    if (link->lane == LANE_MAIN && (!was_up || link->peer->spare_first))
        peer_switch_to_spare(link->peer);
    link_reset(link);
}

/* Retries at once in plaintext. Called when TLS failed and is optional. */
static void link_to_plain(struct link *link, const char *why)
{
    uint32_t backoff_ms = link->backoff_ms;
    tls_complain(link->peer->t,
                 "TLS to a peer failed; falling back to plaintext",
                 link->peer->address, why);
    link->backoff_ms = 0;
    link_reset(link);
    link->plain_next = true;
    if (backoff_ms > link->backoff_ms)
        link->backoff_ms = backoff_ms;
}

void link_close(struct link *link, const char *why)
{
    if (link->state == LINK_DIALLING)
        security_dial_failed(link);
    link_count(link);
    peer_conn_close(link->conn, false);
    link_down(link, why);
}

/* Handles an explicit rejection of the connection by the peer. */
static void link_rejected(struct link *link, const char *why)
{
    struct peer *peer = link->peer;
    link_close(link, why);
    peer->absent = true;
    peer_lose(peer, why);
}

/* Handles an address that led to another cluster, or to a copy of this cluster.
 * The address is dropped if the peer has a second address. */
static void link_misled(struct link *link, const char *why)
{
    struct peer *peer = link->peer;
    bool has_other = link->lane == LANE_MAIN && peer->spare[0] != 0;
    /* This call swaps the peer's addresses, so the wrong address becomes the
     * spare. */
    link_rejected(link, why);
    if (has_other)
        peer->spare[0] = 0;
}

static void link_lost(struct peer_conn *conn, void *arg, bool refused,
                      const char *why)
{
    struct link *link = arg;
    struct peer *peer = link->peer;
    ASSERT(link->conn == conn);
    link_count(link);
    if (peer_conn_is_corrupt(conn))
        checksum_failure_add(peer->t, peer->node, why);
    if (!refused && link->state == LINK_DIALLING)
        security_dial_failed(link);
    if (link->tls && !refused && link->state == LINK_DIALLING &&
        peer->t->options.tls == TRANSPORT_TLS_ACCEPTED)
        link_to_plain(link, why);
    else
        link_down(link, why);
    if (refused) {
        peer->absent = true;
        peer_lose(peer, why);
    }
}

static void link_send_hello(struct link *link)
{
    struct peer_hello hello;
    hello_for_peer(link->peer, link->lane, &hello);
    hello_send(link->conn, PEER_HELLO, &hello);
}

static void link_opened(struct peer_conn *conn, void *arg)
{
    struct link *link = arg;
    char why[PEER_WHY_SIZE];
    (void)conn;
    if (!security_link_opened(link, why, sizeof why))
        link_rejected(link, why);
    else if (!link->logging_in)
        link_send_hello(link);
}

/* Switches to the address that the peer advertises, which differs from the
 * dialled address. */
static void link_redirect(struct link *link, const char *why)
{
    bool is_controller = link->peer->is_controller;
    link_close(link, why);
    /* Keep the guess whether the peer is a controller, because this attempt did
     * not test the guess. */
    link->peer->is_controller = is_controller;
    peer_learn_address(link->peer, link->login.address);
}

static void link_logs_in(struct link *link, const struct peer_frame *frame,
                         const uint8_t *body)
{
    const char *why = security_link_login(link, frame, body);
    if (link->login.redirected)
        link_redirect(link, why);
    else if (why != NULL)
        /* Do not mark the peer as absent. It may still accept our other
         * secret: brokers and controllers have separate secrets. */
        link_close(link, why);
    else if (!link->logging_in)
        link_send_hello(link);
}

void peer_hurry(struct peer *peer)
{
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        if (link->state != LINK_WAITING || link->backoff_ms <= BACKOFF_FIRST_MS)
            continue;
        link->backoff_ms = 0;
        link_dial_later(link);
    }
}

/* Records a seed's node id. Returns false, and frees `peer`, if that node is
 * this broker or is already known. */
static bool seed_known(struct peer *peer, node_id node)
{
    struct transport *t = peer->t;
    struct seed *seed;
    DL_FOREACH(t->seeds, seed)
    {
        if (seed->peer == peer) {
            seed->peer = NULL;
            seed->node = node;
        }
    }
    struct peer *other = peer_find(t, node);
    if (node == t->options.node || other != NULL) {
        if (other != NULL)
            peer_tell_address(other, peer->address);
        peer_free(peer);
        return false;
    }
    peer->node = node;
    peer->stats.node = node;
    HASH_ADD(hh, t->known, node, sizeof peer->node, peer);
    return true;
}

static void link_accepted(struct link *link, const struct peer_hello *hello)
{
    ASSERT(link->state == LINK_DIALLING);
    struct peer *peer = link->peer;
    progress_check_hello(peer->t, hello, link->metadata_only);
    if (peer->node < 0 && !seed_known(peer, hello->node))
        return;
    bool restarted =
        link->incarnation != 0 && link->incarnation != hello->incarnation;
    link->state = LINK_UP;
    link->incarnation = hello->incarnation;
    link->backoff_ms = link->extension_ms = 0;
    link->up_ms = env_now_ms(peer->t->env);
    env_timer_stop(&link->timer);
    peer->n_shards = hello->n_shards;
    peer->directory = hello->directory;
    peer->levels = hello->levels;
    peer->stats.connects++;
    peer->why[0] = 0;
    peer->refused = peer->absent = false;
    if (restarted)
        peer_lose(peer, "the peer restarted");
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state == LINK_IDLE)
            link_dial(&peer->links[i]);
    peer_hurry(peer);
    peer_check_up(peer);
}

static void link_hello_received(struct link *link,
                                const struct peer_frame *frame,
                                const uint8_t *body)
{
    struct peer *peer = link->peer;
    struct peer_hello hello;
    char why[PEER_WHY_SIZE + 64];
    if (peer_hello_read(body, frame->size, &hello) != ERR_OK) {
        link_close(link, "the peer's handshake response is malformed");
        return;
    }
    if (link->metadata_only && frame->code != 1) {
        link_close(link, "the peer is a broker, not a dedicated controller");
        return;
    }
    /* Code 1 identifies a dedicated controller, which may have accepted us even
     * though we dialled it as a broker. */
    link->metadata_only =
        frame->code == 1 && peer->t->options.security.has_controllers;
    peer->foreign = clusters_differ(peer->t, &hello);
    if (!hello.accepted)
        snprintf(why, sizeof why, "rejected by the peer: %s", hello.why);
    bool accepted = hello.accepted && hello_judge(peer->t, &hello, peer->node,
                                                  why, sizeof why) == ERR_OK;
    bool duplicate =
        !accepted && is_duplicate_rejection(hello.accepted ? why : hello.why);
    if (duplicate)
        memcpy(peer->t->duplicate_witness, peer->address, LIMIT_ADDRESS);
    if (peer->probe) {
        peer_free(peer);
    } else if (accepted) {
        link_accepted(link, &hello);
    } else if (duplicate || (peer->foreign && peer->spare[0] != 0)) {
        link_misled(link, why);
    } else {
        link_rejected(link, why);
        peer->refused = !hello.accepted;
    }
}

static void link_ponged(struct link *link, uint64_t sent_ns)
{
    uint64_t now = env_now_ns(link->peer->t->env);
    link->ping_sent = false;
    if (sent_ns > now)
        return;
    link->peer->stats.rtt_us = (uint32_t)((now - sent_ns) / 1000);
    round_trip_add(&link->peer->round_trip, link->peer->stats.rtt_us);
    link_sample_pong(link, link->peer->stats.rtt_us / 1000);
    link->alive_ns = sent_ns;
    if (link->contested_ns != 0 && sent_ns >= link->contested_ns) {
        link->contested_ns = 0;
        incoming_resume_held(link->peer->t);
    }
}

static void link_ping(struct link *link)
{
    link->ping_sent = true;
    link->pinged_ms = env_now_ms(link->peer->t->env);
    peer_conn_send(link->conn, PEER_PING, env_now_ns(link->peer->t->env), 0,
                   NULL, 0);
}

void link_contest(struct link *link)
{
    if (link->state != LINK_UP)
        return;
    link->contested_ns = env_now_ns(link->peer->t->env);
    link_ping(link);
}

static void link_frame(struct peer_conn *conn, void *arg,
                       const struct peer_frame *frame, const uint8_t *body)
{
    struct link *link = arg;
    link->peer->heard_ms = peer_conn_heard_ms(conn);
    bool up = link->state == LINK_UP;
    if (link->logging_in)
        link_logs_in(link, frame, body);
    else if (frame->kind == PEER_HELLO_ACK && !up)
        link_hello_received(link, frame, body);
    else if (frame->kind == PEER_PONG && up)
        link_ponged(link, frame->id);
    else if (frame->kind == PEER_RPC_RESPONSE && up)
        rpc_response_received(link, frame, body);
    else
        link_close(link, "the peer sent an unexpected type of frame");
}

static const struct peer_conn_ops link_ops = {
    .opened = link_opened,
    .frame = link_frame,
    .lost = link_lost,
};

/* Whether the peer's main lane fell back to plaintext, in which case this lane
 * uses plaintext too. */
static bool is_plain_peer(const struct link *link)
{
    const struct link *main = &link->peer->links[LANE_MAIN];
    return link != main && main->state == LINK_UP && !main->tls;
}

static void link_dial(struct link *link)
{
    struct peer *peer = link->peer;
    ASSERT(link->conn == NULL && peer->address[0] != 0);
    struct transport *t = peer->t;
    struct tls_context *context = NULL;
    link->state = LINK_DIALLING;
    link->extended = false;
    link->tls = t->tls != NULL && !link->plain_next && !is_plain_peer(link);
    security_dial(link);
    if (link->tls)
        context = tls_slot_take(t->options.certificate);
    env_timer_start(&link->timer, DIAL_MS);
    link->conn =
        peer_conn_dial(t->env, peer->address, t->tls, context, &link_ops, link);
    tls_context_free(context);
}

void link_dial_later(struct link *link)
{
    struct transport *t = link->peer->t;
    uint64_t delay = link->backoff_ms;
    if (delay == 0) {
        delay = env_random(t->env) % 10;
        link->backoff_ms = BACKOFF_FIRST_MS;
    } else {
        delay += env_random(t->env) % (delay / 2);
        link->backoff_ms *= 2;
        if (link->backoff_ms > BACKOFF_MAX_MS)
            link->backoff_ms = BACKOFF_MAX_MS;
    }
    link->state = LINK_WAITING;
    env_timer_start(&link->timer, delay);
}

/* Each attempt that connects but times out doubles the time for the next one.
 * Otherwise the abandoned handshakes of many shards could keep a slow broker
 * too busy to ever complete one. Attempts that do not connect stay short, so
 * that the end of a network partition is noticed soon. */
static void link_dial_expired(struct link *link)
{
    ASSERT(link->extension_ms <= EXTENSION_MAX_MS);
    if (peer_conn_is_connected(link->conn)) {
        if (!link->extended && link->extension_ms > 0) {
            link->extended = true;
            env_timer_start(&link->timer, link->extension_ms);
            return;
        }
        link->extension_ms =
            MIN(2 * link->extension_ms + DIAL_MS, EXTENSION_MAX_MS);
    }
    link_close(link, "the connection attempt timed out");
}

void link_timer(struct env_timer *timer)
{
    struct link *link = timer->arg;
    if (link->state == LINK_WAITING)
        link_dial(link);
    else if (link->state == LINK_DIALLING)
        link_dial_expired(link);
}

void peer_move(struct peer *peer, const char *address)
{
    log_info("transport", "peer address changed node=%d from=%s to=%s",
             peer->node, peer->address, address);
    peer->absent = false;
    memcpy(peer->spare, peer->address, sizeof peer->spare);
    snprintf(peer->address, sizeof peer->address, "%s", address);
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        if (link->state == LINK_IDLE && i != LANE_MAIN)
            continue; /* this lane is dialled once the main lane is up */
        if (link->conn != NULL) {
            link_count(link);
            peer_conn_close(link->conn, false);
        }
        link->backoff_ms = 0;
        link_reset(link);
    }
}

/* Whether this connection has been silent for too long, even if the peer is
 * alive. The timeout is long, because pongs queue behind the data that we
 * send. */
static bool link_is_dead(struct link *link, uint64_t now, uint64_t heard)
{
    uint64_t sent = peer_conn_bytes_sent(link->conn);
    if (sent != link->sent) {
        link->sent = sent;
        link->sent_ms = now;
    }
    uint64_t from = link->peer->t->awake_ms;
    if (heard > from)
        from = heard;
    if (link->sent_ms > from)
        from = link->sent_ms;
    return now - from > STALE_MS;
}

void link_tick(struct link *link, uint64_t now)
{
    uint64_t heard = peer_conn_heard_ms(link->conn);
    link->up_ms = now;
    if (heard > link->peer->heard_ms)
        link->peer->heard_ms = heard;
    if (!link->ping_sent) {
        link_ping(link);
    } else if (link_is_dead(link, now, heard)) {
        link_close(link,
                   "the peer stopped responding to pings on this connection");
    }
}

void links_reject(struct peer *peer, const char *why)
{
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state == LINK_UP)
            link_rejected(&peer->links[i], why);
}
