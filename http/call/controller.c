#include "http/call/controller.h"

#include "auth/scram.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/limits.h"
#include "metadata/metadata.h"

struct controller_request {
    struct rest_call *call;
    rest_step next;
    const char *action; /* for the error message */
    struct shard_task task;
    struct metadata_call metadata;
    struct metadata_topic_result result;
    char secret[SCRAM_SECRET_TEXT];
    struct image_config config;
    struct metadata_config_change change;
};

/* ---- on shard 0 ---------------------------------------------------------- */
static void on_response(struct metadata_call *metadata)
{
    struct controller_request *r = metadata->arg;
    r->result.error = metadata->error;
    if (metadata->error == KAFKA_NONE && metadata->n_results > 0) {
        r->result = metadata->results[0];
    }
    shard_task_end(&r->task);
}

static void send_sync(struct shard_task *task)
{
    struct controller_request *r = task->arg;
    metadata_sync(broker_metadata(task->to->broker), LIMIT_REST_TIMEOUT_MS,
                  &r->metadata);
}

/* Proposes a new cluster secret. If several brokers do so at once, the
 * controller keeps the first secret. */
static void send_secret(struct shard_task *task)
{
    static char name[] = CONFIG_SECRET;
    struct controller_request *r = task->arg;
    scram_secret_new(r->secret);
    r->config = (struct image_config){.name = name, .value = r->secret};
    r->change = (struct metadata_config_change){.resource = "",
                                                .scope = CONFIG_USER,
                                                .n_configs = 1,
                                                .configs = &r->config};
    metadata_alter_configs(broker_metadata(task->to->broker), &r->change, 1,
                           false, LIMIT_REST_TIMEOUT_MS, &r->metadata);
}

/* ---- on the call's shard ------------------------------------------------- */
static void finish(struct shard_task *task)
{
    struct controller_request *r = task->arg;
    if (r->result.error != KAFKA_NONE) {
        rest_fail(r->call, HTTP_UNAVAILABLE, "Cannot %s: %s", r->action,
                  r->result.message[0] != '\0'
                      ? r->result.message
                      : "The controller did not respond. Try again, or use "
                        "another broker.");
    }
    if (rest_release(r->call)) {
        call_of(r->call)->synced = true;
        r->next(r->call);
    }
    mem_free(r);
}

static void begin(struct rest_call *call, void (*send)(struct shard_task *task),
                  const char *action, rest_step next)
{
    if (call_of(call)->home->closing) {
        rest_fail(call, HTTP_UNAVAILABLE,
                  "Cannot %s: The broker is stopping. Use another one.",
                  action);
        return;
    }
    struct controller_request *r = mem_alloc(sizeof *r);
    *r = (struct controller_request){
        .call = call,
        .next = next,
        .action = action,
        .task = {.start = send, .finish = finish, .arg = r},
        .metadata = {.cb = on_response, .arg = r}};
    rest_hold(call);
    shard_task_begin(&r->task, call->shard,
                     broker_shard(call->shard->broker, 0));
}

void rest_metadata_sync(struct rest_call *call, rest_step next)
{
    begin(call, send_sync, "check whether the topic or partition exists", next);
}

const char *rest_secret(const struct rest_call *call)
{
    return image_resource_config(call->shard->image, CONFIG_USER, "",
                                 CONFIG_SECRET);
}

void rest_secret_ensure(struct rest_call *call, rest_step next)
{
    if (rest_secret(call) != NULL) {
        next(call);
    } else {
        begin(call, send_secret, "store the key for session cookies", next);
    }
}
