/* Obtains an access token with a client id and secret (RFC 6749, 4.4). */
#ifndef AUTH_OAUTH_TOKEN_REQUEST_H
#define AUTH_OAUTH_TOKEN_REQUEST_H

#include "auth/oauth/https_get.h"
#include "base/arena.h"

#define OAUTH_TOKEN_MAX ((size_t)512 << 10)

struct token_endpoint {
    const char *url; /* must be valid for https_url_read */
    const char *client_id, *secret, *scope;
};

/* A request starts zeroed, and must live until `cb` is called. To cancel, call
 * https_get_stop on `http`. */
struct token_request {
    /* `lifetime_ms` is 0 if the lifetime is unknown. If no token was obtained,
     * `why` is a phrase that quotes no free text from the server. */
    void (*cb)(struct token_request *request, const char *token,
               int64_t lifetime_ms, const char *why);
    void *arg;
    struct https_get http;
    struct arena arena;
};
void token_request_begin(struct token_request *request,
                         const struct token_endpoint *endpoint, struct env *env,
                         struct tls_context *context);

/* Returns a constant copy of a standard error code. Any other text, which may
 * quote a secret, and NULL give `otherwise`. */
const char *oauth_standard_error(const char *error, const char *otherwise);
/* The value of the Authorization header. */
const char *oauth_basic_header(const char *client_id, const char *secret,
                               struct arena *arena);

#endif
