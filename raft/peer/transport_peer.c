/* Peers: dialling them, accepting their connections, hellos, and who is up. */
#include "base/limits.h"
#include "raft/limits.h"
#include "raft/peer/transport_impl.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/log/log.h"

#define DIAL_MS 1000     /* connect and hello */
#define STRANGER_MS 3000 /* an accepted connection without hello */
#define STALE_MS 5000    /* a connection on which nothing comes */
#define BACKOFF_FIRST_MS 50
#define BACKOFF_MAX_MS 1000
#define FORGET_MS 10000       /* nobody named it, and it is gone for so long */
#define LOG_AGAIN_MS 10000    /* the same sentence about the same peer */
#define SEED_AGAIN_MS 3600000 /* about a seed that nobody needs */

static void link_dial(struct link *link);
static void link_dial_later(struct link *link);
static void incoming_resume_held(struct transport *t);

/* ---- hello --------------------------------------------------------------- */

static void hello_of_self(const struct transport *t, enum peer_lane lane,
                          struct peer_hello *out)
{
    *out = (struct peer_hello){
        .version = PEER_VERSION,
        .lane = lane,
        .accepted = true,
        .shard = t->options.shard,
        .n_shards = t->options.n_shards,
        .node = t->options.node,
        .cluster = t->cluster,
        .directory = t->options.directory,
        .incarnation = t->incarnation,
        .levels = t->levels,
        .is_controller = t->options.security.is_controller,
    };
    snprintf(out->address, sizeof out->address, "%s", t->address);
}

static void hello_for_peer(const struct peer *peer, enum peer_lane lane,
                           struct peer_hello *out)
{
    hello_of_self(peer->t, lane, out);
    out->seen_incarnation = peer->seen.incarnation;
    out->seen_progress = peer->seen.progress;
}

static void hello_send(struct peer_conn *conn, enum peer_kind kind,
                       const struct peer_hello *hello)
{
    uint8_t body[PEER_HELLO_MAX];
    struct transport_piece piece = {.data = body,
                                    .size = peer_hello_write(hello, body)};
    peer_conn_send(conn, kind, 0, hello->is_controller, &piece, 1);
}

static bool hello_is_self(const struct transport *t,
                          const struct peer_hello *hello)
{
    return hello->node == t->options.node &&
           uuid_equal(&hello->directory, &t->options.directory);
}

static bool clusters_differ(const struct transport *t,
                            const struct peer_hello *hello)
{
    return !uuid_is_zero(&hello->cluster) && !uuid_is_zero(&t->cluster) &&
           !uuid_equal(&hello->cluster, &t->cluster);
}

static void level_refusal(const struct transport *t, node_id node,
                          struct levels theirs, char *why, size_t why_size)
{
    snprintf(why, why_size,
             "the cluster is at feature level %u, but broker %d supports only "
             "levels %u to %u; upgrade that broker",
             t->level, node, theirs.oldest, theirs.newest);
}

/* Whether we talk to who says this; `expected`: who it should be, or -1. */
static enum err hello_judge(const struct transport *t,
                            const struct peer_hello *hello, node_id expected,
                            char *why, size_t why_size)
{
    if (hello->version != PEER_VERSION) {
        snprintf(why, why_size,
                 "broker %d uses version %u of the peer protocol, but broker "
                 "%d uses version %d",
                 hello->node, hello->version, t->options.node, PEER_VERSION);
        return ERR_UNSUPPORTED;
    }
    if (clusters_differ(t, hello)) {
        char theirs[UUID_TEXT_SIZE], ours[UUID_TEXT_SIZE];
        uuid_format(&hello->cluster, theirs);
        uuid_format(&t->cluster, ours);
        snprintf(why, why_size,
                 "broker %d belongs to cluster %s, but broker %d belongs to "
                 "cluster %s",
                 hello->node, theirs, t->options.node, ours);
        return ERR_REFUSED;
    }
    if (!levels_include(hello->levels, t->level)) {
        level_refusal(t, hello->node, hello->levels, why, why_size);
        return ERR_REFUSED;
    }
    if (expected >= 0 && hello->node != expected) {
        snprintf(why, why_size,
                 "broker %d responded at the address of broker %d", hello->node,
                 expected);
        return ERR_REFUSED;
    }
    if (hello_is_self(t, hello) && hello->incarnation == t->incarnation)
        return ERR_OK;
    if (hello_is_self(t, hello)) {
        duplicate_refusal(hello->node, why, why_size);
        return ERR_REFUSED;
    }
    if (hello->node == t->options.node) {
        snprintf(why, why_size,
                 "another broker with node.id %d is running with another data "
                 "directory",
                 hello->node);
        return ERR_REFUSED;
    }
    if (t->ops == NULL || t->ops->admit == NULL)
        return ERR_OK;
    snprintf(why, why_size, "broker %d is not allowed to join the cluster",
             hello->node);
    return t->ops->admit(t->arg, &hello->cluster, hello->node,
                         &hello->directory, why, why_size);
}

