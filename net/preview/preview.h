/* Computes the response to PreviewChanges. Pure: it gets its facts from Kafka
 * requests, which its caller sends. Those requests are authorized as usual, so
 * a preview reveals nothing that its user may not describe.
 *
 * A fact that cannot be read counts as the worst case, or marks the results
 * that depend on it as incomplete. A caller whose time is up therefore fails
 * every further query. */
#ifndef NET_PREVIEW_PREVIEW_H
#define NET_PREVIEW_PREVIEW_H

#include "base/kafka_error.h"
#include "net/preview/operations.h"
#include "schema/metadata.h"
#include "schema/preview_changes.h"

#define PREVIEW_CHANGES_MAX 20000

struct preview_options {
    /* Assumes that all brokers have the defaults of the one that responds. */
    bool same_defaults;
    bool no_groups; /* the cluster is known to have no groups */
    /* ACLs may hide some from the user, whether or not such exist. */
    bool hides_groups, hides_topics;
    bool has_roles;         /* the cluster is known to have roles */
    bool skips_memberships; /* as in struct acl_filter */
};

/* With neither `broker` nor `group`, any broker can respond. */
struct preview_query {
    int16_t api, version;
    const void *request;
    const struct metadata_response_broker *broker;
    const struct wire_str *group; /* for this group's coordinator */
};

/* Whether the request is small enough for short steps. */
bool preview_is_bounded(const struct preview_changes_request *request);
/* `request` must outlive the preview. The response is allocated in `arena`. */
struct preview *preview_new(const struct preview_changes_request *request,
                            struct preview_options options,
                            struct arena *arena);
/* The response stays valid. */
void preview_free(struct preview *p);
/* It has a result for each change from the start, and is complete once
 * preview_is_done. A change whose result has an error is not validated. */
struct preview_changes_response *preview_response(struct preview *p);

bool preview_is_done(const struct preview *p);
/* Does about a millisecond of work at most. If it returns a query, the caller
 * must call preview_receive or preview_fail before the next step. */
const struct preview_query *preview_step(struct preview *p);
/* Takes over `arena`, which holds the response. */
void preview_receive(struct preview *p, const void *response,
                     struct arena *arena);
/* UNSUPPORTED_VERSION says that the broker lacks the API. */
void preview_fail(struct preview *p, enum kafka_error error);

#endif
