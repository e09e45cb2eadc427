#include "base/env/store/s3_errors.h"

#include <stdio.h>
#include <string.h>

#include "base/env/store/s3_parse.h"
#include "base/env/store/store_threads.h"

#define REGION_ADVICE ": set tier.s3.region to "

static const struct known_error {
    const char *code;
    enum object_status status;
    const char *advice;
} known_errors[] = {
    {"NoSuchBucket", OBJECT_REJECTED,
     "the bucket does not exist, so create it or correct the URL"},
    {"InvalidBucketName", OBJECT_REJECTED, "the bucket name is invalid"},
    {"InvalidAccessKeyId", OBJECT_REJECTED,
     "the access key id is unknown, so check tier.s3.access.key.id or the "
     "source of the credentials"},
    {"SignatureDoesNotMatch", OBJECT_REJECTED,
     "the secret key is wrong, so check tier.s3.secret.access.key or the "
     "source of the credentials"},
    {"RequestTimeTooSkewed", OBJECT_REJECTED,
     "this machine's clock differs too much from the server's"},
    {"AuthorizationHeaderMalformed", OBJECT_REJECTED, "check tier.s3.region"},
    {"InvalidToken", OBJECT_REJECTED, "the session token is invalid"},
    {"InvalidTokenId", OBJECT_REJECTED, "the session token is invalid"},
    {"ExpiredToken", OBJECT_UNAVAILABLE, "the credentials have expired"},
    {"RequestTimeout", OBJECT_UNAVAILABLE, "the upload was too slow"},
    {"IncompleteBody", OBJECT_UNAVAILABLE, "the upload was interrupted"},
    {"BadDigest", OBJECT_UNAVAILABLE, "the upload was corrupted in transit"},
    {"XAmzContentSHA256Mismatch", OBJECT_UNAVAILABLE,
     "the upload was corrupted in transit"},
};

static const char *const permissions[] = {
    [OBJECT_PUT] = "s3:PutObject",
    [OBJECT_GET] = "s3:GetObject and s3:ListBucket",
    [OBJECT_LIST] = "s3:ListBucket",
    [OBJECT_DELETE] = "s3:DeleteObject",
};

void s3_fail_transport(const struct s3_address *address,
                       const struct http_exchange *x)
{
    if (x->untrusted) {
        store_job_fail(x->arg, OBJECT_REJECTED,
                       "Cannot verify the certificate of %s (%.150s): check "
                       "tier.s3.ca.file.",
                       address->origin, x->error);
    } else {
        store_job_fail(x->arg, OBJECT_UNAVAILABLE,
                       "A request to %s failed (%s): check tier.s3.endpoint "
                       "and the network.",
                       address->origin, x->error);
    }
}

static struct known_error explain(struct arena *arena,
                                  const struct http_exchange *x,
                                  const char *code)
{
    for (size_t i = 0; i < sizeof known_errors / sizeof *known_errors; i++) {
        if (strcmp(code, known_errors[i].code) == 0) {
            return known_errors[i];
        }
    }
    const struct store_job *job = x->arg;
    struct known_error error = {code, OBJECT_UNAVAILABLE, NULL};
    if (x->status / 100 == 2 && code[0] == '\0') {
        error.advice =
            "the response is not valid S3, so check tier.s3.endpoint";
    } else if (x->status == 507) {
        error.advice = "the store is full";
    } else if (x->status / 100 == 2 || x->status == 408 || x->status == 409 ||
               x->status == 429 || (x->status >= 500 && x->status != 501)) {
        error.advice = "the server is busy or failing";
    } else {
        error.status = OBJECT_REJECTED;
        error.advice =
            x->status == 403
                ? arena_printf(arena, "check that the credentials allow %s",
                               permissions[job->op])
                : "check tier.s3.endpoint and the bucket's settings";
    }
    return error;
}

void s3_fail_response(struct arena *arena, const struct s3_address *address,
                      const struct http_exchange *x)
{
    struct store_job *job = x->arg;
    const char *code = s3_parse_error_code(arena, &x->body);
    const char *region = x->bucket_region[0] != '\0'
                             ? x->bucket_region
                             : s3_parse_element(arena, &x->body, "Region");
    /* Any other 404 may come from a proxy, and says nothing of the object. */
    if (job->op == OBJECT_GET && x->status == 404 &&
        strcmp(code, "NoSuchKey") == 0) {
        store_job_fail(job, OBJECT_MISSING, "The object %s does not exist.",
                       job->key);
    } else if (job->if_absent && x->status == 412) {
        store_job_fail(job, OBJECT_EXISTS, "The object %s already exists.",
                       job->key);
    } else if ((x->status / 100 == 3 || x->status == 400) &&
               s3_is_name(region) && strcmp(region, address->region) != 0) {
        store_job_fail(job, OBJECT_REJECTED,
                       "The bucket %s is not in the region %s" REGION_ADVICE
                       "%s.",
                       address->bucket, address->region, region);
    } else {
        struct known_error error = explain(arena, x, code);
        store_job_fail(
            job, error.status,
            "The server %s returned HTTP %ld%s%s for the bucket %s: %s.",
            address->origin, x->status, code[0] == '\0' ? "" : " ", code,
            address->bucket, error.advice);
    }
}

bool s3_failure_region(const char *message, char region[S3_REGION_MAX])
{
    const char *advice = strstr(message, REGION_ADVICE);
    const char *name = advice != NULL ? advice + strlen(REGION_ADVICE) : "";
    size_t n = strcspn(name, ".");
    if (n == 0 || n >= S3_REGION_MAX) {
        return false;
    }
    snprintf(region, S3_REGION_MAX, "%.*s", (int)n, name);
    return true;
}
