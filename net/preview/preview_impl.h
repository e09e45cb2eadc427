/* What the stages of a preview share. A stage is a chain of steps. Each step
 * sets `next`, asks a query, ends the stage, or does nothing of that and so
 * runs again. */
#ifndef NET_PREVIEW_PREVIEW_IMPL_H
#define NET_PREVIEW_PREVIEW_IMPL_H

#include "metadata/risk/risk.h"
#include "net/preview/preview.h"
#include "schema/apis.h"
#include "schema/describe_configs.h"

/* Kafka's types of resources that have a configuration. */
enum { PREVIEW_TOPIC = 2, PREVIEW_BROKER = 4, PREVIEW_GROUP = 32 };
/* The number of resources or groups in one query. */
#define PREVIEW_BATCH 100

typedef void (*preview_step_fn)(struct preview *p);

struct preview_change {
    const struct preview_changes_request_change *in;
    struct preview_changes_response_result *out;
    enum preview_operation operation;
    const char *name;
    bool has_risky_key;   /* it sets or removes a key that can delete data */
    bool changes_default; /* a broker's key that topics or groups inherit */
    bool settings_assessed;
    bool needs_acls;   /* see preview_addition_needs_acls */
    bool is_new;       /* it adds an ACL that the cluster does not have */
    bool watches_jobs; /* see preview_watch_jobs */
    /* in->partitions, each with its topic, sorted; NULL until it is needed. */
    struct preview_changes_request_partition *sorted;
};

struct preview {
    const struct preview_changes_request *in;
    struct preview_changes_response *out;
    struct preview_options options;
    struct arena *results;
    struct arena arena; /* lives as long as the preview */
    struct preview_change *changes;
    bool has[PREVIEW_UNKNOWN + 1]; /* by operation: a change has it */
    size_t n_risks, n_clients;

    int stage;
    int at; /* the stage's position in `changes` */
    preview_step_fn next;

    struct preview_query query;
    bool asking;
    struct arena query_arena; /* freed when the query is answered */
    /* The answer to the last query, valid until the next one is answered.
     * `response` is NULL unless `error` is NONE. */
    enum kafka_error error;
    const void *response;
    struct arena response_arena;

    /* The brokers, and the topics that a stage needs. Empty after a failure. */
    struct metadata_response cluster;
    enum kafka_error cluster_error;
    bool *silent; /* by broker: it has failed to respond */

    struct settings_stage *settings;
    struct queues_stage *queues;
    struct acls_stage *acls;
};

/* Copies the request's own struct. What it points to must stay valid until the
 * query is answered. */
void preview_ask(struct preview *p, struct preview_query query,
                 preview_step_fn next);
/* Asks for some keys of `n` resources of one type, with their synonyms. */
void preview_ask_configs(struct preview *p,
                         const struct metadata_response_broker *broker,
                         int8_t type, const struct wire_str *names, int n,
                         const char *const *keys, preview_step_fn next);
/* A resource in the response to that query, which may be NULL; or NULL. */
const struct describe_configs_response_result *preview_configs_of(
    const struct describe_configs_response *response, struct wire_str name);
/* Null if `result` is NULL, has an error or lacks the key. */
struct wire_str preview_config_value(
    const struct describe_configs_response_result *result, const char *key);
void preview_end_stage(struct preview *p);
/* Advances `at` past the next change of this operation, and returns it; or
 * NULL. */
struct preview_change *preview_next_change(struct preview *p,
                                           enum preview_operation operation);
bool preview_has(const struct preview *p, enum preview_operation operation);

/* A NUL-terminated copy; null becomes "". */
char *preview_text(struct arena *arena, struct wire_str text);
/* Returns an array of the response with space for one more element. */
void *preview_grown(struct preview *p, void *array, int32_t n, size_t size);
/* These copy their strings. `resource` is a noun such as "topic". */
void preview_add_risks(struct preview *p, struct preview_change *c,
                       const char *resource, const char *name,
                       const struct risk *first);
void preview_add_partition_risk(struct preview *p, struct preview_change *c,
                                const char *resource, const char *name,
                                const struct risk_jobs *partition,
                                const struct risk *risk);
/* Only the first gap with the same sentence is reported. `why` may be NONE. */
void preview_add_gap(struct preview *p, const char *sentence,
                     enum kafka_error why);

/* ---- the stages ---------------------------------------------------------- */
void preview_validate(struct preview *p);
void preview_check_settings(struct preview *p);
void preview_check_replicas(struct preview *p);
void preview_check_redrives(struct preview *p);
void preview_check_queues(struct preview *p);
void preview_check_brokers(struct preview *p);
void preview_check_acls(struct preview *p);
void preview_check_clients(struct preview *p);

/* Sets has_risky_key and changes_default. */
void preview_classify_settings(struct preview_change *c);
/* Makes the stage of queues count the jobs of a topic or group, which the
 * change can drop. `key` is static, or NULL. */
void preview_watch_jobs(struct preview *p, struct preview_change *c,
                        bool of_group, const char *name, const char *key);
bool preview_renames(const struct preview_change *c);
/* Whether it adds a member, or a Deny ACL, to a role. If the request includes
 * clients, every Deny on a topic counts. */
bool preview_addition_needs_acls(const struct preview *p,
                                 const struct preview_change *c);

/* Call these after the stage of ACLs. */
/* Whether an added ACL or membership can deny something to a client. */
bool preview_adds_denial(const struct preview *p);
/* Whether some role has a group as a member, before or after the changes. */
bool preview_has_group_members(const struct preview *p);
/* Lists the groups that the changes add to roles, in the query's arena. */
int preview_new_groups(struct preview *p, struct wire_str **out);
/* The change of an ACL or membership after which the operation is no longer
 * allowed, or NULL. `groups` are those in the client's token. `is_super` is
 * about the present. */
const struct preview_change *preview_revoking_change(
    const struct preview *p, struct acl_question question,
    struct name_list groups, bool is_super);

void preview_free_settings(struct preview *p);
void preview_free_queues(struct preview *p);
void preview_free_acls(struct preview *p);

#endif
