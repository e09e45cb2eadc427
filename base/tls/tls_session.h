/* One TLS connection as a state machine. It consumes bytes from the network,
 * and produces plaintext and bytes to send. It uses no socket or clock;
 * base/tls/env_tls.h wraps it in a stream. */
#ifndef BASE_TLS_TLS_SESSION_H
#define BASE_TLS_TLS_SESSION_H

#include "base/buffer.h"
#include "base/tls/tls.h"

enum tls_result {
    TLS_DONE,
    TLS_WANTS_MORE, /* needs more input */
    TLS_ENDED,      /* the other side sent close_notify */
    TLS_FAILED,     /* tls_session_why has the reason */
};

/* tls_session_new creates the server side. Clients' certificates must be valid
 * at `wall_ms`. */
struct tls_session;
struct tls_session *tls_session_new(struct tls_context *context,
                                    int64_t wall_ms);
/* The two sides of a connection between brokers. The connecting side sends
 * first, and requires a certificate for `host` (a name or an address). The
 * accepting side also allows plaintext. */
struct tls_session *tls_session_connect(struct tls_context *context,
                                        const char *host, int64_t wall_ms);
struct tls_session *tls_session_accept_peer(struct tls_context *context,
                                            int64_t wall_ms);
/* Whether tls_session_connect or tls_session_accept_peer created the
 * session. */
bool tls_session_is_broker(const struct tls_session *s);
/* Whether the connection is plaintext. Valid after the handshake. */
bool tls_session_is_plain(const struct tls_session *s);
void tls_session_free(struct tls_session *s);

/* Supplies input without copying it. The bytes must stay valid until
 * tls_session_keep has copied the unread part. */
void tls_session_feed(struct tls_session *s, const void *p, size_t size);
void tls_session_keep(struct tls_session *s);
/* For a session of tls_session_new: the bytes that complete the current
 * record's header or body, and whether any input is still unread. */
size_t tls_session_record_left(const struct tls_session *s);
bool tls_session_has_input(const struct tls_session *s);
/* The memory of the input and output that are buffered outside OpenSSL. */
size_t tls_session_buffered(const struct tls_session *s);
/* The bytes to send. The caller takes them after each of the calls below. */
struct buffer *tls_session_out(struct tls_session *s);

enum tls_result tls_session_handshake(struct tls_session *s);
/* Records that the connection closed during the handshake. */
void tls_session_cut(struct tls_session *s);
/* On TLS_DONE, *got is at least 1. */
enum tls_result tls_session_read(struct tls_session *s, void *to, size_t size,
                                 size_t *got);
/* Returns false if the session has failed. */
bool tls_session_write(struct tls_session *s, const void *from, size_t size);
/* Queues close_notify. */
void tls_session_end(struct tls_session *s);

/* The error message for the operator, or "" if the session has not failed. */
void tls_session_why(const struct tls_session *s, char *out, size_t size);
bool tls_session_is_corrupt(const struct tls_session *s);
/* Sets *out to the subject of the client's verified certificate (free it with
 * mem_free), or to NULL if there is none. Returns false if the certificate has
 * no identity; the client must then be rejected. */
MUST_USE bool tls_session_subject(const struct tls_session *s, char **out);
/* Whether the other side presented a valid server certificate for `host`. */
bool tls_session_is_host(const struct tls_session *s, const char *host);

#endif
