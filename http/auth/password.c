#include "http/auth/password.h"

#include "auth/sasl.h"
#include "base/codec/fields.h"
#include "base/env/env_clock.h"
#include "base/mem.h"
#include "http/auth/session_secret.h"
#include "http/limits.h"
#include "net/api/security/credentials.h"
#include "net/front.h"

struct rest_passwords {
    uint8_t macs[LIMIT_REST_PASSWORDS][REST_KEY_SIZE];
};

bool password_key(const struct rest_shard *home, const char *user,
                  uint8_t key[REST_KEY_SIZE])
{
    return credentials_key(
        home->shard,
        front_sasl(home->shard->broker, home->settings.security.name), user,
        key);
}

/* Computes a MAC with a key derived from `purpose`, so that a MAC for one
 * purpose is invalid for any other. */
static void sign(const uint8_t *key, const char *purpose, const void *data,
                 size_t size, uint8_t *mac)
{
    uint8_t derived[REST_KEY_SIZE];
    digest_hmac(DIGEST_SHA256, key, REST_KEY_SIZE, purpose, strlen(purpose),
                derived);
    digest_hmac(DIGEST_SHA256, derived, sizeof derived, data, size, mac);
}

static size_t slot_of(const uint8_t *key, struct wire_str password,
                      uint8_t *mac)
{
    sign(key, "cache", password.p, (size_t)password.n, mac);
    return get_u32(mac) % LIMIT_REST_PASSWORDS;
}

bool password_is_cached(const struct rest_shard *home, const uint8_t *key,
                        struct wire_str password)
{
    uint8_t mac[REST_KEY_SIZE];
    size_t slot = slot_of(key, password, mac);
    return home->passwords != NULL &&
           digest_equal(home->passwords->macs[slot], mac, sizeof mac);
}

void password_cache(struct rest_shard *home, const uint8_t *key,
                    struct wire_str password)
{
    uint8_t mac[REST_KEY_SIZE];
    size_t slot = slot_of(key, password, mac);
    if (home->passwords == NULL) {
        home->passwords = mem_zalloc(sizeof *home->passwords);
    }
    memcpy(home->passwords->macs[slot], mac, sizeof mac);
}

/* Computes a cookie's MAC, or returns false if the cluster has no secret. The
 * cluster's secret is mixed in, so that a stolen cookie does not allow offline
 * password guessing. */
static bool sign_cookie(struct rest_call *call, const void *data, size_t size,
                        uint8_t *mac)
{
    const char *secret = rest_session_secret(call, "");
    uint8_t key[REST_KEY_SIZE];
    if (secret == NULL) {
        return false;
    }
    digest_hmac(DIGEST_SHA256, secret, strlen(secret),
                call_of(call)->identity.key, REST_KEY_SIZE, key);
    sign(key, "cookie", data, size, mac);
    return true;
}

/* A cookie is the base64 of: u64 expiry time, text user, MAC of both. */
const char *password_cookie_write(struct rest_call *call)
{
    const struct rest_identity *id = &call_of(call)->identity;
    struct buffer b = {0};
    uint8_t mac[REST_KEY_SIZE];
    codec_put_u64(&b, (uint64_t)id->expires_ms);
    codec_put_text(&b, call->user);
    if (sign_cookie(call, b.data, b.size, mac)) {
        buffer_append(&b, mac, sizeof mac);
    }
    char *text = arena_alloc(&call->arena, BASE64_SIZE(b.size));
    base64_write(b.data, b.size, text);
    buffer_free(&b);
    return text;
}

const char *password_cookie_read(struct rest_call *call,
                                 struct http_text cookie)
{
    struct call *c = call_of(call);
    uint8_t bytes[SCRAM_USER_MAX + 64], mac[REST_KEY_SIZE];
    size_t size;
    if (!base64_read(cookie.p, cookie.n, bytes, sizeof bytes, &size)) {
        return NULL;
    }
    struct reader r = codec_reader(bytes, size);
    int64_t expires_ms = (int64_t)codec_get_u64(&r);
    struct text name = codec_get_text(&r);
    const uint8_t *given = codec_take(&r, sizeof mac);
    if (!codec_done(&r) || expires_ms <= env_machine_ms(call->shard->env)) {
        return NULL;
    }
    const char *user =
        arena_printf(&call->arena, "%.*s", (int)name.size, name.s);
    bool exists = password_key(c->home, user, c->identity.key);
    if (!sign_cookie(call, bytes, size - sizeof mac, mac) ||
        !digest_equal(given, mac, sizeof mac) || !exists) {
        return NULL;
    }
    c->identity.expires_ms = expires_ms;
    return user;
}
