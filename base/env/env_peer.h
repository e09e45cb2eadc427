/* A stream's remote address, and what TCP knows about it. */
#ifndef BASE_ENV_ENV_PEER_H
#define BASE_ENV_ENV_PEER_H

#include <stdint.h>

struct env_stream;

/* Replaces what env_stream_peer returns, until the stream is moved. For streams
 * that a proxy has opened on behalf of a client. */
void env_stream_set_peer(struct env_stream *stream, const char *address);
/* The packets that TCP has retransmitted so far; 0 if that is not known. */
uint32_t env_stream_resent(const struct env_stream *stream);
/* The bytes that the peer has sent and that were not read yet; 0 if that is not
 * known. Behind a full socket, it includes a guess for the peer's own buffer.
 */
uint64_t env_stream_unread(const struct env_stream *stream);

#endif
