#include "tools/client/request.h"

#include <sys/param.h>

#include "base/mem.h"
#include "client/denial.h"
#include "metadata/image/features.h"
#include "schema/api_versions.h"
#include "schema/metadata.h"
#include "tools/client/bearer.h"
#include "tools/client/broker_apis.h"
#include "tools/client/connect.h"
#include "tools/client/legacy/legacy.h"
#include "tools/client/loop.h"
#include "tools/client/profile/profile.h"
#include "tools/client/quorum_check.h"

#define LOOKUP_MAX_MS 5000
#define PAUSE_MS 100
/* A healthy coordinator may itself wait 2 s for partition leaders. */
#define TRY_MIN_MS 4000
/* After this time, the command prints what it is waiting for. */
#define SILENCE_MS 2000

static struct kafka_request latest;
static bool any_responded, any_missed;

static void on_done(struct kafka_request *request)
{
    *(bool *)request->arg = true;
    env_uv_stop(loop_env());
}

/* The caller has set the route. */
static void start(struct kafka_request *r, const struct client_request *call,
                  const void *request, bool *done)
{
    struct kafka_client *client = client_connect(call->cli);
    *done = false;
    r->call = (struct kafka_call){
        .api = call->api,
        .min_version = (int8_t)(call->or_older ? 0 : call->version),
        .max_version = (int8_t)call->version,
        .pinned = !call->or_older,
        .session = call->session,
        .request = request};
    r->timeout_ms =
        (uint32_t)(call->timeout_ms != 0 ? MAX(call->timeout_ms, 1)
                                         : client_timeout_ms(call->cli));
    r->patient = call->patient;
    r->cb = on_done;
    r->arg = done;
    kafka_request_send(client, r);
}

/* The latest request that was denied. */
static struct {
    int16_t api, code;
} denied;

static void note_denial(const struct kafka_call *call)
{
    int16_t code = denial_find(call->api, call->version, call->response);
    if (code != KAFKA_NONE) {
        denied.api = call->api;
        denied.code = code;
    }
}

static bool take_response(struct kafka_request *r, struct arena *arena,
                          void *response)
{
    bool responded = r->call.response != NULL;
    any_responded |= responded;
    any_missed |= !responded;
    if (responded) {
        note_denial(&r->call);
        memcpy(response, r->call.response,
               codec_api_find(r->call.api)->response->body->size);
        arena_move(arena, &r->call.arena);
    }
    kafka_call_release(&r->call);
    return responded;
}

/* Sends the request and waits. The caller has set the route in `latest`. */
static bool run(const struct client_request *call, const void *request,
                struct arena *arena, void *response)
{
    static bool done;
    static struct arena until_next_request;
    start(&latest, call, request, &done);
    loop_run_until(&done);
    arena_free(&until_next_request);
    return take_response(&latest, arena != NULL ? arena : &until_next_request,
                         response);
}

static void set_route(struct kafka_request *r,
                      const struct client_request *call,
                      char address[LIMIT_ADDRESS])
{
    *r = (struct kafka_request){.coordinator = call->group};
    if (call->address != NULL && call->address != client_addresses(call->cli)) {
        client_normalize(call->address, address);
        r->address = address;
    }
}

bool client_request(const struct client_request *call, const void *request,
                    struct arena *arena, void *response)
{
    static char address[LIMIT_ADDRESS];
    static struct arena until_next_fallback;
    legacy_fallback *fallback = legacy_fallback_for(call->api);
    enum api_support support =
        fallback == NULL ? API_IS_SERVED : broker_api_support(call);
    if (support == API_IS_UNKNOWN) {
        latest.n_lost = 0; /* the request itself was not sent */
        return false;
    }
    if (support == API_IS_MISSING) {
        arena_free(&until_next_fallback);
        return fallback(*call, request,
                        arena != NULL ? arena : &until_next_fallback, response);
    }
    set_route(&latest, call, address);
    return run(call, request, arena, response);
}

struct client_pending {
    struct kafka_request request;
    char address[LIMIT_ADDRESS];
    bool done;
};

struct client_pending *client_request_begin(const struct client_request *call,
                                            const void *request)
{
    struct client_pending *p = mem_zalloc(sizeof *p);
    set_route(&p->request, call, p->address);
    start(&p->request, call, request, &p->done);
    return p;
}

bool client_request_end(struct client_pending *p, struct arena *arena,
                        void *response)
{
    loop_run_until(&p->done);
    bool responded = take_response(&p->request, arena, response);
    latest = (struct kafka_request){.error = p->request.error,
                                    .n_lost = p->request.n_lost};
    memcpy(latest.why, p->request.why, sizeof latest.why);
    mem_free(p);
    return responded;
}

