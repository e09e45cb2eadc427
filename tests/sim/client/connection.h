/* A client's connection for scenarios that send one request at a time. Each
 * call runs the simulator until it has a response, and connects if needed. */
#ifndef TESTS_SIM_CLIENT_CONNECTION_H
#define TESTS_SIM_CLIENT_CONNECTION_H

#include "base/arena.h"
#include "base/buffer.h"
#include "schema/apis.h"
#include "tests/sim/sim_env.h"

struct sim_connection {
    struct sim *sim;
    struct sim_node *client, *server;
    int port;
    const char *client_id;
    struct arena *arena; /* has the newest response */
    /* private */
    struct env_stream *stream;
    bool connected;
    struct buffer in;
    uint8_t piece[16384];
};

struct call {
    int16_t api;
    int version;
    const void *request;
    int16_t (*error_of)(const void *response);
    int16_t allowed; /* an error that does not fail the test */
};
/* Defines API_error, a function for `error_of`. */
#define ERROR_AT(api, field)                                     \
    static int16_t api##_error(const void *response)             \
    {                                                            \
        return ((const struct api##_response *)response)->field; \
    }

/* Returns the response, or NULL if none arrives. */
const void *sim_connection_call(struct sim_connection *s, const struct call *c);
/* Sends an HTTP request, and closes the connection after the response's head.
 * Returns the status, or 0 if none arrives. */
int sim_connection_http(struct sim_connection *s, const char *request);
void sim_connection_close(struct sim_connection *s);
/* Excludes KAFKA_STORAGE_ERROR, which only a disk fault excuses. */
bool call_is_retriable(int16_t error);

#endif
