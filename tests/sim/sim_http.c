#include "tests/sim/sim_http.h"

#include "base/mem.h"

#define ROUND_TRIP_MS 5

const struct env_http_response *(*sim_http_server)(
    const struct env_http *request);

static void respond(struct env_http *request,
                    const struct env_http_response *response)
{
    mem_free(request->impl);
    request->impl = NULL;
    request->cb(request, response);
}

static void on_arrived(struct env_timer *timer)
{
    const struct env_http_response *response =
        sim_http_server == NULL ? NULL : sim_http_server(timer->arg);
    if (response != NULL) {
        respond(timer->arg, response);
    }
}

static void on_cancelled(struct env_timer *timer)
{
    respond(timer->arg, &(struct env_http_response){.failure = "cancelled"});
}

void sim_http_send(struct env_http *request)
{
    request->impl = mem_alloc(sizeof(struct env_timer));
    env_timer_init(request->env, request->impl, on_arrived, request);
    env_timer_start(request->impl, ROUND_TRIP_MS);
}

void sim_http_cancel(struct env_http *request)
{
    env_timer_stop(request->impl);
    env_timer_init(request->env, request->impl, on_cancelled, request);
    env_timer_start(request->impl, 0);
}
