/* Shared by server.c (connections and requests) and response.c. */
#ifndef HTTP_SERVER_SERVER_IMPL_H
#define HTTP_SERVER_SERVER_IMPL_H

#include "http/server/server.h"
#include "http/server/stats.h"

enum exchange_state {
    EXCHANGE_READING,   /* a head; idle if none of it has arrived */
    EXCHANGE_HANDLING,  /* the handler has it */
    EXCHANGE_STREAMING, /* the same, and the response has begun */
    EXCHANGE_WRITING,   /* the rest of the response */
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
    bool surplus;      /* accepted only to be rejected */
    uint64_t since_ms; /* of the state, or of the last progress of the body */

    struct exchange_request {
        bool head, options, keep, v1_0;
        bool lingers, owes_continue, awaits_body, has_cache_control;
        enum http_stats_method method;
        uint64_t begun_ns;
        struct http_body body;
        size_t received; /* since `since_ms` */
        const struct http_events *events;
        void *arg;
    } rq;

    struct buffer fields;
    /* Output: copied bytes, then a body that was taken over. */
    struct buffer queued[2], sending[2];
    struct env_write write;
    uint64_t sent_ms; /* of the last progress of the write */
    size_t unsent;    /* at that time */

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
    void (*closed)(void *arg); /* not NULL: it is closing */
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
/* The whole response is written. */
void exchange_finish(struct http_exchange *c);

/* response.c */
void exchange_send_continue(struct http_exchange *c);

#endif
