/* A small HTTP server: GET and HEAD, one request of a connection at a time,
 * everything bounded (admin/limits.h, LIMIT_HTTP_...). All on the thread of its
 * env. */
#ifndef ADMIN_HTTP_SERVER_H
#define ADMIN_HTTP_SERVER_H

#include "admin/http_request.h"
#include "base/buffer.h"
#include "base/env/env.h"

struct http_server;
struct http_exchange;

/* Answers a request by http_response, now or later, once. `request` and what it
 * points to live as long as the call. */
typedef void (*http_handler)(void *arg, struct http_exchange *exchange,
                             const struct http_request *request);

struct http_server *http_server_new(struct env *env, http_handler handler,
                                    void *arg);
/* Listens on one more address of env_listen's. */
MUST_USE enum err http_server_listen(struct http_server *server,
                                     const char *address);
/* The one that was listened on last, with the port that it got. */
const char *http_server_address(const struct http_server *server);
/* Text for an answer, "text/plain; charset=utf-8" where `type` is NULL. What
 * `body` holds becomes the answer's, which empties it. */
void http_response(struct http_exchange *exchange, enum http_status status,
                   const char *type, struct buffer *body);
/* Once its env runs no more. */
void http_server_free(struct http_server *server);

#endif
