/* ACLs: told, made and removed. Without an authorizer there are none, in
 * Kafka's words. */
#include <stdio.h>

#include "metadata/limits.h"
#include "net/api/api.h"
#include "net/api/security/acl_wire.h"
#include "net/api/walk.h"
#include "schema/create_acls.h"
#include "schema/delete_acls.h"
#include "schema/describe_acls.h"

#define NO_AUTHORIZER WIRE_STR("No Authorizer is configured.")
/* Reading so many ACLs costs as much as one step of a walk. */
#define ACLS_PER_STEP 32

/* Numbers that nobody knows match nothing, and make no ACL; none at all is a
 * mistake of who wrote the request. */
static bool is_named(int8_t resource, int8_t pattern, int8_t operation,
                     int8_t permission)
{
    return resource != 0 && pattern != 0 && operation != 0 && permission != 0;
}

/* ---- describe ------------------------------------------------------------ */
static bool same_resource(
    const struct describe_acls_response_resource *resource,
    const struct acl *acl)
{
    return resource->resource_type == acl->resource &&
           resource->pattern_type == acl->pattern &&
           wire_str_is(resource->resource_name, acl->name);
}

/* They are sorted by resource, and told by it. */
static void tell_acls(struct request *rq, const struct acls *acls,
                      const struct acl_filter *filter,
                      struct describe_acls_response *out)
{
    struct buffer found = {0};
    (void)acls_select(acls, filter, &found);
    const int *indexes = (void *)found.data;
    int n = (int)(found.size / sizeof *indexes);
    struct describe_acls_response_acl *to =
        api_alloc(rq, (size_t)n, sizeof *to);
    out->resources = api_alloc(rq, (size_t)n, sizeof *out->resources);
    for (int i = 0; i < n; i++) {
        const struct acl *acl = &acls->list[indexes[i]];
        if (out->n_resources == 0 ||
            !same_resource(&out->resources[out->n_resources - 1], acl)) {
            out->resources[out->n_resources++] =
                (struct describe_acls_response_resource){
                    .resource_type = (int8_t)acl->resource,
                    .resource_name = api_copy(rq, acl->name),
                    .pattern_type = (int8_t)acl->pattern,
                    .acls = to};
        }
        out->resources[out->n_resources - 1].n_acls++;
        *to++ = (struct describe_acls_response_acl){
            .principal = api_copy(rq, acl->principal),
            .host = api_copy(rq, acl->host),
            .operation = (int8_t)acl->operation,
            .permission_type = (int8_t)acl->permission};
    }
    buffer_free(&found);
}

void api_describe_acls(struct request *rq)
{
    struct describe_acls_request in;
    struct describe_acls_response out;
    if (!request_decode(rq, &describe_acls_request_message, &in)) {
        return;
    }
    if (!is_named(in.resource_type_filter, in.pattern_type_filter, in.operation,
                  in.permission_type)) {
        request_close(rq,
                      "the ACL filter has an unknown resource type, pattern "
                      "type, operation or permission type");
        return;
    }
    describe_acls_response_init(&out);
    out.error_message = WIRE_NULL_STR;
    out.error_code = (int16_t)access_cluster(rq, ACCESS_DESCRIBE);
    const struct acls *acls = access_acls(rq);
    const struct acl_filter filter = {
        .resource = in.resource_type_filter,
        .pattern = in.pattern_type_filter,
        .operation = in.operation,
        .permission = in.permission_type,
        .name = in.resource_name_filter,
        .principal = in.principal_filter,
        .host = in.host_filter,
        .skips_memberships = rq->api_version < ACL_USER_VERSION};
    if (acls == NULL) {
        out.error_code = KAFKA_SECURITY_DISABLED;
        out.error_message =
            WIRE_STR("No Authorizer is configured on the broker");
    } else if (out.error_code == KAFKA_NONE) {
        tell_acls(rq, acls, &filter, &out);
    }
    request_respond(rq, &describe_acls_response_message, &out);
}

/* ---- create -------------------------------------------------------------- */
struct create_call {
    struct api_metadata_step step;
    struct api_item *each;
    int n;
    struct metadata_acl_change *changes;
    int n_changes;
};

static void create_respond(struct request *rq)
{
    struct create_call *call = rq->handler_data;
    struct create_acls_response out;
    create_acls_response_init(&out);
    out.results = api_alloc(rq, (size_t)call->n, sizeof *out.results);
    out.n_results = call->n;
    for (int i = 0; i < call->n; i++) {
        out.results[i].error_code = api_item_result(
            &call->step, &call->each[i], &out.results[i].error_message);
    }
    request_respond(rq, &create_acls_response_message, &out);
}

