#include "base/env/store/sigv4.h"

#include <stdio.h>
#include <string.h>

#include "base/digest.h"

const char *sigv4_encode(struct arena *arena, const char *text, bool is_path)
{
    char *encoded = arena_alloc(arena, 3 * strlen(text) + 1), *out = encoded;
    for (; *text != '\0'; text++) {
        char c = *text;
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                     (c >= '0' && c <= '9') || strchr("-._~", c) != NULL ||
                     (is_path && c == '/');
        out += snprintf(out, 4, plain ? "%c" : "%%%02X", (uint8_t)c);
    }
    *out = '\0';
    return encoded;
}

const char *sigv4_hex(struct arena *arena, const uint8_t hash[SIGV4_HASH_BYTES])
{
    char *hex = arena_alloc(arena, 2 * SIGV4_HASH_BYTES + 1);
    for (size_t i = 0; i < SIGV4_HASH_BYTES; i++) {
        snprintf(hex + 2 * i, 3, "%02x", hash[i]);
    }
    return hex;
}

static const char *sign(struct arena *arena,
                        const struct sigv4_request *request, const char *text)
{
    const char *steps[] = {request->region, "s3", "aws4_request", text};
    const char *secret = arena_printf(arena, "AWS4%s", request->secret);
    uint8_t key[SIGV4_HASH_BYTES], next[SIGV4_HASH_BYTES];
    digest_hmac(DIGEST_SHA256, secret, strlen(secret), request->time,
                strlen("YYYYMMDD"), key);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        digest_hmac(DIGEST_SHA256, key, sizeof key, steps[i], strlen(steps[i]),
                    next);
        memcpy(key, next, sizeof key);
    }
    return sigv4_hex(arena, key);
}

const char *sigv4_authorization(struct arena *arena,
                                const struct sigv4_request *request)
{
    const char *lines = "", *names = "";
    uint8_t hash[SIGV4_HASH_BYTES];
    for (const char *const *header = request->headers; *header != NULL;
         header++) {
        lines = arena_printf(arena, "%s%s\n", lines, *header);
        names =
            arena_printf(arena, "%s%s%.*s", names, names[0] == '\0' ? "" : ";",
                         (int)strcspn(*header, ":"), *header);
    }
    const char *canonical = arena_printf(
        arena, "%s\n%s\n%s\n%s\n%s\n%s", request->method, request->path,
        request->query, lines, names, request->payload_hash);
    digest_hash(DIGEST_SHA256, canonical, strlen(canonical), hash);
    const char *scope = arena_printf(arena, "%.8s/%s/s3/aws4_request",
                                     request->time, request->region);
    const char *text =
        arena_printf(arena, "AWS4-HMAC-SHA256\n%s\n%s\n%s", request->time,
                     scope, sigv4_hex(arena, hash));
    return arena_printf(
        arena,
        "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
        request->key_id, scope, names, sign(arena, request, text));
}
