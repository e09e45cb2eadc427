/* What `flotilla schema import` has to copy: the versions of the source
 * registry that the destination lacks. It is computed from both registries, so
 * an interrupted import resumes without any state. */
#ifndef TOOLS_COMMANDS_SCHEMA_IMPORT_PLAN_H
#define TOOLS_COMMANDS_SCHEMA_IMPORT_PLAN_H

#include "registry/format/name_table.h"
#include "tools/commands/schema/session.h"

struct import_item {
    struct schema_version source;
    bool deleted;      /* it is soft-deleted in the source */
    bool needs_copy;   /* the destination lacks it */
    bool needs_delete; /* after the copy, the destination has it live */
    bool raises_ids;   /* the destination's new ids would follow its id */
    bool left_out;     /* the destination has rejected it */
    bool referenced, ordered;
};

struct import_plan {
    struct schema_session *from, *to;
    const char **subjects; /* of the source, ended by NULL */
    /* All versions of the source, each after those that it refers to. */
    struct import_item **items;
    size_t n_items, n_copies, n_deletes;
    /* From a topic, `from` is NULL, and new ids must come after this one. */
    int32_t skipped_id;
    /* private */
    struct name_table by_name;
};

/* The caller sets the two sessions. Prints errors, and returns an exit status:
 * EXIT_REFUSED if the destination uses an id or a version for another schema.
 */
int import_plan_make(struct import_plan *plan);
/* The path after /schemas/ids/ that addresses the item's id in its context.
 * `rest` follows the id, and has a query. */
const char *import_item_id_path(struct arena *arena,
                                const struct import_item *item,
                                const char *rest);
/* The body of a request that looks the item up, or with `ids` imports it. */
const char *import_item_body(struct schema_session *s,
                             const struct import_item *item, bool ids);

#endif
