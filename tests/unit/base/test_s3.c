/* The pure parts of the S3 client: signatures, addresses and times. */
#include <stdlib.h>
#include <string.h>

#include "base/env/store/s3_address.h"
#include "base/env/store/s3_parse.h"
#include "base/env/store/sigv4.h"
#include "tests/unit/support/runner/test.h"

#define EMPTY "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

static struct arena arena;

TEST_CASE("s3", .timeout = 60);

TEST(test_sigv4__matches_the_example_of_the_s3_reference)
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

TEST(test_s3_address__combines_the_settings, 0,
     sizeof examples / sizeof *examples)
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

/* Nothing here connects to an address, or resolves it. */
static struct s3_address address_with(const char *key, const char *value)
{
    const struct example example = {"s3://b", key, value, NULL};
    const struct store_settings settings = {example.url, setting, &example};
    struct s3_address a = {0};
    return s3_address_parse(&arena, &settings, &a) == NULL
               ? a
               : (struct s3_address){0};
}

static const struct {
    const char *region, *fips, *dual_stack, *host, *sts_url;
} variants[] = {
    {"us-west-2", "false", "", "b.s3.us-west-2.amazonaws.com",
     "https://sts.us-west-2.amazonaws.com"},
    {"us-west-2", "true", "", "b.s3-fips.us-west-2.amazonaws.com",
     "https://sts-fips.us-west-2.amazonaws.com"},
    {"us-west-2", "", "TRUE", "b.s3.dualstack.us-west-2.amazonaws.com",
     "https://sts.us-west-2.api.aws"},
    {"us-west-2", "true", "true", "b.s3-fips.dualstack.us-west-2.amazonaws.com",
     "https://sts-fips.us-west-2.api.aws"},
    {"us-gov-west-1", "true", "", "b.s3-fips.us-gov-west-1.amazonaws.com",
     "https://sts.us-gov-west-1.amazonaws.com"},
    {"cn-north-1", "", "true", "b.s3.dualstack.cn-north-1.amazonaws.com.cn",
     "https://sts.cn-north-1.api.amazonwebservices.com.cn"},
    {"cn-north-1", "true", "", NULL, NULL},
    {"eusc-de-east-1", "", "", "b.s3.eusc-de-east-1.amazonaws.eu",
     "https://sts.eusc-de-east-1.amazonaws.eu"},
};

TEST(test_s3_address__follows_the_fips_and_dual_stack_variables, 0,
     sizeof variants / sizeof *variants)
{
    clearenv();
    setenv("AWS_USE_FIPS_ENDPOINT", variants[_i].fips, 1);
    setenv("AWS_USE_DUALSTACK_ENDPOINT", variants[_i].dual_stack, 1);
    struct s3_address a = address_with("tier.s3.region", variants[_i].region);
    ck_assert_pstr_eq(a.host, variants[_i].host);
    ck_assert_pstr_eq(a.sts_url, variants[_i].sts_url);
    ck_assert_ptr_null(a.ignored);
}

TEST(test_s3_address__an_endpoint_overrides_the_variables)
{
    clearenv();
    setenv("AWS_USE_FIPS_ENDPOINT", "true", 1);
    struct s3_address a = address_with("tier.s3.endpoint", "https://own");
    ck_assert_str_eq(a.host, "own");
    ck_assert_str_eq(a.ignored, "AWS_USE_FIPS_ENDPOINT");
}

#define REGIONAL "https://s3.us-east-1.amazonaws.com"
static const struct {
    const char *endpoint, *location;
    const char *origin; /* NULL: not followed */
} redirects[] = {
    {"https://own", "https://own/b/k", "https://own"},
    {"https://own", "http://own/b/k", NULL},
    {"https://own", "https://own:444/b/k", NULL},
    {"https://own", "https://own.example/b/k", NULL},
    {"https://own", "https://own@other/b/k", NULL},
    {"https://own", REGIONAL "/b/k", NULL},
    {"https://own", "", NULL},
    {"https://s3.amazonaws.com", REGIONAL "/b/k", REGIONAL},
    {"https://s3-fips.us-east-1.amazonaws.com", REGIONAL "/b/k", NULL},
    {"", "https://b.s3-us-east-1.amazonaws.com/k",
     "https://b.s3-us-east-1.amazonaws.com"},
    {"", "http://b.s3-us-east-1.amazonaws.com/k", NULL},
    {"", "https://c.s3-us-east-1.amazonaws.com/k", NULL},
    {"", "https://b.s3-eu-west-1.amazonaws.com/k", NULL},
    {"", "https://b.s3-us-east-1.amazonaws.com.example/k", NULL},
    {"", "https://ec2-1.compute-1.amazonaws.com/k", NULL},
};

TEST(test_s3_address__a_redirect_reaches_no_other_party, 0,
     sizeof redirects / sizeof *redirects)
{
    clearenv();
    struct s3_address to,
        from = address_with("tier.s3.endpoint", redirects[_i].endpoint);
    bool follows =
        s3_address_redirect(&arena, &from, redirects[_i].location, &to);
    ck_assert_pstr_eq(follows ? to.origin : NULL, redirects[_i].origin);
    ck_assert(!follows || strcmp(to.path, from.path) == 0);
}

TEST(test_s3_parse__a_time_has_a_zone)
{
    static const char *const same[] = {
        "1970-01-02T00:00:00",        "1970-01-02T00:00:00.123456Z",
        "1970-01-02T00:00:00UTC",     "1970-01-02T05:30:00+05:30",
        "1970-01-01T16:00:00.5-0800", "1970-01-02T02:00:00+02"};
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        ck_assert_int_eq(s3_parse_time(same[i]), 86400000);
    }
    ck_assert_int_eq(s3_parse_time("1970-01-02T00:00:00+x"), -1);
}