/* ---- who is up ----------------------------------------------------------- */

static void event_add(struct peer *peer, bool up)
{
    ASSERT(peer->node >= 0 && peer->up == up);
    struct peer_event *event = mem_zalloc(sizeof *event);
    event->node = peer->node;
    event->up = up;
    DL_APPEND(peer->t->events, event);
    transport_defer(peer->t);
}

void peers_tell(struct transport *t)
{
    while (t->events != NULL) {
        struct peer_event event = *t->events;
        struct peer_event *first = t->events;
        DL_DELETE(t->events, first);
        mem_free(first);
        if (t->ops == NULL)
            continue;
        if (event.up && t->ops->peer_up != NULL)
            t->ops->peer_up(t->arg, event.node);
        if (!event.up && t->ops->peer_down != NULL)
            t->ops->peer_down(t->arg, event.node);
    }
}

static void peer_lose(struct peer *peer, const char *why)
{
    if (!peer->up)
        return;
    peer->up = false;
    log_warn("transport", "peer down node=%d address=%s reason=\"%s\"",
             peer->node, peer->address, why);
    event_add(peer, false);
}

/* The peer's shard q dials our shard q modulo our number of shards. */
static bool incoming_expected(const struct peer *peer)
{
    return peer->t->options.shard < peer->n_shards;
}

static uint64_t silence_of(const struct peer *peer)
{
    uint64_t from =
        peer->heard_ms > peer->t->awake_ms ? peer->heard_ms : peer->t->awake_ms;
    return env_now_ms(peer->t->env) - from;
}

static void peer_check_up(struct peer *peer)
{
    if (peer->up || peer->node < 0 ||
        (incoming_expected(peer) && peer->n_incoming == 0) ||
        silence_of(peer) >= peer->t->options.silence_ms)
        return;
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state != LINK_UP)
            return;
    peer->up = true;
    log_info("transport", "peer up node=%d address=%s%s", peer->node,
             peer->address,
             peer->t->tls == NULL         ? ""
             : peer->links[LANE_MAIN].tls ? " tls=yes"
                                          : " tls=no");
    event_add(peer, true);
}

/* ---- dialling ------------------------------------------------------------ */

/* A seed without a broker, perhaps of one that was removed, is no news for who
 * has found others. */
static uint64_t note_again_ms(const struct peer *peer)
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
        now - peer->logged_ms < note_again_ms(peer))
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

/* The other address that is known comes next. */
static void peer_turn_to_spare(struct peer *peer)
{
    char address[LIMIT_ADDRESS];
    if (peer->spare[0] == 0)
        return;
    memcpy(address, peer->address, sizeof address);
    memcpy(peer->address, peer->spare, sizeof address);
    memcpy(peer->spare, address, sizeof address);
    peer->spare_first = false;
}

/* Without a connection from here on; dialled again later. */
static void link_reset(struct link *link)
{
    link->conn = NULL;
    link->plain_next = false;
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
        peer_turn_to_spare(link->peer);
    link_reset(link);
}

/* TLS did not work out, and is not required: at once again without it. */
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

static void link_close(struct link *link, const char *why)
{
    if (link->state == LINK_DIALLING)
        security_dial_failed(link);
    link_count(link);
    peer_conn_close(link->conn, false);
    link_down(link, why);
}

/* The other side has given a clear no. */
static void link_refused(struct link *link, const char *why)
{
    struct peer *peer = link->peer;
    link_close(link, why);
    peer->absent = true;
    peer_lose(peer, why);
}

/* The address led to another cluster, or to another copy of this one. It is not
 * dialled again if a second address is known. */
static void link_misled(struct link *link, const char *why)
{
    struct peer *peer = link->peer;
    bool has_other = link->lane == LANE_MAIN && peer->spare[0] != 0;
    link_refused(link, why); /* swaps the two addresses */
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

static void link_say_hello(struct link *link)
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
        link_refused(link, why);
    else if (!link->logging_in)
        link_say_hello(link);
}

