#include "tools/commands/backup/manifest.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "metadata/image/image.h"
#include "metadata/limits.h"
#include "metadata/registry/registry_topic.h"
#include "net/api/security/acl_wire.h"

#define MAGIC "FLOTBKUP"
#define MAGIC_SIZE 8
#define HEADER_SIZE (MAGIC_SIZE + 2)
#define CRC_SIZE 4
/* A limit on decoded counters, so that adding them up cannot overflow. */
#define COUNTER_MAX ((int64_t)1 << 38)

void manifest_encode(const struct backup_manifest *manifest, struct buffer *out)
{
    struct wire_writer w;
    int16_t version = manifest->has_members      ? MANIFEST_VERSION_ROLES
                      : manifest->tier_url.n > 0 ? MANIFEST_VERSION_TIER
                                                 : MANIFEST_VERSION;
    for (int32_t t = 0; manifest->tier_url.n <= 0 && t < manifest->n_topics;
         t++) {
        for (int32_t p = 0; p < manifest->topics[t].n_partitions; p++) {
            ASSERT(manifest->topics[t].partitions[p].tier.n <= 0);
        }
    }
    wire_writer_init(&w, 0);
    wire_write_raw(&w, MAGIC, MAGIC_SIZE);
    wire_write_i16(&w, version);
    backup_manifest_encode(&w, manifest, version);
    uint8_t *data = buffer_reserve(out, w.size + CRC_SIZE);
    wire_writer_copy(&w, data);
    put_u32(data + w.size, crc32c(0, data, w.size));
    buffer_added(out, w.size + CRC_SIZE);
    wire_writer_free(&w);
}

static bool is_within(int64_t value, int64_t min, int64_t max)
{
    return value >= min && value <= max;
}

void manifest_tier(const struct backup_manifest_partition *p,
                   struct manifest_tier *out)
{
    out->count = 0;
    out->end = p->start_offset;
    if (p->tier.n <= 0) {
        return;
    }
    struct reader r = codec_reader(p->tier.p, (size_t)p->tier.n);
    uint32_t n = tier_entries_get(&r, out->entries, TIER_LIST_MAX);
    if (!codec_done(&r) || n == 0 || out->entries[0].base.v > p->start_offset ||
        out->entries[n - 1].end.v > p->stable_offset) {
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        if (out->entries[i].end.v > p->start_offset) {
            out->end = out->entries[i].end.v;
            out->entries[out->count++] = out->entries[i];
        }
    }
}

bool manifest_holds_schemas(const struct backup_manifest_topic *topic)
{
    return topic->holds_schemas ||
           wire_str_is(topic->name, REGISTRY_TOPIC_DEFAULT);
}

bool manifest_lists_objects(const struct backup_manifest_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].tier.n > 0) {
            return true;
        }
    }
    return false;
}

static bool tier_is_valid(const struct backup_manifest_partition *p,
                          struct wire_str url)
{
    struct manifest_tier list;
    manifest_tier(p, &list);
    return p->tier.n <= 0 || (list.count > 0 && url.n > 0);
}

static bool partition_is_valid(const struct backup_manifest_partition *p,
                               int64_t next_file)
{
    int64_t end = 0;
    for (int32_t i = 0; i < p->n_files; i++) {
        const struct backup_manifest_file *f = &p->files[i];
        if (!is_within(f->number, 0, next_file - 1) || f->first_offset < end ||
            f->end_offset <= f->first_offset ||
            !is_within(f->size, 1, DATA_FILE_BYTES_MAX) ||
            !is_within(f->records, 1, COUNTER_MAX)) {
            return false;
        }
        end = f->end_offset;
    }
    return end <= p->end_offset &&
           is_within(p->start_offset, 0, p->stable_offset) &&
           p->stable_offset <= p->end_offset;
}

static bool is_valid(const struct backup_manifest *m)
{
    bool valid = is_within(m->number, 1, COUNTER_MAX) &&
                 is_within(m->next_file, 0, COUNTER_MAX);
    for (int32_t t = 0; valid && t < m->n_topics; t++) {
        const struct backup_manifest_topic *topic = &m->topics[t];
        valid = topic_name_is_valid(topic->name.p, (size_t)topic->name.n) &&
                is_within(topic->n_partitions, 1, LIMIT_TOPIC_PARTITIONS);
        for (int32_t p = 0; valid && p < topic->n_partitions; p++) {
            valid = partition_is_valid(&topic->partitions[p], m->next_file) &&
                    tier_is_valid(&topic->partitions[p], m->tier_url);
        }
    }
    return valid;
}

