/* Loads a spec from a file or from the cluster. The functions print their
 * errors, and return an exit status. */
#ifndef TOOLS_COMMANDS_APPLY_LOAD_H
#define TOOLS_COMMANDS_APPLY_LOAD_H

#include "tools/cli/cli.h"
#include "tools/commands/apply/spec.h"

/* Reads each --file, with the passwords and schemas that it names. Warns of
 * each file in a directory that it skips and that may declare something. */
int spec_load_file(const struct cli *cli, struct spec *s);
/* Reads the sections that s->has_section selects, except schemas, with every
 * change that was committed before the call. The ACL section includes the
 * roles, and is cleared if there is no authorizer. Fails if the user may not
 * read all that `file` declares. If `file` is NULL, it clears the sections that
 * are denied, and returns EXIT_PARTLY. */
int spec_load_cluster(const struct cli *cli, const struct spec *file,
                      struct spec *s);
/* Counts the groups, quotas and users that have settings, and that the user may
 * see. Takes the sections that `loaded` has from there. */
int spec_count_configured(const struct cli *cli, const struct spec *loaded,
                          size_t *count);
/* Resolves a path that an entry has relative to its file. */
const char *spec_path_beside(const struct spec_item *item, const char *path,
                             struct arena *a);
/* Prints "FILE:LINE: topic NAME: why", and returns `status`. */
int spec_fail(const struct cli *cli, int status, const struct spec_item *item,
              const char *why);

#endif
