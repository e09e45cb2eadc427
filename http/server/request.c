#include "http/server/request.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "http/limits.h"

const char *http_reason(enum http_status status)
{
    switch (status) {
#define X(name, code, reason) \
    case HTTP_##name:         \
        return reason;
        HTTP_STATUS_MAP(X)
#undef X
    }
    return "Unknown";
}

/* ---- text ---------------------------------------------------------------- */
bool http_text_is(struct http_text text, const char *other)
{
    return text.p != NULL && strlen(other) == text.n &&
           memcmp(text.p, other, text.n) == 0;
}

bool http_text_is_word(struct http_text text, const char *word)
{
    return text.p != NULL && strlen(word) == text.n &&
           strncasecmp(text.p, word, text.n) == 0;
}

struct http_text http_text_take(struct http_text *rest, char end)
{
    if (rest->n == 0) {
        return *rest;
    }
    const char *at = memchr(rest->p, end, rest->n);
    size_t n = at == NULL ? rest->n : (size_t)(at - rest->p);
    struct http_text taken = {rest->p, n};
    size_t skip = at == NULL ? n : n + 1;
    rest->p += skip;
    rest->n -= skip;
    return taken;
}

struct http_text http_text_trim(struct http_text text)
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

bool http_list_has(struct http_text list, const char *word)
{
    while (list.n > 0) {
        if (http_text_is_word(http_text_trim(http_text_take(&list, ',')),
                              word)) {
            return true;
        }
    }
    return false;
}

int http_hex_digit(char c)
{
    return c >= '0' && c <= '9'   ? c - '0'
           : c >= 'a' && c <= 'f' ? c - 'a' + 10
           : c >= 'A' && c <= 'F' ? c - 'A' + 10
                                  : -1;
}

bool http_text_decode(struct http_text text, bool query, char *out)
{
    for (size_t i = 0; i < text.n; i++) {
        char c = text.p[i];
        if (c == '%') {
            int high = i + 2 < text.n ? http_hex_digit(text.p[i + 1]) : -1;
            int low = high < 0 ? -1 : http_hex_digit(text.p[i + 2]);
            if (low < 0 || high + low == 0) {
                return false;
            }
            c = (char)(high << 4 | low);
            i += 2;
        } else if (c == '+' && query) {
            c = ' ';
        }
        *out++ = c;
    }
    *out = '\0';
    return true;
}

/* Whether the text is non-empty, and has only ASCII letters, digits and
 * characters from `others`. */
static bool consists_of(struct http_text text, const char *others)
{
    for (size_t i = 0; i < text.n; i++) {
        unsigned char c = (unsigned char)text.p[i];
        if (c == 0 || c > 127 || (!isalnum(c) && strchr(others, c) == NULL)) {
            return false;
        }
    }
    return text.n > 0;
}

bool http_text_is_token(struct http_text text)
{
    return consists_of(text, "!#$%&'*+-.^_`|~");
}

static bool is_authority(struct http_text text)
{
    return consists_of(text, "-._:[]");
}

/* Whether the line ends with CR, and has no other control character except
 * tabs. */
static bool is_clean_line(struct http_text line)
{
    for (size_t i = 0; i + 1 < line.n; i++) {
        unsigned char c = (unsigned char)line.p[i];
        if ((c < ' ' && c != '\t') || c == 127) {
            return false;
        }
    }
    return line.n > 0 && line.p[line.n - 1] == '\r';
}

bool http_line_is_field(struct http_text line)
{
    return is_clean_line(line) &&
           http_text_is_token(http_text_take(&line, ':'));
}

/* ---- the head ------------------------------------------------------------ */
struct parse {
    struct http_request *out;
    bool strict, closes;
    int n_fields, n_hosts, n_lengths, n_authorizations;
};

/* Marks the request as rejected. Only the first reason is kept. */
static void reject(struct parse *p, enum http_status status, const char *why)
{
    if (p->out->status == HTTP_OK) {
        p->out->status = status;
        p->out->why = why;
    }
}

/* The size of the request head, including the final empty line. A bare LF ends
 * a head even in the strict dialect, so that such a request is rejected without
 * waiting. */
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

