/* Checks that the schema id of each record to restore names the same schema in
 * the cluster's registry as in the snapshot's. The records are read only if the
 * registries differ. */
#include "partition/limits.h"
#include "registry/copy/id_comparison.h"
#include "registry/format/name_table.h"
#include "registry/store/log.h"
#include "schema/backup_catalog.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/output.h"
#include "tools/commands/backup/data_file.h"
#include "tools/commands/backup/restore.h"
#include "tools/query/schemas_topic.h"

#define READ_BYTES ((size_t)1 << 20)
#define FINDINGS_SHOWN 10
#define SKIP_ADVICE \
    " If the consumers use another registry, add --skip-schema-check."

struct schema_scan {
    struct restore *restore;
    const struct backup_manifest_topic *source; /* may be NULL */
    struct wire_str target;                     /* null: there is none */
    struct registry_log log;                    /* of `source` */
    struct id_comparison *comparison;
    enum id_verdict worst;
    int n_findings[ID_DIFFERENT + 1];
    const char *shown[ID_DIFFERENT * FINDINGS_SHOWN];
    int n_shown;
    int64_t offsets, records; /* for progress */
    /* Of the current topic and partition. */
    const struct target_topic *topic;
    int64_t start_offset;
    struct name_table seen[RECORD_SIDES]; /* the ids that a registry has */
    struct arena arena;
};

/* Calls `take` with the batches of a partition, from reader.next on. */
static bool read_partition(struct schema_scan *s, struct data_reader reader,
                           void (*take)(struct schema_scan *s,
                                        const struct buffer *batches))
{
    struct restore *r = s->restore;
    int64_t end =
        reader.source.topic->partitions[reader.source.index].end_offset;
    struct buffer batches = {0};
    reader.tier = &r->tier;
    while (reader.next < end && r->brokers.status == EXIT_DONE) {
        while (data_reader_read_ahead(&reader, &r->directory) ==
               AHEAD_STARTED) {
        }
        buffer_clear(&batches);
        if (interrupt_came()) {
            brokers_fail(&r->brokers, EXIT_FAILED, "Interrupted.");
        } else if (brokers_require(&r->brokers,
                                   data_reader_read(&reader, &r->directory,
                                                    READ_BYTES, &batches))) {
            take(s, &batches);
        }
    }
    buffer_free(&reader.download);
    buffer_free(&batches);
    return r->brokers.status == EXIT_DONE;
}

/* ---- the two registries -------------------------------------------------- */
/* A cluster may also have a topic of the default name that its registry does
 * not use, so any other name comes first. */
static bool is_better_name(struct wire_str name, bool has_one)
{
    return !has_one || !wire_str_is(name, REGISTRY_TOPIC_DEFAULT);
}

static bool find_target(struct schema_scan *s)
{
    struct restore *r = s->restore;
    struct backup_catalog_request in = {.section = CONFIG_TOPIC,
                                        .describe = true};
    struct backup_catalog_response out;
    const struct exchange x = {API_BACKUP_CATALOG, 0, &in, &out};
    do {
        int16_t error = brokers_request(&r->brokers, WIRE_NULL_STR, &x);
        /* An early release serves the request only with ClusterAction. */
        if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ||
            !brokers_check(&r->brokers, error, WIRE_NULL_STR,
                           "list the cluster's topics")) {
            break;
        }
        for (int32_t i = 0; i < out.n_entries; i++) {
            const struct backup_catalog_response_entry *e = &out.entries[i];
            in.after =
                wire_str_of(arena_printf(&r->arena, "%.*s", STR_ARG(e->name)));
            if (e->holds_schemas && is_better_name(e->name, s->target.n > 0)) {
                s->target = in.after;
            }
        }
    } while (out.more && out.n_entries > 0);
    return r->brokers.status == EXIT_DONE;
}

/* Snapshots before release 0.6.0 do not mark the topic. */
static void find_source(struct schema_scan *s)
{
    const struct backup_manifest *m = &s->restore->manifest;
    for (const struct backup_manifest_topic *t = m->topics;
         t < m->topics + m->n_topics; t++) {
        if ((manifest_holds_schemas(t) || wire_str_equal(t->name, s->target)) &&
            t->n_partitions > 0 && is_better_name(t->name, s->source != NULL)) {
            s->source = t;
        }
    }
}

