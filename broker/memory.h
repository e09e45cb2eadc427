/* How much memory a broker may take, summed up in one place. Each part is
 * bounded where it is used; what follows only adds them. With the defaults and
 * one shard this is about 1.6 GiB, nearly all of it taken under load only.
 *
 *   requests   request.memory.bytes: frames, read or being read, what they
 *              decode to, answers that are not taken; beyond it one frame that
 *              is in the middle (socket.request.max.bytes) and one request
 *              being decoded
 *   responses  large ones that are being built (net/wire/response_memory.c):
 * half of request.memory.bytes and as much for their encodings, and one in
 *              response.memory.bytes for the whole broker
 *   TLS        three quarters of request.memory.bytes for the buffers that
 *              clients' connections are using (base/tls/env_tls.h)
 *   routing    half of request.memory.bytes for forwarded requests, and half
 *              for their responses (net/route/README.md)
 *   HTTP       request bodies in three forms (JSON, records, batches), and
 *              responses in two; rarely MEMORY_HTTP_SHARD as well
 *   registry   schema.registry.max.bytes, for the whole broker
 *   compaction log.cleaner.dedupe.buffer.size, for the whole broker
 *   log        log.buffer.bytes: what is not settled, and the cache at the
 *              tail; chunks that fetched answers or peers hold count as long as
 *              they do. Answers hold at most as much as `memory_lent_max` says
 *   reads      read.memory.bytes, twice at most: file reads and copies of
 *              fetched data, until the client took them
 *   sessions   partitions that consumers fetch, remembered
 *   catch-up   ranges on their way to others and from others
 *   peers      peer.queue.bytes, two lanes
 *   a connection, a partition, the process itself: measured (tests/fault)
 *
 * All but the peers and the process once for each shard. */
#ifndef BROKER_MEMORY_H
#define BROKER_MEMORY_H

#include "config/keys.h"

/* of one partition in a fetch session, with its watch */
#define MEMORY_SESSION ((uint64_t)400)
#define MEMORY_PROCESS ((uint64_t)48 << 20)
#define MEMORY_CONNECTION ((uint64_t)8 << 10)
/* More for a client with TLS: OpenSSL's state, and the small pieces that need
 * no budget. Its buffers are in memory_tls_budget. */
#define MEMORY_TLS_CLIENT ((uint64_t)18 << 10)
/* A TLS connection between brokers, with its buffers. */
#define MEMORY_TLS ((uint64_t)176 << 10)
#define MEMORY_PARTITION ((uint64_t)16 << 10)
/* A shard's table of the clients of its topics. */
#define MEMORY_TOPIC_CLIENTS ((size_t)2 << 20)

/* With http.listener: the most that memory_http_max returns; a shard's
 * decompressed batch and idle producers; the broker's consumer instances. */
#define MEMORY_HTTP ((size_t)64 << 20)
#define MEMORY_HTTP_SHARD ((uint64_t)84 << 20)
#define MEMORY_HTTP_INSTANCES ((uint64_t)32 << 20)

/* Bytes that one request may decode to, and partitions in all fetch sessions of
 * a shard: as request.memory.bytes has it, and their limits at its default. */
size_t memory_decoded_max(const struct broker_config *c);
size_t memory_session_partitions(const struct broker_config *c);
/* Of one shard: HTTP responses that wait to be formatted or sent, and HTTP
 * request bodies. */
size_t memory_http_max(const struct broker_config *c);
size_t memory_http_bodies_max(const struct broker_config *c);
/* Of the schemas; 0 without the registry. */
uint64_t memory_registry(const struct broker_config *c);
/* Of all compactions, for a value of log.cleaner.dedupe.buffer.size. */
uint64_t memory_compaction(int64_t configured);
/* Of one shard: the buffers of its clients' TLS connections. */
size_t memory_tls_budget(const struct broker_config *c);
/* Of a connection, with the listeners that there are. */
uint64_t memory_connection(const struct broker_config *c);
/* Other brokers that the configuration names. */
unsigned memory_peers(const struct broker_config *c);
/* Bytes of the log buffer that answers to fetches may hold: a quarter, so that
 * clients which do not take them never stop producers. */
uint64_t memory_lent_max(const struct broker_config *c);
/* What a broker under full load takes, without large responses. */
uint64_t memory_buffers(const struct broker_config *c, unsigned n_shards,
                        unsigned n_peers);
/* Bound in bytes, with so many shards and other brokers, idle connections and
 * partitions. */
uint64_t memory_bound(const struct broker_config *c, unsigned n_shards,
                      unsigned n_peers, uint64_t n_connections,
                      uint64_t n_partitions);

#endif
