#include "link/link.h"

#include "link/client/client.h"

void link_shard_open(struct broker_shard *s)
{
    s->links = mem_zalloc(sizeof *s->links);
    s->links->pool = source_pool_new(s->env);
}

void link_shard_close(struct broker_shard *s, void (*closed)(void *arg),
                      void *arg)
{
    source_pool_close(s->links->pool, closed, arg);
}

void link_shard_free(struct broker_shard *s)
{
    source_pool_free(s->links->pool);
    mem_free(s->links);
    s->links = NULL;
}
