/* The order of a preview's stages, its queries and its response. */
#include "base/assert.h"
#include "base/mem.h"
#include "net/preview/preview_impl.h"

/* These versions are the oldest with the fields that a preview needs. */
#define METADATA_VERSION 4
#define DESCRIBE_CONFIGS_VERSION 1
#define RISKS_MAX 50000
#define GAPS_MAX 16
/* In one change, and in one request. */
#define CONFIGS_MAX 500
#define PARTITIONS_MAX 100000

char *preview_text(struct arena *arena, struct wire_str text)
{
    return arena_printf(arena, "%.*s", text.n > 0 ? (int)text.n : 0,
                        text.n > 0 ? text.p : "");
}

struct preview_change *preview_next_change(struct preview *p,
                                           enum preview_operation operation)
{
    while (p->at < p->in->n_changes) {
        struct preview_change *c = &p->changes[p->at++];
        if (c->operation == operation) {
            return c;
        }
    }
    return NULL;
}

bool preview_has(const struct preview *p, enum preview_operation operation)
{
    return p->has[operation];
}

/* ---- the response -------------------------------------------------------- */
void preview_add_gap(struct preview *p, const char *sentence,
                     enum kafka_error why)
{
    struct preview_changes_response *out = p->out;
    for (int i = 0; i < out->n_gaps; i++) {
        if (strncmp(out->gaps[i].p, sentence, strlen(sentence)) == 0) {
            return;
        }
    }
    ASSERT(out->n_gaps < GAPS_MAX);
    out->gaps[out->n_gaps++] = wire_str_of(
        why == KAFKA_NONE ? arena_printf(p->results, "%s.", sentence)
                          : arena_printf(p->results, "%s (%s).", sentence,
                                         kafka_error_name((int16_t)why)));
}

static bool admit_risk(struct preview *p, struct preview_change *c)
{
    if (p->n_risks == RISKS_MAX) {
        c->out->incomplete = true;
        preview_add_gap(p, "There are more risks than one preview can list",
                        KAFKA_NONE);
        return false;
    }
    p->n_risks++;
    return true;
}

/* The capacity is the next power of two. */
void *preview_grown(struct preview *p, void *array, int32_t n, size_t size)
{
    if ((n & (n - 1)) != 0) {
        return array;
    }
    void *larger = arena_array(p->results, n == 0 ? 1 : 2 * (size_t)n, size);
    return n == 0 ? larger : memcpy(larger, array, (size_t)n * size);
}

static struct preview_changes_response_risk to_wire(struct preview *p,
                                                    const char *resource,
                                                    const char *name,
                                                    const struct risk *r)
{
    return (struct preview_changes_response_risk){
        .kind = wire_str_of(risk_kind_name(r->kind)),
        .resource = wire_str_of(resource),
        .name = wire_str_of(arena_strdup(p->results, name)),
        .key = wire_str_of(r->key),
        .message = wire_str_of(arena_strdup(p->results, r->message))};
}

void preview_add_risks(struct preview *p, struct preview_change *c,
                       const char *resource, const char *name,
                       const struct risk *first)
{
    struct preview_changes_response_result *out = c->out;
    for (const struct risk *r = first; r != NULL && admit_risk(p, c);
         r = r->next) {
        out->risks =
            preview_grown(p, out->risks, out->n_risks, sizeof *out->risks);
        out->risks[out->n_risks++] = to_wire(p, resource, name, r);
    }
}

void preview_add_partition_risk(struct preview *p, struct preview_change *c,
                                const char *resource, const char *name,
                                const struct risk_jobs *partition,
                                const struct risk *risk)
{
    struct preview_changes_response_result *out = c->out;
    /* Details must not use up the space for the risks themselves. */
    if (risk == NULL || p->n_risks >= RISKS_MAX / 2) {
        return;
    }
    p->n_risks++;
    out->partitions = preview_grown(p, out->partitions, out->n_partitions,
                                    sizeof *out->partitions);
    out->partitions[out->n_partitions++] =
        (struct preview_changes_response_partition){
            .topic = wire_str_of(arena_strdup(p->results, partition->topic)),
            .partition_index = partition->partition,
            .risk = to_wire(p, resource, name, risk)};
}

/* ---- queries ------------------------------------------------------------- */
static void set_answer(struct preview *p, enum kafka_error error,
                       const void *response)
{
    ASSERT(p->asking && (error == KAFKA_NONE) == (response != NULL));
    p->asking = false;
    p->error = error;
    p->response = response;
    arena_free(&p->query_arena);
    arena_free(&p->response_arena);
}

