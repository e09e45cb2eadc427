/* Blocking HTTP requests for the jobs of a store, on libcurl. Threads share a
 * client, which keeps their connections open. Redirects are not followed. */
#ifndef BASE_ENV_STORE_HTTP_CLIENT_H
#define BASE_ENV_STORE_HTTP_CLIENT_H

#include "base/buffer.h"
#include "base/env/store/store_threads.h"

#define HTTP_CLIENT_RESPONSE_MAX ((size_t)4 << 20)

struct http_exchange {
    const char *method, *url;
    const char *const *headers; /* "name:value" each, and then NULL */
    const char *form;           /* the body of a POST */
    bool no_proxy;
    long timeout_ms; /* 0: none */
    /* If set, the exchange sends the body of this PUT or delivers the result of
     * this GET, and ends when the job is no longer wanted. */
    struct store_job *job;

    /* Results. */
    long status;
    struct buffer body; /* ends with an uncounted NUL; the caller frees it */
    size_t delivered;   /* bytes that went to the job instead of `body` */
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
