/* A Kafka client connection in the simulator. Each call advances the
 * simulation, and any error fails the test. */
#ifndef TESTS_UNIT_SUPPORT_UNIT_CLIENT_H
#define TESTS_UNIT_SUPPORT_UNIT_CLIENT_H

#include "base/arena.h"
#include "base/buffer.h"
#include "tests/sim/sim_env.h"

struct unit_client {
    struct sim *sim;
    struct sim_node *host;
    const char *address;
    struct arena *arena; /* holds requests and responses */
    struct env_stream *stream;
    bool connected, closed;
    struct buffer in;
    uint8_t piece[4096];
};

void unit_client_connect(struct unit_client *c, struct sim *sim,
                         struct sim_node *host, const char *address,
                         struct arena *arena);
void unit_client_close(struct unit_client *c);
/* The bytes of a request, for a client that sends them itself. */
struct iovec unit_client_frame(struct arena *arena, int16_t key, int version,
                               const void *body);
/* `send` sends a request, `receive` waits for the next response, and `call`
 * does both. */
void unit_client_send(struct unit_client *c, int16_t key, int version,
                      const void *body);
void unit_client_receive(struct unit_client *c, int16_t key, int version,
                         void *response);
void unit_client_call(struct unit_client *c, int16_t key, int version,
                      const void *body, void *response);

#endif
