/* Answers the ClientHellos of a shard on a worker thread. Each answer needs a
 * signature, which takes milliseconds with a large RSA key, and thousands of
 * clients may connect at once. One job runs at a time, so the shard's connected
 * clients keep their event loop and the other workers.
 *
 * The oldest hello goes first. If that has waited for LIMIT_HELLO_FRESH_MS, the
 * newest goes first instead: its client has the most time left to finish the
 * connection before it times out.
 *
 * OpenSSL holds its handshake buffers from the first job until the handshake
 * ends, so only `begun_max` handshakes are that far at a time. Runs on the
 * shard's thread. */
#ifndef BASE_TLS_TLS_HELLOS_H
#define BASE_TLS_TLS_HELLOS_H

#include "base/env/env.h"
#include "base/limits.h"
#include "base/tls/tls_session.h"

struct tls_hello {
    /* The session, with its input. It is NULL while a worker has it. */
    struct tls_session **session;
    /* Gets the result of tls_session_handshake. */
    void (*done)(struct tls_hello *hello, enum tls_result result);
    void *arg;
    /* private */
    struct tls_hello *prev, *next; /* prev is NULL unless it is queued */
    uint64_t queued_ms;
    bool begun; /* a worker has had it */
};

struct tls_hellos {
    struct env *env;
    /* Called after each job. */
    void (*job_ended)(void *arg);
    void *arg;
    size_t begun_max;
    /* private */
    size_t n_begun;
    struct tls_hello *queue; /* those that have begun, then the oldest first */
    struct env_work work;
    int n_running;
    struct {
        struct tls_hello *hello; /* NULL: cancelled */
        struct tls_session *session;
        enum tls_result result;
    } running[LIMIT_TURN_HANDSHAKES];
};

void tls_hellos_add(struct tls_hellos *all, struct tls_hello *hello);
/* Starts a job, unless one is running or no hello waits. */
void tls_hellos_run(struct tls_hellos *all);
/* Call when the handshake ends, and tls_hellos_run later. `done` is not called
 * afterwards. A session that a worker has is freed when the job ends. */
void tls_hellos_cancel(struct tls_hellos *all, struct tls_hello *hello);

static inline bool tls_hello_is_queued(const struct tls_hello *hello)
{
    return hello->prev != NULL;
}

static inline bool tls_hellos_are_queued(const struct tls_hellos *all)
{
    return all->queue != NULL;
}

static inline bool tls_hellos_are_running(const struct tls_hellos *all)
{
    return all->n_running > 0;
}

#endif
