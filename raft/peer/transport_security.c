/* Applies struct peer_security: which connections are accepted, and what
 * connections to dedicated controllers may carry. */
#include <stdio.h>
#include <string.h>

#include "raft/peer/transport_impl.h"

static void send_step(struct peer_conn *conn,
                      const struct peer_login_step *step)
{
    struct transport_piece piece = {.data = step->message, .size = step->size};
    peer_conn_send(conn, PEER_LOGIN, 0, 0, &piece, 1);
}

static bool subject_is_broker(const struct transport *t,
                              const struct env_stream *stream, char *why,
                              size_t why_size)
{
    const struct peer_security *security = &t->options.security;
    char *subject = NULL;
    if (security->is_broker == NULL) {
        return true;
    }
    struct tls_context *own = tls_slot_take(t->options.certificate);
    bool is = env_tls_subject(stream, &subject) && subject != NULL &&
              (strcmp(subject, tls_context_subject(own)) == 0 ||
               security->is_broker(security->arg, subject));
    if (!is) {
        snprintf(why, why_size,
                 "the certificate %.120s does not identify a broker: if it "
                 "belongs to one, add its principal to super.users",
                 subject == NULL ? "without a subject" : subject);
    }
    tls_context_free(own);
    mem_free(subject);
    return is;
}

/* ---- dialled connections ------------------------------------------------- */
static const struct peer_secret *secret_of(const struct link *link)
{
    return &link->peer->t->options.security
                .secrets[link->metadata_only ? PEER_CONTROLLERS : PEER_BROKERS];
}

void security_dial(struct link *link)
{
    const struct peer_security *security = &link->peer->t->options.security;
    link->metadata_only =
        security->has_controllers && link->peer->is_controller;
    link->tls =
        link->tls && (!link->metadata_only || security->controllers_tls);
    link->login = (struct peer_login){0};
    snprintf(link->login.address, sizeof link->login.address, "%s",
             link->peer->address);
    link->logging_in = secret_of(link)->set;
}

void security_dial_failed(struct link *link)
{
    struct transport *t = link->peer->t;
    if (t->options.security.has_controllers) {
        /* Guess again whether the peer is a controller. If the peer has two
         * addresses, they are tried alternately, so guess at random: an
         * alternating guess would miss some combinations. */
        link->peer->is_controller = link->peer->spare[0] == 0
                                        ? !link->metadata_only
                                        : env_random(t->env) % 2 == 0;
    }
}

bool security_link_opened(struct link *link, char *why, size_t why_size)
{
    if (link->tls &&
        !subject_is_broker(link->peer->t, peer_conn_stream(link->conn), why,
                           why_size)) {
        return false;
    }
    if (link->logging_in) {
        struct peer_login_step step = peer_login_begin(&link->login);
        send_step(link->conn, &step);
    }
    return true;
}

const char *security_link_login(struct link *link,
                                const struct peer_frame *frame,
                                const uint8_t *body)
{
    if (frame->kind != PEER_LOGIN) {
        return "the peer did not authenticate";
    }
    struct peer_login_step step =
        peer_login_dialer(&link->login, secret_of(link), body, frame->size);
    if (step.result == LOGIN_CONTINUES) {
        send_step(link->conn, &step);
    }
    link->logging_in = step.result != LOGIN_DONE;
    return step.why;
}

/* ---- accepted connections ------------------------------------------------ */
bool security_incoming_login(struct incoming *in,
                             const struct peer_frame *frame,
                             const uint8_t *body)
{
    struct transport *t = in->t;
    snprintf(in->login.address, sizeof in->login.address, "%s", t->address);
    struct peer_login_step step =
        peer_login_acceptor(&in->login, &t->keys, body, frame->size);
    send_step(in->conn, &step);
    /* A controller logs no failed login, because a broker may try the brokers'
     * secret on it first. */
    if (step.result == LOGIN_FAILED && !t->options.security.is_controller) {
        tls_complain_of(t, peer_conn_stream(in->conn), step.why);
    }
    return step.result != LOGIN_FAILED;
}

static bool has_protection(const struct incoming *in, enum peer_class class,
                           const struct peer_hello *hello, char *why,
                           size_t why_size)
{
    struct transport *t = in->t;
    const struct peer_security *security = &t->options.security;
    const struct env_stream *stream = peer_conn_stream(in->conn);
    if (t->tls != NULL &&
        (class == PEER_BROKERS || security->controllers_tls) &&
        (!tls_judge(t, stream, hello, why, why_size) ||
         !subject_is_broker(t, stream, why, why_size))) {
        return false;
    }
    if (security->secrets[class].set && !in->login.proved[class]) {
        snprintf(why, why_size,
                 "broker %d requires SASL between brokers, and broker %d did "
                 "not authenticate "
                 "with the same username and password",
                 t->options.node, hello->node);
        return false;
    }
    return true;
}

bool security_judge(const struct incoming *in, struct peer_hello *hello,
                    char *why, size_t why_size)
{
    hello->metadata_only =
        hello->is_controller && in->t->options.security.has_controllers;
    return has_protection(
        in, hello->metadata_only ? PEER_CONTROLLERS : PEER_BROKERS, hello, why,
        why_size);
}

bool security_is_anonymous(const struct transport *t, bool metadata_only)
{
    const struct peer_security *security = &t->options.security;
    return metadata_only && !security->controllers_tls &&
           !security->secrets[PEER_CONTROLLERS].set;
}

bool security_is_connected_broker(const struct transport *t, node_id node)
{
    const struct peer *peer = peer_find(t, node);
    if (peer == NULL) {
        return false;
    }
    for (int i = 0; i < LANE_COUNT; i++) {
        if (peer->links[i].state == LINK_UP && !peer->links[i].metadata_only) {
            return true;
        }
    }
    for (const struct incoming *in = t->incoming; in != NULL;
         in = in->hh.next) {
        if (in->peer == peer && !in->metadata_only) {
            return true;
        }
    }
    return false;
}

/* ---- what a controller's connection carries ------------------------------ */
static bool names_metadata(const uint8_t *body, size_t size)
{
    uint8_t id[PEER_GROUP_ID_SIZE];
    peer_group_id_write(&GROUP_METADATA, id);
    return size >= sizeof id && memcmp(body, id, sizeof id) == 0;
}

bool security_drops_raft(struct peer *peer, const uint8_t *body, size_t size)
{
    if (names_metadata(body, size)) {
        return false;
    }
    tls_complain(
        peer->t, "replicas on a dedicated controller are offline",
        peer->address,
        "its connections lack the inter-broker listener's protection. "
        "Start it as a broker, and drain it before it becomes a controller");
    return true;
}

bool security_is_metadata(unsigned code, const uint8_t *body, size_t size)
{
    switch ((enum rpc_kind)code) {
        case RPC_FORMATION:
        case RPC_METADATA_PROPOSE:
        case RPC_BROKER_HEARTBEAT:
        case RPC_PEER_STATUS:
        case RPC_BROKER_LEVELS:
        case RPC_JOIN:
        case RPC_HISTORY:
        case RPC_CLOCK:
        case RPC_DISKS:
        case RPC_TOPIC_USES:
            return true;
        case RPC_CATCHUP:
            return names_metadata(body, size);
        case RPC_CLIENT_REQUEST:
        case RPC_COORDINATOR:
        case RPC_END_OFFSETS:
        case RPC_SHARE:
        case RPC_KIND_COUNT:
            break;
    }
    return false;
}
