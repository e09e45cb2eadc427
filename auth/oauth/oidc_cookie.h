/* The two signed cookies of the console's OpenID Connect login: one for a login
 * in progress, and one for the session. Every broker can read them, so no
 * broker stores anything. Neither contains a token. Pure. */
#ifndef AUTH_OAUTH_OIDC_COOKIE_H
#define AUTH_OAUTH_OIDC_COOKIE_H

#include "auth/oauth/oidc.h"

struct oidc_key {
    uint8_t bytes[OIDC_SECRET_SIZE];
};
/* The key also depends on the settings that define who a person is, so that a
 * change of those ends all sessions. */
struct oidc_key oidc_key_derive(const struct oidc_settings *s,
                                const char *cluster_secret);

/* ---- a login in progress ------------------------------------------------- */
/* Derives the login's state, nonce and verifier from the key and `random`, and
 * returns the cookie. The caller sets login->return_to. */
const char *oidc_login_write(const struct oidc_key *key,
                             const uint8_t random[OIDC_SECRET_SIZE],
                             int64_t expires_ms, struct oidc_login *login,
                             struct arena *arena);
/* Returns false if the cookie is forged, has expired or has another state. */
bool oidc_login_read(const struct oidc_key *key, const char *cookie,
                     const char *state, int64_t now_ms, struct oidc_login *out,
                     struct arena *arena);

/* ---- a session ----------------------------------------------------------- */
/* A session keeps only the groups that a role names at the login. A role may
 * later name one of the dropped groups, perhaps to deny something, and the
 * session must then end. So it has a Bloom filter of the dropped groups, and a
 * digest of the named groups that pass the filter. A change to other groups
 * rarely affects the session, and a false positive only repeats the login. */
#define OIDC_FILTER_SIZE 256
struct oidc_session {
    struct oidc_person person;
    int64_t expires_ms;
    uint8_t dropped[OIDC_FILTER_SIZE];
    /* The sum of oidc_session_group_digest over all memberships of groups. */
    uint64_t digest;
};
/* `kept` has some of the person's groups, in their order. The caller sets
 * `digest` and `expires_ms`. */
void oidc_session_init(struct oidc_session *session,
                       const struct oidc_person *person, struct name_list kept);
/* Whether the ID token had any group, kept or dropped. */
bool oidc_session_had_groups(const struct oidc_session *session);
/* Returns 0 if the session has certainly not dropped this group. */
uint64_t oidc_session_group_digest(const struct oidc_session *session,
                                   const char *group);

const char *oidc_session_write(const struct oidc_key *key,
                               const struct oidc_session *session,
                               struct arena *arena);
/* Returns false if the cookie is forged. Does not check the expiry time. */
bool oidc_session_read(const struct oidc_key *key, const char *cookie,
                       struct oidc_session *out, struct arena *arena);

#endif
