/* How many streams the process has memory and file descriptors for. The limit
 * applies to listeners that yield (env_listener_yield); all streams count. The
 * simulator has no limit. Callable from any thread. */
#ifndef BASE_ENV_LOOP_STREAM_LIMIT_H
#define BASE_ENV_LOOP_STREAM_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

struct stream_limit {
    uint64_t max; /* UINT64_MAX: no limit */
    /* So many more connections still reach the listener's owner, which must
     * check stream_limit_is_exceeded. Further ones are closed. */
    uint64_t reserve;
    bool by_memory;  /* otherwise by file descriptors */
    const char *why; /* static, for the log */
};
/* Call before the event loops start. */
void stream_limit_set(struct stream_limit limit);
struct stream_limit stream_limit_get(void);
bool stream_limit_is_exceeded(void);

struct stream_rejections {
    uint64_t n, last_ms; /* last_ms: on the clock of env_now_ms */
};
/* Connections that were closed for lack of memory, or of file descriptors,
 * before the listener's owner saw them. */
struct stream_rejections stream_limit_rejections(bool by_memory);

#endif
