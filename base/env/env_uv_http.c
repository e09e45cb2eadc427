/* env_http for the real environment. These requests are rare, so each has a
 * thread and a connection of its own. The thread works on a copy of the
 * request, so a cancellation does not wait for it. */
#include <pthread.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/env/env_uv_impl.h"
#include "base/env/http/http_client.h"
#include "base/mem.h"
#include "base/tls/library/tls_library.h"

#define THREADS_MAX 256

struct call {
    struct env_http *request;
    struct env_post post;
    struct arena arena;
    const char *headers[3];
    struct http_exchange exchange; /* belongs to the thread until it answers */
    /* Guarded by the mutex. */
    const char *failure;
    bool answered;
    int references;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t exited = PTHREAD_COND_INITIALIZER;
static unsigned n_threads;

static void release(struct call *call)
{
    pthread_mutex_lock(&mutex);
    bool last = --call->references == 0;
    pthread_mutex_unlock(&mutex);
    if (last) {
        tls_trust_free(call->exchange.trust);
        buffer_free(&call->exchange.body);
        arena_free(&call->arena);
        mem_free(call);
    }
}

static void on_answered(struct env_post *post)
{
    struct call *call = post->arg;
    const struct http_exchange *x = &call->exchange;
    struct env_http_response response = {.failure = call->failure};
    if (call->failure == NULL) {
        response = (struct env_http_response){.status = (int)x->status,
                                              .location = x->location,
                                              .body = x->body.data,
                                              .size = x->body.size};
    }
    call->request->impl = NULL;
    call->request->cb(call->request, &response);
    release(call);
}

/* Only the first answer counts. */
static void answer(struct call *call, const char *failure)
{
    pthread_mutex_lock(&mutex);
    if (!call->answered) {
        call->answered = true;
        call->failure = failure;
        env_post(call->request->env, &call->post);
    }
    pthread_mutex_unlock(&mutex);
}

static bool is_wanted(void *arg)
{
    const struct call *call = arg;
    pthread_mutex_lock(&mutex);
    bool wanted = !call->answered;
    pthread_mutex_unlock(&mutex);
    return wanted;
}

static void *thread_main(void *arg)
{
    struct call *call = arg;
    struct http_client *client = http_client_new(NULL);
    if (client == NULL) {
        answer(call, "libcurl.so.4 is not installed");
    } else {
        bool complete = http_client_send(client, &call->exchange);
        answer(call, complete ? NULL : call->exchange.error);
        http_client_free(client);
    }
    release(call);
    tls_library_leave_thread();
    pthread_mutex_lock(&mutex);
    n_threads--;
    pthread_cond_signal(&exited);
    pthread_mutex_unlock(&mutex);
    return NULL;
}

/* Gives the threads a second to leave OpenSSL before it is cleaned up. */
static void wait_for_threads(void)
{
    struct timespec deadline;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec++;
    pthread_mutex_lock(&mutex);
    for (int error = 0; n_threads > 0 && error == 0;) {
        error = pthread_cond_timedwait(&exited, &mutex, &deadline);
    }
    pthread_mutex_unlock(&mutex);
}

static void register_exit_handler(void)
{
    tls_library_before_cleanup(wait_for_threads);
}

static bool start_thread(struct call *call)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_t thread;
    pthread_once(&once, register_exit_handler);
    pthread_mutex_lock(&mutex);
    bool started = n_threads < THREADS_MAX &&
                   pthread_create(&thread, NULL, thread_main, call) == 0;
    if (started) {
        pthread_detach(thread);
        n_threads++;
        call->references++;
    }
    pthread_mutex_unlock(&mutex);
    return started;
}

void uv_http_send(struct env_http *request)
{
    struct call *call = mem_zalloc(sizeof *call);
    struct arena *arena = &call->arena;
    request->impl = call;
    call->request = request;
    call->references = 1;
    call->post = (struct env_post){.cb = on_answered, .arg = call};
    call->headers[0] = arena_printf(arena, "Accept: %s", request->accept);
    if (request->authorization != NULL) {
        call->headers[1] =
            arena_printf(arena, "Authorization: %s", request->authorization);
    }
    call->exchange = (struct http_exchange){
        .method = request->form != NULL ? "POST" : "GET",
        .url = arena_strdup(arena, request->url),
        .headers = call->headers,
        .form =
            request->form != NULL ? arena_strdup(arena, request->form) : NULL,
        .no_proxy = true,
        .limit = request->limit,
        .trust = tls_trust_ref(request->trust),
        .arg = call,
        .is_wanted = is_wanted};
    if (!start_thread(call)) {
        answer(call, "cannot start a thread for the request");
    }
}

void uv_http_cancel(struct env_http *request)
{
    ASSERT(request->impl != NULL);
    answer(request->impl, "the request was cancelled");
}
