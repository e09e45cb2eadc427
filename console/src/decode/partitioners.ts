// The hashes by which common clients choose a key's partition.

import type { Bytes } from "./bytes";

function murmur2(key: Bytes): number {
  const mix = (n: number) => Math.imul(n, 0x5bd1e995);
  let hash = 0x9747b28c ^ key.length;
  for (let i = 0; i < key.length; i += 4) {
    const word = key.subarray(i, i + 4).reduceRight((n, byte) => (n << 8) | byte, 0);
    hash = i + 4 > key.length ? mix(hash ^ word) : mix(hash) ^ mix(mix(word) ^ (mix(word) >>> 24));
  }
  hash = mix(hash ^ (hash >>> 13));
  return (hash ^ (hash >>> 15)) & 0x7fffffff;
}

function crc32(key: Bytes): number {
  let crc = -1;
  for (const byte of key) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}

const fnv1a = (key: Bytes) =>
  Math.abs(key.reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5 | 0));

export const PARTITIONERS = [
  { client: "Java", hash: murmur2 },
  { client: "librdkafka", hash: crc32 },
  { client: "Sarama", hash: fnv1a },
];
