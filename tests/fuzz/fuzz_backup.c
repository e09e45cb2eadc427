/* Backup manifests. Input: u8 flags (1: correct the checksum), then the file.
 */
#include <stdlib.h>

#include "tests/fuzz/fuzz.h"
#include "tools/commands/backup/manifest.h"

static void use(const struct backup_manifest *m, struct arena *arena)
{
    struct buffer bytes = {0};
    struct backup_manifest again;
    struct manifest_walk walk = {.manifest = m};
    int64_t size = 0;
    for (const struct backup_manifest_file *f;
         (f = manifest_next_file(&walk)) != NULL;) {
        size += f->size;
    }
    manifest_encode(m, &bytes);
    FUZZ_CHECK(manifest_decode(bytes.data, bytes.size, arena, &again) == NULL);
    FUZZ_CHECK(manifest_count(&again).bytes == size);
    buffer_free(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct arena arena = {0};
    struct backup_manifest m;
    uint64_t flags = fuzz_uint(&in, 1);
    uint8_t *file = fuzz_copy(in.p, in.left);
    if (flags & 1) {
        fuzz_repair_end_be(file, in.left);
    }
    if (manifest_decode(file, in.left, &arena, &m) == NULL) {
        use(&m, &arena);
    }
    arena_free(&arena);
    free(file);
    return 0;
}

void fuzz_seeds(void)
{
    struct backup_manifest_file file = {
        .end_offset = 5, .size = 100, .records = 5};
    struct backup_manifest_partition partition = {
        .stable_offset = 5, .end_offset = 6, .files = &file, .n_files = 1};
    struct backup_manifest_topic topic = {.name = WIRE_STR("orders"),
                                          .partitions = &partition,
                                          .n_partitions = 1};
    struct backup_manifest m = {
        .number = 1, .next_file = 1, .topics = &topic, .n_topics = 1};
    struct buffer seed = {0};
    buffer_append(&seed, "\1", 1);
    manifest_encode(&m, &seed);
    fuzz_seed("manifest", seed.data, seed.size);
    const struct tier_entry entry = {
        .end = {3}, .term = {1}, .bytes = 100, .footer_size = 100};
    struct buffer list = {0};
    tier_entries_put(&list, &entry, 1);
    partition.tier = (struct wire_bytes){list.data, (int32_t)list.size};
    m.tier_url = WIRE_STR("s3://bucket");
    seed.size = 1;
    manifest_encode(&m, &seed);
    fuzz_seed("tiered", seed.data, seed.size);
    buffer_free(&list);
    buffer_free(&seed);
}
