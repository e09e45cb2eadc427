/* Streams of TLS, around those of an environment: to who has one it is a stream
 * like any other (base/env/env.h), but that another shard takes it by
 * env_tls_move.
 *
 * Happy path: a stream that was accepted is given to env_tls_accept, which
 * shakes hands and then gives a new stream, as a listener would. Failure modes:
 * the client goes, is silent for LIMIT_HANDSHAKE_MS, speaks something else or
 * is not believed: the inner stream is closed, and why is told.
 *
 * What a connection holds beside what its library does: LIMIT_TLS_PIECE of
 * encrypted bytes that wait to be sent, and as much that came while its owner
 * reads nothing; LIMIT_TLS_PEER_PIECE between brokers. */
#ifndef BASE_TLS_ENV_TLS_H
#define BASE_TLS_ENV_TLS_H

#include "base/env/env.h"
#include "base/tls/tls.h"

/* What those of one shard share. */
struct env_tls;
struct env_tls *env_tls_new(struct env *env);
/* Ends the handshakes under way, and calls back once the streams that were
 * given are closed too: later, once. */
void env_tls_close(struct env_tls *all, void (*closed)(void *arg), void *arg);
void env_tls_free(struct env_tls *all); /* after that, and after the streams */
/* Handshakes under way. */
unsigned env_tls_handshake_count(const struct env_tls *all);

/* The handshake is over: `stream` is to be started or closed, at once or later.
 * NULL: there is none, because of `why` (valid in the call), for people; ""
 * when the client merely went, or all are ended. */
typedef void (*env_tls_cb)(void *arg, struct env_stream *stream,
                           const char *why);
/* `inner` was accepted and not started. After env_tls_close it is closed, and
 * `cb` called at once. */
void env_tls_accept(struct env_tls *all, struct env_stream *inner,
                    struct tls_context *context, env_tls_cb cb, void *arg);
/* As tls_session_subject. */
MUST_USE bool env_tls_subject(const struct env_stream *stream, char **out);

/* ---- between brokers ----------------------------------------------------- */
/* As env_tls_accept, but within LIMIT_PEER_HANDSHAKE_MS, and who speaks no TLS
 * gets a stream, too. */
void env_tls_accept_any(struct env_tls *all, struct env_stream *inner,
                        struct tls_context *context, env_tls_cb cb, void *arg);
/* As env_stream_connect: it is connected when the handshake is over and the
 * other side has shown a certificate for the host of `address`. Not connected
 * are: ERR_REFUSED with env_tls_why, ERR_CLOSED when the other side was there
 * and went, ERR_TIMEOUT, or what env_stream_connect says. */
struct env_stream *env_tls_connect(struct env_tls *all, const char *address,
                                   struct tls_context *context,
                                   const struct env_stream_ops *ops, void *arg);
/* As env_stream_move; what came and was not read goes with it. */
void env_tls_move(struct env_stream *stream, struct env_tls *to,
                  env_accept_cb accept, void *arg);
bool env_tls_is_plain(const struct env_stream *stream);
/* As tls_session_is_host. */
bool env_tls_is_host(const struct env_stream *stream, const char *host);
/* Why TLS itself failed, for people, while the stream lives; "" when it has
 * not. */
void env_tls_why(const struct env_stream *stream, char *out, size_t size);

#endif
