#include "broker/resources.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "broker/broker.h"
#include "broker/memory.h"
#include "raft/limits.h"

#define MIB ((int64_t)1 << 20)

/* Eighths of the memory for the broker's buffers, and for idle connections. The
 * rest is for partitions, sockets, the page cache and the occasional large
 * response. */
#define BOUNDS_EIGHTHS 5
#define CONNECTIONS_EIGHTHS 1

/* A shard's descriptors other than segments: its event loop and locks, files
 * that workers open briefly, and peer connections. */
#define SHARD_DESCRIPTORS 32
/* The WAL bypass may open an extra open.files.max / BYPASS_FILES_PART files. */
#define BYPASS_FILES_PART 8
#define BYPASS_FILES_MIN 32
/* File descriptors reserved for the process, in addition to those of the
 * shards. */
#define PROCESS_DESCRIPTORS 32
/* The minimum connection limit, even if too few descriptors then remain for
 * files. */
#define STREAMS_LEAST 32

/* ---- memory -------------------------------------------------------------- */
/* The part of the memory for the registry's schemas. */
#define REGISTRY_PART 16
/* The part for the key maps of compaction. Below 1 GiB, the other limits need
 * nearly all memory even at their minimums. */
#define COMPACTION_PART 32
#define COMPACTION_SMALL (8 * MIB)

/* The keys that limit memory, each with its useful minimum, and the number of
 * maximum-size batches that it must hold. */
static const struct {
    const char *key;
    int64_t least;
    int64_t batches;
} fitted[] = {
    {"log.buffer.bytes", 32 * MIB, 4},
    {"request.memory.bytes", 16 * MIB, 2},
    {"read.memory.bytes", 8 * MIB, 2},
    {"peer.queue.bytes", 8 * MIB, 2},
    {"socket.request.max.bytes", 16 * MIB, 2},
    {"tier.cache.bytes", 16 * MIB, 2},
    {"tier.object.bytes", 8 * MIB, 1},
};
enum { N_FITTED = sizeof fitted / sizeof *fitted, STEPS = 16 };

static bool memory_suffices(const struct machine *m,
                            const struct broker_config *c, unsigned n_shards)
{
    return memory_buffers(c, n_shards, memory_peers(c)) <=
           m->memory / 8 * BOUNDS_EIGHTHS;
}

/* The most that memory_bound should be. */
static uint64_t bound_max(const struct machine *m)
{
    return m->memory / 8 * (8 - CONNECTIONS_EIGHTHS);
}

static bool bound_fits(const struct machine *m, const struct broker_config *c,
                       unsigned n_shards)
{
    return memory_suffices(m, c, n_shards) &&
           memory_bound(c, n_shards, memory_peers(c), 0, 0) <= bound_max(m);
}

static void set_fitted(struct broker_config *c, const char *key, int64_t value)
{
    char text[32], why[256];
    snprintf(text, sizeof text, "%" PRId64, value);
    enum err e = broker_config_set(c, key, text,
                                   "automatic sizing to the available memory",
                                   NULL, why, sizeof why);
    ASSERT(e == ERR_OK); /* the value is within the key's range */
}

/* Sets a key to steps/STEPS of its default, but not below its minimum. */
static void fit_one(struct broker_config *c, int i, int64_t whole, int steps)
{
    int64_t least =
        fitted[i].batches * broker_config_int(c, "message.max.bytes");
    int64_t value = whole / STEPS * steps;
    least = least > fitted[i].least ? least : fitted[i].least;
    value = value > least ? value : least;
    set_fitted(c, fitted[i].key, value < whole ? value : whole);
}

#define RESPONSE_LEAST (32 * MIB)

/* Lowers an unset response.memory.bytes to the memory that the other limits and
 * connections leave free, but not below request.memory.bytes. */
static void response_fit(const struct machine *m, struct broker_config *c,
                         unsigned n_shards)
{
    static const char key[] = "response.memory.bytes";
    uint64_t there = bound_max(m);
    uint64_t bound = memory_bound(c, n_shards, memory_peers(c), 0, 0);
    if (broker_config_is_set(c, key) || bound <= there) {
        return;
    }
    int64_t whole = broker_config_int(c, key);
    int64_t value = whole - (int64_t)(bound - there);
    int64_t least = broker_config_int(c, "request.memory.bytes");
    least = least > RESPONSE_LEAST ? least : RESPONSE_LEAST;
    value = value > least ? value : least;
    set_fitted(c, key, value < whole ? value : whole);
}

static void read_cache_fit(const struct machine *m, struct broker_config *c)
{
    static const char key[] = "read.cache.replay.bytes";
    int64_t most = (int64_t)(m->memory / 8);
    if (!broker_config_is_set(c, key) && broker_config_int(c, key) > most) {
        set_fitted(c, key, most);
    }
    /* Disable read.cache.writes by default if a kernel page exceeds a block.
     * Writing back such a page could rewrite, and tear, durable blocks. */
    if (m->page_bytes > ENV_BLOCK_SIZE &&
        !broker_config_is_set(c, "read.cache.writes")) {
        char why[256];
        enum err e =
            broker_config_set(c, "read.cache.writes", "false",
                              "the kernel's page size", NULL, why, sizeof why);
        ASSERT(e == ERR_OK);
    }
}

