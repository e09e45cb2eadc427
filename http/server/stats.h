/* The counters of an HTTP server, kept on its thread. A request is counted
 * once, when its response begins. */
#ifndef HTTP_SERVER_STATS_H
#define HTTP_SERVER_STATS_H

#include "base/histogram.h"

#define HTTP_STATS_STATUSES 600
enum http_stats_method {
    HTTP_STATS_OTHER,
    HTTP_STATS_GET,
    HTTP_STATS_POST,
    HTTP_STATS_METHODS
};

struct http_stats {
    unsigned n_servers;
    uint64_t connections;
    uint64_t responses[HTTP_STATS_STATUSES];
    struct histogram seconds[HTTP_STATS_METHODS];
};

struct http_server;
void http_server_add_stats(const struct http_server *server,
                           struct http_stats *sum);

#endif
