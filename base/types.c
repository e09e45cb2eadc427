#include "base/types.h"

#include "base/digest.h"

void uuid_format(const struct uuid *id, char text[UUID_TEXT_SIZE])
{
    char padded[BASE64_SIZE(sizeof id->b)];
    memcpy(text, padded, base64url_write(id->b, sizeof id->b, padded) + 1);
}

bool uuid_parse(const char *text, struct uuid *id)
{
    struct uuid parsed;
    size_t n = strnlen(text, UUID_TEXT_SIZE);
    if (n != UUID_TEXT_SIZE - 1 ||
        !base64url_read(text, n, parsed.b, sizeof parsed.b, &n)) {
        return false;
    }
    *id = parsed;
    return true;
}
