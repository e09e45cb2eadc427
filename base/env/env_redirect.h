/* Hands a stream to another owner on the same shard. */
#ifndef BASE_ENV_ENV_REDIRECT_H
#define BASE_ENV_ENV_REDIRECT_H

#include "base/env/env.h"

/* The stream must be started, and none of its callbacks may be running. */
void env_stream_redirect(struct env_stream *stream,
                         const struct env_stream_ops *ops, void *arg);

#endif
