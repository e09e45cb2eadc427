/* Writes JKS stores for tests and fuzz seeds. */
#ifndef TESTS_UNIT_SUPPORT_JKS_MAKER_H
#define TESTS_UNIT_SUPPORT_JKS_MAKER_H

#include "tests/unit/support/tls_keys.h"

/* Appends a store with a trusted certificate and a private key. The passwords
 * are ASCII. */
void jks_put(struct buffer *out, const struct tls_pair *trusted,
             const struct tls_pair *own, const char *password,
             const char *key_password);

#endif
