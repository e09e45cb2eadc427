#include "tests/unit/support/jks_maker.h"

#include <openssl/sha.h>
#include <string.h>

static void put_number(struct buffer *out, size_t value, int size)
{
    while (size-- > 0) {
        uint8_t byte = (uint8_t)(value >> (8 * size));
        buffer_append(out, &byte, 1);
    }
}

static void put_counted(struct buffer *out, const void *p, size_t n, int size)
{
    put_number(out, n, size);
    buffer_append(out, p, n);
}

static void hash(const char *password, const char *phrase, const void *p,
                 size_t n, uint8_t *out)
{
    struct buffer all = {0};
    for (; *password != '\0'; password++) {
        put_number(&all, (size_t)*password, 2);
    }
    buffer_append(&all, phrase, strlen(phrase));
    buffer_append(&all, p, n);
    SHA1(all.data, all.size, out);
    buffer_free(&all);
}

static void put_certificate(struct buffer *out, const struct tls_pair *pair)
{
    unsigned char *der = NULL;
    int n = i2d_X509(pair->certificate, &der);
    put_counted(out, "X.509", 5, 2);
    put_counted(out, der, (size_t)n, 4);
    OPENSSL_free(der);
}

static void put_key(struct buffer *out, const struct tls_pair *pair,
                    const char *password)
{
    uint8_t pad[SHA_DIGEST_LENGTH] = {7}; /* the salt */
    struct buffer data = {0};
    unsigned char *plain = NULL, *der = NULL;
    PKCS8_PRIV_KEY_INFO *key = EVP_PKEY2PKCS8(pair->key);
    size_t n = (size_t)i2d_PKCS8_PRIV_KEY_INFO(key, &plain);
    buffer_append(&data, pad, sizeof pad);
    for (size_t i = 0; i < n; i++) {
        if (i % sizeof pad == 0) {
            hash(password, "", pad, sizeof pad, pad);
        }
        put_number(&data, plain[i] ^ pad[i % sizeof pad], 1);
    }
    hash(password, "", plain, n, pad);
    buffer_append(&data, pad, sizeof pad);

    X509_SIG *info = X509_SIG_new();
    X509_ALGOR *algorithm;
    ASN1_OCTET_STRING *octets;
    X509_SIG_getm(info, &algorithm, &octets);
    X509_ALGOR_set0(algorithm, OBJ_txt2obj("1.3.6.1.4.1.42.2.17.1.1", 1),
                    V_ASN1_NULL, NULL);
    ASN1_OCTET_STRING_set(octets, data.data, (int)data.size);
    n = (size_t)i2d_X509_SIG(info, &der);
    put_counted(out, der, n, 4);
    OPENSSL_free(der);
    OPENSSL_free(plain);
    X509_SIG_free(info);
    PKCS8_PRIV_KEY_INFO_free(key);
    buffer_free(&data);
}

static void begin_entry(struct buffer *out, size_t tag, const char *alias)
{
    put_number(out, tag, 4);
    put_counted(out, alias, strlen(alias), 2);
    put_number(out, 0, 8);
}

void jks_put(struct buffer *out, const struct tls_pair *trusted,
             const struct tls_pair *own, const char *password,
             const char *key_password)
{
    uint8_t checksum[SHA_DIGEST_LENGTH];
    size_t start = out->size;
    put_number(out, 0xfeedfeed, 4);
    put_number(out, 2, 4);
    put_number(out, 2, 4);
    begin_entry(out, 2, "trusted");
    put_certificate(out, trusted);
    begin_entry(out, 1, "own");
    put_key(out, own, key_password);
    put_number(out, 1, 4);
    put_certificate(out, own);
    hash(password, "Mighty Aphrodite", out->data + start, out->size - start,
         checksum);
    buffer_append(out, checksum, sizeof checksum);
}
