#include "net/wire/stats.h"

#include "base/mem.h"

struct net_stats *net_stats_new(void)
{
    struct net_stats *n = NULL;
    return mem_zalloc(sizeof *n + (size_t)codec_n_apis * sizeof n->apis[0]);
}

void net_stats_free(struct net_stats *n)
{
    for (int i = 0; i < codec_n_apis; i++) {
        mem_free(n->apis[i]);
    }
    mem_free(n);
}

static struct api_stats *api_get(struct net_stats *n, ptrdiff_t i)
{
    if (n->apis[i] == NULL) {
        n->apis[i] = mem_zalloc(sizeof *n->apis[i]);
    }
    return n->apis[i];
}

struct api_stats *net_stats_of(struct net_stats *n, int16_t api_key)
{
    const struct codec_api *api = codec_api_find(api_key);
    return api == NULL ? NULL : api_get(n, api - codec_apis);
}

static void api_sum(struct api_stats *a, const struct api_stats *more)
{
    histogram_sum(&a->seconds, &more->seconds);
    a->n_errors += more->n_errors;
    for (int i = 0; more->n_errors > 0 && i < STATS_ERRORS; i++) {
        a->errors[i] += more->errors[i];
    }
}

void net_stats_sum(struct net_stats *n, const struct net_stats *more)
{
    n->connections += more->connections;
    n->stuck += more->stuck;
    n->opened += more->opened;
    n->bytes_in += more->bytes_in;
    n->bytes_out += more->bytes_out;
    n->memory += more->memory;
    n->memory_max += more->memory_max;
    n->throttled += more->throttled;
    n->throttled_ms += more->throttled_ms;
    n->failed_logins += more->failed_logins;
    n->faults += more->faults;
    for (int i = 0; i < codec_n_apis; i++) {
        if (more->apis[i] != NULL) {
            api_sum(api_get(n, i), more->apis[i]);
        }
    }
}

static void count_error(void *arg, int16_t code)
{
    struct api_stats *a = arg;
    int at = code - STATS_ERROR_FIRST;
    a->errors[at >= 0 && at < STATS_ERRORS ? at : 0]++;
    a->n_errors++;
}

void api_stats_errors(struct api_stats *a, const struct codec_message *message,
                      const void *in, int version)
{
    codec_errors(message, in, version, count_error, a);
}
