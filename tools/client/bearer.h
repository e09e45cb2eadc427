/* Obtains OAUTHBEARER tokens from a file, or from the provider with a client id
 * and secret (client_credentials, RFC 6749). As in Java clients,
 * sasl.oauthbearer.token.endpoint.url selects the source. */
#ifndef TOOLS_CLIENT_BEARER_H
#define TOOLS_CLIENT_BEARER_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/oauth/extensions.h"
#include "auth/scram.h"
#include "tools/cli/cli.h"

struct bearer {
    char *token;
    char extensions[OAUTH_EXTENSIONS_SIZE]; /* each is "KEY=VALUE," */
    char user[SCRAM_USER_MAX + 1]; /* the token's subject, unverified */
    int64_t expires_ms;            /* since 1970 */
};
/* Whether the client properties select OAUTHBEARER. */
bool bearer_is_configured(const struct cli *cli);
/* Returns a token that is not about to expire, valid until the next call. Ends
 * the process if the first token cannot be obtained. If a renewal fails,
 * returns the old token. */
const struct bearer *bearer_take(const struct cli *cli);

#endif
