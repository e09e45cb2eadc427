#include "admin/http_request.h"

#include <string.h>

const char *http_reason(enum http_status status)
{
    switch (status) {
        case HTTP_OK:
            return "OK";
        case HTTP_BAD_REQUEST:
            return "Bad Request";
        case HTTP_NOT_FOUND:
            return "Not Found";
        case HTTP_METHOD_NOT_ALLOWED:
            return "Method Not Allowed";
        case HTTP_HEAD_TOO_LARGE:
            return "Request Header Fields Too Large";
        case HTTP_UNAVAILABLE:
            return "Service Unavailable";
        case HTTP_VERSION_NOT_SUPPORTED:
            return "HTTP Version Not Supported";
    }
    return "Unknown";
}

bool http_text_is(struct http_text text, const char *other)
{
    return strlen(other) == text.n && memcmp(text.p, other, text.n) == 0;
}

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static bool is_word(struct http_text text, const char *small)
{
    size_t n = strlen(small);
    for (size_t i = 0; i < n && i < text.n; i++) {
        if (lower(text.p[i]) != small[i]) {
            return false;
        }
    }
    return text.n == n;
}

/* Takes what stands before `end` off the front of `rest`, and `end` with it;
 * all of it when there is none. */
static struct http_text take(struct http_text *rest, char end)
{
    const char *at = rest->n == 0 ? NULL : memchr(rest->p, end, rest->n);
    size_t n = at == NULL ? rest->n : (size_t)(at - rest->p);
    struct http_text taken = {rest->p, n};
    size_t skip = at == NULL ? n : n + 1;
    rest->p += skip;
    rest->n -= skip;
    return taken;
}

static struct http_text trim(struct http_text text)
{
    while (text.n > 0 && (*text.p == ' ' || *text.p == '\t')) {
        text.p++;
        text.n--;
    }
    while (text.n > 0 && strchr(" \t\r", text.p[text.n - 1]) != NULL) {
        text.n--;
    }
    return text;
}

/* Where the empty line behind the head ends; 0: not there. Lines may end with
 * LF alone. */
static size_t head_size(const char *bytes, size_t size)
{
    const char *at = bytes, *end = bytes + size;
    while (at < end && (at = memchr(at, '\n', (size_t)(end - at))) != NULL) {
        at++;
        if (at < end && *at == '\n') {
            return (size_t)(at + 1 - bytes);
        }
        if (end - at >= 2 && at[0] == '\r' && at[1] == '\n') {
            return (size_t)(at + 2 - bytes);
        }
    }
    return 0;
}

/* What is asked for may come with scheme and host, as proxies send it. */
static struct http_text without_host(struct http_text target)
{
    static const char scheme[] = "http://";
    size_t n = sizeof scheme - 1;
    if (target.n > n && is_word((struct http_text){target.p, n}, scheme)) {
        target.p += n;
        target.n -= n;
        const char *slash = memchr(target.p, '/', target.n);
        size_t host = slash == NULL ? target.n : (size_t)(slash - target.p);
        target.p += host;
        target.n -= host;
    }
    return target;
}

static void read_first_line(struct http_text line, struct http_request *out)
{
    struct http_text method = take(&line, ' ');
    struct http_text target = without_host(take(&line, ' '));
    struct http_text version = trim(line);
    bool v0 = http_text_is(version, "HTTP/1.0");
    out->keep = !v0;
    out->options = http_text_is(method, "OPTIONS");
    out->path = take(&target, '?');
    out->query = target;
    if (version.n < 5 || memcmp(version.p, "HTTP/", 5) != 0 ||
        out->path.n == 0 ||
        (out->path.p[0] != '/' &&
         !(out->options && http_text_is(out->path, "*")))) {
        out->status = HTTP_BAD_REQUEST;
    } else if (!v0 && !http_text_is(version, "HTTP/1.1")) {
        out->status = HTTP_VERSION_NOT_SUPPORTED;
    } else if (http_text_is(method, "HEAD")) {
        out->head = true;
    } else if (!out->options && !http_text_is(method, "GET")) {
        out->status = HTTP_METHOD_NOT_ALLOWED;
    }
}

static bool list_has(struct http_text list, const char *word)
{
    while (list.n > 0) {
        if (is_word(trim(take(&list, ',')), word)) {
            return true;
        }
    }
    return false;
}

/* A request with a body is refused: where the next one begins is then not
 * looked for. */
static void read_field(struct http_text line, struct http_request *out,
                       bool *closes)
{
    struct http_text name = take(&line, ':');
    struct http_text value = trim(line);
    if (is_word(name, "connection")) {
        out->keep = out->keep || list_has(value, "keep-alive");
        *closes = *closes || list_has(value, "close");
    } else if (is_word(name, "transfer-encoding") ||
               (is_word(name, "content-length") && !http_text_is(value, "0"))) {
        out->status = out->status == HTTP_OK ? HTTP_BAD_REQUEST : out->status;
    }
}

size_t http_request_read(const char *bytes, size_t size,
                         struct http_request *out)
{
    size_t blank = 0; /* empty lines before a request are ignored (RFC 9112) */
    while (blank < size && (bytes[blank] == '\r' || bytes[blank] == '\n')) {
        blank++;
    }
    size_t n = head_size(bytes + blank, size - blank);
    if (n == 0) {
        return 0;
    }
    struct http_text rest = {bytes + blank, n};
    bool closes = false;
    *out = (struct http_request){.status = HTTP_OK};
    read_first_line(take(&rest, '\n'), out);
    while (rest.n > 0) {
        read_field(take(&rest, '\n'), out, &closes);
    }
    out->keep = out->keep && !closes && out->status == HTTP_OK;
    return blank + n;
}

bool http_request_asks(const struct http_request *request, const char *name)
{
    struct http_text rest = request->query;
    while (rest.n > 0) {
        struct http_text item = take(&rest, '&');
        if (http_text_is(take(&item, '='), name)) {
            return true;
        }
    }
    return false;
}
