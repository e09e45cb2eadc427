/* Certificate checks between brokers.
 *
 * The connecting side requires a certificate for the host that it connects to
 * (base/tls/env_tls.h). The accepting side checks the broker named in the
 * hello. That broker must present a server certificate for the host at which we
 * are connected to it. Without such a connection, any of its reported hosts
 * will do. So a client's certificate cannot pass as a broker's, and no broker
 * can replace a running one. A rejected broker is sent the reason, even over
 * plaintext, because operators look in its log. */
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/peer/transport_impl.h"

#define COMPLAIN_AGAIN_MS 10000
static const char refused[] = "rejected a peer connection";

void tls_begin(struct transport *t)
{
    ASSERT((t->options.tls == TRANSPORT_PLAIN) ==
           (t->options.certificate == NULL));
    if (t->options.tls != TRANSPORT_PLAIN)
        t->tls = env_tls_new(t->env);
}

static void streams_closed(void *arg)
{
    env_tls_free(arg);
}

void tls_end(struct transport *t)
{
    if (t->tls != NULL)
        env_tls_close(t->tls, streams_closed, t->tls);
}

/* ---- warnings ------------------------------------------------------------ */

void tls_complain(struct transport *t, const char *what, const char *who,
                  const char *why)
{
    uint64_t now = env_now_ms(t->env);
    uint32_t crc = crc32c(crc32c(0, who, strlen(who)), why, strlen(why));
    struct complaint *place = NULL;
    for (int i = 0; i < TRANSPORT_COMPLAINTS; i++) {
        struct complaint *c = &t->complaints[i];
        bool fresh = c->ms != 0 && now - c->ms < COMPLAIN_AGAIN_MS;
        if (fresh && c->crc == crc)
            return;
        if (!fresh)
            place = c;
    }
    if (place == NULL)
        return; /* rate limit reached */
    *place = (struct complaint){crc, now == 0 ? 1 : now};
    log_warn("transport", "%s address=%s reason=\"%s\"", what, who, why);
}

void transport_host_of(const char *address, char host[LIMIT_ADDRESS])
{
    const char *end = strrchr(address, ':');
    size_t n = end == NULL ? strlen(address) : (size_t)(end - address);
    bool brackets = n >= 2 && address[0] == '[' && address[n - 1] == ']';
    snprintf(host, LIMIT_ADDRESS, "%.*s", (int)(brackets ? n - 2 : n),
             address + brackets);
}

void tls_complain_of(struct transport *t, const struct env_stream *stream,
                     const char *why)
{
    char host[LIMIT_ADDRESS];
    transport_host_of(env_stream_peer(stream), host);
    tls_complain(t, refused, host, why);
}

/* ---- accepted connections ------------------------------------------------ */

struct accepting {
    struct accepting *prev, *next;
    struct transport *t;
    void (*shaken)(struct transport *t, struct env_stream *stream);
    char host[LIMIT_ADDRESS];
};

static void accepted(void *arg, struct env_stream *stream, const char *why)
{
    struct accepting *a = arg;
    if (stream != NULL)
        a->shaken(a->t, stream);
    else if (why[0] != '\0')
        tls_complain(a->t, refused, a->host, why);
    DL_DELETE(a->t->accepting, a);
    mem_free(a);
}

static int count_handshakes_from(const struct transport *t, const char *host)
{
    const struct accepting *a;
    int n = 0;
    DL_FOREACH(t->accepting, a)
    {
        n += strcmp(a->host, host) == 0;
    }
    return n;
}

void tls_accept(struct transport *t, struct env_stream *stream,
                void (*shaken)(struct transport *t, struct env_stream *stream))
{
    char host[LIMIT_ADDRESS];
    transport_host_of(env_stream_peer(stream), host);
    uint32_t n = (uint32_t)count_handshakes_from(t, host);
    if (env_tls_handshake_count(t->tls) >= LIMIT_PEER_HANDSHAKES ||
        n >= LIMIT_PEER_HANDSHAKES / 2 || n >= t->options.strangers_max) {
        env_stream_close(stream);
        return;
    }
    struct accepting *a = mem_zalloc(sizeof *a);
    a->t = t;
    a->shaken = shaken;
    memcpy(a->host, host, sizeof a->host);
    DL_APPEND(t->accepting, a);
    struct tls_context *context = tls_slot_take(t->options.certificate);
    env_tls_accept_any(t->tls, stream, context, accepted, a);
    tls_context_free(context);
}

/* ---- identity checks ----------------------------------------------------- */

static bool is_at(const struct env_stream *stream, const char *address)
{
    char host[LIMIT_ADDRESS];
    transport_host_of(address, host);
    return host[0] != '\0' && env_tls_is_host(stream, host);
}

static bool is_trusted(const struct transport *t,
                       const struct env_stream *stream,
                       const struct peer_hello *hello, char *why,
                       size_t why_size)
{
    const struct peer *peer = peer_find(t, hello->node);
    const struct link *main = peer == NULL ? NULL : &peer->links[LANE_MAIN];
    bool answers = main != NULL && main->state == LINK_UP && main->tls;
    const char *where = answers ? peer->address : hello->address;
    if (is_at(stream, where) ||
        (!answers && peer != NULL &&
         (is_at(stream, peer->address) || is_at(stream, peer->spare))))
        return true;
    snprintf(why, why_size,
             "broker %d is at %.100s, but has no server certificate for that "
             "host: add the host to the certificate's subjectAltName",
             hello->node, where);
    return false;
}

bool tls_judge(struct transport *t, const struct env_stream *stream,
               const struct peer_hello *hello, char *why, size_t why_size)
{
    bool required = t->options.tls == TRANSPORT_TLS_REQUIRED;
    if (env_tls_is_plain(stream)) {
        snprintf(why, why_size,
                 "broker %d requires TLS (peer.tls=required), but broker %d "
                 "connected in plaintext: set peer.tls=accept on that broker",
                 t->options.node, hello->node);
        return !required;
    }
    if (t->options.security.any_host ||
        is_trusted(t, stream, hello, why, why_size))
        return true;
    if (!required)
        tls_complain(t, "peer.tls=required would reject this peer",
                     hello->address, why);
    return !required;
}