/* Proxies may send an absolute URL, whose host replaces the Host header. */
static void take_host(struct http_text *target, const char *scheme,
                      struct http_text *host)
{
    size_t n = strlen(scheme);
    if (target->n > n && strncasecmp(target->p, scheme, n) == 0) {
        const char *slash = memchr(target->p + n, '/', target->n - n);
        size_t end = slash == NULL ? target->n : (size_t)(slash - target->p);
        *host = (struct http_text){target->p + n, end - n};
        target->p += end;
        target->n -= end;
    }
}

static void read_first_line(struct parse *p, struct http_text line)
{
    struct http_request *out = p->out;
    bool clean = is_clean_line(line);
    out->method = http_text_take(&line, ' ');
    struct http_text target = http_text_take(&line, ' ');
    struct http_text version = http_text_trim(line);
    clean = clean && http_text_is_token(out->method) &&
            version.n + 1 == line.n &&
            consists_of(target, "!\"$%&'()*+,-./:;<=>?@[\\]^_`{|}~");
    take_host(&target, "http://", &out->host);
    if (p->strict) {
        take_host(&target, "https://", &out->host);
    }
    out->v1_0 = http_text_is(version, "HTTP/1.0");
    out->keep = !out->v1_0;
    out->options = http_text_is(out->method, "OPTIONS");
    out->path = http_text_take(&target, '?');
    out->query = target;
    if ((p->strict && !clean) || version.n < 5 ||
        memcmp(version.p, "HTTP/", 5) != 0 || out->path.n == 0 ||
        (out->path.p[0] != '/' &&
         !(out->options && http_text_is(out->path, "*")))) {
        reject(
            p, HTTP_BAD_REQUEST,
            "Malformed request line: expected METHOD /PATH HTTP/1.1 and CRLF.");
    } else if (!out->v1_0 && !http_text_is(version, "HTTP/1.1")) {
        reject(p, HTTP_VERSION_NOT_SUPPORTED,
               "Unsupported HTTP version: use HTTP/1.1.");
    } else if (http_text_is(out->method, "HEAD")) {
        out->head = true;
    } else if (!p->strict && !out->options &&
               !http_text_is(out->method, "GET")) {
        reject(p, HTTP_METHOD_NOT_ALLOWED, "Unsupported method.");
    } else if (http_text_is(out->method, "CONNECT")) {
        reject(
            p, HTTP_BAD_REQUEST,
            "This server is not a proxy. Check the client's proxy settings.");
    }
}

static void read_length(struct parse *p, struct http_text value)
{
    bool valid = value.n > 0 && value.n <= 18;
    uint64_t length = 0;
    for (size_t i = 0; valid && i < value.n; i++) {
        valid = isdigit((unsigned char)value.p[i]) != 0;
        length = length * 10 + (uint64_t)(value.p[i] & 15);
    }
    if (!valid) {
        reject(p, HTTP_BAD_REQUEST, "Content-Length is not a valid number.");
    }
    p->out->content_length = length;
}

static void read_strict_field(struct parse *p, struct http_text name,
                              struct http_text raw)
{
    struct http_request *out = p->out;
    struct http_text value = http_text_trim(raw);
    /* If the value contains a tab, use it untrimmed for the fields that frame
     * the body, so that the request is rejected. Parsers disagree about such
     * tabs. */
    struct http_text framing = memchr(raw.p, '\t', raw.n) == NULL ? value : raw;
    if (http_text_is_word(name, "host")) {
        p->n_hosts++;
        out->host = out->host.p == NULL ? value : out->host;
    } else if (http_text_is_word(name, "authorization")) {
        p->n_authorizations++;
    } else if (http_text_is_word(name, "content-length")) {
        p->n_lengths++;
        read_length(p, framing);
    } else if (http_text_is_word(name, "transfer-encoding")) {
        p->n_lengths++;
        out->chunked = true;
        if (!http_text_is_word(framing, "chunked") || out->v1_0) {
            reject(p, HTTP_BAD_REQUEST,
                   "Transfer-Encoding must be chunked, and needs HTTP/1.1.");
        }
    } else if (http_text_is_word(name, "expect")) {
        out->expects_continue = !out->v1_0;
        if (!http_text_is_word(value, "100-continue")) {
            reject(p, HTTP_EXPECTATION_FAILED, "Expect must be 100-continue.");
        }
    }
}

