/* Parses the head of an HTTP/1.1 request (RFC 9112). Pure; the results point
 * into the input.
 *
 * Invariant: every request that the strict dialect accepts has one unambiguous
 * length, so a proxy in front of the broker frames it in the same way. */
#ifndef HTTP_SERVER_REQUEST_H
#define HTTP_SERVER_REQUEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HTTP_STATUS_MAP(X)                                    \
    X(OK, 200, "OK")                                          \
    X(CREATED, 201, "Created")                                \
    X(NO_CONTENT, 204, "No Content")                          \
    X(MULTI_STATUS, 207, "Multi-Status")                      \
    X(SEE_OTHER, 303, "See Other")                            \
    X(NOT_MODIFIED, 304, "Not Modified")                      \
    X(BAD_REQUEST, 400, "Bad Request")                        \
    X(UNAUTHORIZED, 401, "Unauthorized")                      \
    X(FORBIDDEN, 403, "Forbidden")                            \
    X(NOT_FOUND, 404, "Not Found")                            \
    X(METHOD_NOT_ALLOWED, 405, "Method Not Allowed")          \
    X(NOT_ACCEPTABLE, 406, "Not Acceptable")                  \
    X(REQUEST_TIMEOUT, 408, "Request Timeout")                \
    X(CONFLICT, 409, "Conflict")                              \
    X(GONE, 410, "Gone")                                      \
    X(CONTENT_TOO_LARGE, 413, "Content Too Large")            \
    X(UNSUPPORTED_MEDIA_TYPE, 415, "Unsupported Media Type")  \
    X(EXPECTATION_FAILED, 417, "Expectation Failed")          \
    X(MISDIRECTED, 421, "Misdirected Request")                \
    X(UNPROCESSABLE, 422, "Unprocessable Content")            \
    X(TOO_MANY_REQUESTS, 429, "Too Many Requests")            \
    X(HEAD_TOO_LARGE, 431, "Request Header Fields Too Large") \
    X(INTERNAL_ERROR, 500, "Internal Server Error")           \
    X(NOT_IMPLEMENTED, 501, "Not Implemented")                \
    X(BAD_GATEWAY, 502, "Bad Gateway")                        \
    X(UNAVAILABLE, 503, "Service Unavailable")                \
    X(VERSION_NOT_SUPPORTED, 505, "HTTP Version Not Supported")

enum http_status {
#define X(name, code, reason) HTTP_##name = (code),
    HTTP_STATUS_MAP(X)
#undef X
};
const char *http_reason(enum http_status status);

/* Text without a terminating NUL. */
struct http_text {
    const char *p; /* NULL: absent */
    size_t n;
};
bool http_text_is(struct http_text text, const char *other);
/* Like http_text_is, ignoring case. */
bool http_text_is_word(struct http_text text, const char *word);
/* Removes and returns the text before `end`, and removes `end` too. Takes
 * everything if there is no `end`. */
struct http_text http_text_take(struct http_text *rest, char end);
struct http_text http_text_trim(struct http_text text);
/* Whether a comma-separated list has this word, ignoring case. */
bool http_list_has(struct http_text list, const char *word);
bool http_text_is_token(struct http_text text);
/* Whether a line without its LF is a well-formed header field. */
bool http_line_is_field(struct http_text line);
/* The value of a hexadecimal digit, or -1. */
int http_hex_digit(char c);
/* Percent-decodes into `out`, which has text.n + 1 bytes. In a query, "+" is a
 * space. False: an escape is malformed or stands for NUL. */
bool http_text_decode(struct http_text text, bool query, char *out);

enum http_dialect {
    HTTP_STRICT,
    /* For hand-written health checks: bare LF and a missing Host are accepted.
     * That is safe because only GET, HEAD and OPTIONS requests without a body
     * are allowed. */
    HTTP_PROBES,
};

struct http_request {
    enum http_status status; /* HTTP_OK, or the error status to respond with */
    const char *why; /* the reason for a rejection, as a static string */
    bool head;       /* HEAD: the response has no body */
    bool options;    /* OPTIONS: the path may also be "*" */
    bool keep;       /* the connection may carry another request */
    bool v1_0;
    bool chunked;
    bool expects_continue;
    uint64_t content_length;
    struct http_text all; /* the whole head */
    struct http_text method;
    struct http_text path;  /* not decoded */
    struct http_text query; /* after the "?", not decoded */
    struct http_text host;
    struct http_text fields;
};
/* Returns the size of the head at the start of `bytes`, or 0 if it is
 * incomplete. */
size_t http_request_read(const char *bytes, size_t size,
                         enum http_dialect dialect, struct http_request *out);
/* The value of the first header field of this name. */
struct http_text http_request_field(const struct http_request *request,
                                    const char *name);
/* The value of the first query parameter of this name, not decoded. */
struct http_text http_request_parameter(const struct http_request *request,
                                        const char *name);
/* Whether the query has this parameter, with any value or none. */
bool http_request_has_parameter(const struct http_request *request,
                                const char *name);

#endif