const char *manifest_decode(const uint8_t *data, size_t size,
                            struct arena *arena, struct backup_manifest *out)
{
    struct wire_reader r;
    if (size < HEADER_SIZE + CRC_SIZE || memcmp(data, MAGIC, MAGIC_SIZE) != 0) {
        return "it is corrupt, or not a manifest";
    }
    size -= CRC_SIZE;
    if (get_u32(data + size) != crc32c(0, data, size)) {
        return "it is corrupt (checksum mismatch)";
    }
    int16_t version = get_i16(data + MAGIC_SIZE);
    if (!is_within(version, MANIFEST_VERSION, MANIFEST_VERSION_ROLES)) {
        return "its format version needs a newer release of Flotilla";
    }
    wire_reader_init(&r, data + HEADER_SIZE, size - HEADER_SIZE);
    backup_manifest_decode(&r, version, arena, out);
    return r.err == ERR_OK && wire_left(&r) == 0 && is_valid(out)
               ? NULL
               : "its contents are invalid";
}

struct acl manifest_acl(const struct backup_manifest_acl *acl,
                        struct arena *arena)
{
    const struct create_acls_request_creation creation = {
        .resource_type = acl->resource_type,
        .resource_name = acl->resource_name,
        .resource_pattern_type = acl->pattern_type,
        .principal = acl->principal,
        .host = acl->host,
        .operation = acl->operation,
        .permission_type = acl->permission_type};
    return acl_from_wire(&creation, arena);
}

struct wire_str manifest_config(const struct backup_manifest_topic *topic,
                                const char *name)
{
    for (int32_t i = 0; i < topic->n_configs; i++) {
        if (wire_str_is(topic->configs[i].name, name)) {
            return topic->configs[i].value;
        }
    }
    return WIRE_STR("");
}

int64_t config_text_number(struct wire_str text)
{
    char copy[32];
    char *end = NULL;
    snprintf(copy, sizeof copy, "%.*s", STR_ARG(text));
    int64_t number = strtoll(copy, &end, 10);
    return end == copy ? -1 : number;
}

bool config_text_contains(struct wire_str text, const char *word)
{
    return text.n > 0 &&
           memmem(text.p, (size_t)text.n, word, strlen(word)) != NULL;
}

/* Adds to a total, which stops growing long before it could overflow. */
static void add_capped(int64_t *total, uint64_t n)
{
    const int64_t max = INT64_MAX / 2;
    *total = *total < max && n < (uint64_t)(max - *total) ? *total + (int64_t)n
                                                          : max;
}

/* Returns the end of the partition's tiered offsets, or 0 if it has none. */
static int64_t count_tier(const struct backup_manifest_partition *p,
                          struct manifest_totals *totals)
{
    struct manifest_tier list;
    manifest_tier(p, &list);
    add_capped(&totals->records, (uint64_t)(list.end - p->start_offset));
    for (uint32_t i = 0; i < list.count; i++) {
        add_capped(&totals->tiered_bytes, list.entries[i].bytes);
    }
    return list.count > 0 ? list.end : 0;
}

void manifest_count_topic(const struct backup_manifest_topic *topic,
                          struct manifest_totals *totals)
{
    if (!topic->internal) {
        totals->topics++;
        totals->partitions += topic->n_partitions;
    }
    for (int32_t p = 0; p < topic->n_partitions; p++) {
        const struct backup_manifest_partition *part = &topic->partitions[p];
        int64_t tier_end = count_tier(part, totals);
        for (int32_t i = 0; i < part->n_files; i++) {
            const struct backup_manifest_file *f = &part->files[i];
            /* The first file may overlap the tiered offsets. */
            int64_t most =
                f->end_offset > tier_end ? f->end_offset - tier_end : 0;
            if (!topic->internal) {
                totals->records += f->records < most ? f->records : most;
            }
            totals->bytes += f->size;
        }
    }
}

struct manifest_totals manifest_count(const struct backup_manifest *manifest)
{
    struct manifest_totals totals = {0};
    for (int32_t t = 0; t < manifest->n_topics; t++) {
        manifest_count_topic(&manifest->topics[t], &totals);
    }
    return totals;
}

const struct backup_manifest_file *manifest_next_file(
    struct manifest_walk *walk)
{
    for (; walk->topic < walk->manifest->n_topics; walk->topic++) {
        const struct backup_manifest_topic *t =
            &walk->manifest->topics[walk->topic];
        for (; walk->partition < t->n_partitions; walk->partition++) {
            if (walk->next < t->partitions[walk->partition].n_files) {
                return &t->partitions[walk->partition].files[walk->next++];
            }
            walk->next = 0;
        }
        walk->partition = 0;
    }
    return NULL;
}
