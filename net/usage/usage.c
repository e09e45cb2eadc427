#include "net/usage/usage.h"

#include <utlist.h>

#include "base/hash.h"

/* A key is the three names of a client, each preceded by its length. */
#define KEY_MAX (3 * (1 + LIMIT_USAGE_NAME))
#define ROW_ID_SHARD_SHIFT 40

struct entry {
    struct usage_row row; /* must be first; the names point into `key` */
    struct entry *prev, *next;
    UT_hash_handle hh;
    uint8_t key[];
};

struct usage {
    struct usage_totals totals;
    struct entry *by_key;
    struct entry *by_age; /* the least recently active first */
    int64_t next_id;
};

struct usage *usage_new(unsigned shard, int64_t wall_ms, uint64_t now_ms)
{
    struct usage *usage = mem_zalloc(sizeof *usage);
    usage->next_id = (int64_t)shard << ROW_ID_SHARD_SHIFT;
    usage->totals.started_wall_ms = wall_ms;
    usage->totals.started_ms = now_ms;
    return usage;
}

static void evict(struct usage *usage, struct entry *entry)
{
    HASH_DEL(usage->by_key, entry);
    DL_DELETE(usage->by_age, entry);
    mem_free(entry);
}

void usage_free(struct usage *usage)
{
    while (usage->by_key != NULL) {
        evict(usage, usage->by_key);
    }
    mem_free(usage);
}

static size_t put_name(uint8_t *to, struct wire_str name)
{
    size_t n = name.n < 0 ? 0 : (size_t)name.n;
    n = n < LIMIT_USAGE_NAME ? n : LIMIT_USAGE_NAME;
    to[0] = (uint8_t)n;
    if (n > 0) {
        memcpy(to + 1, name.p, n);
    }
    return 1 + n;
}

static struct wire_str take_name(const uint8_t **at)
{
    struct wire_str name = {(const char *)*at + 1, **at};
    *at += 1 + name.n;
    return name;
}

static struct entry *insert(struct usage *usage, const uint8_t *key,
                            size_t size)
{
    if (HASH_COUNT(usage->by_key) == LIMIT_USAGE_CLIENTS) {
        evict(usage, usage->by_age);
    }
    struct entry *entry = mem_zalloc(sizeof *entry + size);
    const uint8_t *at = memcpy(entry->key, key, size);
    entry->row.id = usage->next_id++;
    entry->row.client.user = take_name(&at);
    entry->row.client.client_id = take_name(&at);
    entry->row.client.host = take_name(&at);
    HASH_ADD_KEYPTR(hh, usage->by_key, entry->key, size, entry);
    return entry;
}

static struct usage_row *touch(struct usage *usage, struct usage_client client)
{
    uint8_t key[KEY_MAX];
    size_t size = put_name(key, client.user);
    size += put_name(key + size, client.client_id);
    size += put_name(key + size, client.host);
    struct entry *entry = NULL;
    HASH_FIND(hh, usage->by_key, key, size, entry);
    if (entry == NULL) {
        entry = insert(usage, key, size);
    } else {
        DL_DELETE(usage->by_age, entry);
    }
    DL_APPEND(usage->by_age, entry);
    return &entry->row;
}

static void add_traffic(struct usage_traffic *sum, struct usage_traffic more)
{
    sum->bytes_in += more.bytes_in;
    sum->records_in += more.records_in;
    sum->bytes_out += more.bytes_out;
    sum->records_out += more.records_out;
}

void usage_add_request(struct usage *usage, struct usage_client client,
                       struct usage_traffic traffic)
{
    struct usage_row *row = touch(usage, client);
    row->requests++;
    add_traffic(&row->traffic, traffic);
    add_traffic(&usage->totals.traffic, traffic);
}

void usage_add_produce_latency(struct usage *usage, uint64_t ns)
{
    histogram_add(&usage->totals.produce_latency, ns);
}

void usage_add_throttle(struct usage *usage, struct usage_client client,
                        const char *quota, uint64_t now_ms, uint32_t ms)
{
    struct usage_row *row = touch(usage, client);
    if (now_ms + ms > row->throttled_until_ms) {
        row->throttled_ms = usage_throttled_ms(row, now_ms) + ms;
        row->throttled_until_ms = now_ms + ms;
        row->quota = quota;
    }
}

const struct usage_totals *usage_totals(const struct usage *usage)
{
    return &usage->totals;
}

const struct usage_row *usage_next_row(const struct usage *usage,
                                       const struct usage_row *row)
{
    const struct entry *next =
        row == NULL ? usage->by_age : ((const struct entry *)row)->next;
    return next == NULL ? NULL : &next->row;
}

uint64_t usage_throttled_ms(const struct usage_row *row, uint64_t now_ms)
{
    uint64_t ahead =
        row->throttled_until_ms > now_ms ? row->throttled_until_ms - now_ms : 0;
    return row->throttled_ms - ahead;
}
