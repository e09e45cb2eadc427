/* Only shard 0 creates and frees address entries, and increments their counts.
 * A connection's shard decrements them. So an entry at zero is unused, and no
 * lock is needed. */
#include "net/wire/admission.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/loop/stream_limit.h"
#include "base/hash.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/resources.h"
#include "config/listeners.h"

#define HOST_SIZE 64
/* Minimum interval between warnings about one limit. */
#define TELL_MS 30000
/* Addresses without a connection stay in the table, because most clients
 * reconnect. They are removed when the table has this many entries plus two per
 * connection. */
#define PLACES_KEPT 64
/* The admin tool's client id, and the time for its first request. */
#define ADMIN_CLIENT_ID "flotilla"
#define TRIAL_MS 2000

struct admission_place {
    struct address *address;
    /* The rest is only for the places in admission.reserve. */
    bool reserved, on_trial;
    atomic_bool taken;
    enum client_limit exceeded;
    uint64_t entered_ms;
};

struct address {
    char host[HOST_SIZE];
    struct admission *of;
    atomic_uint n;
    struct admission_place by_listener[1 + CONFIG_LISTENERS_MAX];
    UT_hash_handle hh;
};

struct refusals {
    uint64_t told_ms; /* time of the last warning; 0: never */
    unsigned n;       /* rejections since told_ms */
};

struct admission {
    struct address *places;
    atomic_uint n;
    atomic_uint by_listener[1 + CONFIG_LISTENERS_MAX];
    struct refusals all, per_address, per_listener;
    struct admission_pace pace;
    struct admission_place reserve[RESOURCES_ADMIN_STREAMS];
    struct client_rejections rejections;
};

struct admission *admission_new(void)
{
    return mem_zalloc(sizeof(struct admission));
}

static void place_free(struct admission *a, struct address *place)
{
    HASH_DEL(a->places, place);
    mem_free(place);
}

void admission_free(struct admission *a)
{
    struct address *place, *next;
    HASH_ITER(hh, a->places, place, next)
    {
        place_free(a, place);
    }
    mem_free(a);
}

/* Frees unused entries only once they outnumber the connections, which
 * amortizes the scan. */
static void sweep(struct admission *a, unsigned n)
{
    struct address *place, *next;
    if (HASH_COUNT(a->places) < 2 * n + PLACES_KEPT) {
        return;
    }
    HASH_ITER(hh, a->places, place, next)
    {
        if (atomic_load(&place->n) == 0) {
            place_free(a, place);
        }
    }
}

static struct address *place_of(struct admission *a, const char *host)
{
    struct address *place;
    HASH_FIND_STR(a->places, host, place);
    if (place == NULL) {
        place = mem_zalloc(sizeof *place);
        snprintf(place->host, sizeof place->host, "%s", host);
        place->of = a;
        for (int i = 0; i <= CONFIG_LISTENERS_MAX; i++) {
            place->by_listener[i].address = place;
        }
        HASH_ADD_STR(a->places, host, place);
    }
    return place;
}

static int64_t limit_of(const struct admission_limits *limits, const char *host)
{
    struct config_override o;
    const char *list = limits->overrides;
    while (config_override_next(&list, &o)) {
        if (config_same_address(o.host, host)) {
            return o.most;
        }
    }
    return limits->per_address;
}

/* Periodically logs the number of rejections. */
static void log_rejection(struct refusals *r, uint64_t now_ms, const char *key,
                          int64_t limit, const char *host)
{
    r->n++;
    if (r->told_ms != 0 && now_ms - r->told_ms < TELL_MS) {
        return;
    }
    log_warn("net",
             "rejected connections, because the connection limit is reached; "
             "raise the limit, or make clients reuse connections %s=%" PRId64
             " refused=%u newest=%s",
             key, limit, r->n, host);
    r->told_ms = now_ms > 0 ? now_ms : 1;
    r->n = 0;
}

/* The limit of the broker or the listener that one more connection exceeds, or
 * CLIENT_LIMITS. */
static enum client_limit exceeded_limit(struct admission *a,
                                        const struct admission_limits *limits,
                                        const char *host, uint64_t now_ms)
{
    int by = limits->listener;
    if (stream_limit_is_exceeded()) { /* which the environment logs */
        return stream_limit_get().by_memory ? CLIENT_LIMIT_MEMORY
                                            : CLIENT_LIMIT_DESCRIPTORS;
    }
    if (atomic_load(&a->n) >= limits->all) {
        log_rejection(&a->all, now_ms, "max.connections", limits->all, host);
        return CLIENT_LIMIT_CONNECTIONS;
    }
    if (by > 0 && atomic_load(&a->by_listener[by]) >= limits->per_listener) {
        log_rejection(&a->per_listener, now_ms,
                      "listener.name.NAME.max.connections",
                      limits->per_listener, host);
        return CLIENT_LIMIT_LISTENER;
    }
    return CLIENT_LIMITS;
}

