/* The pure parts of the S3 client: signatures and addresses. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/env/store/s3_address.h"
#include "base/env/store/sigv4.h"

#define EMPTY "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

static struct arena arena;

START_TEST(test_sigv4__matches_the_example_of_the_s3_reference)
{
    const char *hash_header = "x-amz-content-sha256:" EMPTY;
    const char *headers[] = {"host:examplebucket.s3.amazonaws.com",
                             "range:bytes=0-9", hash_header,
                             "x-amz-date:20130524T000000Z", NULL};
    const struct sigv4_request request = {
        .method = "GET",
        .path = "/test.txt",
        .query = "",
        .headers = headers,
        .payload_hash = EMPTY,
        .time = "20130524T000000Z",
        .region = "us-east-1",
        .key_id = "ID",
        .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    ck_assert_str_eq(
        sigv4_authorization(&arena, &request),
        "AWS4-HMAC-SHA256 Credential=ID/20130524/us-east-1/s3/aws4_request, "
        "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, Signature="
        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
    ck_assert_str_eq(sigv4_encode(&arena, "a/ +~\xc3", true), "a/%20%2B~%C3");
    ck_assert_str_eq(sigv4_encode(&arena, "a/=", false), "a%2F%3D");
}
END_TEST

static const struct example {
    const char *url, *key, *value;
    const char *expected; /* the URL of the prefix; NULL: invalid */
} examples[] = {
    {"s3://b", "", "", "https://b.s3.us-east-1.amazonaws.com/"},
    {"s3://b.c/p/", "", "", "https://s3.us-east-1.amazonaws.com/b.c/p/"},
    {"s3://b/p", "tier.s3.region", "cn-north-1",
     "https://b.s3.cn-north-1.amazonaws.com.cn/p/"},
    {"s3://b/", "tier.s3.addressing", "path",
     "https://s3.us-east-1.amazonaws.com/b/"},
    {"s3://b/p/q", "tier.s3.endpoint", "http://[::1]:9/",
     "http://[::1]:9/b/p/q/"},
    {"s3://", "", "", NULL},
    {"s3:///p", "", "", NULL},
    {"s3://b/../c", "", "", NULL},
    {"s3://b/p?region=x", "", "", NULL},
    {"s3://id:secret@b", "", "", NULL},
    {"s3://b", "tier.s3.region", "a/b", NULL},
    {"s3://b", "tier.s3.addressing", "host", NULL},
    {"s3://b", "tier.s3.endpoint", "host:9000", NULL},
    {"s3://b", "tier.s3.endpoint", "https://host/b", NULL},
    {"s3://b", "tier.s3.endpoint", "https://id:secret@host", NULL},
};

static const char *setting(const void *arg, const char *key)
{
    const struct example *example = arg;
    return strcmp(key, example->key) == 0 ? example->value : NULL;
}

START_TEST(test_s3_address__combines_the_settings)
{
    const struct example *example = &examples[_i];
    const struct store_settings settings = {example->url, setting, example};
    struct s3_address a;
    clearenv();
    const char *problem = s3_address_parse(&arena, &settings, &a);
    ck_assert_pstr_eq(
        problem != NULL
            ? NULL
            : arena_printf(&arena, "%s%s/%s", a.origin, a.path, a.prefix),
        example->expected);
    ck_assert(problem == NULL || strstr(problem, example->key) != NULL);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("s3");
    TCase *tc = tcase_create("s3");
    tcase_set_timeout(tc, 60);
    tcase_add_test(tc, test_sigv4__matches_the_example_of_the_s3_reference);
    tcase_add_loop_test(tc, test_s3_address__combines_the_settings, 0,
                        sizeof examples / sizeof *examples);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