void preview_receive(struct preview *p, const void *response,
                     struct arena *arena)
{
    set_answer(p, KAFKA_NONE, response);
    arena_move(&p->response_arena, arena);
}

void preview_fail(struct preview *p, enum kafka_error error)
{
    if (p->query.broker != NULL && error != KAFKA_UNSUPPORTED_VERSION) {
        p->silent[p->query.broker - p->cluster.brokers] = true;
    }
    set_answer(p, error, NULL);
}

void preview_ask(struct preview *p, struct preview_query query,
                 preview_step_fn next)
{
    ASSERT(!p->asking);
    size_t size = codec_api_find(query.api)->request->body->size;
    query.request = arena_copy(&p->query_arena, query.request, size);
    p->query = query;
    p->asking = true;
    p->next = next;
    if (query.broker != NULL && p->silent[query.broker - p->cluster.brokers]) {
        set_answer(p, KAFKA_NETWORK_EXCEPTION, NULL);
    }
}

void preview_ask_configs(struct preview *p,
                         const struct metadata_response_broker *broker,
                         int8_t type, const struct wire_str *names, int n,
                         const char *const *keys, preview_step_fn next)
{
    struct arena *arena = &p->query_arena;
    int n_keys = 0;
    while (keys[n_keys] != NULL) {
        n_keys++;
    }
    struct wire_str *list = arena_array(arena, (size_t)n_keys, sizeof *list);
    for (int i = 0; i < n_keys; i++) {
        list[i] = wire_str_of(keys[i]);
    }
    const struct describe_configs_request in = {
        .resources = arena_array(arena, (size_t)n, sizeof *in.resources),
        .n_resources = n,
        .include_synonyms = true};
    for (int i = 0; i < n; i++) {
        in.resources[i] = (struct describe_configs_request_resource){
            type, names[i], list, n_keys};
    }
    preview_ask(p,
                (struct preview_query){.api = API_DESCRIBE_CONFIGS,
                                       .version = DESCRIBE_CONFIGS_VERSION,
                                       .request = &in,
                                       .broker = broker},
                next);
}

const struct describe_configs_response_result *preview_configs_of(
    const struct describe_configs_response *response, struct wire_str name)
{
    for (int i = 0; response != NULL && i < response->n_results; i++) {
        if (wire_str_equal(response->results[i].resource_name, name)) {
            return &response->results[i];
        }
    }
    return NULL;
}

struct wire_str preview_config_value(
    const struct describe_configs_response_result *result, const char *key)
{
    for (int i = 0; result != NULL && i < result->n_configs; i++) {
        if (wire_str_is(result->configs[i].name, key)) {
            return result->configs[i].value;
        }
    }
    return WIRE_NULL_STR;
}

/* ---- the first stages ---------------------------------------------------- */
static void read_change(struct preview *p, int i)
{
    struct preview_change *c = &p->changes[i];
    c->in = &p->in->changes[i];
    c->out = &p->out->results[i];
    c->operation = preview_operation_find(c->in->operation);
    c->name = preview_text(&p->arena, c->in->name);
    preview_classify_settings(c);
    const char *problem = NULL;
    if (c->operation == PREVIEW_UNKNOWN) {
        problem = "Unknown operation. It may need a newer broker.";
    } else if (c->in->acl == NULL && (c->operation == PREVIEW_ADD_ACL ||
                                      c->operation == PREVIEW_REMOVE_ACL)) {
        problem = "The operation needs an ACL.";
    }
    if (problem != NULL) {
        c->operation = PREVIEW_UNKNOWN;
        c->out->incomplete = true;
        c->out->error_code = KAFKA_INVALID_REQUEST;
        c->out->error_message = wire_str_of(problem);
    } else if (c->operation == PREVIEW_DELETE_SCHEMA) {
        struct risks risks = {.arena = &p->arena};
        risk_of_schema_deletion(&risks, c->in->permanent);
        preview_add_risks(p, c, "subject", c->name, risks.first);
    }
    c->needs_acls = preview_addition_needs_acls(p, c);
    p->has[c->operation] = true;
}

static void read_changes(struct preview *p)
{
    for (int n = 0; n < PREVIEW_BATCH && p->at < p->in->n_changes; n++) {
        read_change(p, p->at++);
    }
    if (p->at == p->in->n_changes) {
        preview_end_stage(p);
    }
}

