/* UpdateFeatures. It applies all of a request's updates, or none. */
#include <stdio.h>

#include "metadata/image/features.h"
#include "net/api/api.h"
#include "schema/update_features.h"

#define WAIT_MS 60000 /* the timeout if the request specifies none */

struct features_call {
    struct update_features_request in;
    struct metadata_feature_change *changes;
    struct api_metadata_step step;
};

/* The index of the first rejected update, or -1. */
static int first_rejected(const struct api_metadata_step *step)
{
    for (int i = 0; i < step->n_results; i++) {
        if (step->results[i].error != KAFKA_NONE) {
            return i;
        }
    }
    return -1;
}

static struct wire_str reason_of(const struct api_metadata_step *step,
                                 int refused)
{
    char text[400];
    if (refused < 0) {
        return step->call.sentence[0] == '\0'
                   ? WIRE_NULL_STR
                   : api_copy(step->rq, step->call.sentence);
    }
    snprintf(text, sizeof text, FEATURES_REFUSED "%s",
             step->results[refused].message);
    return api_copy(step->rq, text);
}

static void features_back(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    struct features_call *call = rq->handler_data;
    struct update_features_response out;
    update_features_response_init(&out);
    int refused = first_rejected(step);
    out.error_code = (int16_t)(refused < 0 ? step->call.error
                                           : step->results[refused].error);
    out.error_message = reason_of(step, refused);
    if (rq->api_version < 2 && out.error_code == KAFKA_NONE) {
        int n = call->in.n_feature_updates;
        out.results = api_alloc(rq, (size_t)n, sizeof *out.results);
        out.n_results = n;
        for (int i = 0; i < n; i++) {
            out.results[i].feature = call->in.feature_updates[i].feature;
        }
    }
    request_respond(rq, &update_features_response_message, &out);
}

static void features_start(struct api_metadata_step *step, struct metadata *m)
{
    struct features_call *call = step->rq->handler_data;
    int32_t timeout_ms = call->in.timeout_ms;
    metadata_update_features(
        m, call->changes, call->in.n_feature_updates, call->in.validate_only,
        timeout_ms > 0 ? (uint32_t)timeout_ms : WAIT_MS, &step->call);
}

static enum feature_how how_of(
    const struct request *rq,
    const struct update_features_request_feature_update *update)
{
    int how = rq->api_version >= 1      ? update->upgrade_type
              : update->allow_downgrade ? FEATURE_SAFE_DOWNGRADE
                                        : FEATURE_UPGRADE;
    return (enum feature_how)how;
}

static void check_upgrade_types(struct features_call *call)
{
    struct metadata_call *to = &call->step.call;
    for (int i = 0; i < call->in.n_feature_updates; i++) {
        int how = (int)call->changes[i].how;
        if (how < FEATURE_UPGRADE || how > FEATURE_UNSAFE_DOWNGRADE) {
            to->error = KAFKA_INVALID_UPDATE_VERSION;
            snprintf(to->sentence, sizeof to->sentence,
                     "Feature %.100s: unknown upgrade type %d.",
                     call->changes[i].name, how);
            return;
        }
    }
}

void api_update_features(struct request *rq)
{
    struct features_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    if (!request_decode(rq, &update_features_request_message, &call->in)) {
        return;
    }
    int n = call->in.n_feature_updates;
    call->changes = api_alloc(rq, (size_t)n, sizeof *call->changes);
    for (int i = 0; i < n; i++) {
        const struct update_features_request_feature_update *from =
            &call->in.feature_updates[i];
        call->changes[i] = (struct metadata_feature_change){
            .name = api_cstr(rq, from->feature),
            .version = (uint16_t)from->max_version_level,
            .how = how_of(rq, from)};
    }
    call->step.then = features_start;
    call->step.back = features_back;
    call->step.call.error = access_cluster(rq, ACCESS_ALTER);
    if (call->step.call.error == KAFKA_NONE) {
        check_upgrade_types(call);
    }
    if (call->step.call.error != KAFKA_NONE) {
        call->step.rq = rq;
        features_back(&call->step);
        return;
    }
    api_metadata_begin(rq, &call->step);
}
