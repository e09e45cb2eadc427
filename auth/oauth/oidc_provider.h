/* What a broker knows of the console's identity provider. auth/oauth/jwks.h
 * owns it, and fetches the discovery document before each fetch of the keys. */
#ifndef AUTH_OAUTH_OIDC_PROVIDER_H
#define AUTH_OAUTH_OIDC_PROVIDER_H

#include "auth/oauth/login_budget.h"
#include "auth/oauth/oidc.h"
#include "base/tls/tls.h"

struct oidc_provider {
    /* Constant after jwks_load, so every shard may use them. */
    struct oidc_settings settings;
    struct tls_context *context; /* verifies the provider's certificate */
    struct jws_slot *keys;
    /* Every shard changes these. */
    struct login_budget budget;
    _Atomic int n_token_requests; /* in flight */
    /* Only for shard 0. */
    struct oidc_endpoints endpoints; /* empty until the first discovery */
    uint64_t checks_refilled_ms;     /* when a whole burst is allowed again */
    uint32_t logged; /* CRC of the last failure in the log; 0: none */
};

/* Takes the result of fetching the discovery document, as https_get reports it.
 * Returns false, and keeps the previous endpoints, if it is not usable. */
bool oidc_provider_discovered(struct oidc_provider *p, const void *data,
                              size_t size, const char *failure);
/* Whether the broker may check now that the provider is up. Anyone can cause a
 * check, so their rate is limited. `now_ms` is monotonic. */
bool oidc_provider_admit_check(struct oidc_provider *p, uint64_t now_ms);

#endif
