/* Which certificate of a chain or a truststore counts for its expiry. */
#include <stdio.h>
#include <string.h>

#include "base/tls/tls_expiry.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_keys.h"

#define NOW_MS INT64_C(1900000000000)
#define PAIRS_MAX 32

static struct tls_pair pairs[PAIRS_MAX];
static int n_pairs;
static struct buffer keys, trust;
static struct tls_context *context;

static void teardown(void)
{
    while (n_pairs > 0) {
        tls_pair_free(&pairs[--n_pairs]);
    }
    buffer_free(&keys);
    buffer_free(&trust);
    tls_context_free(context);
    context = NULL;
}

static struct tls_pair *keep(struct tls_pair pair)
{
    ck_assert_int_lt(n_pairs, PAIRS_MAX);
    pairs[n_pairs] = pair;
    return &pairs[n_pairs++];
}

/* It is valid from `days` - 400 until `days` from now. */
static struct tls_pair *authority(const char *name,
                                  const struct tls_pair *signer, int days)
{
    return keep(
        tls_pair_new(name, signer, NOW_MS + (days - 399) * TLS_DAY_MS, 399));
}

/* Another version of a root, with the same key. */
static struct tls_pair *renewed(const struct tls_pair *root, int days)
{
    struct tls_pair p = {root->key, X509_dup(root->certificate)};
    EVP_PKEY_up_ref(p.key);
    ASN1_TIME_set(X509_getm_notAfter(p.certificate),
                  (NOW_MS + days * TLS_DAY_MS) / 1000);
    ck_assert_int_gt(X509_sign(p.certificate, p.key, EVP_sha256()), 0);
    return keep(p);
}

/* Begins the keystore with a certificate that lasts 100 days. */
static void own_certificate(const struct tls_pair *signer)
{
    struct tls_pair *own = keep(tls_pair_new("own", signer, NOW_MS, 100));
    tls_put_key(&keys, own, NULL);
    tls_put_certificate(&keys, own);
}

static const struct tls_context *load(void)
{
    char why[512];
    const struct tls_options o = {
        .chain = {.name = keys.size > 0 ? "keys" : NULL,
                  .data = keys.data,
                  .size = keys.size},
        .trust = {.name = "trust", .data = trust.data, .size = trust.size},
        .client_auth = trust.size > 0 ? TLS_CLIENT_MUST : TLS_CLIENT_NONE,
        .v1_3 = true,
        .ciphers = ""};
    tls_context_free(context);
    ck_assert_msg(tls_context_new(&o, &context, why, sizeof why) == ERR_OK,
                  "%s", why);
    return context;
}

static void expect(struct tls_expiry e, const char *name, int days)
{
    char subject[64];
    snprintf(subject, sizeof subject, "CN=%s,O=Example", name);
    ck_assert_str_eq(e.subject, subject);
    ck_assert_int_eq(e.ms, NOW_MS + days * TLS_DAY_MS);
    ck_assert(e.is_authority == (strcmp(name, "own") != 0));
}

static void expect_trust(const char *name, int days)
{
    struct tls_expiry e;
    ck_assert(tls_trust_expiry(load(), NOW_MS, &e));
    expect(e, name, days);
}

TEST_CASE("tls_expiry", .timeout = 60, .teardown = teardown);

TEST(test_chain__its_first_certificate_to_expire_counts, 0, 3)
{
    struct tls_pair *root = authority("root", NULL, _i == 0 ? 2 : 300);
    struct tls_pair *middle = authority("middle", root, _i == 1 ? 3 : 200);
    static const char *const names[] = {"root", "middle", "own"};
    static const int days[] = {2, 3, 100};
    own_certificate(middle);
    tls_put_certificate(&keys, middle);
    tls_put_certificate(&trust, authority("unrelated", NULL, 1));
    tls_put_certificate(&trust, root);
    expect(tls_peer_expiry(load()), names[_i], days[_i]);
    expect(tls_chain_expiry(context, NULL, 0), names[_i], days[_i]);
}

TEST(test_chain__a_renewed_root_counts_only_with_the_same_key)
{
    struct tls_pair *old = authority("root", NULL, 2);
    own_certificate(old);
    tls_put_certificate(&trust, old);
    tls_put_certificate(&trust, authority("root", NULL, 300));
    expect(tls_peer_expiry(load()), "root", 2);
    tls_put_certificate(&trust, renewed(old, 50));
    expect(tls_peer_expiry(load()), "root", 50);
}

TEST(test_chain__peers_ignore_the_root_in_the_keystore)
{
    struct tls_pair *old = authority("root", NULL, 2);
    own_certificate(old);
    tls_put_certificate(&keys, renewed(old, 50));
    tls_put_certificate(&trust, old);
    expect(tls_peer_expiry(load()), "root", 2);
    expect(tls_chain_expiry(context, NULL, 0), "root", 50);
}

TEST(test_chain__a_root_that_signed_after_its_expiry_was_renewed, 0, 2)
{
    struct tls_pair *root = authority("root", NULL, _i == 0 ? 2 : -30);
    own_certificate(root);
    tls_put_certificate(&keys, root);
    expect(tls_chain_expiry(load(), NULL, 0), _i == 0 ? "root" : "own",
           _i == 0 ? 2 : 100);
}

TEST(test_trust__expired_and_renewed_authorities_do_not_count)
{
    tls_put_certificate(&trust, authority("older", NULL, -9));
    tls_put_certificate(&trust, authority("old", NULL, -5));
    expect_trust("old", -5);
    tls_put_certificate(&trust, authority("a", NULL, 2));
    tls_put_certificate(&trust, authority("b", NULL, 40));
    expect_trust("a", 2);
    tls_put_certificate(&trust, authority("a", NULL, 90));
    expect_trust("b", 40);
}

TEST(test_trust__a_public_bundle_lasts_as_long_as_its_last_authority)
{
    for (int i = 1; i <= TLS_PRIVATE_CAS_MAX; i++) {
        char name[16];
        snprintf(name, sizeof name, "ca%d", i);
        tls_put_certificate(&trust, authority(name, NULL, i));
    }
    expect_trust("ca1", 1);
    tls_put_certificate(&trust, authority("last", NULL, 99));
    expect_trust("last", 99);
}

TEST(test_self__needs_its_authority_its_host_and_the_right_time)
{
    struct tls_pair *root = authority("root", NULL, 2);
    own_certificate(root);
    tls_put_certificate(&trust, authority("other", NULL, 300));
    ck_assert_ptr_nonnull(tls_self_rejection(load(), "localhost", NOW_MS));
    tls_put_certificate(&trust, root);
    ck_assert_ptr_null(tls_self_rejection(load(), "localhost", NOW_MS));
    ck_assert_ptr_nonnull(tls_self_rejection(context, "elsewhere", NOW_MS));
    int64_t later_ms = NOW_MS + 3 * TLS_DAY_MS;
    ck_assert_ptr_nonnull(tls_self_rejection(context, "localhost", later_ms));
    tls_put_certificate(&trust, renewed(root, 50));
    ck_assert_ptr_null(tls_self_rejection(load(), "localhost", later_ms));
}
