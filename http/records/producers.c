#include "http/records/producers.h"

#include "base/hash.h"
#include "http/limits.h"

struct producer_sequence {
    struct sequence_key {
        struct uuid topic;
        int32_t partition;
    } key;
    int32_t next;
    UT_hash_handle hh;
};

struct rest_producers {
    struct rest_producer *idle; /* the most recently used first */
    unsigned n, n_sequences;
};

struct rest_producer *rest_producer_new(int64_t id, int16_t epoch)
{
    struct rest_producer *p = mem_alloc(sizeof *p);
    *p = (struct rest_producer){.id = id, .epoch = epoch};
    return p;
}

void rest_producer_free(struct rest_producer *p)
{
    if (p == NULL) {
        return;
    }
    struct producer_sequence *s = p->sequences;
    HASH_CLEAR(hh, p->sequences);
    while (s != NULL) {
        struct producer_sequence *next = s->hh.next;
        mem_free(s);
        s = next;
    }
    mem_free(p);
}

int32_t *rest_producer_sequence(struct rest_producer *p,
                                const struct uuid *topic, int32_t partition)
{
    struct sequence_key key;
    struct producer_sequence *s = NULL;
    memset(&key, 0, sizeof key);
    key.topic = *topic;
    key.partition = partition;
    HASH_FIND(hh, p->sequences, &key, sizeof key, s);
    if (s == NULL) {
        s = mem_zalloc(sizeof *s);
        s->key = key;
        HASH_ADD(hh, p->sequences, key, sizeof key, s);
    }
    return &s->next;
}

struct rest_producers *rest_producers_new(void)
{
    return mem_zalloc(sizeof(struct rest_producers));
}

void rest_producers_free(struct rest_producers *pool)
{
    while (pool->idle != NULL) {
        rest_producer_free(rest_producers_take(pool));
    }
    mem_free(pool);
}

struct rest_producer *rest_producers_take(struct rest_producers *pool)
{
    struct rest_producer *p = pool->idle;
    if (p != NULL) {
        pool->idle = p->next;
        pool->n--;
        pool->n_sequences -= HASH_COUNT(p->sequences);
    }
    return p;
}

void rest_producers_put(struct rest_producers *pool, struct rest_producer *p)
{
    unsigned n_sequences = pool->n_sequences + HASH_COUNT(p->sequences);
    if (pool->n == LIMIT_REST_PRODUCERS || n_sequences > LIMIT_REST_SEQUENCES) {
        rest_producer_free(p);
        return;
    }
    p->next = pool->idle;
    pool->idle = p;
    pool->n++;
    pool->n_sequences = n_sequences;
}
