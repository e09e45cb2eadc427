#include "link/link.h"

#include "link/fetch/fetcher.h"

void link_shard_open(struct broker_shard *s)
{
    s->links = mem_zalloc(sizeof *s->links);
    s->links->pool = kafka_pool_new(s->env);
    s->links->fetcher = fetcher_new(s, s->links->pool);
}

void link_shard_changed(struct broker_shard *s)
{
    if (s->links != NULL && s->links->fetcher != NULL) {
        fetcher_wake(s->links->fetcher);
    }
}

static void stop_fetching(struct link_shard *links)
{
    if (links->fetcher != NULL) {
        fetcher_free(links->fetcher);
        links->fetcher = NULL;
    }
}

void link_shard_close(struct broker_shard *s, void (*closed)(void *arg),
                      void *arg)
{
    stop_fetching(s->links);
    kafka_pool_close(s->links->pool, closed, arg);
}

void link_shard_free(struct broker_shard *s)
{
    stop_fetching(s->links);
    kafka_pool_free(s->links->pool);
    mem_free(s->links);
    s->links = NULL;
}