const char *client_why(void)
{
    size_t n = strlen(latest.why);
    while (n > 0 && strchr(". ", latest.why[n - 1]) != NULL) {
        latest.why[--n] = '\0';
    }
    return latest.why;
}

bool client_lost_response(void)
{
    return latest.n_lost > 0;
}

bool client_missed_response(void)
{
    return any_responded && any_missed;
}

int16_t client_error(void)
{
    return latest.error;
}

int client_attempt_ms(const struct cli *cli)
{
    return client_patience_ms(cli) / 3 + 1;
}

char *client_text(struct arena *arena, struct wire_str text)
{
    return arena_printf(arena, "%.*s", (int)text.n, text.n > 0 ? text.p : "");
}

bool client_pause(const struct cli *cli)
{
    if (client_timeout_ms(cli) <= PAUSE_MS) {
        return false;
    }
    loop_sleep(PAUSE_MS);
    return true;
}

/* Warns if a change was resent. The first attempt may still be applied later,
 * because brokers order changes only within one connection. */
static void warn_if_resent(const struct cli *cli)
{
    if (client_lost_response() && !kafka_api_is_read(latest.call.api) &&
        !cli_has(cli, "dry-run")) {
        cli_fail(
            cli, EXIT_DONE,
            "Warning: A connection broke, so the request was sent again. The "
            "outcome of the first attempt is unknown: until --wait has passed, "
            "it may still be applied, and overwrite a later change.");
    }
}

static bool to_coordinator(const struct cli *cli, struct coordinator_call *call,
                           bool patient)
{
    static struct wire_str key;
    int try_ms = MAX(client_attempt_ms(cli), TRY_MIN_MS);
    int left_ms = client_timeout_ms(cli);
    const struct client_request to = {
        .cli = cli,
        .timeout_ms = patient ? left_ms : MIN(left_ms, try_ms),
        .api = call->api,
        .version = call->version,
        .or_older = call->or_older,
        .patient = patient};
    key = wire_str_of(call->name);
    latest = (struct kafka_request){.coordinator = &key,
                                    .key_type = call->kind,
                                    .error_of = call->error_of};
    if (run(&to, call->request, call->arena, call->response)) {
        warn_if_resent(cli);
    }
    call->error = latest.error;
    call->node = latest.node;
    return call->error == KAFKA_NONE;
}

bool coordinator_send(const struct cli *cli, struct coordinator_call *call)
{
    return to_coordinator(cli, call, true);
}

bool coordinator_try(const struct cli *cli, struct coordinator_call *call)
{
    return to_coordinator(cli, call, false);
}

/* ---- requests that report their errors ----------------------------------- */
static bool responds_within(const struct cli *cli, int timeout_ms)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = timeout_ms,
                                        .api = API_METADATA,
                                        .version = 4,
                                        .or_older = true,
                                        .patient = true};
    struct metadata_response out;
    return client_request(&call, &(struct metadata_request){0}, NULL, &out);
}

int client_lookup_ms(const struct cli *cli)
{
    return MIN(client_timeout_ms(cli) / 8 + 1, LOOKUP_MAX_MS);
}

bool client_meet(const struct cli *cli, int *status)
{
    static bool met;
    met = met || responds_within(cli, MIN(client_timeout_ms(cli), SILENCE_MS));
    if (!met && latest.status != ERR_REFUSED &&
        client_timeout_ms(cli) > 3 * PAUSE_MS) {
        cli_fail(cli, EXIT_DONE,
                 "No broker responds at %s yet (%s). Retrying for %d s more "
                 "(--wait).",
                 client_addresses(cli), client_why(),
                 (client_timeout_ms(cli) + 500) / 1000);
        met = responds_within(cli, 0);
    }
    if (met) {
        *status = EXIT_DONE;
    } else if (latest.status == ERR_REFUSED) {
        *status = cli_fail(
            cli, EXIT_FAILED,
            "Authentication or the TLS handshake failed at %s: %s. Check the "
            "client's security.protocol, sasl.mechanism, %s and "
            "ssl.ca.location (-X or --command-config).",
            client_addresses(cli), client_why(),
            bearer_is_configured(cli) ? "sasl.oauthbearer.* properties"
                                      : "sasl.username, sasl.password");
    } else {
        bool pending = latest.status == ERR_TIMEOUT && latest.call.sent;
        *status = cli_fail(
            cli, pending ? EXIT_TIMED_OUT : EXIT_FAILED,
            "No broker responds at %s (%s). %sTo use another address, set -b "
            "or FLOTILLA_BOOTSTRAP_SERVER.",
            client_addresses(cli), client_why(),
            latest.connected ? "" : "Check that the broker is running. ");
    }
    if (!met) {
        profile_explain(cli);
        client_give_up();
    }
    return met;
}

