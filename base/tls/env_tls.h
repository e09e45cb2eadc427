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
 * brokers the limit is LIMIT_TLS_PEER_PIECE. */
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
