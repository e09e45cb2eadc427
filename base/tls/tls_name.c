/* Formats distinguished names as Java does, following RFC 2253. An attribute
 * type that the RFC does not list is written as an OID and the encoded
 * value. */
#include <openssl/objects.h>
#include <openssl/x509.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/tls/tls.h"

/* The RFC 2253 keyword of an attribute type, or NULL. */
static const char *attribute_keyword(int nid)
{
    switch (nid) {
        case NID_commonName:
            return "CN";
        case NID_localityName:
            return "L";
        case NID_stateOrProvinceName:
            return "ST";
        case NID_organizationName:
            return "O";
        case NID_organizationalUnitName:
            return "OU";
        case NID_countryName:
            return "C";
        case NID_streetAddress:
            return "STREET";
        case NID_domainComponent:
            return "DC";
        case NID_userId:
            return "UID";
        default:
            return NULL;
    }
}

static void put_bytes(BIO *to, const ASN1_STRING *value)
{
    unsigned char *der = NULL;
    int n = 0;
    ASN1_TYPE *any = ASN1_TYPE_new();
    if (any != NULL &&
        ASN1_TYPE_set1(any, ASN1_STRING_type(value), value) == 1) {
        n = i2d_ASN1_TYPE(any, &der);
    }
    ASN1_TYPE_free(any);
    BIO_puts(to, "#");
    for (int i = 0; i < n; i++) {
        BIO_printf(to, "%02x", der[i]);
    }
    OPENSSL_free(der);
}

static bool is_blank(unsigned char c)
{
    return c == ' ' || c == '\r';
}

/* Writes an attribute value with Java's escaping, which goes beyond RFC 2253:
 * every = and #, and all leading and trailing blanks are escaped. */
static void put_text(BIO *to, const unsigned char *text, int n)
{
    int first = 0, end = n;
    while (first < n && is_blank(text[first])) {
        first++;
    }
    while (end > first && is_blank(text[end - 1])) {
        end--;
    }
    for (int i = 0; i < n; i++) {
        if (text[i] == '\0') {
            BIO_puts(to, "\\00");
            continue;
        }
        if (i < first || i >= end || strchr(",=+<>#;\"\\", text[i]) != NULL) {
            BIO_puts(to, "\\");
        }
        BIO_write(to, &text[i], 1);
    }
}

static void put_entry(BIO *to, const X509_NAME_ENTRY *entry)
{
    const ASN1_OBJECT *kind = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *word = attribute_keyword(OBJ_obj2nid(kind));
    unsigned char *text = NULL;
    int n = word == NULL ? -1 : ASN1_STRING_to_UTF8(&text, value);
    if (n >= 0) {
        BIO_printf(to, "%s=", word);
        put_text(to, text, n);
        OPENSSL_free(text);
        return;
    }
    char number[128];
    OBJ_obj2txt(number, sizeof number, kind, 1);
    BIO_printf(to, "%s=", word != NULL ? word : number);
    put_bytes(to, value);
}

static int set_of(const X509_NAME *name, int i)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, i));
}

/* Writes the RDNs in reverse order. The attributes within an RDN keep their
 * order. */
static void put_name(BIO *to, const X509_NAME *name)
{
    int begin, count = X509_NAME_entry_count(name);
    for (int end = count; end > 0; end = begin) {
        begin = end - 1;
        while (begin > 0 && set_of(name, begin - 1) == set_of(name, begin)) {
            begin--;
        }
        for (int i = begin; i < end; i++) {
            BIO_puts(to, i > begin ? "+" : end < count ? "," : "");
            put_entry(to, X509_NAME_get_entry(name, i));
        }
    }
}

char *tls_name_text(const X509_NAME *name)
{
    BIO *text = BIO_new(BIO_s_mem());
    ASSERT(text != NULL);
    put_name(text, name);
    BIO_write(text, "", 1);
    char *data = NULL;
    long n = BIO_get_mem_data(text, &data);
    ASSERT(n > 0 && strlen(data) + 1 == (size_t)n); /* put_text escapes \0 */
    char *out = mem_strdup(data);
    BIO_free(text);
    return out;
}
