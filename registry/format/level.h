/* Compatibility levels, and the wording of a failed check. The registry uses
 * them, and so does a dry run of the command line. Pure. */
#ifndef REGISTRY_FORMAT_LEVEL_H
#define REGISTRY_FORMAT_LEVEL_H

#include "registry/format/format.h"

struct schema_level {
    bool backward;   /* the new schema must read old records */
    bool forward;    /* old schemas must read new records */
    bool transitive; /* against all live versions, and not only the latest */
};
/* `name` is a level such as FULL_TRANSITIVE. */
struct schema_level schema_level_of(const char *name);
const char *schema_level_name(struct schema_level level);

extern const struct schema_finding schema_type_changed;
/* One line with the path, the message, the remedy, the rule, and the version
 * that the new schema was compared with. */
const char *schema_finding_text(const struct schema_finding *finding,
                                int32_t version, struct arena *arena);

#endif