/* The node advertises another address than the one that was dialled. */
static void link_redirect(struct link *link, const char *why)
{
    bool is_controller = link->peer->is_controller;
    link_close(link, why);
    link->peer->is_controller = is_controller; /* the guess was not tested */
    peer_learn_address(link->peer, link->login.address);
}

static void link_logs_in(struct link *link, const struct peer_frame *frame,
                         const uint8_t *body)
{
    const char *why = security_link_login(link, frame, body);
    if (link->login.redirected)
        link_redirect(link, why);
    else if (why !=
             NULL) /* not absent: it may accept the other class's secret */
        link_close(link, why);
    else if (!link->logging_in)
        link_say_hello(link);
}

/* It lives: no need to wait for the end of a long backoff. */
static void peer_hurry(struct peer *peer)
{
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        if (link->state != LINK_WAITING || link->backoff_ms <= BACKOFF_FIRST_MS)
            continue;
        link->backoff_ms = 0;
        link_dial_later(link);
    }
}

/* Who a seed is has become known. False: the peer is gone, it is another's. */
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
    link->backoff_ms = 0;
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

static void link_answered(struct link *link, const struct peer_frame *frame,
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
    /* a controller may also accept the brokers' protection */
    link->metadata_only =
        frame->code == 1 && peer->t->options.security.has_controllers;
    peer->foreign = clusters_differ(peer->t, &hello);
    if (!hello.accepted)
        snprintf(why, sizeof why, "rejected by the peer: %s", hello.why);
    bool accepted = hello.accepted && hello_judge(peer->t, &hello, peer->node,
                                                  why, sizeof why) == ERR_OK;
    bool duplicate =
        !accepted && is_duplicate_refusal(hello.accepted ? why : hello.why);
    if (duplicate)
        memcpy(peer->t->duplicate_witness, peer->address, LIMIT_ADDRESS);
    if (peer->probe) {
        peer_free(peer);
    } else if (accepted) {
        link_accepted(link, &hello);
    } else if (duplicate || (peer->foreign && peer->spare[0] != 0)) {
        link_misled(link, why);
    } else {
        link_refused(link, why);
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
    link->alive_ns = sent_ns;
    if (link->contested_ns != 0 && sent_ns >= link->contested_ns) {
        link->contested_ns = 0;
        incoming_resume_held(link->peer->t);
    }
}

static void link_ping(struct link *link)
{
    link->ping_sent = true;
    peer_conn_send(link->conn, PEER_PING, env_now_ns(link->peer->t->env), 0,
                   NULL, 0);
}

/* Another process claims to be this peer. It gives up after DIAL_MS, which may
 * be before the next regular ping. */
static void link_contest(struct link *link)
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
        link_answered(link, frame, body);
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

/* What the main lane has found out holds for the other. */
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
    link->tls = t->tls != NULL && !link->plain_next && !is_plain_peer(link);
    security_dial(link);
    if (link->tls)
        context = tls_slot_take(t->options.certificate);
    env_timer_start(&link->timer, DIAL_MS);
    link->conn =
        peer_conn_dial(t->env, peer->address, t->tls, context, &link_ops, link);
    tls_context_free(context);
}

static void link_dial_later(struct link *link)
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

static void link_timer(struct env_timer *timer)
{
    struct link *link = timer->arg;
    if (link->state == LINK_WAITING)
        link_dial(link);
    else if (link->state == LINK_DIALLING)
        link_close(link, "the connection attempt timed out");
}

/* ---- peers --------------------------------------------------------------- */

struct peer *peer_find(const struct transport *t, node_id node)
{
    struct peer *peer;
    HASH_FIND(hh, t->known, &node, sizeof node, peer);
    return peer;
}

struct seed *seed_find(const struct transport *t, const char *address)
{
    struct seed *seed;
    DL_FOREACH(t->seeds, seed)
    if (strcmp(seed->address, address) == 0)
        return seed;
    return NULL;
}

