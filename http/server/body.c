#include "http/server/body.h"

#include <string.h>

#include "http/limits.h"

#define SIZE_DIGITS_MAX 15

struct http_body http_body_of(const struct http_request *request)
{
    return (struct http_body){.state = request->chunked ? HTTP_BODY_CHUNK_SIZE
                                       : request->content_length > 0
                                           ? HTTP_BODY_DATA
                                           : HTTP_BODY_ENDED,
                              .chunked = request->chunked,
                              .left = request->content_length};
}

/* Whether `rest` is a list of chunk extensions, each ;NAME or ;NAME=TOKEN.
 * Quoted values are rejected, because parsers disagree about line breaks in
 * them. */
static bool are_extensions(struct http_text rest)
{
    if (rest.n > 0 &&
        (rest.p[rest.n - 1] == ';' || http_text_take(&rest, ';').n > 0)) {
        return false;
    }
    while (rest.n > 0) {
        struct http_text item = http_text_take(&rest, ';');
        if (!http_text_is_token(item) &&
            !(http_text_is_token(http_text_take(&item, '=')) &&
              http_text_is_token(item))) {
            return false;
        }
    }
    return true;
}

static enum http_body_state read_size(struct http_body *b,
                                      struct http_text line)
{
    size_t n = 0;
    while (n < line.n && n < SIZE_DIGITS_MAX &&
           http_hex_digit(line.p[n]) >= 0) {
        b->left = b->left << 4 | (uint64_t)http_hex_digit(line.p[n++]);
    }
    if (n == 0 || line.p[line.n - 1] != '\r' ||
        !are_extensions((struct http_text){line.p + n, line.n - n - 1})) {
        return HTTP_BODY_MALFORMED;
    }
    return b->left > 0 ? HTTP_BODY_DATA : HTTP_BODY_TRAILER;
}

/* Whether the line is an acceptable trailer. Trailers are ignored, but a
 * trailer that could change the framing is rejected. */
static bool is_trailer(struct http_text line)
{
    struct http_text rest = line;
    struct http_text name = http_text_take(&rest, ':');
    return http_line_is_field(line) &&
           !http_text_is_word(name, "content-length") &&
           !http_text_is_word(name, "transfer-encoding") &&
           !http_text_is_word(name, "connection");
}

/* The caller has removed the final LF from `line`. */
static enum http_body_state read_line(struct http_body *b,
                                      struct http_text line)
{
    bool empty = http_text_is(line, "\r");
    if (b->state == HTTP_BODY_CHUNK_SIZE) {
        return read_size(b, line);
    }
    if (b->state == HTTP_BODY_CHUNK_END) {
        return empty ? HTTP_BODY_CHUNK_SIZE : HTTP_BODY_MALFORMED;
    }
    if (empty) {
        return HTTP_BODY_ENDED;
    }
    return ++b->n_trailers <= LIMIT_HTTP_FIELDS && is_trailer(line)
               ? HTTP_BODY_TRAILER
               : HTTP_BODY_MALFORMED;
}

static size_t read_data(struct http_body *b, const char *bytes, size_t size,
                        struct buffer *into)
{
    size_t n = size < b->left ? size : (size_t)b->left;
    if (into != NULL) {
        buffer_append(into, bytes, n);
    }
    b->left -= n;
    if (b->left == 0) {
        b->state = b->chunked ? HTTP_BODY_CHUNK_END : HTTP_BODY_ENDED;
    }
    return n;
}

size_t http_body_read(struct http_body *b, const char *bytes, size_t size,
                      struct buffer *into)
{
    size_t used = 0;
    while (used < size && b->state != HTTP_BODY_ENDED &&
           b->state != HTTP_BODY_MALFORMED) {
        const char *at = bytes + used;
        size_t left = size - used;
        if (b->state == HTTP_BODY_DATA) {
            used += read_data(b, at, left, into);
            continue;
        }
        const char *end =
            memchr(at, '\n', left < LIMIT_HTTP_LINE ? left : LIMIT_HTTP_LINE);
        if (end == NULL) {
            b->state = left < LIMIT_HTTP_LINE ? b->state : HTTP_BODY_MALFORMED;
            break;
        }
        b->state = read_line(b, (struct http_text){at, (size_t)(end - at)});
        used += (size_t)(end - at) + 1;
    }
    return used;
}
