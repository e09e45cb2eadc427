#include "metadata/usage/use_records.h"

#include "metadata/image/record.h"
#include "metadata/metadata_impl.h"

static bool may_write(const struct metadata *m)
{
    return controller_is_active(&m->controller) &&
           image_level(m->image) >= LEVEL_TOPIC_USES;
}

/* The periods of all topics end together, so that they share records. The
 * second margin is for a sender whose clock is slightly ahead. */
static int64_t period_end(int64_t wall_ms)
{
    return ((wall_ms + 2 * TOPIC_USES_MARGIN_MS) / TOPIC_USES_PERIOD_MS + 1) *
           TOPIC_USES_PERIOD_MS;
}

static void add_bound(struct buffer *bounds, const struct image_topic *topic,
                      int64_t until_ms)
{
    const struct topic_use_bound bound = {topic->id, until_ms};
    if (bounds->size < TOPIC_USES_MAX * sizeof bound) {
        buffer_append(bounds, &bound, sizeof bound);
    }
}

static enum err propose(struct metadata *m, const struct buffer *bounds,
                        int64_t wall_ms)
{
    struct topic_uses uses = image_topic_uses(m->image);
    struct buffer batch = {0};
    log_index index;
    if (topic_uses_have_gap(uses, wall_ms)) {
        uses.since_ms = wall_ms;
    } else if (bounds->size == 0 &&
               period_end(uses.written_ms) >= period_end(wall_ms)) {
        return ERR_OK;
    }
    uses.written_ms = wall_ms;
    record_batch_begin(&batch);
    record_put_topic_uses(&batch, uses, (const void *)bounds->data,
                          bounds->size / sizeof(struct topic_use_bound));
    enum err status = controller_propose(m, &batch, &index);
    buffer_free(&batch);
    return status;
}

void use_records_serve(void *arg, struct rpc_request *request, node_id from,
                       const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    (void)from;
    if (!may_write(m) || size % sizeof(struct uuid) != 0 ||
        size > TOPIC_USES_MAX * sizeof(struct uuid)) {
        rpc_respond(request, may_write(m) ? ERR_INVALID : ERR_NOT_LEADER, NULL,
                    0);
        return;
    }
    const int64_t wall_ms = env_wall_ms(m->env), end_ms = period_end(wall_ms);
    struct buffer bounds = {0};
    for (struct reader r = codec_reader(body, size); r.left > 0;) {
        const struct uuid id = codec_get_uuid(&r);
        const struct image_topic *topic = image_stored_topic(m->image, &id);
        if (topic != NULL && topic->used_until_ms < end_ms) {
            add_bound(&bounds, topic, end_ms);
        }
    }
    rpc_respond(request, propose(m, &bounds, wall_ms), NULL, 0);
    buffer_free(&bounds);
}

void use_records_maintain(struct metadata *m)
{
    if (!may_write(m)) {
        return;
    }
    const struct image_topic *const *topics = NULL;
    const int n = image_topics(m->image, &topics);
    const int64_t wall_ms = env_wall_ms(m->env);
    struct buffer bounds = {0};
    for (int i = 0; i < n; i++) {
        if (topic_use_is_covered(topics[i], wall_ms)) {
            continue;
        }
        if (topic_is_written_by_brokers(topics[i])) {
            add_bound(&bounds, topics[i], period_end(wall_ms));
        } else if (topics[i]->used_until_ms == 0) {
            add_bound(&bounds, topics[i], wall_ms);
        }
    }
    (void)propose(m, &bounds, wall_ms);
    buffer_free(&bounds);
}
