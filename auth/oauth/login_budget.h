/* Limits the token requests that one sender's failed logins can cause. Anyone
 * can cause such a request, and a provider that gets too many may throttle all.
 *
 * A sender is the peer's address and the addresses in X-Forwarded-For, from the
 * last to the first. Any of those can be forged. So each proxy on the way has a
 * budget too, of which a sender behind it can use only half.
 *
 * A login takes from the budgets when it begins, and returns that if it
 * succeeds. Pure. Any thread may call; a race only miscounts one login. */
#ifndef AUTH_OAUTH_LOGIN_BUDGET_H
#define AUTH_OAUTH_LOGIN_BUDGET_H

#include <stdatomic.h>

#include "auth/oauth/oidc_cookie.h"
#include "base/codec/wire.h"

#define LOGIN_HOPS_MAX 4
#define LOGIN_BUDGET_SLOTS 4096

/* All zero is a new one. Senders whose hashes collide share a slot. */
struct login_budget {
    _Atomic uint64_t full_ms[LOGIN_BUDGET_SLOTS]; /* when each is full again */
};

struct login_sender {
    int n;
    unsigned slots[LOGIN_HOPS_MAX];
};

/* `hops` are addresses, the peer's first, and may have ports. The key keeps
 * others from choosing their slots. */
struct login_sender login_sender_of(const struct oidc_key *key,
                                    const struct wire_str *hops, int n);
/* `now_ms` is monotonic. Takes nothing if it returns false. */
bool login_budget_take(struct login_budget *b, const struct login_sender *s,
                       uint64_t now_ms);
void login_budget_return(struct login_budget *b, const struct login_sender *s);

#endif