static void registry_fit(const struct machine *m, struct broker_config *c)
{
    static const char key[] = "schema.registry.max.bytes";
    uint64_t most = m->memory / REGISTRY_PART;
    most = most > (uint64_t)MIB ? most : (uint64_t)MIB;
    if (!broker_config_is_set(c, key) && memory_registry(c) > most) {
        set_fitted(c, key, (int64_t)most);
    }
}

void resources_fit_dynamic(const struct machine *m, struct broker_config *c)
{
    static const char key[] = "log.cleaner.dedupe.buffer.size";
    int64_t most = m->memory < (uint64_t)1 << 30
                       ? COMPACTION_SMALL
                       : (int64_t)(m->memory / COMPACTION_PART);
    if (!broker_config_is_set(c, key) && broker_config_int(c, key) > most) {
        set_fitted(c, key, most);
    }
}

typedef bool (*fit_rule)(const struct machine *m, const struct broker_config *c,
                         unsigned n_shards);

/* Lowers the unset keys of `fitted` in steps, until `fits` holds. Returns false
 * if it does not hold even at their minimums. */
static bool shrink(const struct machine *m, struct broker_config *c,
                   unsigned n_shards, fit_rule fits)
{
    int64_t whole[N_FITTED];
    for (int i = 0; i < N_FITTED; i++) {
        bool unused = strncmp(fitted[i].key, "tier.", strlen("tier.")) == 0 &&
                      !broker_config_is_set(c, "tier.url");
        whole[i] = unused || broker_config_is_set(c, fitted[i].key)
                       ? -1
                       : broker_config_int(c, fitted[i].key);
    }
    for (int steps = STEPS - 1; steps > 0 && !fits(m, c, n_shards); steps--) {
        for (int i = 0; i < N_FITTED; i++) {
            if (whole[i] >= 0) {
                fit_one(c, i, whole[i], steps);
            }
        }
    }
    return fits(m, c, n_shards);
}

/* Sets the limits on what a client may send and request to those of a broker
 * with one shard. They then depend on the memory, and not on the cores. */
static void client_limits_fit(const struct machine *m, struct broker_config *c)
{
    static const char *const keys[] = {"socket.request.max.bytes",
                                       "response.memory.bytes"};
    static const char decoded[] = "request.decoded.max.bytes";
    struct broker_config *one = broker_config_copy(c);
    (void)shrink(m, one, 1, memory_suffices);
    response_fit(m, one, 1);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (!broker_config_is_set(c, keys[i])) {
            set_fitted(c, keys[i], broker_config_int(one, keys[i]));
        }
    }
    if (!broker_config_is_set(c, decoded)) {
        set_fitted(c, decoded, (int64_t)memory_decoded_max(one));
    }
    broker_config_free(one);
}

/* The most shards, up to `most`, for which `fits` can hold; 0 if none. */
static unsigned memory_shards(const struct machine *m,
                              const struct broker_config *c, unsigned most,
                              fit_rule fits)
{
    struct broker_config *least = broker_config_copy(c);
    (void)shrink(m, least, most, fits);
    while (most > 0 && !fits(m, least, most)) {
        most--;
    }
    broker_config_free(least);
    return most;
}

/* The same, if clients keep the limits of a broker with one shard. */
static unsigned shards_with_client_limits(const struct machine *m,
                                          const struct broker_config *c,
                                          unsigned most)
{
    struct broker_config *trial = broker_config_copy(c);
    registry_fit(m, trial);
    resources_fit_dynamic(m, trial);
    client_limits_fit(m, trial);
    unsigned n = memory_shards(m, trial, most, bound_fits);
    broker_config_free(trial);
    return n;
}

static void memory_fit(const struct machine *m, struct broker_config *c,
                       unsigned n_shards)
{
    read_cache_fit(m, c);
    registry_fit(m, c);
    resources_fit_dynamic(m, c);
    if (bound_fits(m, c, n_shards)) {
        return;
    }
    if (n_shards > 1 && shards_with_client_limits(m, c, n_shards) == n_shards) {
        client_limits_fit(m, c);
        (void)shrink(m, c, n_shards, bound_fits);
        return;
    }
    bool suffices = shrink(m, c, n_shards, memory_suffices);
    response_fit(m, c, n_shards);
    if (!suffices &&
        memory_bound(c, n_shards, memory_peers(c), 0, 0) > bound_max(m)) {
        log_warn(
            "server",
            "the broker's memory limit is too high for the available memory: "
            "add memory, use fewer `shards`, or lower log.buffer.bytes, "
            "request.memory.bytes and read.memory.bytes bytes_max=%" PRIu64
            " bytes_there=%" PRIu64,
            memory_bound(c, n_shards, memory_peers(c), 0, 0), m->memory);
    }
}