bool client_change(const struct client_request *call, const void *request,
                   struct arena *arena, void *response, int *status)
{
    if (!client_meet(call->cli, status) || !quorum_require(call->cli, status)) {
        return false;
    }
    if (client_request(call, request, arena, response)) {
        warn_if_resent(call->cli);
        return true;
    }
    *status =
        client_lost_response()
            ? change_timed_out(call->cli, NULL)
            : cli_fail(
                  call->cli,
                  latest.status == ERR_UNSUPPORTED ? EXIT_FAILED
                                                   : EXIT_TIMED_OUT,
                  "Nothing was changed: the request could not be sent (%s).",
                  client_why());
    return false;
}

bool admin_call(const struct cli *cli, int16_t api, int version,
                const char *failed, const void *request, struct arena *arena,
                void *response, int *status)
{
    const struct client_request call = {
        .cli = cli, .api = api, .version = version, .patient = true};
    bool read = kafka_api_is_read(api);
    if (arena != NULL) {
        *arena = (struct arena){0};
    }
    /* A redrive is the only change that needs no metadata quorum. */
    if (!read && api != API_REDRIVE_SHARE_GROUP) {
        return client_change(&call, request, arena, response, status);
    }
    if (client_meet(cli, status) &&
        !client_request(&call, request, arena, response)) {
        *status = latest.status == ERR_UNSUPPORTED
                      ? admin_rejected(cli, failed, latest.error,
                                       wire_str_of(client_why()))
                  : !read && client_lost_response()
                      ? change_timed_out(cli, NULL)
                      : client_no_answer(cli, failed);
    }
    return *status == EXIT_DONE;
}

bool admin_broker_predates(const struct cli *cli, enum level level)
{
    const struct client_request call = {
        .cli = cli, .api = API_API_VERSIONS, .version = 3};
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("1")};
    struct api_versions_response out;
    bool older =
        client_request(&call, &in, NULL, &out) && out.error_code == KAFKA_NONE;
    for (int i = 0; older && i < out.n_supported_features; i++) {
        older = !wire_str_is(out.supported_features[i].name, FEATURE_LEVEL) ||
                out.supported_features[i].max_version < (int)level;
    }
    return older;
}

struct wire_str admin_denial(int16_t api, int16_t code, struct wire_str message)
{
    static char text[1024];
    if (message.n <= 0) {
        message = WIRE_STR("permission denied");
    }
    if (api < 0) { /* librdkafka's other requests only need `describe` */
        api = denied.code == code ? denied.api : (int16_t)API_METADATA;
    }
    snprintf(text, sizeof text,
             "%.*s. This needs %s; grant it with `flotilla acl allow`",
             MIN(message.n - (message.p[message.n - 1] == '.'), 800), message.p,
             denial_text(api, code));
    return wire_str_of(text);
}

struct wire_str admin_reason(int16_t code, struct wire_str message)
{
    if (error_is_denial(code)) {
        return admin_denial(-1, code, message);
    }
    if (message.n > 0) {
        message.n -= message.p[message.n - 1] == '.';
        return message;
    }
    return WIRE_STR("rejected by the broker");
}

int admin_rejected(const struct cli *cli, const char *failed, int16_t code,
                   struct wire_str message)
{
    if (code == KAFKA_REQUEST_TIMED_OUT) { /* only changes wait for a quorum */
        return change_timed_out(cli, NULL);
    }
    struct wire_str why = admin_reason(code, message);
    return cli_fail(cli, EXIT_FAILED, "%s: %.*s (%s, %d).", failed, (int)why.n,
                    why.p, kafka_error_name(code), (int)code);
}

int operation_status(const struct cli *cli, const char *failed, int16_t code,
                     struct wire_str message)
{
    if (code == KAFKA_NONE) {
        return EXIT_DONE;
    }
    int status = admin_rejected(cli, failed, code, message);
    return status == EXIT_FAILED ? EXIT_REFUSED : status;
}

int change_timed_out(const struct cli *cli, const char *subject)
{
    char what[600];
    if (cli_has(cli, "dry-run")) {
        return client_no_answer(cli, "The dry run got no response");
    }
    snprintf(what, sizeof what,
             "The outcome is unknown%s%.300s: the change may have taken "
             "effect or may still do so. Check before you repeat it. It was "
             "not confirmed",
             subject != NULL ? " for " : "", subject != NULL ? subject : "");
    return client_no_answer(cli, what);
}

int change_fail(const struct cli *cli, int16_t error, const char *subject,
                const char *what, struct wire_str message)
{
    char detail[1024] = "";
    if (message.n > 0) {
        snprintf(detail, sizeof detail, "%.*s", (int)message.n, message.p);
    }
    return error == KAFKA_REQUEST_TIMED_OUT
               ? change_timed_out(cli, subject)
               : client_fail(cli, error, what, detail);
}
