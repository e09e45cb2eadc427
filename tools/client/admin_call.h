/* One request of an administrator that the client library does not speak, with
 * what is said when nobody answers or it is refused (tools/client/wire_call.h).
 */
#ifndef TOOLS_CLIENT_ADMIN_CALL_H
#define TOOLS_CLIENT_ADMIN_CALL_H

#include "base/arena.h"
#include "base/codec/wire.h"
#include "base/feature_level.h"
#include "tools/cli/cli.h"

struct admin_answer {
    struct arena arena;
    void *frame;
};
/* False: *status is the exit status, and a sentence that begins with `failed`
 * ("The ACLs were not told") was printed. Either way admin_answer_free is the
 * caller's. */
bool admin_call(const struct cli *cli, int16_t api, int version,
                const char *failed, const void *request,
                struct admin_answer *answer, void *response, int *status);
void admin_answer_free(struct admin_answer *answer);
/* Whether a broker responds that does not know this feature level, and so would
 * close the connection at that level's requests. Prints nothing. */
bool admin_broker_predates(const struct cli *cli, enum level level);
/* The broker's words for an error, without a full stop; ours where it has none.
 */
struct wire_str admin_reason(int16_t code, struct wire_str message);
/* Prints what the cluster says of an error; gives EXIT_FAILED. */
int admin_rejected(const struct cli *cli, const char *failed, int16_t code,
                   struct wire_str message);

#endif
