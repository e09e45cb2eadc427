/* Sends the requests of a register client (register/client.h) to real brokers.
 */
#include <time.h>
#include <unistd.h>

#include "jepsen/history.h"
#include "jepsen/load.h"
#include "jepsen/register/client.h"
#include "jepsen/support/random.h"
#include "jepsen/wire_client.h"
#include "schema/apis.h"

/* Short, so that a retry reaches the new leader while the old one still has the
 * first attempt. */
#define RESPONSE_MS 1000

static const void *call(struct worker *w, struct wire_client *wire,
                        struct register_request request, struct arena *arena)
{
    size_t any = prng_below(&w->prng, (uint64_t)wire->n_bootstrap);
    struct wire_broker *b = request.broker < 0
                                ? &wire->bootstrap[any]
                                : wire_client_broker(wire, request.broker);
    void *response = arena_zalloc(
        arena, codec_api_find(request.api_key)->response->body->size);
    if (b == NULL ||
        wire_call(wire, b, request.api_key, request.version, request.body,
                  arena, response) != WIRE_ANSWERED) {
        return NULL;
    }
    const struct metadata_response *in = response;
    for (int i = 0; request.api_key == API_METADATA && i < in->n_brokers; i++) {
        wire_client_learn(wire, in->brokers[i].node_id, in->brokers[i].host,
                          in->brokers[i].port);
    }
    return response;
}

bool register_run(struct worker *w)
{
    struct register_client c = {.number = w->process,
                                .history = fopen(w->load->registers, "a"),
                                .replication = -1,
                                .deletes = true};
    struct wire_client wire;
    if (c.history == NULL) {
        perror(w->load->registers);
        return false;
    }
    prng_seed(&c.prng, prng_next(&w->prng));
    register_client_init(&c);
    wire_client_init(&wire, w->load->bootstrap);
    wire.timeout_ms = RESPONSE_MS;
    while (!atomic_load(&w->load->stop) && c.problem[0] == '\0') {
        struct arena arena;
        arena_init(&arena, 0);
        const void *response =
            call(w, &wire,
                 register_client_next(&c, now_ns(), time(NULL) * 1000), &arena);
        unsigned pause_ms = register_client_take(&c, response, now_ns());
        arena_free(&arena);
        usleep(pause_ms * 1000);
    }
    if (c.problem[0] != '\0') {
        fprintf(stderr, "SUSPECT %s\n", c.problem);
    }
    register_client_stop(&c, now_ns());
    wire_client_close(&wire);
    return fclose(c.history) == 0;
}
