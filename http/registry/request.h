/* What the registry's routes share: the request's subject and parameters, the
 * state that it reads, its permissions and its errors. Runs on the call's shard
 * unless noted. A function that returns false has ended the call.
 *
 * Invariant: a response says that something is missing or is the latest only
 * after this broker has caught up with the registry's topic. */
#ifndef HTTP_REGISTRY_REQUEST_H
#define HTTP_REGISTRY_REQUEST_H

#include "http/call/call.h"
#include "metadata/security/acl.h"
#include "registry/format/name_table.h"
#include "registry/service/service.h"

struct registry_request {
    /* Set by registry_request_begin: */
    struct wire_str context; /* from the path's prefix */
    /* Qualified. Without {subject} in the path, the scope of that context. */
    struct wire_str subject;
    int32_t version; /* 0 without {version} in the path */
    bool deleted, deleted_only, latest_only, normalize, permanent, force,
        verbose, inherit, fetch_max_id;
    enum schema_style format;
    /* What the client does with the entry messages of Protobuf maps. */
    bool skips_entries, rejects_entries;

    /* Set by registry_request_read: */
    const struct registry_state *state;
    bool current; /* the state has all that was committed before the call */
    rest_step with_state;

    struct registry_error error;
    struct registry_call service;
    void *route; /* for the route's own use */

    /* access.c */
    bool knows_topic_access, has_topic_access;
    rest_step after_references;
    const struct registry_reference *references;
    int32_t n_references;
};

static inline struct registry_request *request_of(const struct rest_call *call)
{
    return call->state;
}

/* ---- request.c ----------------------------------------------------------- */
/* Every route calls this first. */
bool registry_request_begin(struct rest_call *call);

/* The context that a segment of a path names: NAME, .NAME or :.NAME:. */
struct wire_str registry_context_named(const char *name, struct arena *arena);

enum registry_freshness {
    REGISTRY_CURRENT, /* catch up first */
    /* Use the state that this broker has, which needs no leader. */
    REGISTRY_LOCAL,
};
/* Sets the request's state, and runs `next`. */
void registry_request_read(struct rest_call *call,
                           enum registry_freshness freshness, rest_step next);
/* If the state may be behind, catches up, runs the `next` of
 * registry_request_read again, and returns true. */
bool registry_request_reread(struct rest_call *call);
/* Ends the call with the request's `error`. These two also work on a worker. */
void registry_request_fail(struct rest_call *call);
#define REGISTRY_FAIL(call, ...)                                           \
    (registry_fail(&request_of(call)->error, &(call)->arena, __VA_ARGS__), \
     registry_request_fail(call), false)

/* ---- access.c ------------------------------------------------------------ */
/* The topic whose permissions the subject has, or null if it is shared. */
struct wire_str registry_topic_of(struct rest_call *call,
                                  struct wire_str subject);
bool registry_may_read(struct rest_call *call, struct wire_str subject);
/* Likewise, for a call of the REST API that has read a topic's records. */
bool registry_consumer_may_read(struct rest_call *call,
                                struct wire_str subject);
bool registry_check_read(struct rest_call *call, struct wire_str subject);
/* Checks an operation on the request's subject. For a context or the whole
 * registry, checks it on the cluster. */
bool registry_check(struct rest_call *call, enum acl_operation operation);
bool registry_check_cluster(struct rest_call *call,
                            enum acl_operation operation);
/* Checks a registration, and sets the limits of `write` for this user. */
bool registry_check_register(struct rest_call *call,
                             struct registry_write *write);
/* Runs `next` if the user may read the subjects that the body refers to. */
void registry_check_references(struct rest_call *call, rest_step next);

/* ---- scan.c -------------------------------------------------------------- */
/* A walk over versions, which yields to the event loop and sends a long
 * response in pieces. It may be the first member of a larger struct. */
struct registry_scan {
    /* Returns the version after `at`, which is NULL at first. */
    const struct registry_version *(*next)(struct rest_call *call,
                                           const struct registry_version *at);
    /* Returns false to stop. */
    bool (*visit)(struct rest_call *call, const struct registry_version *at);
    rest_step end;                     /* NULL: respond with call->out */
    const struct registry_version *at; /* NULL at the end, unless stopped */
};
/* Makes `scan` the request's `route`, and runs it. */
void registry_scan_run(struct rest_call *call, struct registry_scan *scan);

/* ---- audit.c ------------------------------------------------------------- */
/* Records a write that was committed, or may be. The call may have ended. */
void registry_audit(struct rest_call *call, const struct registry_write *write);

/* ---- the routes ---------------------------------------------------------- */
/* ids.c */
void registry_get_id(struct rest_call *call);
void registry_get_id_text(struct rest_call *call);
void registry_get_id_subjects(struct rest_call *call);
void registry_get_id_versions(struct rest_call *call);
void registry_get_guid_ids(struct rest_call *call);
/* lists.c */
void registry_get_subjects(struct rest_call *call);
void registry_get_versions(struct rest_call *call);
void registry_get_schemas(struct rest_call *call);
void registry_get_summaries(struct rest_call *call);
void registry_get_referrers(struct rest_call *call);
void registry_get_contexts(struct rest_call *call);
void registry_delete_context(struct rest_call *call);
/* versions.c */
void registry_get_version(struct rest_call *call);
void registry_get_version_text(struct rest_call *call);
void registry_get_by_metadata(struct rest_call *call);
void registry_post_lookup(struct rest_call *call);
void registry_post_compatibility(struct rest_call *call);
/* writes.c */
void registry_post_version(struct rest_call *call);
void registry_delete_subject(struct rest_call *call);
void registry_put_config(struct rest_call *call);
void registry_delete_config(struct rest_call *call);
void registry_put_mode(struct rest_call *call);
void registry_delete_mode(struct rest_call *call);
void registry_post_skip(struct rest_call *call);

/* ---- shared by the routes ------------------------------------------------ */
/* lists.c: a scan that responds with an array, within `offset` and `limit`. */
struct registry_list {
    struct registry_scan scan; /* the caller sets `next` */
    bool (*wants)(struct rest_call *call, const struct registry_version *v);
    void (*write)(struct rest_call *call, const struct registry_version *v);
    const struct registry_version *previous; /* the last wanted version */
    struct name_table seen;                  /* for `wants` */
    int64_t offset, limit;
    /* What the list is about: */
    struct wire_str prefix, topic, search;
    const struct registry_version *target;
};
void registry_list_run(struct rest_call *call, struct registry_list list);
void registry_list_write_subject(struct rest_call *call,
                                 const struct registry_version *v);

/* versions.c */
enum registry_shape {
    REGISTRY_AS_VERSION,
    REGISTRY_AS_SCHEMA, /* without a subject, version and id */
    REGISTRY_AS_TEXT,
};
/* Responds with the version, in the request's format. */
void registry_respond_with(struct rest_call *call,
                           const struct registry_version *version,
                           enum registry_shape shape);
/* Replaces the request's subject if it is an alias, and checks that the user
 * may read it. */
bool registry_open_subject(struct rest_call *call);

#endif
