#include "tools/client/coordinator_call.h"

#include <stdio.h>
#include <time.h>

#include "base/kafka_error.h"
#include "base/limits.h"
#include "base/mem.h"
#include "schema/apis.h"
#include "schema/find_coordinator.h"
#include "tools/client/address.h"
#include "tools/client/client.h"
#include "tools/client/wire_call.h"

#define FIND_VERSION 3
#define AGAIN_MS 100

bool coordinator_error_passes(int16_t e)
{
    return e == KAFKA_NOT_COORDINATOR || e == KAFKA_COORDINATOR_NOT_AVAILABLE ||
           e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           e == KAFKA_CONCURRENT_TRANSACTIONS;
}

bool coordinator_again(const struct cli *cli)
{
    const struct timespec pause = {0, AGAIN_MS * 1000000L};
    if (client_timeout_ms(cli) <= AGAIN_MS) {
        return false;
    }
    nanosleep(&pause, NULL);
    return true;
}

/* Sends FindCoordinator, and stores the coordinator's address. */
static int16_t find(const struct cli *cli, struct coordinator_call *call,
                    char address[ADDRESS_TEXT_SIZE])
{
    char why[512], host[LIMIT_ADDRESS];
    struct arena arena;
    void *frame = NULL;
    struct find_coordinator_request in;
    struct find_coordinator_response out;
    const struct wire_call ask = {.cli = cli,
                                  .addresses = client_addresses(cli),
                                  .timeout_ms = client_timeout_ms(cli),
                                  .api = API_FIND_COORDINATOR,
                                  .version = FIND_VERSION};
    int16_t error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    find_coordinator_request_init(&in);
    in.key = wire_str_of(call->name);
    in.key_type = (int8_t)call->kind;
    arena_init(&arena, WIRE_CALL_ANSWER_MAX);
    if (wire_call(&ask, &in, &arena, &out, &frame, why, sizeof why)) {
        error = out.error_code;
        call->node = out.node_id;
        snprintf(host, sizeof host, "%.*s", (int)out.host.n, out.host.p);
        address_write(host, out.port, address);
    }
    mem_free(frame);
    arena_free(&arena);
    return error;
}

static int16_t request_once(const struct cli *cli,
                            struct coordinator_call *call)
{
    char why[512], address[ADDRESS_TEXT_SIZE];
    int16_t error = find(cli, call, address);
    if (error != KAFKA_NONE) {
        return error;
    }
    const struct wire_call ask = {.cli = cli,
                                  .addresses = address,
                                  .timeout_ms = client_timeout_ms(cli),
                                  .api = call->api,
                                  .version = call->version};
    call->frame = NULL;
    arena_init(&call->arena, WIRE_CALL_ANSWER_MAX);
    error = wire_call(&ask, call->request, &call->arena, call->response,
                      &call->frame, why, sizeof why)
                ? call->error_of(call->response)
                : (int16_t)KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (error != KAFKA_NONE) {
        coordinator_call_free(call);
    }
    return error;
}

bool coordinator_try(const struct cli *cli, struct coordinator_call *call)
{
    call->error = request_once(cli, call);
    return call->error == KAFKA_NONE;
}

bool coordinator_ask(const struct cli *cli, struct coordinator_call *call)
{
    do {
        call->error = request_once(cli, call);
    } while (coordinator_error_passes(call->error) && coordinator_again(cli));
    return call->error == KAFKA_NONE;
}

void coordinator_call_free(struct coordinator_call *call)
{
    mem_free(call->frame);
    arena_free(&call->arena);
}
