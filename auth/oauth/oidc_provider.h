/* What a broker knows of the console's identity provider. auth/oauth/jwks.h
 * owns it, and fetches the discovery document before each fetch of the keys. */
#ifndef AUTH_OAUTH_OIDC_PROVIDER_H
#define AUTH_OAUTH_OIDC_PROVIDER_H

#include "auth/oauth/oidc.h"
#include "base/tls/tls.h"

struct oidc_provider {
    /* Constant after jwks_load, so every shard may use them. */
    struct oidc_settings settings;
    struct tls_context *context; /* verifies the provider's certificate */
    struct jws_slot *keys;
    /* Only for shard 0. */
    struct oidc_endpoints endpoints; /* empty until the first discovery */
    uint64_t refilled_ms; /* when a whole burst of requests is allowed again */
    uint64_t checks_refilled_ms; /* the same, for checks */
    uint32_t logged; /* CRC of the last failure in the log; 0: none */
};

/* Takes the result of fetching the discovery document, as https_get reports it.
 * Returns false, and keeps the previous endpoints, if it is not usable. */
bool oidc_provider_discovered(struct oidc_provider *p, const void *data,
                              size_t size, const char *failure);
/* Whether the broker may send a token request now. Anyone can cause one, so
 * their rate is limited. `now_ms` is monotonic. */
bool oidc_provider_admit(struct oidc_provider *p, uint64_t now_ms);
/* The same for a check that the provider is up, which has its own limit. */
bool oidc_provider_admit_check(struct oidc_provider *p, uint64_t now_ms);

#endif