/* ---- descriptors --------------------------------------------------------- */
uint32_t resources_bypass_files(const struct broker_config *c)
{
    int64_t n = broker_config_int(c, "open.files.max") / BYPASS_FILES_PART;
    n = n > BYPASS_FILES_MIN ? n : BYPASS_FILES_MIN;
    return n < ENV_BATCH_MAX ? (uint32_t)n : ENV_BATCH_MAX;
}

/* The number of file descriptors needed, apart from segments and
 * connections. */
static uint64_t descriptors_fixed(const struct broker_config *c,
                                  unsigned n_shards)
{
    uint64_t logs = (uint64_t)(broker_config_int(c, "wal.bytes.max") /
                               broker_config_int(c, "wal.file.bytes"));
    return PROCESS_DESCRIPTORS + RESOURCES_ADMIN_STREAMS +
           n_shards * (SHARD_DESCRIPTORS + resources_bypass_files(c) + logs);
}

static uint64_t descriptors_for_files(const struct broker_config *c,
                                      unsigned n_shards)
{
    return descriptors_fixed(c, n_shards) +
           n_shards * (uint64_t)broker_config_int(c, "open.files.max");
}

/* Lowers the default open.files.max, so that segments use at most a quarter of
 * the file descriptors. */
static void descriptors_fit(const struct machine *m, struct broker_config *c,
                            unsigned n_shards)
{
    char text[32], why[256];
    uint64_t most = m->descriptors / 4 / n_shards;
    most = most < 16 ? 16 : most; /* 16 is the minimum of open.files.max */
    if (broker_config_is_set(c, "open.files.max") ||
        (uint64_t)broker_config_int(c, "open.files.max") <= most) {
        return;
    }
    snprintf(text, sizeof text, "%" PRIu64, most);
    enum err e = broker_config_set(c, "open.files.max", text,
                                   "automatic sizing to the open file limit",
                                   NULL, why, sizeof why);
    ASSERT(e == ERR_OK);
}

struct stream_limit resources_streams(const struct machine *m,
                                      const struct broker_config *c,
                                      unsigned n_shards)
{
    uint64_t files = descriptors_for_files(c, n_shards);
    uint64_t left = m->descriptors > files ? m->descriptors - files : 0;
    uint64_t room = m->memory / 8 * CONNECTIONS_EIGHTHS / memory_connection(c);
    uint64_t n = left < room ? left : room;
    const char *why =
        left < room ? "too many open files (the remaining descriptors are "
                      "reserved for data): raise the limit (ulimit -n, or "
                      "LimitNOFILE in the systemd unit)"
                    : "not enough memory for more connections; give the "
                      "broker more memory";
    return (struct stream_limit){.max = n > STREAMS_LEAST ? n : STREAMS_LEAST,
                                 .reserve = RESOURCES_ADMIN_STREAMS,
                                 .by_memory = left >= room,
                                 .why = why};
}

uint32_t resources_strangers(uint64_t descriptors)
{
    uint64_t n = descriptors / 16;
    n = n < LIMIT_PEER_STRANGERS ? n : LIMIT_PEER_STRANGERS;
    return n > STREAMS_LEAST ? (uint32_t)n : STREAMS_LEAST;
}

/* ---- shards and the overall fit ------------------------------------------ */
/* Whether the shards' files leave half of the descriptors to connections. */
static bool descriptors_suffice(const struct machine *m,
                                const struct broker_config *c,
                                unsigned n_shards)
{
    struct broker_config *trial = broker_config_copy(c);
    descriptors_fit(m, trial, n_shards);
    bool suffice = descriptors_for_files(trial, n_shards) <= m->descriptors / 2;
    broker_config_free(trial);
    return suffice;
}

/* Half the processors, or fewer if memory or descriptors are short: a container
 * may see all processors of a large machine, but have little else. */
static unsigned shards_that_fit(const struct machine *m,
                                const struct broker_config *c)
{
    unsigned n = m->processors / 2;
    n = n < BROKER_SHARDS_MAX ? n : BROKER_SHARDS_MAX;
    n = n > 1 ? shards_with_client_limits(m, c, n) : 1;
    while (n > 1 && !descriptors_suffice(m, c, n)) {
        n--;
    }
    return n > 0 ? n : 1;
}

unsigned resources_shards(const struct machine *m,
                          const struct broker_config *c, unsigned n_data)
{
    int64_t n = broker_config_int(c, "shards");
    if (n == 0 && n_data > 0 &&
        memory_shards(m, c, n_data, memory_suffices) == n_data) {
        n = n_data;
    } else if (n == 0) {
        n = shards_that_fit(m, c);
        n = n_data > 0 && n_data < n ? n_data : n;
    }
    return (unsigned)(n > BROKER_SHARDS_MAX ? BROKER_SHARDS_MAX : n);
}

void resources_fit(const struct machine *m, struct broker_config *c,
                   unsigned n_shards)
{
    memory_fit(m, c, n_shards);
    descriptors_fit(m, c, n_shards);
}
