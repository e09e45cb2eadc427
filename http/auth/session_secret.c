#include "http/auth/session_secret.h"

#include "base/digest.h"
#include "base/feature_level.h"
#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/call/controller.h"
#include "metadata/image/image.h"

#define LEVEL_SESSION_KEYS LEVEL_ROLL_ENTRIES

const char *rest_session_secret(struct rest_call *call,
                                const char *client_secret)
{
    const struct image *image = call->shard->image;
    const char *stored = rest_secret(call);
    const char *configured = call_of(call)->home->settings.session_secret;
    /* During an upgrade, brokers of the previous release must accept it too. */
    bool is_upgraded = image_level(image) >= LEVEL_SESSION_KEYS;
    if (stored == NULL || (!is_upgraded && configured[0] == '\0')) {
        return stored;
    }
    struct buffer parts = {0};
    uint8_t mac[DIGEST_MAX];
    buffer_append(&parts, image_cluster_id(image), sizeof(struct uuid));
    buffer_append(&parts, configured, strlen(configured) + 1);
    buffer_append(&parts, client_secret, strlen(client_secret) + 1);
    digest_hmac(DIGEST_SHA256, stored, strlen(stored), parts.data, parts.size,
                mac);
    digest_wipe(parts.data, parts.size);
    buffer_free(&parts);
    char *text = arena_alloc(&call->arena, BASE64_SIZE(sizeof mac));
    base64_write(mac, digest_size(DIGEST_SHA256), text);
    return text;
}