static void read_field(struct parse *p, struct http_text line, bool last)
{
    if (p->strict && !(last ? is_clean_line(line) : http_line_is_field(line))) {
        reject(p, HTTP_BAD_REQUEST,
               "Malformed header: expected NAME: VALUE and CRLF, on one line.");
    }
    p->n_fields += !last;
    struct http_text name = http_text_take(&line, ':');
    if (http_text_is_word(name, "connection")) {
        p->out->keep = p->out->keep || http_list_has(line, "keep-alive");
        p->closes = p->closes || http_list_has(line, "close");
    } else if (p->strict) {
        read_strict_field(p, name, line);
    } else if (http_text_is_word(name, "transfer-encoding") ||
               (http_text_is_word(name, "content-length") &&
                !http_text_is(http_text_trim(line), "0"))) {
        reject(p, HTTP_BAD_REQUEST, "The request must not have a body.");
    }
}

static void check_counts(struct parse *p)
{
    const struct http_request *out = p->out;
    if (p->n_fields > LIMIT_HTTP_FIELDS) {
        reject(p, HTTP_HEAD_TOO_LARGE,
               "The request has too many headers. Send fewer.");
    } else if (p->n_lengths > 1) {
        reject(p, HTTP_BAD_REQUEST,
               "A request may have only one Content-Length or "
               "Transfer-Encoding header.");
    } else if (p->n_authorizations > 1) {
        reject(p, HTTP_BAD_REQUEST,
               "A request may have only one Authorization header.");
    } else if (p->n_hosts > 1 || (p->n_hosts == 0 && !out->v1_0) ||
               (out->host.p != NULL && !is_authority(out->host))) {
        reject(p, HTTP_BAD_REQUEST,
               "A request needs exactly one valid Host header.");
    }
}

size_t http_request_read(const char *bytes, size_t size,
                         enum http_dialect dialect, struct http_request *out)
{
    struct parse p = {.out = out, .strict = dialect == HTTP_STRICT};
    size_t blank = 0; /* empty lines before a request are ignored */
    while (blank < size && (bytes[blank] == '\r' || bytes[blank] == '\n')) {
        blank++;
    }
    *out = (struct http_request){.status = HTTP_OK};
    if (p.strict && blank < size &&
        !http_text_is_token((struct http_text){bytes + blank, 1})) {
        /* Reject other protocols, such as TLS or Kafka's, at the first byte,
         * because they would never send the empty line that ends a head. */
        reject(&p, HTTP_BAD_REQUEST,
               "This is not an HTTP request. Check the port, and whether it "
               "uses TLS.");
        return blank + 1;
    }
    size_t n = head_size(bytes + blank, size - blank);
    if (n == 0) {
        return 0;
    }
    struct http_text rest = out->all = (struct http_text){bytes + blank, n};
    read_first_line(&p, http_text_take(&rest, '\n'));
    out->fields = rest;
    while (rest.n > 0) {
        struct http_text line = http_text_take(&rest, '\n');
        read_field(&p, line, rest.n == 0);
    }
    if (p.strict) {
        check_counts(&p);
    }
    out->keep = out->keep && !p.closes && out->status == HTTP_OK;
    return blank + n;
}

struct http_text http_request_field(const struct http_request *request,
                                    const char *name)
{
    for (struct http_text rest = request->fields; rest.n > 0;) {
        struct http_text line = http_text_take(&rest, '\n');
        if (http_text_is_word(http_text_take(&line, ':'), name)) {
            return http_text_trim(line);
        }
    }
    return (struct http_text){0};
}

struct http_text http_request_parameter(const struct http_request *request,
                                        const char *name)
{
    for (struct http_text rest = request->query; rest.n > 0;) {
        struct http_text item = http_text_take(&rest, '&');
        if (http_text_is(http_text_take(&item, '='), name)) {
            return item;
        }
    }
    return (struct http_text){0};
}

bool http_request_has_parameter(const struct http_request *request,
                                const char *name)
{
    return http_request_parameter(request, name).p != NULL;
}
