#include "tools/commands/backup/brokers.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/mem.h"
#include "metadata/image/features.h"
#include "schema/api_versions.h"
#include "tools/cli/interrupt.h"
#include "tools/client/request.h"
#include "tools/commands/backup/manifest.h"

#define NO_BROKER INT32_MIN

/* ---- errors -------------------------------------------------------------- */
bool brokers_fail(struct brokers *b, int status, const char *format, ...)
{
    char text[2048];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (b->status == EXIT_DONE) {
        progress_end(&b->progress);
        b->status = cli_fail(b->cli, status, "%s", text);
    }
    return false;
}

bool brokers_require(struct brokers *b, bool ok)
{
    if (!ok && b->status == EXIT_DONE) {
        b->status = EXIT_FAILED;
    }
    return ok;
}

/* A batch that was corrupted in transit may be intact at the next attempt. */
static bool is_retriable(int16_t error)
{
    return partition_error_is_retriable(error) ||
           error == KAFKA_CORRUPT_MESSAGE;
}

bool brokers_check(struct brokers *b, int16_t error, struct wire_str message,
                   const char *format, ...)
{
    char action[384];
    va_list args;
    if (error == KAFKA_NONE) {
        return true;
    }
    va_start(args, format);
    vsnprintf(action, sizeof action, format, args);
    va_end(args);
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ||
        error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
        error == KAFKA_GROUP_AUTHORIZATION_FAILED) {
        message = wire_str_of(b->permissions);
    }
    snprintf(b->trouble, sizeof b->trouble, "Cannot %s (%s)%s%.*s", action,
             kafka_error_name(error), message.n > 0 ? ": " : ".",
             STR_ARG(message));
    b->troubled = true;
    return is_retriable(error) ? false
                               : brokers_fail(b, EXIT_FAILED, "%s", b->trouble);
}

void brokers_advanced(struct brokers *b)
{
    b->advanced = true;
    client_restart_timeout();
    (void)client_timeout_ms(b->cli); /* starts the new --wait period now */
}

/* ---- requests ------------------------------------------------------------ */

/* Returns NULL if the request is not sent. */
static struct client_pending *call_begin(struct brokers *b, node_id to,
                                         const struct wire_str *group,
                                         const struct exchange *x)
{
    int64_t timeout_ms = b->deadline_ms != 0 ? b->deadline_ms - cli_now_ms()
                                             : client_attempt_ms(b->cli);
    const char *address = routes_address(&b->routes, to);
    const struct client_request call = {.cli = b->cli,
                                        .address = address,
                                        .group = group,
                                        .timeout_ms = (int)timeout_ms,
                                        .api = x->api,
                                        .version = x->version,
                                        .session = address != NULL};
    /* While commits are held, an interrupt waits until they are released. */
    if (b->status != EXIT_DONE || (interrupt_came() && b->deadline_ms == 0)) {
        (void)brokers_fail(b, EXIT_FAILED, "Interrupted.");
        return NULL;
    }
    return timeout_ms > 0 ? client_request_begin(&call, x->request) : NULL;
}

static bool call_end(struct brokers *b, node_id to,
                     const struct wire_str *group, const struct exchange *x,
                     struct client_pending *pending)
{
    bool sent = pending != NULL;
    if (!sent && b->status != EXIT_DONE) {
        return false;
    }
    arena_free(&b->reply);
    if (sent && client_request_end(pending, &b->reply, x->response)) {
        return true;
    }
    b->failed = to;
    if (sent && group != NULL) {
        (void)brokers_check(b, client_error(), wire_str_of(client_why()),
                            "reach the coordinator of group %.*s",
                            STR_ARG(*group));
        return false;
    }
    return brokers_check(
        b, KAFKA_NETWORK_EXCEPTION,
        wire_str_of(sent ? client_why()
                         : "the time for the request had run out"),
        "reach a broker");
}

static bool call_once(struct brokers *b, node_id to,
                      const struct wire_str *group, const struct exchange *x)
{
    return call_end(b, to, group, x, call_begin(b, to, group, x));
}

bool brokers_call(struct brokers *b, node_id to, const struct exchange *x)
{
    return call_once(b, to, NULL, x);
}

struct client_pending *brokers_call_begin(struct brokers *b, node_id to,
                                          const struct exchange *x)
{
    return call_begin(b, to, NULL, x);
}

bool brokers_call_end(struct brokers *b, node_id to, const struct exchange *x,
                      struct client_pending *pending)
{
    return call_end(b, to, NULL, x, pending);
}

static bool retry(struct brokers *b)
{
    return b->status == EXIT_DONE && b->deadline_ms == 0 &&
           (routes_retry(&b->routes, b->failed) ||
            brokers_fail(b, EXIT_TIMED_OUT,
                         "Timed out without progress; see `flotilla cluster "
                         "health`, or raise --wait. %s",
                         b->trouble[0] != '\0' ? b->trouble : client_why()));
}

static void note_error(void *arg, int16_t code)
{
    int16_t *error = arg;
    if (*error == KAFKA_NONE || is_retriable(code)) {
        *error = code;
    }
}