struct peer *peer_new(struct transport *t, node_id node, const char *address)
{
    ASSERT(node != t->options.node);
    ASSERT(node < 0 || peer_find(t, node) == NULL);
    struct peer *peer = mem_zalloc(sizeof *peer);
    peer->t = t;
    peer->node = node;
    peer->stats.node = node;
    snprintf(peer->address, sizeof peer->address, "%s", address);
    peer->heard_ms = peer->incoming_ms = env_now_ms(t->env);
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        link->peer = peer;
        link->lane = (enum peer_lane)i;
        env_timer_init(t->env, &link->timer, link_timer, link);
    }
    DL_APPEND(t->peers, peer);
    t->n_peers++;
    if (node >= 0)
        HASH_ADD(hh, t->known, node, sizeof peer->node, peer);
    if (address[0] != 0)                          /* else when it is known */
        link_dial_later(&peer->links[LANE_MAIN]); /* bulk follows */
    return peer;
}

/* Dials there from now on. */
static void peer_move(struct peer *peer, const char *address)
{
    log_info("transport", "peer address changed node=%d from=%s to=%s",
             peer->node, peer->address, address);
    peer->absent = false;
    memcpy(peer->spare, peer->address, sizeof peer->spare);
    snprintf(peer->address, sizeof peer->address, "%s", address);
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        if (link->state == LINK_IDLE && i != LANE_MAIN)
            continue; /* dialled once the main one is up */
        if (link->conn != NULL) {
            link_count(link);
            peer_conn_close(link->conn, false);
        }
        link->backoff_ms = 0;
        link_reset(link);
    }
}

void peer_learn_address(struct peer *peer, const char *address)
{
    if (address[0] == 0 || strcmp(peer->address, address) == 0 ||
        strcmp(peer->spare, address) == 0)
        return;
    if (peer->links[LANE_MAIN].state != LINK_UP) {
        peer_move(peer, address);
        return;
    }
    snprintf(peer->spare, sizeof peer->spare, "%s", address);
    peer->spare_first = true;
}

/* On its way to another shard. */
struct address_news {
    struct env_post post;
    struct transport *to;
    node_id node;
    char address[LIMIT_ADDRESS];
};

static void address_arrived(struct env_post *post)
{
    struct address_news *news = post->arg;
    struct peer *peer =
        news->to->freed ? NULL : peer_find(news->to, news->node);
    if (peer != NULL)
        peer_learn_address(peer, news->address);
    mem_free(news);
}

void peer_tell_address(struct peer *peer, const char *address)
{
    struct transport *t = peer->t;
    bool known = strcmp(peer->address, address) == 0 ||
                 strcmp(peer->spare, address) == 0;
    peer_learn_address(peer, address);
    for (unsigned i = 0; i < t->n_shards && !known; i++) {
        if (t->shards[i] == t)
            continue;
        struct address_news *news = mem_zalloc(sizeof *news);
        news->post = (struct env_post){.cb = address_arrived, .arg = news};
        news->to = t->shards[i];
        news->node = peer->node;
        snprintf(news->address, sizeof news->address, "%s", address);
        env_post(news->to->env, &news->post);
    }
}

static void incoming_free(struct incoming *in)
{
    struct transport *t = in->t;
    if (in->peer != NULL) {
        in->peer->stats.bytes_sent += peer_conn_bytes_sent(in->conn);
        in->peer->stats.bytes_received += peer_conn_bytes_received(in->conn);
        if (in->lane == LANE_MAIN)
            in->peer->n_incoming--;
    }
    HASH_DEL(t->incoming, in);
    mem_free(in->held);
    mem_free(in);
}

static void incoming_close(struct incoming *in, bool flush)
{
    struct peer_conn *conn = in->conn;
    incoming_free(in);
    peer_conn_close(conn, flush);
}

void peer_free(struct peer *peer)
{
    struct transport *t = peer->t;
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        env_timer_stop(&link->timer);
        if (link->conn != NULL)
            peer_conn_close(link->conn, false);
        rpc_link_lost(link);
    }
    struct incoming *in, *next;
    HASH_ITER(hh, t->incoming, in, next)
    if (in->peer == peer)
        incoming_close(in, false);
    struct seed *seed;
    DL_FOREACH(t->seeds, seed)
    if (seed->peer == peer)
        seed->peer = NULL;
    if (peer->node >= 0)
        HASH_DEL(t->known, peer);
    DL_DELETE(t->peers, peer);
    t->n_peers--;
    mem_free(peer);
}

void peers_free(struct transport *t)
{
    while (t->peers != NULL)
        peer_free(t->peers);
    while (t->incoming != NULL)
        incoming_close(t->incoming, false);
    while (t->seeds != NULL) {
        struct seed *seed = t->seeds;
        DL_DELETE(t->seeds, seed);
        mem_free(seed);
    }
    while (t->events != NULL) {
        struct peer_event *event = t->events;
        DL_DELETE(t->events, event);
        mem_free(event);
    }
}

