/* The answer to a GET of HTTP/1.1 (RFC 9112), read from bytes that are there: a
 * function of them alone. */
#ifndef AUTH_OAUTH_HTTP_RESPONSE_H
#define AUTH_OAUTH_HTTP_RESPONSE_H

#include "base/buffer.h"

enum http_progress {
    HTTP_MORE, /* it is not whole yet */
    HTTP_WHOLE,
    HTTP_WRONG /* it never will be */
};
struct http_answer {
    int status;           /* 200, ... */
    const char *location; /* within the bytes, not terminated; NULL: none */
    size_t location_size;
    struct buffer body; /* buffer_free is the caller's when it is whole */
};
/* `ended`: nothing comes any more. */
enum http_progress http_answer_read(const char *bytes, size_t size, bool ended,
                                    struct http_answer *out);

#endif
