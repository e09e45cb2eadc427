/* The SASL extensions that a client sends with its token (RFC 7628, 3.1). */
#ifndef AUTH_OAUTH_EXTENSIONS_H
#define AUTH_OAUTH_EXTENSIONS_H

#include <stdbool.h>

#define OAUTH_EXTENSIONS_SIZE 1024
#define OAUTH_EXTENSIONS_RULE                                            \
    "sasl.oauthbearer.extensions must be KEY=VALUE,... in at most 1022 " \
    "printable ASCII characters. A key has only letters, and is not auth."

/* Writes "KEY=VALUE," for each item of `list`. Returns false, and leaves `out`
 * empty, if the list is invalid. */
bool oauth_extensions_read(const char *list, char out[OAUTH_EXTENSIONS_SIZE]);

#endif