/* Whether the snapshot's schemas become those of the cluster. */
static bool restores_registry(const struct schema_scan *s)
{
    const struct restore *r = s->restore;
    for (int32_t i = 0; s->source != NULL && i < r->n_topics; i++) {
        const struct target_topic *t = &r->topics[i];
        if (uuid_equal(&t->source.topic_id, &s->source->topic_id)) {
            return s->target.n < 0 || wire_str_equal(t->name, s->target);
        }
    }
    return false;
}

static void apply_schemas(struct schema_scan *s, const struct buffer *batches)
{
    registry_log_apply(&s->log, batches->data, batches->size);
}

static bool read_source(struct schema_scan *s)
{
    struct restore *r = s->restore;
    if (s->source == NULL) {
        return true;
    }
    s->log.next = s->source->partitions->start_offset;
    return brokers_require(
               &r->brokers,
               !manifest_lists_objects(s->source) ||
                   tier_objects_open(&r->tier, r->brokers.cli, &r->manifest)) &&
           read_partition(s,
                          (struct data_reader){.source = {s->source, 0, NULL},
                                               .next = s->log.next},
                          apply_schemas);
}

/* Returns false if there is nothing to compare with, or after a failure. */
static bool read_target(struct schema_scan *s, struct registry_state *state)
{
    struct restore *r = s->restore;
    /* The catalog hides a topic that the user may not describe. */
    struct wire_str name = s->target.n > 0     ? s->target
                           : s->source != NULL ? s->source->name
                                               : WIRE_NULL_STR;
    int16_t error = name.n > 0 ? schemas_topic_read(r->brokers.cli, name, state)
                               : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (error == KAFKA_NONE) {
        s->target = name;
    }
    if (error == KAFKA_NONE || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        return true;
    }
    /* A cluster's own registry never gives an id to a second schema. */
    if (restore_is_in_origin(r) || s->source == NULL) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "Warning: The records' schema ids were not checked, because "
                 "topic %.*s cannot be read (%s).",
                 STR_ARG(name), kafka_error_name(error));
        return false;
    }
    return brokers_fail(&r->brokers, EXIT_FAILED,
                        "Cannot compare the snapshot's schemas with those in "
                        "topic %.*s (%s). That needs Read on the topic, and a "
                        "leader." SKIP_ADVICE,
                        STR_ARG(name), kafka_error_name(error));
}

/* ---- the records --------------------------------------------------------- */
static void check_id(struct schema_scan *s, enum record_side side,
                     const struct schema_id *id)
{
    struct wire_str key = {(const char *)id, sizeof *id};
    if (name_table_get(&s->seen[side], key) != NULL) {
        return;
    }
    const struct copied_topic names = {s->topic->source.name, s->topic->name};
    struct id_finding f = id_compare_in_topic(s->comparison, names, side, id);
    if (f.source == NULL && f.target == NULL) {
        return; /* binary data can begin like any id */
    }
    void *copy = arena_copy(&s->arena, id, sizeof *id);
    key.p = copy;
    (void)name_table_add(&s->seen[side], key, copy, &s->arena);
    s->worst = f.verdict > s->worst ? f.verdict : s->worst;
    if (f.verdict != ID_SAME && s->n_findings[f.verdict]++ < FINDINGS_SHOWN) {
        const char *text = arena_printf(
            &s->restore->arena, "%sTopic %.*s: %s.",
            f.verdict == ID_UNKNOWN ? "Warning: " : "", STR_ARG(s->topic->name),
            id_finding_text(&f, &s->arena));
        s->shown[s->n_shown++] = text;
    }
}

/* A batch whose records cannot be read has no meaning to keep. */
static void check_batches(struct schema_scan *s, const struct buffer *batches)
{
    struct batch_header h;
    for (size_t at = 0; at < batches->size &&
                        batch_header_read(batches->data + at,
                                          batches->size - at, &h) == ERR_OK;
         at += batch_size(&h)) {
        struct batch_records records;
        struct batch_record record;
        bool ok =
            batch_records_open(&records, batches->data + at, batch_size(&h),
                               LIMIT_BATCH_PLAIN) == ERR_OK;
        while (ok && batch_records_next(&records, &record)) {
            for (enum record_side side = 0; side < RECORD_SIDES; side++) {
                struct schema_id id;
                struct framed_payload payload;
                if (h.base_offset.v + record.offset_delta >= s->start_offset &&
                    framing_of_record(&record, side, &id, &payload)) {
                    check_id(s, side, &id);
                }
            }
        }
        batch_records_close(&records);
        s->offsets += (int64_t)h.last_offset_delta + 1;
        s->records += h.record_count;
    }
    progress_step(&s->restore->brokers.progress, s->offsets, s->records);
}

