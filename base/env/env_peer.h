/* For streams that a proxy has opened on behalf of a client. */
#ifndef BASE_ENV_ENV_PEER_H
#define BASE_ENV_ENV_PEER_H

struct env_stream;

/* Replaces what env_stream_peer returns, until the stream is moved. */
void env_stream_set_peer(struct env_stream *stream, const char *address);

#endif