/* ---- accepted connections ------------------------------------------------ */

static const struct peer_conn_ops incoming_ops;

static struct incoming *incoming_new(struct transport *t,
                                     struct env_stream *stream)
{
    struct incoming *in = mem_zalloc(sizeof *in);
    in->t = t;
    in->serial = ++t->next_serial;
    in->since_ms = env_now_ms(t->env);
    char host[LIMIT_ADDRESS];
    transport_host_of(env_stream_peer(stream), host);
    snprintf(in->host, sizeof in->host, "%.47s", host);
    in->conn = peer_conn_accept(t->env, stream, &incoming_ops, in);
    HASH_ADD(hh, t->incoming, serial, sizeof in->serial, in);
    return in;
}

static void incoming_shaken(struct transport *t, struct env_stream *stream)
{
    incoming_new(t, stream);
}

/* Does its address have too many already that say nothing of themselves? */
static bool is_one_too_many(const struct transport *t,
                            const struct env_stream *stream)
{
    struct incoming *in, *next;
    char host[LIMIT_ADDRESS];
    uint32_t n = 0;
    if (HASH_COUNT(t->incoming) < t->options.strangers_max)
        return false;
    transport_host_of(env_stream_peer(stream), host);
    HASH_ITER(hh, t->incoming, in, next)
    {
        n += in->peer == NULL &&
             strncmp(in->host, host, sizeof in->host - 1) == 0;
    }
    return n >= t->options.strangers_max;
}

void incoming_accept(void *arg, struct env_stream *stream)
{
    struct transport *t = arg;
    if (HASH_COUNT(t->incoming) >= LIMIT_PEER_INCOMING ||
        is_one_too_many(t, stream))
        env_stream_close(stream);
    else if (t->tls != NULL)
        tls_accept(t, stream, incoming_shaken);
    else
        incoming_new(t, stream);
}

/* Nothing came for some pings: a newer connection takes its place. (One that is
 * in use may be there for a moment beside that of a seed, before the peer finds
 * that they lead to the same broker, and closes one of them.) */
static bool is_quiet(const struct incoming *in)
{
    return env_now_ms(in->t->env) - peer_conn_heard_ms(in->conn) >
           2 * (uint64_t)in->t->options.ping_ms;
}

/* A running broker answers us, and this is another with its node id. */
static bool is_twin(const struct peer *peer, const struct peer_hello *hello)
{
    return peer->links[LANE_MAIN].state == LINK_UP &&
           !uuid_equal(&peer->directory, &hello->directory);
}

/* It was started again, perhaps on another machine: nobody answers any more on
 * connections from before, and nobody may be there to say so. */
static void peer_check_restarted(struct peer *peer,
                                 const struct peer_hello *hello)
{
    if (hello->shard != peer->t->options.shard % hello->n_shards)
        return; /* another shard of it answers us */
    for (int i = 0; i < LANE_COUNT; i++) {
        struct link *link = &peer->links[i];
        if (link->state != LINK_UP || link->incarnation == hello->incarnation)
            continue;
        link_close(link, "the peer restarted");
        peer_lose(peer, "the peer restarted");
    }
}

/* The hello was accepted: this is the peer's, on its final shard. */
static void incoming_adopt(struct incoming *in, const struct peer_hello *hello)
{
    ASSERT(in->peer == NULL);
    struct transport *t = in->t;
    struct incoming *old, *next;
    struct peer *peer = peer_find(t, hello->node);
    progress_check_hello(t, hello, hello->metadata_only);
    if (peer == NULL) {
        peer = peer_new(t, hello->node, hello->address);
    } else if (!is_twin(peer, hello)) {
        peer_check_restarted(peer, hello);
        peer_tell_address(peer, hello->address);
    }
    HASH_ITER(hh, t->incoming, old, next)
    {
        if (old->peer == peer && old->lane == hello->lane &&
            old->shard == hello->shard && is_quiet(old))
            incoming_close(old, false);
    }
    in->peer = peer;
    in->metadata_only = hello->metadata_only;
    peer->is_controller = hello->is_controller;
    in->lane = hello->lane;
    in->shard = hello->shard;
    in->incarnation = hello->incarnation;
    if (in->lane == LANE_MAIN)
        peer->n_incoming++;
    peer->n_shards = hello->n_shards;
    peer->levels = hello->levels;
    peer->heard_ms = peer->incoming_ms = env_now_ms(t->env);
    peer_conn_admit(in->conn);
    struct peer_hello answer;
    hello_for_peer(peer, hello->lane, &answer);
    hello_send(in->conn, PEER_HELLO_ACK, &answer);
    peer_hurry(peer);
    peer_check_up(peer);
}