static void keep_cluster(struct preview *p)
{
    p->cluster_error = p->error;
    if (p->response != NULL) {
        p->cluster = *(const struct metadata_response *)p->response;
        p->silent = arena_array(&p->arena, (size_t)p->cluster.n_brokers,
                                sizeof *p->silent);
        arena_move(&p->arena, &p->response_arena);
    }
    preview_end_stage(p);
}

static bool needs_brokers(const struct preview_change *c)
{
    return c->has_risky_key || preview_renames(c) || c->needs_acls ||
           c->operation == PREVIEW_ADD_PARTITIONS ||
           c->operation == PREVIEW_TRIM_TOPIC ||
           c->operation == PREVIEW_DELETE_TOPIC ||
           c->operation == PREVIEW_REMOVE_ACL;
}

static void ask_for_cluster(struct preview *p)
{
    struct metadata_request in = {.allow_auto_topic_creation = false};
    in.topics = arena_array(&p->query_arena, (size_t)p->in->n_changes,
                            sizeof *in.topics);
    bool needed = false;
    for (int i = 0; i < p->in->n_changes && in.n_topics >= 0; i++) {
        const struct preview_change *c = &p->changes[i];
        needed = needed || needs_brokers(c);
        if (c->changes_default) {
            in.n_topics = -1;
        } else if (c->operation == PREVIEW_SET_REPLICATION_FACTOR &&
                   (in.n_topics == 0 ||
                    !wire_str_equal(in.topics[in.n_topics - 1].name,
                                    c->in->name))) {
            in.topics[in.n_topics++].name = c->in->name;
        }
    }
    if (!needed && in.n_topics == 0) {
        preview_end_stage(p);
        return;
    }
    preview_ask(
        p,
        (struct preview_query){
            .api = API_METADATA, .version = METADATA_VERSION, .request = &in},
        keep_cluster);
}

/* ---- the life cycle ------------------------------------------------------ */
/* Settings come before queues, because they say whose jobs to count. Validation
 * is last, because it can wait for the controller until the time is up. */
static const preview_step_fn stages[] = {read_changes,
                                         ask_for_cluster,
                                         preview_check_settings,
                                         preview_check_acls,
                                         preview_check_redrives,
                                         preview_check_queues,
                                         preview_check_replicas,
                                         preview_check_brokers,
                                         preview_check_clients,
                                         preview_validate,
                                         NULL};

void preview_end_stage(struct preview *p)
{
    ASSERT(!p->asking && stages[p->stage] != NULL);
    p->next = stages[++p->stage];
    p->at = 0;
}

bool preview_is_bounded(const struct preview_changes_request *request)
{
    int64_t n_partitions = 0;
    bool bounded = request->n_changes <= PREVIEW_CHANGES_MAX;
    for (int i = 0; bounded && i < request->n_changes; i++) {
        const struct preview_changes_request_change *c = &request->changes[i];
        n_partitions += c->n_partitions;
        bounded = c->n_configs <= CONFIGS_MAX &&
                  c->n_previous_configs <= CONFIGS_MAX &&
                  n_partitions <= PARTITIONS_MAX;
    }
    return bounded;
}

struct preview *preview_new(const struct preview_changes_request *request,
                            struct preview_options options, struct arena *arena)
{
    size_t n = (size_t)request->n_changes;
    struct preview *p = mem_alloc(sizeof *p);
    *p = (struct preview){.in = request,
                          .out = arena_alloc(arena, sizeof *p->out),
                          .options = options,
                          .results = arena,
                          .next = stages[0]};
    p->changes = arena_array(&p->arena, n, sizeof *p->changes);
    preview_changes_response_init(p->out);
    p->out->clients_gap = WIRE_NULL_STR;
    p->out->gaps = arena_array(arena, GAPS_MAX, sizeof *p->out->gaps);
    p->out->results = arena_array(arena, n, sizeof *p->out->results);
    p->out->n_results = request->n_changes;
    for (size_t i = 0; i < n; i++) {
        p->out->results[i].error_message = WIRE_NULL_STR;
    }
    return p;
}

void preview_free(struct preview *p)
{
    preview_free_settings(p);
    preview_free_queues(p);
    preview_free_acls(p);
    arena_free(&p->query_arena);
    arena_free(&p->response_arena);
    arena_free(&p->arena);
    mem_free(p);
}

struct preview_changes_response *preview_response(struct preview *p)
{
    return p->out;
}

bool preview_is_done(const struct preview *p)
{
    return p->next == NULL;
}

const struct preview_query *preview_step(struct preview *p)
{
    ASSERT(!p->asking && !preview_is_done(p));
    p->next(p);
    return p->asking ? &p->query : NULL;
}
