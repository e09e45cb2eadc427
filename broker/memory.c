#include "broker/memory.h"

#include "base/limits.h"
#include "broker/limits.h"
#include "config/listeners.h"
#include "auth/settings/security.h"
#include "coordinator/limits.h"
#include "partition/limits.h"
#include "raft/limits.h"
#include "raft/recovery/catchup.h"

/* A hundred thousand topics of a Metadata request take 4 MiB. */
#define MEMORY_DECODED_LEAST ((size_t)8 << 20)

static uint64_t bytes_of(const struct broker_config *c, const char *key)
{
    int64_t v = broker_config_int(c, key);
    return v < 0 ? 0 : (uint64_t)v;
}

uint64_t memory_lent_max(const struct broker_config *c)
{
    uint64_t quarter = bytes_of(c, "log.buffer.bytes") / 4;
    uint64_t reads = bytes_of(c, "read.memory.bytes");
    return quarter < reads ? quarter : reads;
}

static size_t share(const struct broker_config *c, uint64_t of_128, size_t most)
{
    uint64_t n = bytes_of(c, "request.memory.bytes") / 128 * of_128;
    return n < most ? (size_t)n : most;
}

size_t memory_decoded_max(const struct broker_config *c)
{
    size_t set = (size_t)bytes_of(c, "request.decoded.max.bytes");
    if (set > 0) {
        return set;
    }
    size_t n = share(c, 64, LIMIT_REQUEST_DECODED);
    return n > MEMORY_DECODED_LEAST ? n : MEMORY_DECODED_LEAST;
}

size_t memory_session_partitions(const struct broker_config *c)
{
    return share(c, 192, LIMIT_FETCH_SESSION_PARTITIONS * MEMORY_SESSION) /
           MEMORY_SESSION;
}

unsigned memory_peers(const struct broker_config *c)
{
    char seed[LIMIT_ADDRESS];
    int n = 0;
    while (config_seed(c, n, seed)) {
        n++;
    }
    return n > 1 ? (unsigned)n - 1 : 0;
}

static bool has_tls_listener(const struct broker_config *c)
{
    struct config_listeners l;
    char why[512]; /* told by who starts the broker */
    bool tls = false;
    if (config_listeners_read(c, &l, why, sizeof why) == ERR_OK) {
        for (int i = 0; i < l.n; i++) {
            tls = tls || l.listen[i].tls;
        }
    }
    return tls;
}

uint64_t memory_connection(const struct broker_config *c)
{
    return MEMORY_CONNECTION + (has_tls_listener(c) ? MEMORY_TLS_CLIENT : 0);
}

size_t memory_tls_budget(const struct broker_config *c)
{
    return share(c, 96, SIZE_MAX);
}

size_t memory_http_max(const struct broker_config *c)
{
    return share(c, 64, MEMORY_HTTP);
}

size_t memory_http_bodies_max(const struct broker_config *c)
{
    size_t largest = (size_t)bytes_of(c, "http.request.max.bytes");
    return memory_http_max(c) > largest ? memory_http_max(c) : largest;
}

static bool has_registry(const struct broker_config *c)
{
    return broker_config_get(c, "schema.registry.listener")[0] != '\0';
}

uint64_t memory_registry(const struct broker_config *c)
{
    return has_registry(c) ? bytes_of(c, "schema.registry.max.bytes") : 0;
}

uint64_t memory_compaction(int64_t configured)
{
    return (uint64_t)(configured > LIMIT_COMPACTION_MEMORY_MIN
                          ? configured
                          : LIMIT_COMPACTION_MEMORY_MIN);
}

static bool serves_http(const struct broker_config *c)
{
    return broker_config_get(c, "http.listener")[0] != '\0' || has_registry(c);
}

static bool routes_requests(const struct broker_config *c)
{
    return broker_config_get(c, "gateway.listeners")[0] != '\0' ||
           serves_http(c);
}

uint64_t memory_buffers(const struct broker_config *c, unsigned n_shards,
                        unsigned n_peers)
{
    uint64_t shard = bytes_of(c, "request.memory.bytes") +
                     bytes_of(c, "socket.request.max.bytes") +
                     memory_decoded_max(c) + bytes_of(c, "log.buffer.bytes") +
                     LIMIT_LOG_CHUNKS_FREE * LIMIT_LOG_CHUNK_BYTES +
                     2 * bytes_of(c, "read.memory.bytes") +
                     memory_session_partitions(c) * MEMORY_SESSION +
                     LIMIT_CATCHUP_TRANSFER_BYTES + LIMIT_CATCHUP_FETCH_BYTES +
                     LIMIT_CATCHUP_READ_BYTES;
    uint64_t peer = 2 * bytes_of(c, "peer.queue.bytes");
    if (config_peer_tls(c) != PEER_TLS_OFF) { /* two lanes, both ways */
        peer += 4 * n_shards * MEMORY_TLS;
    }
    if (n_peers > 0 && routes_requests(c)) {
        shard += bytes_of(c, "request.memory.bytes");
    }
    if (serves_http(c)) {
        shard += 3 * memory_http_bodies_max(c) + 2 * memory_http_max(c);
    }
    if (broker_config_is_set(c, "tier.url")) {
        shard += bytes_of(c, "tier.cache.bytes") +
                 LIMIT_TIER_UPLOAD_OBJECTS * bytes_of(c, "tier.object.bytes");
    }
    return MEMORY_PROCESS + n_shards * shard + n_peers * peer;
}

uint64_t memory_bound(const struct broker_config *c, unsigned n_shards,
                      unsigned n_peers, uint64_t n_connections,
                      uint64_t n_partitions)
{
    uint64_t http = serves_http(c)
                        ? n_shards * MEMORY_HTTP_SHARD + MEMORY_HTTP_INSTANCES
                        : 0;
    uint64_t tls = has_tls_listener(c) ? n_shards * memory_tls_budget(c) : 0;
    return memory_buffers(c, n_shards, n_peers) + http + tls +
           memory_registry(c) +
           memory_compaction(
               broker_config_int(c, "log.cleaner.dedupe.buffer.size")) +
           n_shards *
               (bytes_of(c, "request.memory.bytes") + MEMORY_TOPIC_CLIENTS) +
           bytes_of(c, "response.memory.bytes") +
           n_connections * memory_connection(c) +
           n_partitions * MEMORY_PARTITION;
}
