/* Where a bucket is: the URL and the tier.s3.* settings, validated and
 * combined. */
#ifndef BASE_ENV_STORE_S3_ADDRESS_H
#define BASE_ENV_STORE_S3_ADDRESS_H

#include "base/arena.h"
#include "base/env/store/store_open.h"

struct s3_address {
    const char *bucket, *region;
    const char *prefix;  /* of all keys; empty, or ends with '/' */
    const char *origin;  /* SCHEME://HOST[:PORT] */
    const char *host;    /* the Host header */
    const char *path;    /* "/BUCKET", or "" if the host names the bucket */
    const char *sts_url; /* Amazon's token service in the region */
};

/* Returns NULL, or a sentence that names the invalid setting. The sentence
 * does not quote the value, which might contain a password. */
const char *s3_address_parse(struct arena *arena,
                             const struct store_settings *settings,
                             struct s3_address *out);

#endif
