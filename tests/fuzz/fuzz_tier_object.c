/* Tiered objects of the offsets 0 to 9. Input: u8 flags (1: correct the chunks'
 * checksums), u16 size of the batches, then the batches and the footer. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "partition/tier/tier_object.h"
#include "tests/fuzz/fuzz.h"

#define END 10

/* The builder asserts what readers rely on: whole batches in order. */
static void check_chunk(struct tier_chunk chunk, const uint8_t *batches,
                        bool corrects)
{
    uint8_t *data = fuzz_copy(batches + chunk.position, chunk.size);
    struct tier_builder builder = {0};
    if (corrects) {
        chunk.crc = crc32c(0, data, chunk.size);
    }
    if (tier_chunk_is_intact(&chunk, data)) {
        tier_builder_add(&builder, data, chunk.size);
        FUZZ_CHECK(builder.open.end.v <= chunk.end.v);
    }
    tier_builder_free(&builder);
    free(data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct tier_footer footer;
    uint64_t flags = fuzz_uint(&in, 1);
    size_t bytes = fuzz_uint(&in, 2);
    const uint8_t *batches = fuzz_bytes(&in, bytes, &bytes);
    struct tier_entry entry = {.end = {END},
                               .bytes = bytes,
                               .footer_size = (uint32_t)in.left,
                               .footer_crc = crc32c(0, in.p, in.left)};
    if (tier_footer_parse(&entry, in.p, &footer) == ERR_OK) {
        for (uint32_t i = 0; i < footer.n_chunks; i++) {
            check_chunk(footer.chunks[i], batches, (flags & 1) != 0);
        }
        tier_footer_free(&footer);
    }
    return 0;
}

void fuzz_seeds(void)
{
    const struct aborted_transaction aborted = {7, {2}, {12}};
    const struct tier_object_info info = {"orders-3", {0}, &aborted, 1};
    const uint8_t head[] = {1, 3 * BATCH_HEADER_SIZE, 0};
    struct tier_builder builder = {.chunk_bytes = 2 * BATCH_HEADER_SIZE};
    struct tier_entry entry = {.end = {END}};
    struct buffer seed = {0}, footer = {0};
    buffer_append(&seed, head, sizeof head);
    for (int64_t i = 0; i < 3; i++) {
        uint8_t batch[BATCH_HEADER_SIZE];
        batch_write_empty((kafka_offset){3 * i}, 1, 0, batch);
        tier_builder_add(&builder, batch, sizeof batch);
        buffer_append(&seed, batch, sizeof batch);
    }
    tier_builder_finish(&builder, &info, &entry, &footer);
    buffer_append(&seed, footer.data, footer.size);
    fuzz_seed("object", seed.data, seed.size);
    buffer_free(&footer);
    buffer_free(&seed);
}