static void incoming_claim(struct incoming *in, const struct peer_hello *hello,
                           uint64_t arrived_ns);

/* A connection on its way to the shard that it is for. */
struct handing_on {
    struct transport *to;
    struct peer_hello hello;
};

static void incoming_handed_on(void *arg, struct env_stream *stream)
{
    struct handing_on *h = arg;
    if (stream != NULL && h->to->freed)
        env_stream_close(stream);
    else if (stream != NULL) /* else it was lost: the peer dials again */
        incoming_claim(incoming_new(h->to, stream), &h->hello,
                       env_now_ns(h->to->env));
    mem_free(h);
}

static void incoming_hand_on(struct incoming *in, struct transport *to,
                             const struct peer_hello *hello)
{
    struct handing_on *h = mem_alloc(sizeof *h);
    h->to = to;
    h->hello = *hello;
    struct peer_conn *conn = in->conn;
    incoming_free(in);
    struct env_stream *stream = peer_conn_detach(conn);
    if (to->tls != NULL)
        env_tls_move(stream, to->tls, incoming_handed_on, h);
    else
        env_stream_move(stream, to->env, incoming_handed_on, h);
}

static void incoming_refuse(struct incoming *in, enum peer_lane lane,
                            const char *why)
{
    struct peer_hello answer;
    hello_of_self(in->t, lane, &answer);
    answer.accepted = false;
    snprintf(answer.why, sizeof answer.why, "%s", why);
    hello_send(in->conn, PEER_HELLO_ACK, &answer);
    incoming_close(in, true);
}

/* Who does not show that it is a broker hears why, and nothing of this one. */
static void incoming_distrust(struct incoming *in,
                              const struct peer_hello *hello, const char *why)
{
    struct peer_hello answer = {
        .version = PEER_VERSION,
        .lane = hello->lane,
        .n_shards = 1,
        .node = in->t->options.node,
        .levels = in->t->levels,
    };
    snprintf(answer.why, sizeof answer.why, "%s", why);
    tls_complain_of(in->t, peer_conn_stream(in->conn), why);
    hello_send(in->conn, PEER_HELLO_ACK, &answer);
    incoming_close(in, true);
}

/* Adopts the connection or hands it to its shard, unless another process is
 * connected as that broker. Shard 0 and the final shard both decide. */
static void incoming_claim(struct incoming *in, const struct peer_hello *hello,
                           uint64_t arrived_ns)
{
    struct transport *t = in->t;
    struct transport *to =
        t->n_shards > 1 ? t->shards[hello->shard % t->n_shards] : t;
    char why[PEER_WHY_SIZE];
    if (hello->metadata_only && security_is_connected_broker(t, hello->node)) {
        /* Not a refusal: that broker may just have restarted as a controller.
         */
        tls_complain_of(t, peer_conn_stream(in->conn),
                        "a controller has the node.id of a connected broker");
        incoming_close(in, false);
        return;
    }
    switch (claim_judge(t, hello, arrived_ns)) {
        case CLAIM_CONTESTED:
            in->held = mem_alloc(sizeof *in->held);
            *in->held = *hello;
            in->held_ns = arrived_ns;
            link_contest(&peer_find(t, hello->node)->links[LANE_MAIN]);
            return;
        case CLAIM_DUPLICATE:
            duplicate_refusal(hello->node, why, sizeof why);
            log_warn("transport",
                     "rejected a second process with the identity of a "
                     "connected broker node=%d address=%s connected=%s",
                     hello->node, hello->address,
                     peer_find(t, hello->node)->address);
            incoming_refuse(in, hello->lane, why);
            return;
        case CLAIM_FREE:
            if (to == t)
                incoming_adopt(in, hello);
            else if (peer_conn_is_between_frames(in->conn))
                incoming_hand_on(in, to, hello);
            else /* it did not wait for the answer */
                incoming_close(in, false);
    }
}

