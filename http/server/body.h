/* Decodes the body of a request, with a Content-Length or in chunks. Pure.
 *
 * Invariant: the result does not depend on how the input is split. */
#ifndef HTTP_SERVER_BODY_H
#define HTTP_SERVER_BODY_H

#include "base/buffer.h"
#include "http/server/request.h"

enum http_body_state {
    HTTP_BODY_ENDED,
    HTTP_BODY_MALFORMED,
    HTTP_BODY_DATA,
    HTTP_BODY_CHUNK_SIZE,
    HTTP_BODY_CHUNK_END,
    HTTP_BODY_TRAILER,
};
struct http_body {
    enum http_body_state state;
    bool chunked;
    int n_trailers;
    uint64_t left; /* bytes remaining in the body or the chunk */
};

struct http_body http_body_of(const struct http_request *request);
/* Appends the content in `bytes` to `into`, which may be NULL. Returns how many
 * bytes it used. The rest is the next request or an incomplete line. */
size_t http_body_read(struct http_body *body, const char *bytes, size_t size,
                      struct buffer *into);

#endif
