/* Applies a reloaded configuration to a running broker. Each shard switches to
 * the new configuration and updates the settings of its partitions. The old
 * configuration is freed when all shards have switched, or when the broker is
 * freed. */
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/image/config_effective.h"
#include "metadata/image/topic_history.h"

struct visit {
    struct env_post post;
    struct broker_shard *shard;
    struct reconfiguring *all;
};

struct reconfiguring {
    struct broker *broker;
    /* The replaced configuration; NULL: the startup configuration. */
    struct broker_config *old;
    unsigned n_left;
    struct reconfiguring *next;
    struct visit visits[];
};

const struct broker_config *broker_current_config(const struct broker *b)
{
    const struct broker_config *changed = atomic_load(&b->changed);
    return changed != NULL ? changed : b->config;
}

const char *broker_setting(const struct broker *b, const char *key)
{
    const struct broker_shard *first = b->shards[0];
    return config_broker_effective(first == NULL ? NULL : first->image,
                                   broker_current_config(b), broker_node(b),
                                   key);
}

void shard_topics_configure(struct broker_shard *s)
{
    const struct image_topic *const *topics = NULL;
    int n = image_stored_topics(s->image, &topics);
    for (int i = 0; i < n; i++) {
        shard_partitions_configure(s, topics[i]);
    }
}

static void end(struct reconfiguring *r)
{
    struct reconfiguring **at = &r->broker->reconfiguring;
    while (*at != r) {
        at = &(*at)->next;
    }
    *at = r->next;
    broker_config_free(r->old);
    mem_free(r);
}

static void returned(struct env_post *post)
{
    struct reconfiguring *r = ((struct visit *)post->arg)->all;
    if (--r->n_left == 0) {
        end(r);
    }
}

static void arrived(struct env_post *post)
{
    struct visit *visit = post->arg;
    shard_topics_configure(visit->shard);
    shard_limit_newcomers(visit->shard);
    visit->post = (struct env_post){.cb = returned, .arg = visit};
    env_post(visit->all->broker->env, &visit->post);
}

void broker_reconfigure(struct broker *b, struct broker_config *config)
{
    /* If the shards do not exist yet, there are none to notify. */
    unsigned n = b->shards[0] == NULL ? 0 : b->options.n_shards;
    struct reconfiguring *r = mem_zalloc(sizeof *r + n * sizeof *r->visits);
    r->broker = b;
    r->old = atomic_exchange(&b->changed, config);
    r->n_left = n;
    r->next = b->reconfiguring;
    b->reconfiguring = r;
    if (b->metadata != NULL) {
        metadata_finalize_after(
            b->metadata,
            broker_config_int(config, "cluster.finalize.after.ms"));
    }
    for (unsigned i = 0; i < n; i++) {
        struct visit *visit = &r->visits[i];
        *visit = (struct visit){.shard = b->shards[i], .all = r};
        visit->post = (struct env_post){.cb = arrived, .arg = visit};
        env_post(b->shards[i]->env, &visit->post);
    }
    if (n == 0) {
        end(r);
    }
    broker_check(b);
    b->options.front->reconfigured(b->front_shared);
    if (b->options.configured != NULL) {
        b->options.configured(b->options.arg, b);
    }
}

void broker_reconfigure_free(struct broker *b)
{
    while (b->reconfiguring != NULL) {
        end(b->reconfiguring);
    }
    broker_config_free(atomic_load(&b->changed));
}