static struct incoming *first_decided(const struct transport *t)
{
    for (struct incoming *in = t->incoming; in != NULL; in = in->hh.next)
        if (in->held != NULL &&
            claim_judge(t, in->held, in->held_ns) != CLAIM_CONTESTED)
            return in;
    return NULL;
}

/* Adopting a connection can close others, so each search starts again. */
static void incoming_resume_held(struct transport *t)
{
    struct incoming *in;
    while ((in = first_decided(t)) != NULL) {
        struct peer_hello hello = *in->held;
        mem_free(in->held);
        in->held = NULL;
        incoming_claim(in, &hello, in->held_ns);
    }
}

static void incoming_hello(struct incoming *in, const struct peer_frame *frame,
                           const uint8_t *body)
{
    struct transport *t = in->t;
    struct peer_hello hello;
    char why[PEER_WHY_SIZE];
    /* a dialer reads the login's responses before it sends its hello */
    if (peer_hello_read(body, frame->size, &hello) != ERR_OK ||
        peer_conn_queued(in->conn) > 0) {
        incoming_close(in, false);
        return;
    }
    hello.is_controller = frame->code == 1;
    if (!security_judge(in, &hello, why, sizeof why)) {
        incoming_distrust(in, &hello, why);
        return;
    }
    if (hello_judge(t, &hello, -1, why, sizeof why) != ERR_OK) {
        log_info("transport",
                 "rejected a peer connection node=%d reason=\"%s\"", hello.node,
                 why);
        incoming_refuse(in, hello.lane, why);
        return;
    }
    if (hello_is_self(t, &hello)) { /* a seed that is ourselves */
        struct peer_hello answer;
        hello_of_self(t, hello.lane, &answer);
        hello_send(in->conn, PEER_HELLO_ACK, &answer);
        incoming_close(in, true); /* that is all it is for */
        return;
    }
    if (peer_find(t, hello.node) == NULL && t->n_peers >= LIMIT_PEERS) {
        incoming_refuse(in, hello.lane,
                        "the limit on the number of peers is reached");
        return;
    }
    incoming_claim(in, &hello, env_now_ns(t->env));
}

static void incoming_ping(struct incoming *in, uint64_t id)
{
    struct peer *peer = in->peer;
    peer_conn_send(in->conn, PEER_PONG, id, 0, NULL, 0);
    peer_check_up(peer);
}

static void incoming_frame(struct peer_conn *conn, void *arg,
                           const struct peer_frame *frame, const uint8_t *body)
{
    struct incoming *in = arg;
    if (in->peer == NULL) {
        if (frame->kind == PEER_HELLO && in->held == NULL)
            incoming_hello(in, frame, body);
        else if (frame->kind != PEER_LOGIN || in->held != NULL)
            incoming_close(in, false);
        else if (!security_incoming_login(in, frame, body))
            incoming_close(in, true);
        return;
    }
    ASSERT(in->conn == conn);
    in->peer->heard_ms = peer_conn_heard_ms(conn);
    if (frame->kind == PEER_PING) {
        incoming_ping(in, frame->id);
    } else if (frame->kind == PEER_RAFT) {
        if (in->metadata_only &&
            security_drops_raft(in->peer, body, frame->size))
            return;
        in->peer->stats.raft_received++;
        progress_note(in, frame->id);
        raft_received(in->t, in->peer->node, body, frame->size);
    } else if (frame->kind == PEER_RPC_REQUEST) {
        rpc_request_received(in, frame, body);
    } else {
        log_warn("transport",
                 "closing a peer connection that sent an unexpected type of "
                 "frame node=%d kind=%d",
                 in->peer->node, (int)frame->kind);
        incoming_close(in, false);
    }
}

static void incoming_lost(struct peer_conn *conn, void *arg, bool refused,
                          const char *why)
{
    struct incoming *in = arg;
    (void)conn;
    (void)refused;
    if (in->peer == NULL)
        log_info("transport",
                 "an incoming peer connection closed before its handshake "
                 "reason=\"%s\"",
                 why);
    else
        log_debug("transport",
                  "incoming peer connection closed node=%d reason=\"%s\"",
                  in->peer->node, why);
    if (in->peer != NULL)
        progress_tell(in->peer);
    incoming_free(in);
}

static const struct peer_conn_ops incoming_ops = {
    .frame = incoming_frame,
    .lost = incoming_lost,
};

/* ---- the tick ------------------------------------------------------------ */

