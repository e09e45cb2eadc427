/* Parses the response to an HTTP/1.1 GET (RFC 9112) from the bytes received so
 * far. Pure. */
#ifndef AUTH_OAUTH_HTTP_RESPONSE_H
#define AUTH_OAUTH_HTTP_RESPONSE_H

#include "base/buffer.h"

enum http_progress {
    HTTP_MORE, /* it is not whole yet */
    HTTP_WHOLE,
    HTTP_WRONG /* it never will be */
};
struct http_response {
    int status;           /* 200, ... */
    const char *location; /* within the bytes, not terminated; NULL: none */
    size_t location_size;
    struct buffer body; /* buffer_free is the caller's when it is whole */
};
/* `ended`: nothing comes any more. */
enum http_progress http_response_read(const char *bytes, size_t size,
                                      bool ended, struct http_response *out);

#endif
