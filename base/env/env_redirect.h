/* Hands a stream to another owner on the same shard. */
#ifndef BASE_ENV_ENV_REDIRECT_H
#define BASE_ENV_ENV_REDIRECT_H

#include "base/env/env.h"

/* The stream is started, and none of its callbacks is running. */
void env_stream_redirect(struct env_stream *stream,
                         const struct env_stream_ops *ops, void *arg);

#endif
