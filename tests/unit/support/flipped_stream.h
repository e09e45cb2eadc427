/* A stream that wraps another, as a TLS stream does, and inverts every bit on
 * the wire. It is used through env.h like the inner stream. */
#ifndef TESTS_UNIT_SUPPORT_FLIPPED_STREAM_H
#define TESTS_UNIT_SUPPORT_FLIPPED_STREAM_H

#include "base/env/env.h"

/* Like env_stream_connect, but the stream inverts all bytes. */
struct env_stream *flipped_connect(struct env *env, const char *address,
                                   const struct env_stream_ops *ops, void *arg);
/* Wraps an accepted stream. The caller must start or close the result. */
struct env_stream *flipped_accepted(struct env_stream *inner);

#endif
