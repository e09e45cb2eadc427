/* What the metadata applied: every shard's copy of the image, and what a change
 * of it asks of the shard. */
#include <string.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/peers/peer_status.h"
#include "broker/tier/store_monitor.h"
#include "metadata/placement/drain.h"

/* One that was unregistered is not dialled any more once it is gone; when it is
 * started again it dials, and is dialled back. */
static void meet_broker(struct broker_shard *s,
                        const struct image_change *change)
{
    if (change->node == broker_node(s->broker)) {
        return;
    }
    if (change->broker != NULL) {
        transport_set_peer(s->transport, change->node,
                           change->broker->peer_address);
    } else {
        transport_forget_peer(s->transport, change->node);
    }
}

/* A snapshot does not unregister a removed broker, but still has the record
 * with which that broker joined, and so makes this broker dial it. */
static void forget_removed(struct broker_shard *s)
{
    const struct image_joined *joined;
    int n = image_all_joined(s->image, &joined);
    for (int i = 0; i < n; i++) {
        if (image_is_removed(s->image, joined[i].node)) {
            transport_forget_peer(s->transport, joined[i].node);
        }
    }
}

/* What a broker's configuration asks of all groups here. One that stops has no
 * host any more, while the others' news still come. */
static void tell_groups(struct broker_shard *s)
{
    if (s->host != NULL && !image_is_loading(s->image)) {
        shard_limit_newcomers(s);
        shard_relieve(s);
    }
}

/* The id in meta.properties. The log of a forked cluster begins with the id of
 * the original. */
static const struct uuid *cluster_of(const struct broker *b)
{
    return b->identity.state != IDENTITY_EMPTY
               ? &b->identity.cluster
               : metadata_cluster_id(b->metadata);
}

static void image_changed(void *arg, const struct image_change *change)
{
    struct broker_shard *s = arg;
    struct broker *b = s->broker;
    switch (change->kind) {
        case IMAGE_CLUSTER:
            transport_set_cluster(s->transport, cluster_of(b));
            break;
        case IMAGE_BROKER:
            meet_broker(s, change);
            if (s->index == 0) {
                peer_status_brokers_changed(b);
            }
            tell_groups(s);
            break;
        case IMAGE_TOPIC_CREATED:
            shard_partitions_open(s, change->topic, 0);
            break;
        case IMAGE_PARTITIONS_ADDED:
            shard_partitions_open(s, change->topic, change->partition);
            break;
        case IMAGE_TOPIC_DELETED:
            shard_partitions_delete(s, change->topic);
            break;
        case IMAGE_TOPIC_RENAMED:
            shard_partitions_renamed(s, change->topic);
            break;
        case IMAGE_TOPIC_CONFIG:
            shard_partitions_configure(s, change->topic);
            break;
        case IMAGE_BROKER_CONFIG: /* also at the end of a snapshot */
            forget_removed(s);
            shard_topics_configure(s);
            tell_groups(s);
            if (s->index == 0) {
                b->options.front->settings_changed(s);
                store_monitor_image_changed(b);
            }
            if (s->index == 0 && b->options.configured != NULL) {
                b->options.configured(b->options.arg, b);
            }
            break;
        case IMAGE_FEATURE:
            transport_set_level(s->transport, image_level(s->image));
            if (s->host != NULL) {
                raft_host_set_level(s->host, image_level(s->image));
            }
            break;
        case IMAGE_MEMBERS:
            shard_partition_members(s, change->topic, change->partition);
            break;
        case IMAGE_LEADER:
        case IMAGE_JOINED:
            break;
    }
}

/* One log entry, or all batches of a snapshot. A shard applies them in one
 * event, so that no request or timer sees a part of the settings and ACLs. */
struct image_news {
    struct env_post post;
    struct broker_shard *shard;
    log_index index;
    size_t size;
    uint8_t batches[]; /* each with its length */
};

static void apply_batch(struct broker_shard *s, log_index index,
                        const uint8_t *batch, size_t size)
{
    ASSERT(env_is_current(s->env));
    if (image_apply(s->own_image, index, batch, size, image_changed, s) !=
        ERR_OK) {
        env_fatal(s->env,
                  "a committed metadata record cannot be applied on shard %u",
                  s->index);
    }
    if (!image_is_loading(s->image) &&
        image_content_version(s->image).v == index.v) {
        s->broker->options.front->shard_changed(s);
    }
}

static void image_news_arrived(struct env_post *post)
{
    struct image_news *news = post->arg;
    struct reader r = codec_reader(news->batches, news->size);
    while (r.left > 0) {
        uint32_t size;
        const uint8_t *batch = codec_get_blob(&r, &size);
        apply_batch(news->shard, news->index, batch, size);
    }
    ASSERT(!image_is_loading(news->shard->image));
    mem_free(news);
}

static void post_batches(struct broker *b, log_index index)
{
    const size_t size = b->image_batches.size;
    for (unsigned i = 1; i < b->options.n_shards; i++) {
        struct image_news *news = mem_alloc(sizeof *news + size);
        news->post = (struct env_post){.cb = image_news_arrived, .arg = news};
        news->shard = b->shards[i];
        news->index = index;
        news->size = size;
        memcpy(news->batches, b->image_batches.data, size);
        env_post(b->shards[i]->env, &news->post);
    }
    buffer_free(&b->image_batches);
}

void broker_image_apply(void *arg, log_index index, const uint8_t *record,
                        size_t size)
{
    struct broker *b = arg;
    apply_batch(b->shards[0], index, record, size);
    if (b->options.n_shards > 1) {
        codec_put_blob(&b->image_batches, record, (uint32_t)size);
    }
    if (!image_is_loading(b->shards[0]->image)) {
        post_batches(b, index);
    }
}
