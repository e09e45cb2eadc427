/* Gets the response to PreviewChanges from a broker. For Kafka and for releases
 * up to 0.5.0, the command computes it with the same code. Blocking. */
#ifndef TOOLS_QUERY_PREVIEW_H
#define TOOLS_QUERY_PREVIEW_H

#include "schema/preview_changes.h"
#include "tools/cli/cli.h"

/* The response has a result for each change, and lives in `arena`. Takes at
 * most twice the request's timeout, and prints nothing. */
const struct preview_changes_response *preview_query(
    const struct cli *cli, const struct preview_changes_request *request,
    struct arena *arena);

#endif
