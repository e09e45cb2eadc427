/* An HTTP/1.1 server, on the thread of its env.
 *
 * Invariants: a connection has one request at a time, and is closed after any
 * framing error. A body is read only as fast as the handler takes it. A client
 * that makes no progress is disconnected (http/limits.h). */
#ifndef HTTP_SERVER_SERVER_H
#define HTTP_SERVER_SERVER_H

#include "base/env/env.h"
#include "http/server/body.h"

struct http_server;
struct http_exchange;
typedef void (*http_handler)(void *arg, struct http_exchange *exchange,
                             const struct http_request *request);

struct http_server_options {
    enum http_dialect dialect;
    size_t head_max;
    /* At this limit, a new connection replaces the longest-idle connection, or
     * is rejected if no connection is idle. */
    int connections_max;
    /* Handles a request. Must end the exchange exactly once, now or later, with
     * http_response, http_stream_end or http_abort. `request` is valid during
     * the call. */
    http_handler handle;
    /* Like `handle`, for a request whose status is not HTTP_OK. */
    http_handler reject;
    /* Called when a connection from http_server_adopt has closed. */
    void (*release)(void *peer);
    void *arg;
};
struct http_server *http_server_new(struct env *env,
                                    const struct http_server_options *options);
/* Listens on one more address, as env_listen does, until the env ends. */
MUST_USE enum err http_server_listen(struct http_server *server,
                                     const char *address);
/* The address of the latest http_server_listen, with the port that was
 * bound. */
const char *http_server_address(const struct http_server *server);
/* Serves a stream that the caller has accepted, such as one with TLS. Returns
 * false if the connection is rejected because of connections_max. */
bool http_server_adopt(struct http_server *server, struct env_stream *stream,
                       void *peer);
/* Bytes of responses that the sockets have not taken yet. */
size_t http_server_unsent(const struct http_server *server);
/* Closes idle connections and streams, and gives other requests `ms` to finish.
 * Calls back later, once. */
void http_server_close(struct http_server *server, uint32_t ms,
                       void (*closed)(void *arg), void *arg);
/* Call it after http_server_close has called back, or when the server's env no
 * longer runs. */
void http_server_free(struct http_server *server);

/* ---- one request --------------------------------------------------------- */
/* These callbacks never run after the exchange has ended, or from within the
 * functions below. */
struct http_events {
    void (*readable)(void *arg); /* more body is ready for http_body_take */
    /* The request body arrives too slowly. The handler must end the
     * exchange. */
    void (*stalled)(void *arg);
    void (*drained)(void *arg); /* all streamed output has been written */
    /* The client has disconnected. The handler must end the exchange. */
    void (*gone)(void *arg);
};
void http_watch(struct http_exchange *exchange,
                const struct http_events *events, void *arg);
/* The `peer` argument of http_server_adopt. */
void *http_peer(const struct http_exchange *exchange);
/* Whether the client has closed its side, or the whole connection. */
bool http_input_has_ended(const struct http_exchange *exchange);
/* Appends the body bytes that have arrived, at most `head_max`. Sends "100
 * Continue" if the client expects it. If no bytes were available and the body
 * is incomplete, `readable` is called later. */
enum http_body_state http_body_take(struct http_exchange *exchange,
                                    struct buffer *into);

/* Adds a response header, which must have no line break. Cache-Control defaults
 * to "no-store". */
void http_header(struct http_exchange *exchange, const char *name,
                 const char *value);
/* Takes the contents of `body`. A NULL `type` is plain text. */
void http_response(struct http_exchange *exchange, enum http_status status,
                   const char *type, struct buffer *body);
/* Starts a response of unknown length, with status 200. */
void http_stream_begin(struct http_exchange *exchange, const char *type);
/* Queues a copy of the bytes. Unless `size` is 0, `drained` is called once they
 * are written. */
void http_stream_write(struct http_exchange *exchange, const void *data,
                       size_t size);
void http_stream_end(struct http_exchange *exchange);
/* Closes the connection. */
void http_abort(struct http_exchange *exchange);

#endif
