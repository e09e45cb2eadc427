/* env_http for the real environment. These requests are rare, so each has a
 * thread and a connection of its own. The thread works on a copy of the
 * request, so a cancellation does not wait for it. */
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/env/env_uv_impl.h"
#include "base/env/http/http_client.h"
#include "base/env/threads/thread_pool.h"
#include "base/mem.h"
#include "base/tls/library/tls_library.h"

#define THREADS_MAX 256
#define EXIT_WAIT_MS 1000
/* It leaves a direct attempt most of the callers' ten seconds. */
#define PROXY_CONNECT_MS 4000

struct call {
    struct env_http *request;
    struct env_work job;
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

/* A proxy would see the secrets in a plain HTTP request. */
static bool may_use_proxy(const char *url)
{
    static const char *const names[] = {"https_proxy", "HTTPS_PROXY",
                                        "all_proxy", "ALL_PROXY"};
    bool is_set = false;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = getenv(names[i]);
        is_set = is_set || (value != NULL && value[0] != '\0');
    }
    return is_set && strncmp(url, "https://", strlen("https://")) == 0;
}

/* Returns NULL, or why there is no complete response. The proxy may be meant
 * for the object store only, and not reach this server. */
static const char *send_request(struct call *call, struct http_client *client)
{
    struct http_exchange *x = &call->exchange;
    const char *proxy_error = NULL;
    if (may_use_proxy(x->url)) {
        x->connect_timeout_ms = PROXY_CONNECT_MS;
        if (http_client_send(client, x)) {
            return NULL;
        }
        if (x->status != 0 || !is_wanted(call)) {
            return x->error;
        }
        proxy_error = arena_strdup(&call->arena, x->error);
    }
    x->no_proxy = true;
    x->connect_timeout_ms = 0;
    if (http_client_send(client, x)) {
        return NULL;
    }
    return proxy_error == NULL
               ? x->error
               : arena_printf(&call->arena, "%s (with https_proxy: %s)",
                              x->error, proxy_error);
}

static void run_call(struct env_work *job)
{
    struct call *call = job->arg;
    struct http_client *client = http_client_new(NULL);
    if (client == NULL) {
        answer(call, "libcurl.so.4 is not installed");
    } else {
        answer(call, send_request(call, client));
        http_client_free(client);
    }
    release(call);
}

static struct thread_pool pool = {
    .run = run_call,
    .size = THREADS_MAX,
    .no_queue = true,
    .before_thread_exit = tls_library_leave_thread,
    THREAD_POOL_INIT};

/* Gives the threads time to leave OpenSSL before it is cleaned up. */
static void wait_for_threads(void)
{
    thread_pool_wait(&pool, EXIT_WAIT_MS);
}

static void register_exit_handler(void)
{
    tls_library_before_cleanup(wait_for_threads);
}

void uv_http_send(struct env_http *request)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, register_exit_handler);
    struct call *call = mem_zalloc(sizeof *call);
    struct arena *arena = &call->arena;
    request->impl = call;
    call->request = request;
    call->references = 2; /* the caller's and the job's */
    call->job.arg = call;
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
        .limit = request->limit,
        .trust = tls_trust_ref(request->trust),
        .arg = call,
        .is_wanted = is_wanted};
    if (!thread_pool_submit(&pool, &call->job)) {
        call->references--;
        answer(call, "cannot start a thread for the request");
    }
}

void uv_http_cancel(struct env_http *request)
{
    ASSERT(request->impl != NULL);
    answer(request->impl, "the request was cancelled");
}
