#include "base/env/store/s3_address.h"

#include <string.h>

#include "base/env/store/s3_parse.h"
#include "base/env/store/store_threads.h"

#define LABEL "abcdefghijklmnopqrstuvwxyz0123456789-"
#define AUTHORITY LABEL "ABCDEFGHIJKLMNOPQRSTUVWXYZ._:[]"

static bool parse_url(struct arena *arena, const char *url,
                      struct s3_address *out)
{
    char *prefix = arena_printf(arena, "%s%s", url + strlen("s3://"),
                                url[strlen(url) - 1] == '/' ? "" : "/");
    bool valid = store_path_is_valid(prefix) && strpbrk(prefix, "?#") == NULL;
    out->bucket = strsep(&prefix, "/");
    out->prefix = prefix;
    return valid && s3_is_name(out->bucket);
}

static bool parse_endpoint(struct arena *arena, const char *endpoint,
                           bool in_host, struct s3_address *out)
{
    const char *scheme =
        strncmp(endpoint, "http:", 5) == 0 ? "http://" : "https://";
    if (strncmp(endpoint, scheme, strlen(scheme)) != 0) {
        return false;
    }
    const char *host = endpoint + strlen(scheme);
    size_t n = strspn(host, AUTHORITY);
    out->host = arena_printf(arena, "%s%s%.*s", in_host ? out->bucket : "",
                             in_host ? "." : "", (int)n, host);
    out->origin = arena_printf(arena, "%s%s", scheme, out->host);
    out->path = in_host ? "" : arena_printf(arena, "/%s", out->bucket);
    return n > 0 && (host[n] == '\0' || strcmp(host + n, "/") == 0);
}

static const char *amazon_url(struct arena *arena, const char *service,
                              const char *region)
{
    return arena_printf(arena, "https://%s.%s.amazonaws.com%s", service, region,
                        strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
}

const char *s3_address_parse(struct arena *arena,
                             const struct store_settings *settings,
                             struct s3_address *out)
{
    const char *endpoint =
        store_setting(settings, "tier.s3.endpoint", "AWS_ENDPOINT_URL_S3",
                      store_setting(settings, NULL, "AWS_ENDPOINT_URL", NULL));
    const char *region = store_setting(
        settings, "tier.s3.region", "AWS_REGION",
        store_setting(settings, NULL, "AWS_DEFAULT_REGION", "us-east-1"));
    const char *addressing =
        store_setting(settings, "tier.s3.addressing", NULL, "auto");
    bool in_host = strcmp(addressing, "virtual") == 0;
    if (!parse_url(arena, settings->url, out)) {
        return "The URL of a bucket must be s3://BUCKET or s3://BUCKET/PREFIX, "
               "without credentials or a query.";
    }
    if (!s3_is_name(region)) {
        return "tier.s3.region must be the name of a region, such as "
               "eu-west-1.";
    }
    if (strcmp(addressing, "auto") == 0) {
        /* Amazon's wildcard certificates cover only one label. */
        in_host =
            endpoint == NULL && out->bucket[strspn(out->bucket, LABEL)] == '\0';
    } else if (!in_host && strcmp(addressing, "path") != 0) {
        return "tier.s3.addressing must be auto, path or virtual.";
    }
    out->region = arena_strdup(arena, region);
    out->sts_url = amazon_url(arena, "sts", region);
    if (!parse_endpoint(
            arena,
            endpoint != NULL ? endpoint : amazon_url(arena, "s3", region),
            in_host, out)) {
        return "tier.s3.endpoint must be https://HOST[:PORT] or "
               "http://HOST[:PORT], without a path or credentials.";
    }
    return NULL;
}