int16_t brokers_request(struct brokers *b, struct wire_str group,
                        const struct exchange *x)
{
    const struct codec_api *api = codec_api_find(x->api);
    brokers_advanced(b);
    do {
        if (call_once(b, KAFKA_ANY_BROKER, group.n < 0 ? NULL : &group, x)) {
            int16_t error = KAFKA_NONE;
            codec_errors(api->response, x->response, x->version, note_error,
                         &error);
            if (!is_retriable(error)) {
                return error;
            }
            brokers_check(b, error, WIRE_NULL_STR, "complete the %s request",
                          api->name);
        }
    } while (retry(b));
    codec_init(api->response, x->response);
    return KAFKA_REQUEST_TIMED_OUT;
}

/* ---- partitions ---------------------------------------------------------- */

int32_t brokers_partition_count(const struct brokers *b,
                                const struct uuid *topic)
{
    const struct metadata_response_topic *found =
        uuid_is_zero(topic) ? NULL : routes_topic(&b->routes, topic);
    return found != NULL ? found->n_partitions : 0;
}

/* Copies the pending items to `out`, which may be `items`, and looks up their
 * leaders. */
static size_t keep_pending(struct brokers *b, struct leader_item *const *items,
                           size_t n, struct leader_item **out)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        if (items[i]->pending) {
            const struct partition_id *id = &items[i]->id;
            items[i]->leader =
                routes_leader(&b->routes, routes_topic(&b->routes, &id->topic),
                              id->partition);
            out[kept++] = items[i];
        }
    }
    return kept;
}

static int by_leader(const void *a, const void *b)
{
    const struct leader_item *x = *(struct leader_item *const *)a;
    const struct leader_item *y = *(struct leader_item *const *)b;
    return (x->leader > y->leader) - (x->leader < y->leader);
}

bool brokers_each_leader(struct brokers *b, struct leader_item *const *items,
                         size_t n, int batch_max,
                         void (*send)(void *arg, struct leader_batch *batch),
                         void *arg)
{
    struct leader_item **left = mem_alloc(n * sizeof *left);
    brokers_advanced(b);
    for (n = keep_pending(b, items, n, left); n > 0;
         n = keep_pending(b, left, n, left)) {
        b->advanced = b->troubled = false;
        b->failed = NO_BROKER;
        qsort(left, n, sizeof *left, by_leader);
        for (size_t i = 0; i < n && b->status == EXIT_DONE;) {
            struct leader_batch batch = {.leader = left[i]->leader,
                                         .items = &left[i]};
            for (; i < n && batch.n < batch_max &&
                   left[i]->leader == batch.leader;
                 i++) {
                batch.n++;
            }
            if (batch.leader != b->failed) {
                send(arg, &batch);
            }
            arena_free(&batch.arena);
        }
        if ((b->troubled || !b->advanced) && !retry(b)) {
            break;
        }
    }
    mem_free(left);
    return n == 0 && b->status == EXIT_DONE;
}

void *leader_batch_find(struct leader_batch *batch, const struct uuid *topic,
                        int32_t partition)
{
    for (int i = 0; i < batch->n; i++) {
        struct leader_item *item = batch->items[batch->cursor % batch->n];
        batch->cursor = (batch->cursor + 1) % batch->n;
        if (item->pending && item->id.partition == partition &&
            uuid_equal(&item->id.topic, topic)) {
            return item;
        }
    }
    return NULL;
}

/* ---- the whole ----------------------------------------------------------- */
int brokers_level(struct brokers *b)
{
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("1")};
    struct api_versions_response out;
    const struct exchange x = {API_API_VERSIONS, 3, &in, &out};
    (void)brokers_request(b, WIRE_NULL_STR, &x);
    for (int i = 0; i < out.n_finalized_features; i++) {
        if (wire_str_is(out.finalized_features[i].name, FEATURE_LEVEL)) {
            return out.finalized_features[i].max_version_level;
        }
    }
    return LEVEL_NONE;
}

/* Checks the cluster's feature level, because an older broker would close the
 * connection without an explanation. */
static bool check_level(struct brokers *b)
{
    if (brokers_level(b) >= LEVEL_LINKS) {
        return true;
    }
    return brokers_fail(b, EXIT_FAILED,
                        "Backup and restore need a Flotilla cluster at feature "
                        "level %d (UNSUPPORTED_VERSION). Upgrade all brokers, "
                        "then run `flotilla cluster finalize`.",
                        (int)LEVEL_LINKS);
}

bool brokers_open(struct brokers *b, const struct cli *cli,
                  const char *permissions)
{
    int status = EXIT_FAILED;
    *b = (struct brokers){.cli = cli,
                          .permissions = permissions,
                          .failed = NO_BROKER,
                          .routes.cli = cli};
    if (!client_meet(cli, &status)) {
        b->status = status;
        return false;
    }
    interrupt_catch(false);
    return check_level(b) &&
           (routes_refresh(&b->routes, client_attempt_ms(cli)) || retry(b));
}

void brokers_close(struct brokers *b)
{
    arena_free(&b->reply);
    arena_free(&b->routes.arena);
}
