/* Tokens for who logs in by OAUTHBEARER: out of a file, or asked of their
 * provider with an id and a secret (client_credentials, RFC 6749), as Java's
 * clients have it (sasl.oauthbearer.token.endpoint.url). */
#ifndef TOOLS_CLIENT_BEARER_H
#define TOOLS_CLIENT_BEARER_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/scram.h"
#include "tools/cli/cli.h"

struct bearer {
    const char *token;
    char user[SCRAM_USER_MAX + 1]; /* whose it is, as it says */
    int64_t expires_ms;            /* since 1970 */
};
/* -X says so. */
bool bearer_is_asked_for(const struct cli *cli);
/* One that holds a while yet; lives until the next call. NULL: `why` is a
 * phrase. */
const struct bearer *bearer_take(const struct cli *cli, char *why,
                                 size_t why_size);

#endif
