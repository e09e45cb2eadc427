/* Hashes of a record's key. Pure. */
#ifndef PARTITION_RECORD_KEY_HASH_H
#define PARTITION_RECORD_KEY_HASH_H

#include <stddef.h>
#include <stdint.h>

/* A hash that cannot be predicted without the secret: SipHash-2-4 with 128 bits
 * (Aumasson, Bernstein 2012). */
void key_hash(const uint64_t secret[2], const void *key, size_t size,
              uint64_t out[2]);
/* The partition that Kafka's Java producer chooses for the key. */
int32_t key_partition(const void *key, size_t size, int32_t n_partitions);

#endif
