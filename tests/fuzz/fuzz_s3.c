/* Responses of S3 servers. The input is a body, and also a header's value. */
#include <string.h>

#include "base/env/store/s3_parse.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct buffer body = {0};
    uint64_t first, total;
    buffer_append(&body, data, size);
    const struct s3_listing *listing = s3_parse_listing(&arena, &body);
    for (size_t i = 0; listing != NULL && i < listing->n_objects; i++) {
        FUZZ_CHECK(listing->objects[i].key != NULL);
        FUZZ_CHECK(listing->objects[i].modified_ms >= 0);
    }
    FUZZ_CHECK(strchr(s3_parse_error_code(&arena, &body), '\n') == NULL);
    buffer_append(&body, "", 1);
    FUZZ_CHECK(!s3_parse_range((char *)body.data, &first, &total) ||
               first < total);
    buffer_free(&body);
    arena_free(&arena);
    return 0;
}

static void seed(const char *name, const char *text)
{
    fuzz_seed(name, text, strlen(text));
}

void fuzz_seeds(void)
{
    seed("range", "bytes 3-4/10");
    seed("error", "<Error><Code>NoSuchKey</Code></Error>");
    seed("listing",
         "<ListBucketResult><IsTruncated>true</IsTruncated>"
         "<NextContinuationToken>t</NextContinuationToken>"
         "<Contents><Key>a&amp;b</Key><Size>1</Size>"
         "<LastModified>2026-01-02T03:04:05.000Z</LastModified>"
         "</Contents></ListBucketResult>");
}
