/* Blocking HTTP requests on libcurl. Threads share a
 * client, which keeps their connections open. Redirects are not followed. */
#ifndef BASE_ENV_HTTP_HTTP_CLIENT_H
#define BASE_ENV_HTTP_HTTP_CLIENT_H

#include "base/buffer.h"

#define HTTP_CLIENT_URL_MAX 8192

struct http_exchange {
    const char *method, *url;
    const char *const *headers; /* "name:value" each, and then NULL */
    const char *form;           /* the body of a POST, or of a small PUT */
    bool no_proxy;
    long timeout_ms;         /* 0: none */
    long connect_timeout_ms; /* with any proxy and TLS; 0: 10 s */
    size_t limit;            /* of `body`; 0: 4 MiB */
    /* If set, it replaces the CA file, and must be the same for all exchanges
     * of the client. */
    struct x509_store_st *trust;
    /* With `trust`: a context whose certificate and key identify the client,
     * and the checks of the server's certificate to leave out. */
    struct ssl_ctx_st *identity;
    bool any_host, any_certificate;

    /* Optional callbacks. The exchange ends when one returns false. */
    void *arg;
    bool (*is_wanted)(void *arg);
    /* Provides the `send_size` bytes of a PUT. */
    bool (*send)(void *arg, size_t at, void *out, size_t n);
    size_t send_size;
    /* Takes the first `deliver_max` bytes of a 2xx response, instead of `body`.
     */
    bool (*deliver)(void *arg, const void *data, size_t n);
    size_t deliver_max;

    /* Results. */
    long status;
    struct buffer body; /* ends with an uncounted NUL; the caller frees it */
    size_t delivered;
    char location[HTTP_CLIENT_URL_MAX]; /* the absolute URL of a redirect */
    char content_length[24], content_range[80], etag[8], bucket_region[40];
    char error[256];
    bool untrusted; /* the error concerns the server's certificate */
};

/* `ca_file` is NULL for the system's certificates. Returns NULL if libcurl is
 * not installed. */
struct http_client *http_client_new(const char *ca_file);
void http_client_free(struct http_client *client);
/* Returns false, with a phrase in `error`, if no complete response came. */
bool http_client_send(struct http_client *client, struct http_exchange *x);

/* The usual places of the system's CA certificates, and then NULL. */
extern const char *const system_ca_files[];

#endif
