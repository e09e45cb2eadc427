#include "auth/oauth/oidc_provider.h"

#include <sys/param.h>

#include "base/crc32c.h"
#include "base/log/log.h"

bool oidc_provider_discovered(struct oidc_provider *p, const void *data,
                              size_t size, const char *failure)
{
    struct arena arena = {0};
    const char *why = data == NULL
                          ? failure
                          : oidc_discovery_read(&p->settings, data, size,
                                                &p->endpoints, &arena);
    bool usable = why == NULL;
    uint32_t crc = usable ? 0 : crc32c(0, why, strlen(why));
    if (!usable && crc != p->logged) {
        log_error("http",
                  "cannot load the identity provider's discovery document, so "
                  "single sign-on may fail url=%s reason=%s",
                  oidc_discovery_url(&p->settings, &arena), LOG_VALUE(why));
    }
    p->logged = crc;
    arena_free(&arena);
    return usable;
}

bool oidc_provider_admit_check(struct oidc_provider *p, uint64_t now_ms)
{
    const uint64_t interval_ms = LIMIT_OIDC_CHECK_INTERVAL_MS;
    uint64_t next_ms = MAX(p->checks_refilled_ms, now_ms) + interval_ms;
    if (next_ms - now_ms > LIMIT_OIDC_CHECK_BURST * interval_ms) {
        return false;
    }
    p->checks_refilled_ms = next_ms;
    return true;
}
