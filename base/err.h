/* The one list of errors inside Flotilla. libuv (< 0), libraft (> 0) and Kafka
 * codes are converted once, at the edge where they appear. */
#ifndef BASE_ERR_H
#define BASE_ERR_H

#include <stdbool.h>

#define ERR_MAP(X)                                                          \
    X(OK, "ok")                                                             \
    X(NOMEM, "out of memory")                                               \
    X(IO, "input/output error")                                             \
    X(NOSPACE, "no space left on device")                                   \
    X(CORRUPT, "corrupt data")                                              \
    X(CANCELED, "canceled")                                                 \
    X(CLOSED, "closed")                                                     \
    X(TIMEOUT, "timed out")                                                 \
    X(INVALID, "invalid argument or malformed input")                       \
    X(EXISTS, "already exists")                                             \
    X(NOT_FOUND, "not found")                                               \
    X(BUSY, "resource busy, try again later")                               \
    X(TOO_LARGE, "size limit exceeded")                                     \
    X(REFUSED, "refused")                                                   \
    X(UNREACHABLE, "peer unreachable")                                      \
    X(NOT_LEADER, "not the leader")                                         \
    X(NOT_READY, "not ready yet")                                           \
    X(FENCED, "stale epoch")                                                \
    X(OUT_OF_ORDER, "sequence out of order")                                \
    X(DUPLICATE, "duplicate")                                               \
    X(UNSUPPORTED, "unsupported")                                           \
    X(LOST, "stored state is missing")                                      \
    X(NO_FILES,                                                             \
      "too many open files: raise the limit (ulimit -n, or LimitNOFILE in " \
      "the systemd unit)")

enum err {
#define X(name, text) ERR_##name,
    ERR_MAP(X)
#undef X
        ERR_COUNT
};

#define MUST_USE __attribute__((warn_unused_result))

/* The text of an error ("input/output error"); static. */
const char *err_text(enum err e);
/* The machine had no room, memory or descriptor for it: nothing was done, and
 * the same may well succeed later. Whatever else a disk says is a failure. */
bool err_is_shortage(enum err e);

#endif
