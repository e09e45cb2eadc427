#include "http/auth/oidc_session.h"

#include "auth/oauth/oidc_provider.h"
#include "base/env/env_clock.h"
#include "http/auth/cookies.h"
#include "http/auth/session_secret.h"
#include "http/limits.h"
#include "metadata/image/image.h"
#include "metadata/security/roles.h"
#include "net/front.h"

const struct oidc_settings *rest_oidc_settings(const struct rest_call *call)
{
    const struct oidc_provider *p = front_oidc(call->shard->broker);
    return p != NULL ? &p->settings : NULL;
}

bool rest_oidc_key(struct rest_call *call, struct oidc_key *out)
{
    const struct oidc_settings *s = rest_oidc_settings(call);
    const char *secret =
        s != NULL ? rest_session_secret(call, s->client_secret) : NULL;
    if (secret == NULL) {
        return false;
    }
    *out = oidc_key_derive(s, secret);
    return true;
}

static uint64_t digest_of(const struct rest_call *call,
                          const struct oidc_session *session)
{
    const struct memberships *all =
        &image_acls(call->shard->image)->memberships;
    uint64_t sum = 0;
    /* The list is sorted, so groups come before users. */
    for (int i = 0; i < all->n; i++) {
        const char *group =
            principal_name(all->list[i].member, PRINCIPAL_GROUP);
        if (group == NULL) {
            break;
        }
        sum += oidc_session_group_digest(session, group);
    }
    return sum;
}

bool rest_oidc_session_begin(struct rest_call *call, const struct oidc_key *key,
                             const struct oidc_person *person)
{
    const struct oidc_settings *s = rest_oidc_settings(call);
    struct oidc_session session;
    oidc_session_init(&session, person,
                      roles_named_groups(image_acls(call->shard->image),
                                         person->groups, &call->arena));
    session.digest = digest_of(call, &session);
    session.expires_ms = env_machine_ms(call->shard->env) + s->session_ms;
    const char *value =
        arena_printf(&call->arena, REST_COOKIE_OIDC ".%s",
                     oidc_session_write(key, &session, &call->arena));
    if (strlen(value) > LIMIT_REST_COOKIE) {
        return false;
    }
    rest_set_session_cookie(call, value, true);
    return true;
}

const struct oidc_session *rest_oidc_session_read(struct rest_call *call,
                                                  struct http_text cookie)
{
    struct oidc_session *session = REST_NEW(call, struct oidc_session, 1);
    struct oidc_key key;
    if (cookie.n == 0 || cookie.n > LIMIT_REST_COOKIE ||
        !rest_oidc_key(call, &key)) {
        return NULL;
    }
    const char *text =
        arena_printf(&call->arena, "%.*s", (int)cookie.n, cookie.p);
    const char *prefix = rest_oidc_settings(call)->user_prefix;
    return oidc_session_read(&key, text, session, &call->arena) &&
                   strncmp(session->person.user, prefix, strlen(prefix)) == 0
               ? session
               : NULL;
}

const char *rest_oidc_session_problem(const struct rest_call *call,
                                      const struct oidc_session *session)
{
    if (session->expires_ms <= env_machine_ms(call->shard->env)) {
        return "The session has expired. Log in again.";
    }
    if (session->digest != digest_of(call, session)) {
        return "The groups that roles name have changed since the login. Log "
               "in again.";
    }
    return NULL;
}
