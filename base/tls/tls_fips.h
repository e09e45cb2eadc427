/* Detects operations that OpenSSL rejects in FIPS mode. */
#ifndef BASE_TLS_TLS_FIPS_H
#define BASE_TLS_TLS_FIPS_H

#include <stdbool.h>
#include <stddef.h>

/* Whether OpenSSL cannot verify PKCS12 stores. If so, `why` says how to convert
 * the store `name`. */
bool tls_fips_rejects_pkcs12(const char *name, char *why, size_t why_size);
/* Whether `key` is too short for HMAC. The minimum depends on the provider's
 * configuration. */
bool tls_fips_rejects_hmac_key(const char *key);

#endif
