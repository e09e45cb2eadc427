/* What a listener proves itself with and whom it believes: certificates, keys
 * and rules of TLS, read from bytes and never changed afterwards. Over OpenSSL,
 * the only cryptography there is. Connections have it by base/tls/env_tls.h. */
#ifndef BASE_TLS_TLS_H
#define BASE_TLS_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

enum tls_format {
    TLS_ANY, /* as the bytes are */
    TLS_PEM,
    TLS_PKCS12,
};

/* Bytes of a file or of a setting; data NULL: none. */
struct tls_store {
    const char *name; /* for people: the file, or the key that has the bytes */
    enum tls_format format;
    const void *data;
    size_t size;
    const char *password;     /* NULL: none */
    const char *key_password; /* of a JKS store's key; NULL: `password` */
    bool truststore;          /* only its certificates are needed */
};
/* By the first bytes. */
bool tls_store_is_jks(const struct tls_store *store);
bool tls_store_is_pkcs12(const struct tls_store *store);

enum tls_client_auth { TLS_CLIENT_NONE, TLS_CLIENT_REQUESTED, TLS_CLIENT_MUST };

struct tls_options {
    /* Own certificate first; without a name: it shows none, and is for who
     * calls others alone; with its private key, */
    struct tls_store chain;
    struct tls_store key;   /* or that apart (PEM; its password opens it) */
    struct tls_store trust; /* who signs certificates of clients */
    enum tls_client_auth client_auth;
    /* Between brokers: the dialer, too, shows a server's certificate, which
     * then needs no clientAuth. */
    bool server_certificates;
    bool any_host; /* a server's certificate need not name the dialled host */
    bool v1_2, v1_3;
    /* Names as IANA and Java have them, separated by commas; "": the
     * library's choice. */
    const char *ciphers;
};

/* Shared by counting, from any thread. */
struct tls_context;
/* ERR_INVALID with a sentence: what is wrong with which store, and what helps.
 * No secret is in it. */
MUST_USE enum err tls_context_new(const struct tls_options *options,
                                  struct tls_context **out, char *why,
                                  size_t why_size);
struct tls_context *tls_context_ref(struct tls_context *context);
void tls_context_free(struct tls_context *context); /* one reference; or NULL */

/* The newest context, for whoever begins a connection, on any thread. */
struct tls_slot;
struct tls_slot *tls_slot_new(void); /* empty */
void tls_slot_free(struct tls_slot *slot);
void tls_slot_put(struct tls_slot *slot, struct tls_context *context);
/* One reference; NULL: it is empty. */
struct tls_context *tls_slot_take(struct tls_slot *slot);

/* From when until when all certificates that are shown are good, in
 * milliseconds since 1970. */
int64_t tls_context_begins_ms(const struct tls_context *context);
int64_t tls_context_expires_ms(const struct tls_context *context);
/* Whose certificate it is, for people; lives with it. */
const char *tls_context_subject(const struct tls_context *context);

/* The names in a certificate as Java writes them (X500Principal.getName):
 * "CN=alice,O=Example"; "" when it has none. To be freed (mem_free). */
struct X509_name_st;
char *tls_name_text(const struct X509_name_st *name);

#endif
