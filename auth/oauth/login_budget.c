#include "auth/oauth/login_budget.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "auth/limits.h"
#include "base/assert.h"
#include "base/codec/be.h"
#include "base/digest.h"
#include "config/networks.h"

#define WINDOW_MS ((uint64_t)LIMIT_OIDC_BURST * LIMIT_OIDC_INTERVAL_MS)
#define IPV6_NETWORK_BYTES 8

/* One IPv6 host has a whole network. Anything but an address is all zero. */
static struct in6_addr address_of(struct wire_str hop)
{
    char text[64];
    struct in6_addr address;
    unsigned prefix;
    snprintf(text, sizeof text, "%.*s", (int)hop.n, hop.p);
    char *host = text + (text[0] == '['), *colon = strchr(host, ':');
    host[strcspn(host, "]%")] = '\0';
    if (colon != NULL && colon == strrchr(host, ':')) {
        *colon = '\0';
    }
    if (!config_network_read(host, &address, &prefix)) {
        memset(&address, 0, sizeof address);
    } else if (!IN6_IS_ADDR_V4MAPPED(&address)) {
        memset(address.s6_addr + IPV6_NETWORK_BYTES, 0,
               sizeof address - IPV6_NETWORK_BYTES);
    }
    return address;
}

struct login_sender login_sender_of(const struct oidc_key *key,
                                    const struct wire_str *hops, int n)
{
    ASSERT(n > 0 && n <= LOGIN_HOPS_MAX);
    struct login_sender s = {.n = n};
    struct in6_addr path[LOGIN_HOPS_MAX];
    for (int i = 0; i < n; i++) {
        uint8_t hash[DIGEST_MAX];
        path[i] = address_of(hops[i]);
        digest_hmac(DIGEST_SHA256, key->bytes, sizeof key->bytes, path,
                    (size_t)(i + 1) * sizeof *path, hash);
        /* An address has one slot as a proxy, and another as a sender. */
        s.slots[i] = get_u32(hash + (i + 1 < n ? 4 : 0)) % LOGIN_BUDGET_SLOTS;
    }
    return s;
}

static uint64_t cost_ms(const struct login_sender *s, int hop)
{
    return LIMIT_OIDC_INTERVAL_MS >>
           (hop + 1 < s->n ? LOGIN_HOPS_MAX - 1 - hop : 0);
}

bool login_budget_take(struct login_budget *b, const struct login_sender *s,
                       uint64_t now_ms)
{
    uint64_t next_ms[LOGIN_HOPS_MAX];
    for (int i = 0; i < s->n; i++) {
        uint64_t full_ms = b->full_ms[s->slots[i]];
        next_ms[i] = MAX(full_ms, now_ms) + cost_ms(s, i);
        if (next_ms[i] > now_ms + WINDOW_MS) {
            return false;
        }
    }
    for (int i = 0; i < s->n; i++) {
        b->full_ms[s->slots[i]] = next_ms[i];
    }
    return true;
}

void login_budget_return(struct login_budget *b, const struct login_sender *s)
{
    for (int i = 0; i < s->n; i++) {
        uint64_t full_ms = b->full_ms[s->slots[i]];
        b->full_ms[s->slots[i]] = full_ms - MIN(full_ms, cost_ms(s, i));
    }
}
