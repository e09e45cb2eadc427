#include "tools/query/preview.h"

#include <sys/param.h>

#include "net/preview/preview.h"
#include "tools/client/address.h"
#include "tools/client/broker_apis.h"
#include "tools/query/role_support.h"

/* Longer than a broker waits for the leader of a share group's partition. */
#define QUERY_MAX_MS 4000

static bool broker_previews(const struct cli *cli, int timeout_ms)
{
    const struct client_request call = {.cli = cli,
                                        .api = API_PREVIEW_CHANGES,
                                        .timeout_ms = timeout_ms,
                                        .patient = true};
    return broker_api_support(&call) == API_IS_SERVED;
}

static bool ask_broker(const struct cli *cli,
                       const struct preview_changes_request *in, int64_t end_ms,
                       struct arena *arena,
                       struct preview_changes_response *out)
{
    const struct client_request call = {
        .cli = cli,
        .api = API_PREVIEW_CHANGES,
        .timeout_ms = (int)MAX(1, end_ms - cli_now_ms())};
    return client_request(&call, in, arena, out) &&
           out->error_code == KAFKA_NONE && out->n_results == in->n_changes;
}

/* A broker closes the connection on a private API that it lacks. */
static bool lacks_api(const struct client_request *call)
{
    switch (call->api) {
        case API_DESCRIBE_SHARE_STATE:
            return admin_broker_predates(call->cli, LEVEL_QUEUES);
        case API_LIST_DELETED_TOPICS:
            return admin_broker_predates(call->cli, LEVEL_LINKS);
        case API_DESCRIBE_BROKER_IMPACT:
            return broker_api_support(call) == API_IS_MISSING;
        default:
            return false;
    }
}

static void send_query(const struct cli *cli, struct preview *p,
                       const struct preview_query *q, int64_t left_ms)
{
    char address[ADDRESS_TEXT_SIZE];
    if (q->broker != NULL) {
        address_write_wire(q->broker->host, q->broker->port, address);
    }
    const struct client_request call = {
        .cli = cli,
        .address = q->broker != NULL ? address : NULL,
        .group = q->group,
        .timeout_ms = (int)MIN(left_ms / 2 + 1, QUERY_MAX_MS),
        .api = q->api,
        .version = q->version,
        .or_older = q->api == API_DESCRIBE_SHARE_GROUP_OFFSETS,
        .patient = q->broker == NULL};
    struct arena arena = {0};
    void *out =
        arena_alloc(&arena, codec_api_find(q->api)->response->body->size);
    if (left_ms <= 0) {
        preview_fail(p, KAFKA_REQUEST_TIMED_OUT);
    } else if (lacks_api(&call)) {
        preview_fail(p, KAFKA_UNSUPPORTED_VERSION);
    } else if (client_request(&call, q->request, &arena, out)) {
        preview_receive(p, out, &arena);
    } else {
        preview_fail(p, client_error() == KAFKA_UNSUPPORTED_VERSION
                            ? KAFKA_UNSUPPORTED_VERSION
                            : KAFKA_NETWORK_EXCEPTION);
    }
    arena_free(&arena);
}

const struct preview_changes_response *preview_query(
    const struct cli *cli, const struct preview_changes_request *request,
    struct arena *arena)
{
    int64_t end_ms = cli_now_ms() + 2 * (int64_t)request->timeout_ms;
    struct preview_changes_response *out = arena_alloc(arena, sizeof *out);
    bool served = broker_previews(cli, request->timeout_ms / 2 + 1);
    bool too_large = served && !preview_is_bounded(request);
    if (served && !too_large && ask_broker(cli, request, end_ms, arena, out)) {
        return out;
    }
    /* A broker without previews has no roles, and does not record clients. */
    struct preview_changes_request local = *request;
    local.include_clients &= too_large;
    const struct preview_options options = {.has_roles = too_large &&
                                                         role_support_try(cli)};
    struct preview *p = preview_new(&local, options, arena);
    while (!preview_is_done(p)) {
        const struct preview_query *query = preview_step(p);
        if (query != NULL) {
            send_query(cli, p, query, end_ms - cli_now_ms());
        }
    }
    out = preview_response(p);
    preview_free(p);
    return out;
}
