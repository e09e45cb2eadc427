/* One HTTP or HTTPS request for a small document. It follows no redirect, and
 * waits until the caller cancels it. HTTPS uses the environment's proxy, and a
 * direct connection if that brings no response. */
#ifndef BASE_ENV_ENV_HTTP_H
#define BASE_ENV_ENV_HTTP_H

#include "base/env/env.h"

/* Valid only during the callback. */
struct env_http_response {
    const char *failure; /* a phrase, or NULL if a complete response came */
    int status;
    const char *location; /* the absolute URL of a redirect, or "" */
    const void *body;
    size_t size;
};

/* Owned by the caller. It and its inputs must live until the callback. */
struct env_http {
    const char *url;
    const char *accept;          /* the Accept header */
    const char *authorization;   /* the Authorization header, or NULL */
    const char *form;            /* the body of a POST; NULL for a GET */
    struct x509_store_st *trust; /* the CAs for HTTPS */
    size_t limit;                /* of the response's body */
    void (*cb)(struct env_http *request,
               const struct env_http_response *response);
    void *arg;
    /* private */
    struct env *env;
    void *impl;
};

void env_http_send(struct env *env, struct env_http *request);
/* Makes the callback come soon, with any result. */
void env_http_cancel(struct env_http *request);

#endif
