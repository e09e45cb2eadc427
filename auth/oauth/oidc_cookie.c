/* A cookie is the base64url of its fields and their MAC.
 *
 *   login    u64 expiry time, random bytes, text return address
 *   session  u64 expiry time, text user, text display name, blob groups,
 *            u64 digest, filter
 *
 * A new layout needs a new purpose, which makes older cookies invalid. */
#include "auth/oauth/oidc_cookie.h"

#include "base/codec/fields.h"
#include "base/crc32c.h"

#define LOGIN_PURPOSE "login"
#define SESSION_PURPOSE "session"
#define FILTER_PROBES 2

/* ---- signatures ---------------------------------------------------------- */
struct oidc_key oidc_key_derive(const struct oidc_settings *s,
                                const char *cluster_secret)
{
    const char *const parts[] = {s->issuer, s->client_id, s->user_claim,
                                 s->user_prefix, s->groups_claim};
    struct oidc_key key;
    struct buffer salt = {0};
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        buffer_append(&salt, parts[i], strlen(parts[i]) + 1);
    }
    digest_hmac(DIGEST_SHA256, salt.data, salt.size, cluster_secret,
                strlen(cluster_secret), key.bytes);
    buffer_free(&salt);
    return key;
}

static void sign(const struct oidc_key *key, const char *purpose,
                 const void *data, size_t size, uint8_t mac[OIDC_SECRET_SIZE])
{
    uint8_t derived[OIDC_SECRET_SIZE];
    digest_hmac(DIGEST_SHA256, key->bytes, sizeof key->bytes, purpose,
                strlen(purpose), derived);
    digest_hmac(DIGEST_SHA256, derived, sizeof derived, data, size, mac);
}

/* Frees `fields`. */
static const char *seal(const struct oidc_key *key, const char *purpose,
                        struct buffer *fields, struct arena *arena)
{
    uint8_t mac[OIDC_SECRET_SIZE];
    sign(key, purpose, fields->data, fields->size, mac);
    buffer_append(fields, mac, sizeof mac);
    char *text = arena_alloc(arena, BASE64_SIZE(fields->size));
    base64url_write(fields->data, fields->size, text);
    buffer_free(fields);
    return text;
}

/* The reader has failed if the MAC is wrong. */
static struct reader unseal(const struct oidc_key *key, const char *purpose,
                            const char *cookie, struct arena *arena)
{
    size_t n = strlen(cookie), size = 0;
    uint8_t *bytes = arena_alloc(arena, n + 1), mac[OIDC_SECRET_SIZE];
    if (!base64url_read(cookie, n, bytes, n, &size) || size < sizeof mac) {
        return (struct reader){.bad = true};
    }
    size -= sizeof mac;
    sign(key, purpose, bytes, size, mac);
    return digest_equal(bytes + size, mac, sizeof mac)
               ? codec_reader(bytes, size)
               : (struct reader){.bad = true};
}

static const char *get_string(struct reader *r, struct arena *arena)
{
    struct text t = codec_get_text(r);
    return t.s == NULL ? "" : arena_printf(arena, "%.*s", (int)t.size, t.s);
}

/* ---- a login in progress ------------------------------------------------- */
static void derive(const struct oidc_key *key, const char *purpose,
                   const uint8_t *random, char *out)
{
    uint8_t mac[OIDC_SECRET_SIZE];
    sign(key, purpose, random, OIDC_SECRET_SIZE, mac);
    base64url_write(mac, sizeof mac, out);
}

static void login_derive(const struct oidc_key *key, const uint8_t *random,
                         struct oidc_login *login)
{
    derive(key, "state", random, login->state);
    derive(key, "nonce", random, login->nonce);
    derive(key, "verifier", random, login->verifier);
}

const char *oidc_login_write(const struct oidc_key *key,
                             const uint8_t random[OIDC_SECRET_SIZE],
                             int64_t expires_ms, struct oidc_login *login,
                             struct arena *arena)
{
    struct buffer b = {0};
    ASSERT(oidc_is_console_page(login->return_to));
    login_derive(key, random, login);
    codec_put_u64(&b, (uint64_t)expires_ms);
    buffer_append(&b, random, OIDC_SECRET_SIZE);
    codec_put_text(&b, login->return_to);
    return seal(key, LOGIN_PURPOSE, &b, arena);
}

