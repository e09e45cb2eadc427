/* The bytes of a manifest (docs/reference/backup-format.md). A decoded manifest
 * has valid topic names, and files in offset order within their partition.
 * Pure. */
#ifndef TOOLS_COMMANDS_BACKUP_MANIFEST_H
#define TOOLS_COMMANDS_BACKUP_MANIFEST_H

#include "base/buffer.h"
#include "metadata/security/acl.h"
#include "partition/tier/tier_list.h"
#include "schema/backup_manifest.h"

#define MANIFEST_VERSION 1
/* The version of a manifest with a `tier_url`. An older release must reject it,
 * or it would restore the snapshot without the tiered records. */
#define MANIFEST_VERSION_TIER 2
/* The version of a manifest with `has_members`. An older release must reject
 * it, or it could restore Deny ACLs of roles where they deny nobody. */
#define MANIFEST_VERSION_ROLES 3
/* The maximum size of a manifest: enough for twenty million data files. */
#define MANIFEST_BYTES_MAX ((size_t)1 << 30)
/* A data file is closed at this size, which the last fetch may exceed. */
#define DATA_FILE_BYTES ((int64_t)64 << 20)
#define DATA_FILE_BYTES_MAX (3 * DATA_FILE_BYTES)

/* Expands a wire_str to the two arguments of printf's %.*s. */
#define STR_ARG(s) ((s).n > 0 ? (int)(s).n : 0), ((s).n > 0 ? (s).p : "")

void manifest_encode(const struct backup_manifest *manifest,
                     struct buffer *out);
/* Returns NULL on success, or a phrase that says what is wrong. `out` points
 * into `data` and `arena`. */
const char *manifest_decode(const uint8_t *data, size_t size,
                            struct arena *arena, struct backup_manifest *out);

/* The objects and pages that hold a partition's records from its start offset
 * up to `end`. The data files hold the rest. */
struct manifest_tier {
    struct tier_entry entries[TIER_LIST_MAX];
    uint32_t count;
    int64_t end; /* the start offset if there are no entries */
};
/* Leaves out the entries before the start offset. An invalid list is empty. */
void manifest_tier(const struct backup_manifest_partition *p,
                   struct manifest_tier *out);

bool manifest_lists_objects(const struct backup_manifest_topic *topic);
/* Whether it is the topic of a schema registry. */
bool manifest_holds_schemas(const struct backup_manifest_topic *topic);

/* An empty string if the topic has no such setting. */
struct wire_str manifest_config(const struct backup_manifest_topic *topic,
                                const char *name);
/* Returns -1 if the text is not a number. */
int64_t config_text_number(struct wire_str text);
bool config_text_contains(struct wire_str text, const char *word);

/* Internal topics count only towards `bytes`. Each tiered offset counts as a
 * record, and `bytes` is the size of the data files alone. */
struct manifest_totals {
    int64_t topics, partitions, records, bytes, tiered_bytes;
};
void manifest_count_topic(const struct backup_manifest_topic *topic,
                          struct manifest_totals *totals);
struct manifest_totals manifest_count(const struct backup_manifest *manifest);

/* Visits every data file. Starts as {.manifest = m}. */
struct manifest_walk {
    const struct backup_manifest *manifest;
    int32_t topic, partition, next;
};
const struct backup_manifest_file *manifest_next_file(
    struct manifest_walk *walk);
struct acl manifest_acl(const struct backup_manifest_acl *acl,
                        struct arena *arena);

#endif
