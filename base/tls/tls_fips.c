#include "base/tls/tls_fips.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <stdio.h>
#include <string.h>

bool tls_fips_rejects_pkcs12(const char *name, char *why, size_t why_size)
{
    (void)ERR_set_mark();
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, "PKCS12KDF", NULL);
    (void)ERR_pop_to_mark();
    if (kdf != NULL) {
        EVP_KDF_free(kdf);
        return false;
    }
    snprintf(why, why_size,
             "Cannot open the PKCS12 store %.200s in FIPS mode, because its "
             "integrity check uses PKCS12KDF, which is not approved. Use PEM "
             "instead: openssl pkcs12 -nomacver -noenc -in OLD -out NEW.pem.",
             name);
    return true;
}

bool tls_fips_rejects_hmac_key(const char *key)
{
    unsigned char data = 0, mac[EVP_MAX_MD_SIZE];
    (void)ERR_set_mark();
    bool rejected =
        EVP_Q_mac(NULL, "HMAC", NULL, "SHA256", NULL, key, strlen(key), &data,
                  1, mac, sizeof mac, NULL) == NULL;
    (void)ERR_pop_to_mark();
    return rejected;
}