static bool check_topic(struct schema_scan *s, const struct target_topic *t)
{
    bool ok = true;
    s->topic = t;
    for (int32_t i = 0; ok && i < t->source.n_partitions; i++) {
        /* An earlier run has checked the records that it has restored. */
        s->start_offset = t->source.partitions[i].start_offset;
        if (t->reached != NULL && t->reached[i] > s->start_offset) {
            s->start_offset = t->reached[i];
        }
        const struct data_reader reader = {
            .source = {&t->source, i, t->newer != NULL ? &t->newer[i] : NULL},
            .next = s->start_offset};
        ok = read_partition(s, reader, check_batches);
    }
    memset(s->seen, 0, sizeof s->seen);
    arena_free(&s->arena);
    return ok;
}

static int64_t count_offsets(const struct restore *r)
{
    int64_t total = 0;
    for (const struct target_topic *t = r->topics; t < r->topics + r->n_topics;
         t++) {
        for (int32_t i = 0; !t->was_finished && i < t->source.n_partitions;
             i++) {
            total += t->source.partitions[i].end_offset -
                     t->source.partitions[i].start_offset;
        }
    }
    return total;
}

/* ---- the verdict --------------------------------------------------------- */
static const char *remedy(const struct schema_scan *s)
{
    struct arena *arena = &s->restore->arena;
    if (s->target.n < 0) {
        return arena_printf(arena,
                            "Restore the schemas first, with --topic %.*s.",
                            STR_ARG(s->source->name));
    }
    if (s->worst == ID_MISSING) {
        return arena_printf(
            arena,
            "To add the missing schemas, restore --topic %.*s --as "
            "old-schemas, and run `flotilla schema import --from-topic "
            "old-schemas`. Then repeat this command.",
            STR_ARG(s->source->name));
    }
    if (s->worst == ID_OTHER_CONTEXT) {
        return "Consumers find the context by the topic's subject. Register "
               "these schemas in their context as NEW-key or NEW-value, for a "
               "name NEW that no other context uses, and restore with --as "
               "NEW.";
    }
    return arena_printf(
        arena,
        "Restore into a cluster that has no schemas. Or, if no record in this "
        "cluster needs its schemas, stop the applications, run `flotilla "
        "schema release` and `flotilla topic delete %.*s`, and restore topic "
        "%.*s too.",
        STR_ARG(s->target), STR_ARG(s->source->name));
}

static void check_topics(struct schema_scan *s)
{
    struct restore *r = s->restore;
    /* Unknown ids cause only a warning, which is not worth the download that
     * --attach avoids. In the original cluster, they are just newer. */
    if (id_comparison_covers_source(s->comparison) &&
        (r->attach || restore_is_in_origin(r) ||
         !id_comparison_has_unknown(s->comparison))) {
        return;
    }
    bool ok = true;
    progress_begin(&r->brokers.progress, count_offsets(r), true,
                   cli_output(r->brokers.cli) == OUTPUT_JSON);
    for (int32_t i = 0; ok && i < r->n_topics; i++) {
        ok = r->topics[i].was_finished || check_topic(s, &r->topics[i]);
    }
    progress_end(&r->brokers.progress);
    for (int i = 0; i < s->n_shown; i++) {
        cli_fail(r->brokers.cli, EXIT_DONE, "%s", s->shown[i]);
    }
    if (s->worst >= ID_MISSING) {
        brokers_fail(&r->brokers, EXIT_REFUSED,
                     "Nothing was restored, because these records would not "
                     "be read with their own schemas. %s" SKIP_ADVICE,
                     remedy(s));
    }
}

bool restore_check_schemas(struct restore *r)
{
    struct schema_scan s = {.restore = r, .target = WIRE_NULL_STR};
    if (cli_has(r->brokers.cli, "skip-schema-check") || !find_target(&s)) {
        return r->brokers.status == EXIT_DONE;
    }
    find_source(&s);
    if (restores_registry(&s)) {
        return true;
    }
    struct registry_state *target = registry_state_new();
    s.log.state = registry_state_new();
    if (read_target(&s, target) && read_source(&s)) {
        s.comparison = id_comparison_new(s.log.state, target);
        check_topics(&s);
        id_comparison_free(s.comparison);
    }
    registry_state_release(s.log.state);
    registry_state_release(target);
    brokers_advanced(&r->brokers);
    return r->brokers.status == EXIT_DONE;
}
