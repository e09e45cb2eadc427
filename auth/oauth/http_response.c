/* The body is delimited by its chunks, by Content-Length, or by the end of the
 * connection. Trailers are ignored, because the request asks to close the
 * connection after this response. */
#include "auth/oauth/http_response.h"

#include <string.h>
#include <strings.h>

/* A response with larger headers is invalid. */
#define HEAD_MAX ((size_t)64 << 10)
#define LENGTH_MAX ((size_t)1 << 30)

struct at {
    const char *p, *end;
};

/* Consumes the next line and strips its terminator. False if it is
 * incomplete. */
static bool line_take(struct at *at, struct at *line)
{
    const char *lf = memchr(at->p, '\n', (size_t)(at->end - at->p));
    if (lf == NULL) {
        return false;
    }
    *line = (struct at){at->p, lf > at->p && lf[-1] == '\r' ? lf - 1 : lf};
    at->p = lf + 1;
    return true;
}

/* The value of the header in `line`. Its `p` is NULL if the name differs. */
static struct at value_of(struct at line, const char *name)
{
    size_t n = strlen(name);
    if ((size_t)(line.end - line.p) <= n || line.p[n] != ':' ||
        strncasecmp(line.p, name, n) != 0) {
        return (struct at){NULL, NULL};
    }
    line.p += n + 1;
    while (line.p < line.end && (*line.p == ' ' || *line.p == '\t')) {
        line.p++;
    }
    while (line.p < line.end && (line.end[-1] == ' ' || line.end[-1] == '\t')) {
        line.end--;
    }
    return line;
}

/* Parses a length at the start of `text`. False if it is invalid. */
static bool length_read(struct at text, unsigned base, size_t *out)
{
    const char *begin = text.p;
    *out = 0;
    for (; text.p < text.end; text.p++) {
        char c = *text.p;
        unsigned digit = c >= '0' && c <= '9'   ? (unsigned)(c - '0')
                         : c >= 'a' && c <= 'f' ? (unsigned)(c - 'a') + 10
                         : c >= 'A' && c <= 'F' ? (unsigned)(c - 'A') + 10
                                                : base;
        if (digit >= base) {
            break;
        }
        *out = *out * base + digit;
        if (*out > LENGTH_MAX) {
            return false;
        }
    }
    /* Nothing may follow the digits, except extensions after a chunk size (base
     * 16). */
    return text.p > begin &&
           (text.p == text.end || (base == 16 && strchr("; \t", *text.p)));
}

static enum http_progress chunks_read(struct at at, struct buffer *body)
{
    struct at line;
    size_t n;
    while (line_take(&at, &line)) {
        if (!length_read(line, 16, &n)) {
            return HTTP_WRONG;
        }
        if (n == 0) {
            return HTTP_WHOLE;
        }
        if ((size_t)(at.end - at.p) < n) {
            return HTTP_MORE;
        }
        buffer_append(body, at.p, n);
        at.p += n;
        if (line_take(&at, &line) && line.p != line.end) {
            return HTTP_WRONG;
        }
    }
    return HTTP_MORE;
}

struct head {
    bool chunked, has_length;
    size_t length;
    struct at location;
};

/* Parses a status line, such as "HTTP/1.1 200 OK". */
static bool status_read(struct at line, int *status)
{
    struct at code = {line.p + 9, line.p + 12};
    size_t n = 0;
    bool read = line.end - line.p >= 12 && memcmp(line.p, "HTTP/1.", 7) == 0 &&
                line.p[8] == ' ' && length_read(code, 10, &n);
    *status = (int)n;
    return read && n >= 100;
}

/* Parses the headers, up to the empty line. */
static enum http_progress head_read(struct at *at, struct head *head)
{
    struct at line;
    while (line_take(at, &line)) {
        if (line.p == line.end) {
            return HTTP_WHOLE;
        }
        struct at length = value_of(line, "Content-Length");
        struct at coding = value_of(line, "Transfer-Encoding");
        struct at location = value_of(line, "Location");
        if (location.p != NULL) {
            head->location = location;
        }
        if (length.p != NULL) {
            head->has_length = true;
            if (!length_read(length, 10, &head->length)) {
                return HTTP_WRONG;
            }
        }
        if (coding.p != NULL) {
            head->chunked = true;
            if (coding.end - coding.p != 7 ||
                strncasecmp(coding.p, "chunked", 7) != 0) {
                return HTTP_WRONG; /* only chunked encoding is acceptable */
            }
        }
    }
    return HTTP_MORE;
}

static enum http_progress body_read(struct at at, const struct head *head,
                                    bool ended, struct buffer *body)
{
    size_t left = (size_t)(at.end - at.p);
    if (head->chunked) {
        return chunks_read(at, body);
    }
    if (head->has_length ? left < head->length : !ended) {
        return HTTP_MORE;
    }
    buffer_append(body, at.p, head->has_length ? head->length : left);
    return HTTP_WHOLE;
}

enum http_progress http_response_read(const char *bytes, size_t size,
                                      bool ended, struct http_response *out)
{
    struct at at = {bytes, bytes + size}, line;
    enum http_progress p = HTTP_WHOLE;
    memset(out, 0, sizeof *out);
    do { /* skip interim (1xx) responses */
        struct head head = {0};
        if (!line_take(&at, &line)) {
            p = HTTP_MORE;
        } else if (!status_read(line, &out->status)) {
            p = HTTP_WRONG;
        } else {
            p = head_read(&at, &head);
        }
        if (p == HTTP_WHOLE && out->status >= 200) {
            p = body_read(at, &head, ended, &out->body);
            out->location = head.location.p;
            out->location_size =
                head.location.p == NULL
                    ? 0
                    : (size_t)(head.location.end - head.location.p);
        }
        if (p == HTTP_MORE && out->body.size == 0 &&
            (size_t)(at.p - bytes) > HEAD_MAX) {
            p = HTTP_WRONG;
        }
    } while (p == HTTP_WHOLE && out->status < 200);
    if (p != HTTP_WHOLE) {
        buffer_free(&out->body);
    }
    return p == HTTP_MORE && ended ? HTTP_WRONG : p;
}
