/* TLS streams that wrap an environment's streams. They behave like any other
 * stream (base/env/env.h), except that env_tls_move moves them between shards.
 *
 * env_tls_accept takes an accepted stream, performs the handshake, and returns
 * a new stream as a listener would. If the client disconnects, exceeds
 * LIMIT_HANDSHAKE_MS, does not use TLS or is not trusted, the inner stream is
 * closed and the reason is reported.
 *
 * Besides OpenSSL's memory, a connection buffers up to LIMIT_TLS_PIECE of
 * encrypted output, and as much input while its owner is not reading. Between
 * brokers the limit is LIMIT_TLS_PEER_PIECE. The streams of env_tls_share take
 * these buffers from their shard's budget, and only while they use them. */
#ifndef BASE_TLS_ENV_TLS_H
#define BASE_TLS_ENV_TLS_H

#include "base/env/env.h"
#include "base/tls/tls.h"

/* State shared by the TLS streams of one shard. */
struct env_tls;
struct env_tls *env_tls_new(struct env *env);
/* Aborts all handshakes. Calls `closed` once, asynchronously, when the
 * established streams are closed too. */
void env_tls_close(struct env_tls *all, void (*closed)(void *arg), void *arg);
/* Call only after env_tls_close has called back. */
void env_tls_free(struct env_tls *all);
/* The number of handshakes in progress. */
unsigned env_tls_handshake_count(const struct env_tls *all);

/* Called when the handshake ends. The callee must start or close `stream`, now
 * or later. On failure `stream` is NULL, and `why` is a message that is valid
 * during the call. `why` is "" after a plain disconnect or env_tls_close. */
typedef void (*env_tls_cb)(void *arg, struct env_stream *stream,
                           const char *why);
/* Starts a server handshake on `inner`, an accepted stream that is not started
 * yet. After env_tls_close, closes `inner` and calls `cb` immediately. */
void env_tls_accept(struct env_tls *all, struct env_stream *inner,
                    struct tls_context *context, env_tls_cb cb, void *arg);
/* Gets the subject of the client's certificate; see tls_session_subject. */
MUST_USE bool env_tls_subject(const struct env_stream *stream, char **out);

/* ---- the memory of many clients ------------------------------------------ */
struct env_tls_budget {
    /* A third each for handshakes, for records that are being received, and for
     * large reads and writes. Without the first two a stream waits. Without the
     * third it reads and writes in small pieces. */
    size_t bytes;
    /* Whether the stream's owner has read only part of a request. Such a stream
     * keeps its buffer, so it never waits while its owner holds memory. */
    bool (*is_in_request)(struct env_stream *stream);
    /* Called before the stream fails with ERR_TIMEOUT, because its client
     * stalled while others wait for its buffer. */
    void (*stalled)(struct env_stream *stream);
};
/* Call before the first stream is accepted. */
void env_tls_set_budget(struct env_tls *all,
                        const struct env_tls_budget *budget);
/* Makes a stream of env_tls_accept use the budget. Call before starting it. */
void env_tls_share(struct env_stream *stream);
/* Whether the stream waits for a buffer. False for a stream without TLS. */
bool env_tls_is_waiting(const struct env_stream *stream);

/* ---- between brokers ----------------------------------------------------- */
/* As env_tls_accept, but the first message must arrive within
 * LIMIT_PEER_HANDSHAKE_MS, and plaintext connections are accepted too. */
void env_tls_accept_any(struct env_tls *all, struct env_stream *inner,
                        struct tls_context *context, env_tls_cb cb, void *arg);
/* As env_stream_connect. The stream is connected once the handshake is complete
 * and the server has presented a certificate for the host in `address`. Errors:
 * ERR_REFUSED (see env_tls_why), ERR_CLOSED if the server disconnected during
 * the handshake, ERR_TIMEOUT, and those of env_stream_connect. */
struct env_stream *env_tls_connect(struct env_tls *all, const char *address,
                                   struct tls_context *context,
                                   const struct env_stream_ops *ops, void *arg);
/* As env_stream_move. Unread input moves with the stream. */
void env_tls_move(struct env_stream *stream, struct env_tls *to,
                  env_accept_cb accept, void *arg);
bool env_tls_is_plain(const struct env_stream *stream);
/* Whether the remote side presented a valid server certificate for `host`. */
bool env_tls_is_host(const struct env_stream *stream, const char *host);
/* The TLS error message, or "" if TLS has not failed. The stream must still
 * exist. */
void env_tls_why(const struct env_stream *stream, char *out, size_t size);
/* Whether the TCP connection of env_tls_connect has been established. */
bool env_tls_is_connected(const struct env_stream *stream);
/* Whether a received record failed its integrity check. False for a stream
 * without TLS. */
bool env_tls_is_corrupt(const struct env_stream *stream);

#endif
