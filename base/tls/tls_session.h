/* One connection of TLS as a state machine: bytes of the network go in, bytes
 * for the network and plain ones come out. It knows no socket and no clock of
 * its own; base/tls/env_tls.h makes a stream of it. */
#ifndef BASE_TLS_TLS_SESSION_H
#define BASE_TLS_TLS_SESSION_H

#include "base/buffer.h"
#include "base/tls/tls.h"

enum tls_result {
    TLS_DONE,
    TLS_WANTS_MORE, /* bytes of the other side */
    TLS_ENDED,      /* the other side said so */
    TLS_FAILED,     /* tls_session_why */
};

/* The side that is connected to. Certificates of clients must be good at
 * `wall_ms`. */
struct tls_session;
struct tls_session *tls_session_new(struct tls_context *context,
                                    int64_t wall_ms);
/* Both sides between brokers: who calls wants a certificate for `host` (a name
 * or an address), and speaks first; who answers may get plain bytes instead. */
struct tls_session *tls_session_connect(struct tls_context *context,
                                        const char *host, int64_t wall_ms);
struct tls_session *tls_session_accept_peer(struct tls_context *context,
                                            int64_t wall_ms);
bool tls_session_is_broker(const struct tls_session *s); /* one of these two */
/* What came is no TLS, and nothing is encrypted: known after the handshake. */
bool tls_session_is_plain(const struct tls_session *s);
void tls_session_free(struct tls_session *s);

/* Bytes that came; they stay the caller's, until tls_session_keep copies what
 * was not needed yet. */
void tls_session_feed(struct tls_session *s, const void *p, size_t size);
void tls_session_keep(struct tls_session *s);
/* What is for the other side; the caller takes it after each of the calls
 * below. */
struct buffer *tls_session_out(struct tls_session *s);

enum tls_result tls_session_handshake(struct tls_session *s);
/* The connection ended before the handshake did. */
void tls_session_cut(struct tls_session *s);
/* At least one byte when it is done. */
enum tls_result tls_session_read(struct tls_session *s, void *to, size_t size,
                                 size_t *got);
/* False: it has failed. */
bool tls_session_write(struct tls_session *s, const void *from, size_t size);
/* Says that nothing more is written. */
void tls_session_end(struct tls_session *s);

/* Why it failed, for people who run the broker; "" when it has not. */
void tls_session_why(const struct tls_session *s, char *out, size_t size);
/* The names in the certificate that a client has shown and that was believed,
 * to be freed (mem_free); NULL: it has shown none. False: a certificate of
 * nobody, by which no client may come. */
MUST_USE bool tls_session_subject(const struct tls_session *s, char **out);
/* The other side has shown the certificate of a server for this host. */
bool tls_session_is_host(const struct tls_session *s, const char *host);

#endif