bool oidc_login_read(const struct oidc_key *key, const char *cookie,
                     const char *state, int64_t now_ms, struct oidc_login *out,
                     struct arena *arena)
{
    struct reader r = unseal(key, LOGIN_PURPOSE, cookie, arena);
    int64_t expires_ms = (int64_t)codec_get_u64(&r);
    const uint8_t *random = codec_take(&r, OIDC_SECRET_SIZE);
    struct oidc_login login = {.return_to = get_string(&r, arena)};
    if (!codec_done(&r) || expires_ms <= now_ms ||
        !oidc_is_console_page(login.return_to)) {
        return false;
    }
    login_derive(key, random, &login);
    size_t n = strlen(login.state);
    if (strlen(state) != n || !digest_equal(state, login.state, n)) {
        return false;
    }
    *out = login;
    return true;
}

/* ---- a session ----------------------------------------------------------- */
/* Each probe of the filter uses 16 bits of the checksum. */
static unsigned filter_bit(uint32_t crc, int probe)
{
    return (crc >> (16 * probe)) % (8 * OIDC_FILTER_SIZE);
}

void oidc_session_init(struct oidc_session *session,
                       const struct oidc_person *person, struct name_list kept)
{
    const char *next_kept = name_list_next(kept, NULL);
    *session = (struct oidc_session){.person = *person};
    session->person.groups = kept;
    for (const char *g = NULL;
         (g = name_list_next(person->groups, g)) != NULL;) {
        if (next_kept != NULL && strcmp(g, next_kept) == 0) {
            next_kept = name_list_next(kept, next_kept);
            continue;
        }
        uint32_t crc = crc32c(0, g, strlen(g));
        for (int i = 0; i < FILTER_PROBES; i++) {
            unsigned bit = filter_bit(crc, i);
            session->dropped[bit / 8] |= (uint8_t)(1U << (bit % 8));
        }
    }
    ASSERT(next_kept == NULL);
}

bool oidc_session_had_groups(const struct oidc_session *session)
{
    static const uint8_t none[OIDC_FILTER_SIZE];
    return session->person.groups.size > 0 ||
           memcmp(session->dropped, none, sizeof none) != 0;
}

uint64_t oidc_session_group_digest(const struct oidc_session *session,
                                   const char *group)
{
    uint32_t crc = crc32c(0, group, strlen(group));
    uint8_t hash[DIGEST_MAX];
    for (int i = 0; i < FILTER_PROBES; i++) {
        unsigned bit = filter_bit(crc, i);
        if ((session->dropped[bit / 8] & (1U << (bit % 8))) == 0) {
            return 0;
        }
    }
    if (name_list_has(session->person.groups, group)) {
        return 0;
    }
    digest_hash(DIGEST_SHA256, group, strlen(group), hash);
    return get_u64(hash) | 1;
}

const char *oidc_session_write(const struct oidc_key *key,
                               const struct oidc_session *session,
                               struct arena *arena)
{
    const struct oidc_person *p = &session->person;
    struct buffer b = {0};
    codec_put_u64(&b, (uint64_t)session->expires_ms);
    codec_put_text(&b, p->user);
    codec_put_text(&b, p->display_name);
    codec_put_blob(&b, p->groups.size > 0 ? p->groups.p : "",
                   (uint32_t)p->groups.size);
    codec_put_u64(&b, session->digest);
    buffer_append(&b, session->dropped, sizeof session->dropped);
    return seal(key, SESSION_PURPOSE, &b, arena);
}

bool oidc_session_read(const struct oidc_key *key, const char *cookie,
                       struct oidc_session *out, struct arena *arena)
{
    struct reader r = unseal(key, SESSION_PURPOSE, cookie, arena);
    struct oidc_person *p = &out->person;
    uint32_t size;
    out->expires_ms = (int64_t)codec_get_u64(&r);
    p->user = get_string(&r, arena);
    p->display_name = get_string(&r, arena);
    p->groups.p = (const char *)codec_get_blob(&r, &size);
    p->groups.size = size;
    out->digest = codec_get_u64(&r);
    const uint8_t *dropped = codec_take(&r, sizeof out->dropped);
    if (!codec_done(&r) || !name_list_is_valid(p->groups)) {
        return false;
    }
    memcpy(out->dropped, dropped, sizeof out->dropped);
    return true;
}