static void create_back(struct api_metadata_step *step)
{
    create_respond(step->rq);
}

static void create_start(struct api_metadata_step *step, struct metadata *m)
{
    struct create_call *call = step->rq->handler_data;
    metadata_alter_acls(m, call->changes, call->n_changes, 30000, &step->call);
}

static void create_one(struct request *rq,
                       const struct create_acls_request_creation *in,
                       struct api_item *item)
{
    struct create_call *call = rq->handler_data;
    const struct acl acl = acl_from_wire(in, &rq->arena);
    item->sent = -1;
    if (access_acls(rq) == NULL) {
        item->error = KAFKA_SECURITY_DISABLED;
        item->message = NO_AUTHORIZER.p;
        return;
    }
    item->error = access_cluster(rq, ACCESS_ALTER);
    if (item->error != KAFKA_NONE) {
        return;
    }
    item->message = acl_wire_error(in);
    if (item->message != NULL) {
        item->error = KAFKA_INVALID_REQUEST;
        return;
    }
    item->sent = call->n_changes;
    call->changes[call->n_changes++] =
        (struct metadata_acl_change){.there = true, .acl = acl};
}

void api_create_acls(struct request *rq)
{
    struct create_acls_request in;
    struct create_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    call->step.rq = rq;
    if (!request_decode(rq, &create_acls_request_message, &in)) {
        return;
    }
    call->n = in.n_creations;
    call->each = api_alloc(rq, (size_t)call->n, sizeof *call->each);
    call->changes = api_alloc(rq, (size_t)call->n, sizeof *call->changes);
    for (int i = 0; i < call->n; i++) {
        const struct create_acls_request_creation *c = &in.creations[i];
        if (!is_named(c->resource_type, c->resource_pattern_type, c->operation,
                      c->permission_type)) {
            request_close(rq,
                          "the ACL has an unknown resource type, pattern type, "
                          "operation or permission type");
            return;
        }
        create_one(rq, c, &call->each[i]);
    }
    if (call->n_changes == 0) {
        create_respond(rq);
        return;
    }
    call->step.then = create_start;
    call->step.back = create_back;
    api_metadata_begin(rq, &call->step);
}

/* ---- delete -------------------------------------------------------------- */
struct delete_call {
    struct api_walk walk;
    struct api_metadata_step step;
    struct delete_acls_request in;
    struct delete_acls_response out;
    struct metadata_acl_change *changes;
    int n_changes;
    int *sent; /* for each ACL in the response, its index in `changes` */
};

static struct acl_filter filter_of(const struct request *rq,
                                   const struct delete_acls_request_filter *in)
{
    return (struct acl_filter){
        .resource = in->resource_type_filter,
        .pattern = in->pattern_type_filter,
        .operation = in->operation,
        .permission = in->permission_type,
        .name = in->resource_name_filter,
        .principal = in->principal_filter,
        .host = in->host_filter,
        .skips_memberships = rq->api_version < ACL_USER_VERSION};
}

static void match_one(struct request *rq, const struct acl *acl,
                      struct delete_acls_response_matching_acl *to)
{
    struct delete_call *call = rq->handler_data;
    struct acl own = *acl; /* it may go before it is told */
    own.name = arena_strdup(&rq->arena, acl->name);
    own.principal = arena_strdup(&rq->arena, acl->principal);
    own.host = arena_strdup(&rq->arena, acl->host);
    *to = (struct delete_acls_response_matching_acl){
        .error_message = WIRE_NULL_STR,
        .resource_type = (int8_t)acl->resource,
        .resource_name = wire_str_of(own.name),
        .pattern_type = (int8_t)acl->pattern,
        .principal = wire_str_of(own.principal),
        .host = wire_str_of(own.host),
        .operation = (int8_t)acl->operation,
        .permission_type = (int8_t)acl->permission};
    call->changes[call->n_changes++] = (struct metadata_acl_change){.acl = own};
}

/* Returns its cost in steps. */
static int match_all(struct request *rq, const struct acl_filter *filter,
                     struct delete_acls_response_filter_result *to)
{
    struct delete_call *call = rq->handler_data;
    const struct acls *acls = access_acls(rq);
    struct buffer found = {0};
    int n_read = acls_select(acls, filter, &found);
    const int *indexes = (void *)found.data;
    int n = (int)(found.size / sizeof *indexes);
    if (n > LIMIT_METADATA_ITEMS - call->n_changes) {
        to->error_code = KAFKA_POLICY_VIOLATION;
        to->error_message = WIRE_STR(
            "The filters match too many ACLs to delete in one request. Use "
            "narrower filters.");
    } else {
        to->matching_acls = api_alloc(rq, (size_t)n, sizeof *to->matching_acls);
        to->n_matching_acls = n;
        for (int i = 0; i < n; i++) {
            match_one(rq, &acls->list[indexes[i]], &to->matching_acls[i]);
        }
    }
    buffer_free(&found);
    return 1 + n_read / ACLS_PER_STEP;
}

