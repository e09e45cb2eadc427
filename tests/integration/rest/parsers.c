/* The HTTP parsers as one function, for test_rest_parsers.py. */
#include <string.h>

#include "http/server/body.h"

/* Returns the size of the first request, or 0 if it is rejected or incomplete.
 * Writes "METHOD BODY" to `out`, which has `size` bytes. */
size_t parse_request(const char *bytes, size_t size, char *out, size_t *n_out);

size_t parse_request(const char *bytes, size_t size, char *out, size_t *n_out)
{
    struct http_request request;
    struct buffer text = {0};
    size_t n = http_request_read(bytes, size, HTTP_STRICT, &request);
    if (n == 0 || request.status != HTTP_OK) {
        return 0;
    }
    struct http_body body = http_body_of(&request);
    buffer_append(&text, request.method.p, request.method.n + 1);
    n += http_body_read(&body, bytes + n, size - n, &text);
    memcpy(out, text.data, text.size);
    *n_out = text.size;
    buffer_free(&text);
    return body.state == HTTP_BODY_ENDED ? n : 0;
}
