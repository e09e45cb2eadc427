/* The head of an HTTP request, read from bytes that are there: a function of
 * them alone. Only what a read-only port needs of RFC 9112: GET, HEAD
 * and OPTIONS without a body. */
#ifndef ADMIN_HTTP_REQUEST_H
#define ADMIN_HTTP_REQUEST_H

#include <stdbool.h>
#include <stddef.h>

enum http_status {
    HTTP_OK = 200,
    HTTP_BAD_REQUEST = 400,
    HTTP_NOT_FOUND = 404,
    HTTP_METHOD_NOT_ALLOWED = 405,
    HTTP_HEAD_TOO_LARGE = 431,
    HTTP_UNAVAILABLE = 503,
    HTTP_VERSION_NOT_SUPPORTED = 505,
};
const char *http_reason(enum http_status status);

struct http_text {
    const char *p; /* into the bytes that were read */
    size_t n;
};
bool http_text_is(struct http_text text, const char *other);

struct http_request {
    enum http_status status; /* HTTP_OK, or what it is refused with */
    bool head;               /* HEAD: the answer has no body */
    bool options;            /* OPTIONS: the path may also be "*" */
    bool keep;               /* the connection may carry another one */
    struct http_text path;   /* "/metrics", as it was sent */
    struct http_text query;  /* behind the "?" */
};
/* Bytes of the head that `bytes` begins with; 0: its end is not there yet, and
 * nothing is told. */
size_t http_request_read(const char *bytes, size_t size,
                         struct http_request *out);
/* Is `name` among the query's, as "name", or "name=..." with any value? */
bool http_request_asks(const struct http_request *request, const char *name);

#endif