/* A client that has given up may repeat the request, or make a newer change, on
 * another connection. */
static void abandon_deletion(struct delete_call *call)
{
    call->n_changes = 0;
    call->out.n_filter_results = call->in.n_filters;
    for (int i = 0; i < call->in.n_filters; i++) {
        call->out.filter_results[i] =
            (struct delete_acls_response_filter_result){
                .error_code = KAFKA_REQUEST_TIMED_OUT,
                .error_message = WIRE_NULL_STR};
    }
}

static int delete_step(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct delete_call *call = rq->handler_data;
    int at = call->out.n_filter_results;
    if (at == call->in.n_filters) {
        return 0;
    }
    if (at > 0 && walk->fresh && atomic_load(&rq->client_gone)) {
        abandon_deletion(call);
        return 0;
    }
    struct delete_acls_response_filter_result *to =
        &call->out.filter_results[call->out.n_filter_results++];
    const struct acls *acls = access_acls(rq);
    to->error_message = WIRE_NULL_STR;
    if (acls == NULL) {
        to->error_code = KAFKA_SECURITY_DISABLED;
        to->error_message = NO_AUTHORIZER;
        return 1;
    }
    to->error_code = (int16_t)access_cluster(rq, ACCESS_ALTER);
    const struct acl_filter filter = filter_of(rq, &call->in.filters[at]);
    return to->error_code == KAFKA_NONE ? match_all(rq, &filter, to) : 1;
}

static void delete_back(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    struct delete_call *call = rq->handler_data;
    int k = 0;
    for (int i = 0; i < call->out.n_filter_results; i++) {
        struct delete_acls_response_filter_result *r =
            &call->out.filter_results[i];
        for (int j = 0; j < r->n_matching_acls; j++) {
            struct delete_acls_response_matching_acl *m = &r->matching_acls[j];
            m->error_code =
                api_metadata_result(step, call->sent[k++], &m->error_message);
        }
    }
    request_respond(rq, &delete_acls_response_message, &call->out);
}

static void delete_start(struct api_metadata_step *step, struct metadata *m)
{
    struct delete_call *call = step->rq->handler_data;
    metadata_alter_acls(m, call->changes, call->n_changes, 30000, &step->call);
}

/* A large change is applied in parts, and can stop after any of them. */
static void order_deletions(struct request *rq, struct delete_call *call)
{
    const struct metadata_acl_change *matched = call->changes;
    int n = call->n_changes, next = 0;
    call->changes = api_alloc(rq, (size_t)n, sizeof *call->changes);
    call->sent = api_alloc(rq, (size_t)n, sizeof *call->sent);
    for (enum acl_deletion_rank rank = 0; rank < ACL_DELETION_RANKS; rank++) {
        for (int i = 0; i < n; i++) {
            if (acl_deletion_rank(&matched[i].acl) == rank) {
                call->sent[i] = next;
                call->changes[next++] = matched[i];
            }
        }
    }
}

static void delete_matched(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct delete_call *call = rq->handler_data;
    if (call->n_changes == 0) {
        request_respond(rq, &delete_acls_response_message, &call->out);
        return;
    }
    order_deletions(rq, call);
    call->step.then = delete_start;
    call->step.back = delete_back;
    api_metadata_begin(rq, &call->step);
}

void api_delete_acls(struct request *rq)
{
    struct delete_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    if (!request_decode(rq, &delete_acls_request_message, &call->in)) {
        return;
    }
    for (int i = 0; i < call->in.n_filters; i++) {
        const struct delete_acls_request_filter *f = &call->in.filters[i];
        if (!is_named(f->resource_type_filter, f->pattern_type_filter,
                      f->operation, f->permission_type)) {
            request_close(rq,
                          "the ACL filter has an unknown resource type, "
                          "pattern type, operation or permission type");
            return;
        }
    }
    delete_acls_response_init(&call->out);
    call->out.filter_results = api_alloc(rq, (size_t)call->in.n_filters,
                                         sizeof *call->out.filter_results);
    const struct acls *acls = access_acls(rq);
    int most =
        acls == NULL || call->in.n_filters == 0 ? 0 : LIMIT_METADATA_ITEMS;
    call->changes = api_alloc(rq, (size_t)most, sizeof *call->changes);
    api_walk_begin(&call->walk, rq, delete_step, delete_matched);
}
