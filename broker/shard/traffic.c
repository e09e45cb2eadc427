#include "broker/shard/traffic.h"

#include "base/mem.h"

struct past_traffic {
    struct uuid topic;
    struct partition_traffic sum;
    UT_hash_handle hh;
};

static struct past_traffic *find(const struct broker_shard *s,
                                 const struct uuid *topic)
{
    struct past_traffic *past = NULL;
    HASH_FIND(hh, s->past_traffic, topic, sizeof *topic, past);
    return past;
}

void past_traffic_add(struct broker_shard *s, const struct uuid *topic,
                      const struct partition *p)
{
    if (image_topic_by_id(s->image, topic) == NULL) {
        return;
    }
    struct past_traffic *past = find(s, topic);
    if (past == NULL) {
        past = mem_zalloc(sizeof *past);
        past->topic = *topic;
        HASH_ADD(hh, s->past_traffic, topic, sizeof past->topic, past);
    }
    struct partition_traffic went = partition_traffic(p);
    past->sum.records_in += went.records_in;
    past->sum.bytes_in += went.bytes_in;
    past->sum.bytes_out += went.bytes_out;
    past->sum.records_out += went.records_out;
}

const struct partition_traffic *past_traffic_of(const struct broker_shard *s,
                                                const struct uuid *topic)
{
    const struct past_traffic *past = find(s, topic);
    return past == NULL ? NULL : &past->sum;
}

void past_traffic_forget(struct broker_shard *s, const struct uuid *topic)
{
    struct past_traffic *past = find(s, topic);
    if (past != NULL) {
        HASH_DEL(s->past_traffic, past);
        mem_free(past);
    }
}

void past_traffic_free(struct broker_shard *s)
{
    struct past_traffic *past = s->past_traffic;
    HASH_CLEAR(hh, s->past_traffic);
    while (past != NULL) {
        struct past_traffic *next = past->hh.next;
        mem_free(past);
        past = next;
    }
}
