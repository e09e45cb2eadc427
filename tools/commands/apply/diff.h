/* Computes the steps that make a cluster match a file, and finds those that
 * are impossible, or delete something. preview.h adds the other risks. Pure. */
#ifndef TOOLS_COMMANDS_APPLY_DIFF_H
#define TOOLS_COMMANDS_APPLY_DIFF_H

#include "metadata/risk/risk.h"
#include "tools/commands/apply/spec.h"

/* Steps run in this order. ACLs and users are last, because changing them can
 * take permissions from the command itself. */
enum diff_action {
    DIFF_SET_SCHEMA,
    DIFF_DELETE_SCHEMA,
    DIFF_CREATE_TOPIC,
    DIFF_CONFIGURE_TOPIC,
    DIFF_SET_REPLICAS,
    DIFF_ADD_PARTITIONS,
    DIFF_CONFIGURE_GROUP,
    DIFF_SET_QUOTA,
    DIFF_DELETE_TOPIC,
    /* These four also change memberships. See access_order.h. */
    DIFF_DELETE_ACL_FIRST,
    DIFF_CREATE_ACL,
    DIFF_DELETE_ACL,
    DIFF_CREATE_ACL_LAST,
    DIFF_SET_USER,
    DIFF_ACTIONS
};

#define DIFF_ACLS_BEGIN DIFF_DELETE_ACL_FIRST
#define DIFF_ACLS_END DIFF_SET_USER

/* A NULL value is not set. Edits never contain passwords or credentials. */
struct diff_edit {
    const char *key, *from, *to;
};

struct diff_step {
    const struct spec_item *wanted;  /* NULL for a deletion */
    const struct spec_item *current; /* NULL for a creation */
    const struct spec_item *item; /* `wanted` if it is set, or else `current` */
    struct diff_edit *edits;
    int n_edits;
    struct risks risks; /* why the step needs confirmation */
    const char *error;  /* why the step is not allowed, or NULL */
    /* Has the clients that the step would break. May be NULL. */
    const struct preview_changes_response_result *preview;
};

struct diff_prune {
    bool kinds[SPEC_KINDS], settings;
    const char *prefix; /* "" selects everything */
};

struct diff {
    const struct spec *wanted, *current;
    const struct diff_prune *prune;
    struct arena arena;
    struct buffer steps[DIFF_ACTIONS];
    bool changes_members;
};

/* The caller sets the first three fields, and zeroes the others. */
void diff_compute(struct diff *d);
void diff_free(struct diff *d);
/* Whether a member in the cluster stays in a role that the file lists without
 * it. */
bool diff_keeps_member(struct diff *d, const struct spec_item *member);
size_t diff_count(const struct diff *d, enum diff_action action);
struct diff_step *diff_at(const struct diff *d, enum diff_action action,
                          size_t i);

#endif
