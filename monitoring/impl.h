/* Internals of the admin port. */
#ifndef MONITORING_IMPL_H
#define MONITORING_IMPL_H

#include <stdatomic.h>

#include "http/server/server.h"
#include "monitoring/admin_port.h"
#include "monitoring/stats.h"

/* An HTTP request that waits for the shards, with a timeout. */
struct waiter {
    struct admin_port *admin;
    struct waiter *prev, *next;
    struct http_exchange *exchange;
    struct env_timer timer;
    /* Sends the response, and must call waiter_end. */
    void (*respond)(struct waiter *waiter, bool in_time);
    bool verbose;
    int kind; /* a tag for the `respond` callback */
};

struct loop;
struct gathering;

struct admin_port {
    struct admin_port_options options;
    struct env *env;
    struct http_server *http;
    atomic_bool serving;
    struct waiter *waiters;
    int64_t started_ms; /* wall clock */
    struct loop *loops; /* one per shard */
    /* Separate, so that a slow page of the cluster delays no other. */
    struct gathering *gathering, *cluster_gathering;
    /* The health query to shard 0. At most one is in flight. */
    struct {
        struct env_post post;
        bool asking;
        struct health health;
    } health;
};

/* ---- wait.c -------------------------------------------------------------- */
struct waiter *waiter_new(struct admin_port *admin,
                          struct http_exchange *exchange, uint32_t most_ms,
                          void (*respond)(struct waiter *waiter, bool in_time));
void waiter_end(struct waiter *waiter);
/* Responds to every waiter whose callback is `respond`. */
void waiters_respond(struct admin_port *admin,
                     void (*respond)(struct waiter *waiter, bool in_time));
void waiters_free(struct admin_port *admin);
void text_add(struct buffer *out, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- liveness.c ---------------------------------------------------------- */
struct loop *loops_new(struct admin_port *admin);
void loops_free(struct loop *loops);
void serve_livez(struct admin_port *admin, struct http_exchange *exchange,
                 const struct http_request *request);

/* ---- health.c ------------------------------------------------------------ */
void serve_readyz(struct admin_port *admin, struct http_exchange *exchange,
                  const struct http_request *request);
void serve_healthz(struct admin_port *admin, struct http_exchange *exchange,
                   const struct http_request *request);

/* ---- gather.c ------------------------------------------------------------ */
struct gathering *gathering_new(struct admin_port *admin, bool whole_cluster);
void gathering_free(struct gathering *gathering);
void serve_metrics(struct admin_port *admin, struct http_exchange *exchange,
                   const struct http_request *request);
void serve_exporter(struct admin_port *admin, struct http_exchange *exchange,
                    const struct http_request *request);

/* Creates an HTTP server with the admin port's options and limits (admin.c). */
struct http_server *admin_port_server_new(struct env *env, http_handler handler,
                                          void *arg);

#endif