static void incoming_tick(struct transport *t, uint64_t now)
{
    struct incoming *in, *next;
    HASH_ITER(hh, t->incoming, in, next)
    {
        uint64_t heard = peer_conn_heard_ms(in->conn);
        if (in->peer != NULL && heard > in->peer->heard_ms)
            in->peer->heard_ms = heard;
        uint64_t from = heard > t->awake_ms ? heard : t->awake_ms;
        if (in->peer == NULL ? now - in->since_ms > STRANGER_MS
                             : now - from > STALE_MS ||
                                   !levels_include(in->peer->levels, t->level))
            incoming_close(in, false);
    }
}

/* Nothing came back on this connection for long, though the peer may live:
 * pongs queue behind what we send, so this is no matter of milliseconds. */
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

static void link_tick(struct link *link, uint64_t now)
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

/* The cluster rose while it was connected. */
static void links_refuse(struct peer *peer, const char *why)
{
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state == LINK_UP)
            link_refused(&peer->links[i], why);
}

static void peer_judge(struct peer *peer)
{
    struct transport *t = peer->t;
    struct incoming *in, *next;
    char why[PEER_WHY_SIZE] = "the peer is no longer allowed in the cluster";
    if (peer->node < 0 || peer->links[LANE_MAIN].state != LINK_UP ||
        t->ops->admit(t->arg, &t->cluster, peer->node, &peer->directory, why,
                      sizeof why) == ERR_OK)
        return;
    links_refuse(peer, why);
    HASH_ITER(hh, t->incoming, in, next)
    if (in->peer == peer)
        incoming_close(in, false);
}

void transport_judge_anew(struct transport *transport)
{
    struct peer *peer;
    if (transport->ops == NULL || transport->ops->admit == NULL)
        return;
    DL_FOREACH(transport->peers, peer)
    peer_judge(peer);
}

static void peer_tick(struct peer *peer, uint64_t now)
{
    struct transport *t = peer->t;
    uint64_t limit = t->options.silence_ms;
    char why[PEER_WHY_SIZE];
    if (!levels_include(peer->levels, t->level)) {
        level_refusal(t, peer->node, peer->levels, why, sizeof why);
        links_refuse(peer, why);
    }
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].state == LINK_UP)
            link_tick(&peer->links[i], now);
    if (peer->n_incoming > 0)
        peer->incoming_ms = now;
    if (silence_of(peer) >= limit) {
        snprintf(why, sizeof why, "no response for %llu ms",
                 (unsigned long long)silence_of(peer));
        peer_lose(peer, why);
        for (int i = 0; i < LANE_COUNT; i++)
            if (peer->links[i].state == LINK_UP)
                link_close(&peer->links[i], why);
    }
    if (!peer->up) {
        peer_check_up(peer);
        return;
    }
    if (incoming_expected(peer) && now - peer->incoming_ms >= limit)
        peer_lose(peer, "the peer does not connect back to this broker");
    for (int i = 0; i < LANE_COUNT; i++)
        if (now - peer->links[i].up_ms >= 2 * limit)
            peer_lose(peer, "this broker cannot connect to the peer");
}

static bool is_seed(const struct peer *peer)
{
    const struct seed *seed;
    DL_FOREACH(peer->t->seeds, seed)
    if (seed->peer == peer || (seed->node >= 0 && seed->node == peer->node))
        return true;
    return false;
}

/* It came by itself, or is a member no more, and it is gone: dialled for ever
 * it would cost connections, and a place among the peers. */
static bool is_to_be_forgotten(const struct peer *peer, uint64_t now)
{
    if (peer->up || peer->told || (!peer->unwanted && is_seed(peer)))
        return false;
    uint64_t there = peer->incoming_ms;
    for (int i = 0; i < LANE_COUNT; i++)
        if (peer->links[i].up_ms > there)
            there = peer->links[i].up_ms;
    if (there < peer->t->awake_ms)
        there = peer->t->awake_ms;
    return now - there >= FORGET_MS;
}

void peers_tick(struct transport *t)
{
    uint64_t now = env_now_ms(t->env);
    if (now - t->ticked_ms > 2 * (uint64_t)t->options.ping_ms)
        t->awake_ms = now;
    t->ticked_ms = now;
    incoming_tick(t, now);
    struct peer *peer, *next;
    DL_FOREACH_SAFE(t->peers, peer, next)
    {
        peer_tick(peer, now);
        progress_tell(peer);
        if (is_to_be_forgotten(peer, now))
            peer_free(peer);
    }
    incoming_resume_held(t);
}
