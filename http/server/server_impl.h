/* Shared by server.c (connections and requests) and response.c. */
#ifndef HTTP_SERVER_SERVER_IMPL_H
#define HTTP_SERVER_SERVER_IMPL_H

#include "http/server/server.h"
#include "http/server/stats.h"

enum exchange_state {
    EXCHANGE_READING,   /* reading a request head, or idle */
    EXCHANGE_HANDLING,  /* the handler is processing the request */
    EXCHANGE_STREAMING, /* the handler is streaming the response */
    EXCHANGE_WRITING,   /* writing the rest of the response */
    /* Discards input for a moment. Closing with unread input would reset the
     * connection, and the client could lose the response. */
    EXCHANGE_LINGERING,
};

struct http_exchange {
    struct http_server *server;
    struct http_exchange *prev, *next;
    struct env_stream *stream; /* NULL once it is freed */
    void *peer;
    enum exchange_state state;
    bool closed, input_ended;
    bool surplus; /* over the connection limit; gets only a 503 response */
    /* Time of the last state change or request body progress. */
    uint64_t since_ms;

    struct exchange_request {
        bool head, options, keep, v1_0;
        bool lingers, owes_continue, awaits_body, has_cache_control;
        enum http_stats_method method;
        uint64_t begun_ns;
        struct http_body body;
        size_t received; /* body bytes received since `since_ms` */
        const struct http_events *events;
        void *arg;
    } rq;

    struct buffer fields;
    /* Output buffers: [0] has copied bytes, and [1] has a response body that
     * was moved here without copying. */
    struct buffer queued[2], sending[2];
    struct env_write write;
    uint64_t sent_ms; /* when the write last made progress */
    size_t unsent;    /* bytes that were unsent at `sent_ms` */

    size_t at, n_in; /* the unused input is in[at..n_in) */
    char in[];
};

struct http_server {
    struct env *env;
    struct http_server_options options;
    struct env_listener *listener;
    struct http_exchange *connections;
    int n;
    size_t unsent;
    struct http_stats stats;
    struct env_timer tick, deadline;
    struct env_deferred finish;
    void (*closed)(void *arg); /* set while the server is closing */
    void *closed_arg;
};

static inline bool exchange_is_sending(const struct http_exchange *c)
{
    return c->sending[0].size > 0;
}

/* server.c */
void exchange_close(struct http_exchange *c);
/* Called when the handler has ended the exchange. May free the exchange. */
void exchange_release(struct http_exchange *c);
/* Called when the whole response has been written. */
void exchange_finish(struct http_exchange *c);

/* response.c */
void exchange_send_continue(struct http_exchange *c);

#endif
