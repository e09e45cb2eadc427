#include "base/tls/tls_hellos.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_thread.h"

static void unqueue(struct tls_hellos *all, struct tls_hello *hello)
{
    DL_DELETE(all->queue, hello);
    hello->prev = NULL;
}

static void job_run(struct env_work *work)
{
    struct tls_hellos *all = work->arg;
    for (int i = 0; i < all->n_running; i++) {
        all->running[i].result = tls_session_handshake(all->running[i].session);
    }
}

static void job_done(struct env_work *work)
{
    struct tls_hellos *all = work->arg;
    for (int i = 0; i < all->n_running; i++) {
        struct tls_hello *hello = all->running[i].hello;
        all->running[i].hello = NULL;
        if (hello == NULL) {
            tls_session_free(all->running[i].session);
        } else {
            *hello->session = all->running[i].session;
            hello->done(hello, all->running[i].result);
        }
    }
    all->n_running = 0;
    all->job_ended(all->arg);
}

void tls_hellos_add(struct tls_hellos *all, struct tls_hello *hello)
{
    ASSERT(!tls_hello_is_queued(hello) && *hello->session != NULL);
    hello->queued_ms = env_now_ms(all->env);
    if (hello->begun) {
        DL_PREPEND(all->queue, hello);
    } else {
        DL_APPEND(all->queue, hello);
    }
}

/* NULL if no hello may run. */
static struct tls_hello *next_hello(const struct tls_hellos *all)
{
    struct tls_hello *first = all->queue;
    if (first == NULL || first->begun) {
        return first;
    }
    if (all->n_begun >= all->begun_max) {
        return NULL;
    }
    bool overloaded =
        env_now_ms(all->env) - first->queued_ms >= LIMIT_HELLO_FRESH_MS;
    return overloaded ? first->prev : first;
}

void tls_hellos_run(struct tls_hellos *all)
{
    struct tls_hello *hello;
    if (tls_hellos_are_running(all) || next_hello(all) == NULL) {
        return;
    }
    while (all->n_running < LIMIT_TURN_HANDSHAKES &&
           (hello = next_hello(all)) != NULL) {
        unqueue(all, hello);
        all->n_begun += !hello->begun;
        hello->begun = true;
        all->running[all->n_running].hello = hello;
        all->running[all->n_running++].session = *hello->session;
        *hello->session = NULL;
    }
    all->work = (struct env_work){.run = job_run, .done = job_done, .arg = all};
    env_read_submit(all->env, &all->work);
}

void tls_hellos_cancel(struct tls_hellos *all, struct tls_hello *hello)
{
    if (tls_hello_is_queued(hello)) {
        unqueue(all, hello);
    }
    all->n_begun -= hello->begun;
    hello->begun = false;
    for (int i = 0; i < all->n_running; i++) {
        if (all->running[i].hello == hello) {
            all->running[i].hello = NULL;
        }
    }
}
