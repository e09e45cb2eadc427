/* Reads and sets a call's cookies. */
#ifndef HTTP_AUTH_COOKIES_H
#define HTTP_AUTH_COOKIES_H

#include "http/call/call.h"

/* The session cookie's value is one of the prefixes below, a dot, and the
 * signed session or the token. */
#define REST_COOKIE "flotilla_session"
#define REST_COOKIE_PASSWORD "p"
#define REST_COOKIE_TOKEN "t"
#define REST_COOKIE_OIDC "o"

/* The value of the first cookie of this name. */
struct http_text rest_cookie(const struct rest_call *call, const char *name);
/* The path of console.url, without a final slash. */
const char *rest_console_path(struct rest_call *call);
/* An empty value removes the cookie. It is marked Secure with TLS, or if a
 * proxy has terminated TLS. A browser at console.url gets it for that path
 * only. `at_console` says that it is there, for requests without an Origin
 * header. */
void rest_set_session_cookie(struct rest_call *call, const char *value,
                             bool at_console);

#endif
