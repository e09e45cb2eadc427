/* TLS contexts: a listener's certificates, private key, trusted CAs and
 * protocol settings. A context is built from bytes in memory and is immutable.
 * OpenSSL does all cryptography. Connections use it through
 * base/tls/env_tls.h. */
#ifndef BASE_TLS_TLS_H
#define BASE_TLS_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

enum tls_format {
    TLS_ANY, /* detected from the contents */
    TLS_PEM,
    TLS_PKCS12,
};

/* A store's contents, from a file or a setting. `data` is NULL if it is
 * absent. */
struct tls_store {
    /* The file name or configuration key, for error messages. */
    const char *name;
    enum tls_format format;
    const void *data;
    size_t size;
    const char *password; /* NULL: none */
    /* The password of the private key in a JKS store; NULL: use `password`. */
    const char *key_password;
    bool truststore; /* read only the certificates */
};
/* These two functions detect the format from the store's first bytes. */
bool tls_store_is_jks(const struct tls_store *store);
bool tls_store_is_pkcs12(const struct tls_store *store);

enum tls_client_auth { TLS_CLIENT_NONE, TLS_CLIENT_REQUESTED, TLS_CLIENT_MUST };

struct tls_options {
    /* Our certificate, the rest of its chain, and its private key. If `name` is
     * NULL, the context presents no certificate and is for outgoing connections
     * only. */
    struct tls_store chain;
    struct tls_store key; /* the private key as PEM, if it is not in `chain` */
    struct tls_store trust; /* the CAs that sign clients' certificates */
    enum tls_client_auth client_auth;
    /* Accept a server certificate from the connecting side, even without the
     * clientAuth key usage. Used between brokers. */
    bool server_certificates;
    bool any_host; /* a server's certificate need not name the dialled host */
    bool v1_2, v1_3;
    /* Comma-separated IANA names, as in Java. "": OpenSSL's default. */
    const char *ciphers;
};

/* A TLS context. Reference-counted and thread-safe. */
struct tls_context;
/* On failure, returns ERR_INVALID with a message that names the store, the
 * problem and the fix. The message contains no secret. */
MUST_USE enum err tls_context_new(const struct tls_options *options,
                                  struct tls_context **out, char *why,
                                  size_t why_size);
struct tls_context *tls_context_ref(struct tls_context *context);
/* Drops one reference. Accepts NULL. */
void tls_context_free(struct tls_context *context);

/* Holds the current context for new connections. Thread-safe. */
struct tls_slot;
struct tls_slot *tls_slot_new(void); /* the slot starts empty */
void tls_slot_free(struct tls_slot *slot);
void tls_slot_put(struct tls_slot *slot, struct tls_context *context);
/* Returns a new reference, or NULL if the slot is empty. */
struct tls_context *tls_slot_take(struct tls_slot *slot);

/* The period in which all presented certificates are valid, in milliseconds
 * since 1970. */
int64_t tls_context_begins_ms(const struct tls_context *context);
int64_t tls_context_expires_ms(const struct tls_context *context);
/* The certificate's subject, for messages. Lives as long as the context. */
const char *tls_context_subject(const struct tls_context *context);

/* Formats a distinguished name as Java's X500Principal.getName does:
 * "CN=alice,O=Example", or "" if it is empty. Free the result with mem_free. */
struct X509_name_st;
char *tls_name_text(const struct X509_name_st *name);

#endif
