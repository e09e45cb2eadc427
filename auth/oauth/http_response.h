/* Parses the response to an HTTP/1.1 GET (RFC 9112) from the bytes received so
 * far. Pure. */
#ifndef AUTH_OAUTH_HTTP_RESPONSE_H
#define AUTH_OAUTH_HTTP_RESPONSE_H

#include "base/buffer.h"

enum http_progress {
    HTTP_MORE, /* incomplete so far */
    HTTP_WHOLE,
    HTTP_WRONG /* malformed or truncated */
};
struct http_response {
    int status;
    /* The Location header, or NULL. Points into the input, and is not
     * NUL-terminated. */
    const char *location;
    size_t location_size;
    struct buffer body; /* freed by the caller after HTTP_WHOLE */
};
/* `ended`: the connection is closed, so no more bytes will arrive. */
enum http_progress http_response_read(const char *bytes, size_t size,
                                      bool ended, struct http_response *out);

#endif