static struct admission_place *free_reserve(struct admission *a)
{
    for (int i = 0; i < RESOURCES_ADMIN_STREAMS; i++) {
        if (!atomic_load(&a->reserve[i].taken)) {
            return &a->reserve[i];
        }
    }
    return NULL;
}

struct admission_place *admission_enter(struct admission *a,
                                        const struct admission_limits *limits,
                                        const char *host, uint64_t now_ms)
{
    int by = limits->listener;
    ASSERT(by >= 0 && by <= CONFIG_LISTENERS_MAX);
    enum client_limit exceeded = exceeded_limit(a, limits, host, now_ms);
    struct admission_place *trial = NULL;
    if (exceeded != CLIENT_LIMITS &&
        (!limits->may_be_admin || (trial = free_reserve(a)) == NULL)) {
        client_rejections_add(&a->rejections, exceeded, now_ms);
        return NULL;
    }
    sweep(a, atomic_load(&a->n));
    struct address *address = place_of(a, host);
    int64_t most = limit_of(limits, host);
    if (atomic_load(&address->n) >= most) {
        log_rejection(&a->per_address, now_ms, "max.connections.per.ip", most,
                      host);
        client_rejections_add(&a->rejections, CLIENT_LIMIT_ADDRESS, now_ms);
        return NULL;
    }
    atomic_fetch_add(&address->n, 1);
    if (trial != NULL) {
        *trial = (struct admission_place){.address = address,
                                          .reserved = true,
                                          .on_trial = true,
                                          .taken = true,
                                          .exceeded = exceeded,
                                          .entered_ms = now_ms};
        return trial;
    }
    atomic_fetch_add(&a->n, 1);
    atomic_fetch_add(&a->by_listener[by], 1);
    return &address->by_listener[by];
}

void admission_leave(struct admission_place *place)
{
    struct address *address = place->address;
    struct admission *a = address->of;
    unsigned before;
    if (place->on_trial) {
        client_rejections_add(&a->rejections, place->exceeded,
                              place->entered_ms);
    }
    if (place->reserved) {
        atomic_store(&place->taken, false);
    } else {
        atomic_fetch_sub(&a->by_listener[place - address->by_listener], 1);
        before = atomic_fetch_sub(&a->n, 1);
        ASSERT(before > 0);
    }
    /* After this decrement, shard 0 may free the address entry. */
    before = atomic_fetch_sub(&address->n, 1);
    ASSERT(before > 0);
}

bool admission_allows(struct admission_place *place, struct wire_str client_id)
{
    if (place == NULL || !place->on_trial) {
        return true;
    }
    place->on_trial = !wire_str_is(client_id, ADMIN_CLIENT_ID);
    return !place->on_trial;
}

bool admission_is_overdue(const struct admission_place *place, uint64_t age_ms)
{
    return place != NULL && place->on_trial && age_ms >= TRIAL_MS;
}

void admission_count_close(const struct admission_place *place,
                           enum client_limit limit, uint64_t now_ms)
{
    if (place != NULL && limit != CLIENT_LIMITS) {
        client_rejections_add(&place->address->of->rejections, limit, now_ms);
    }
}

struct client_rejections *admission_rejections(struct admission *a)
{
    return &a->rejections;
}

unsigned admission_places(const struct admission *a)
{
    return HASH_COUNT(a->places);
}

/* ---- rates --------------------------------------------------------------- */
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S (1000 * NS_PER_MS)

/* The value of used_until_ns after one more connection, which consumes 1/rate
 * of a second. */
static uint64_t used_with_one(const struct admission_pace *pace, int64_t rate,
                              uint64_t now_ms)
{
    uint64_t now = now_ms * NS_PER_MS;
    return (pace->used_until_ns > now ? pace->used_until_ns : now) +
           NS_PER_S / (uint64_t)rate;
}

uint64_t admission_wait_ms(const struct admission_pace *pace, int64_t rate,
                           uint64_t now_ms)
{
    if (rate < 1 || rate == INT32_MAX) {
        return 0;
    }
    uint64_t ahead_ms = used_with_one(pace, rate, now_ms) / NS_PER_MS - now_ms;
    return ahead_ms > 1000 ? ahead_ms - 1000 : 0;
}

void admission_count(struct admission_pace *pace, int64_t rate, uint64_t now_ms)
{
    pace->used_until_ns = rate < 1 ? 0 : used_with_one(pace, rate, now_ms);
}

struct admission_pace *admission_pace(struct admission *a)
{
    return &a->pace;
}
