/* flotilla backup create: continues from the directory's contents, and retries
 * until it has a consistent cut (the offsets at which the snapshot ends). */
#include "tools/commands/backup/create.h"

#include <inttypes.h>

#include "tools/cli/interrupt.h"
#include "tools/cli/output.h"
#include "tools/cli/time_text.h"
#include "tools/cli/status_line.h"
#include "tools/client/loop.h"
#include "tools/client/request.h"
#include "tools/commands/backup/backup.h"

#define CUT_ATTEMPTS 10
#define CUT_BACKOFF_MS 200
/* Catching up ends after a copy pass this short, or after this many passes. */
#define SHORT_PASS_MS 1000
#define BULK_PASSES 3
#define INTERRUPT_POLL_MS 100

const struct cli_option backup_create_options[] = {
    {"full", 0, NULL, "copy everything again, and reuse no earlier file"},
    {"tier", 0, NULL, "refer to records in tiered storage; do not copy them"},
    {"every", 0, "DURATION", "repeat at this interval, such as 5m"},
    {"keep", 0, "COUNT", "prune to this many snapshots at twice as many"},
    CLI_CLIENT_OPTIONS,
    BACKUP_TIER_STORE_OPTION,
    BACKUP_STORE_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};
const char backup_create_more[] =
    "Adds a snapshot to DIR on this machine, with committed records and their\n"
    "offsets, topic settings, group offsets, ACLs, roles, users and quotas. A\n"
    "transaction is in it completely or not at all. Running the command again\n"
    "copies only what is new, and resumes an interrupted backup. DIR may be\n"
    "s3://BUCKET/PREFIX.\n";

static const char permissions[] =
    "A backup needs ClusterAction and Describe on the cluster, Read on all "
    "topics, and Describe on all groups.";

/* ---- what the directory has ---------------------------------------------- */
/* Whether the partition's data files exist and are complete. Truncates any data
 * that was written after the checkpoint. */
static bool has_files(const struct backup *b,
                      const struct backup_manifest_partition *p)
{
    const struct directory *d = &b->directory;
    for (int32_t i = 0; i < p->n_files; i++) {
        const struct backup_manifest_file *f = &p->files[i];
        char name[DIRECTORY_NAME_SIZE];
        directory_file_name(f->number, name);
        int64_t size = directory_file_size(d, name);
        if (size != f->size && (size < f->size || f->number < b->first_file ||
                                !directory_truncate(d, name, f->size))) {
            cli_fail(d->cli, EXIT_DONE,
                     "%s/%s is missing or has the wrong size, so its partition "
                     "is copied again. Check the earlier snapshots with "
                     "`flotilla backup verify`.",
                     d->path, name);
            return false;
        }
    }
    return true;
}

static bool sweep_new_files(const struct backup *b,
                            const struct backup_manifest *manifest,
                            const struct backup_manifest *newest)
{
    struct file_set used = {0};
    file_set_add(&used, manifest);
    bool ok = directory_sweep(&b->directory, b->first_file, &used, newest);
    buffer_free(&used.numbers);
    return ok;
}

static void inherit(struct backup *b, const struct backup_manifest *earlier)
{
    b->manifest.cluster_id = earlier->cluster_id;
    b->sink.next_file =
        earlier->next_file > b->first_file ? earlier->next_file : b->first_file;
    if (b->sink.next_file < b->directory.first_free_file) {
        b->sink.next_file = b->directory.first_free_file;
    }
    for (int32_t t = 0; t < earlier->n_topics; t++) {
        const struct backup_manifest_topic *topic = &earlier->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            const struct backup_manifest_partition *p = &topic->partitions[i];
            /* With --full, reuse only the files of an interrupted backup. */
            bool reusable =
                !cli_has(b->directory.cli, "full") ||
                (p->n_files > 0 && p->files[0].number >= b->first_file);
            /* Without --tier, a copy that lacks the tiered records is useless.
             */
            reusable = reusable && (b->refers_to_tier || p->tier.n <= 0);
            if (reusable && has_files(b, p)) {
                log_copy_inherit(
                    &backup_partition(b, &topic->topic_id, i)->copy, p);
            }
        }
    }
}

static bool load_earlier(struct backup *b)
{
    const struct directory *d = &b->directory;
    struct arena arena = {0};
    struct backup_manifest latest = {0};
    struct backup_manifest checkpoint = {0};
    bool ok = (d->n_snapshots == 0 ||
               directory_load(d, d->snapshots[d->n_snapshots - 1], &arena,
                              &latest)) &&
              (!directory_has(d, DIRECTORY_CHECKPOINT) ||
               directory_load(d, DIRECTORY_CHECKPOINT, &arena, &checkpoint));
    if (ok) {
        const struct backup_manifest *earlier =
            checkpoint.number > latest.number ? &checkpoint : &latest;
        b->manifest.number = latest.number + 1;
        b->manifest.snapshot_id = backup_random_id();
        b->first_file = latest.next_file;
        inherit(b, earlier);
        /* Reading the settings verifies the cluster id and the permissions
         * before any file is deleted. */
        ok = backup_read_settings(b) && sweep_new_files(b, earlier, &latest);
    }
    arena_free(&arena);
    return brokers_require(&b->brokers, ok);
}

/* ---- the snapshot -------------------------------------------------------- */
/* Copies most records before the cut is chosen. That leaves retention and
 * compaction less time to delete records that the cut needs. */
static bool catch_up(struct backup *b)
{
    int64_t pass_ms = SHORT_PASS_MS;
    for (int pass = 0; pass < BULK_PASSES && pass_ms >= SHORT_PASS_MS; pass++) {
        int64_t began_ms = cli_now_ms();
        if (!backup_aim(b) || !backup_copy(b)) {
            return false;
        }
        pass_ms = cli_now_ms() - began_ms;
    }
    return true;
}

static bool save_snapshot(struct backup *b)
{
    if (b->manifest.number < b->directory.first_free_snapshot) {
        b->manifest.number = b->directory.first_free_snapshot;
    }
    return backup_save(b, b->manifest.number);
}

static bool take_snapshot(struct backup *b)
{
    for (; b->attempt < CUT_ATTEMPTS && b->brokers.status == EXIT_DONE;
         b->attempt++) {
        loop_sleep((int64_t)b->attempt * CUT_BACKOFF_MS);
        if (catch_up(b) && backup_cut(b) && backup_copy(b) &&
            backup_confirm_cut(b)) {
            /* Reread the settings, which may have changed during a long
             * copy. */
            return backup_read_settings(b) && save_snapshot(b);
        }
    }
    return brokers_fail(
        &b->brokers, EXIT_FAILED,
        "No consistent snapshot was possible in %d attempts. %s", CUT_ATTEMPTS,
        b->brokers.trouble);
}

/* Reports the topics that the snapshot leaves out, and returns their names. */
static json_t *report_skipped(struct backup *b)
{
    const struct wire_str *names = (void *)b->restoring.data;
    json_t *skipped = json_array();
    for (size_t i = 0; i < b->restoring.size / sizeof *names; i++) {
        json_array_append_new(skipped,
                              output_bytes(names[i].p, (size_t)names[i].n));
        b->brokers.status = cli_fail(
            b->brokers.cli, EXIT_PARTLY,
            "Topic %.*s is not in this snapshot, because its restore is "
            "unfinished. Finish it with `flotilla backup restore`, or delete "
            "the topic.",
            STR_ARG(names[i]));
    }
    return skipped;
}

/* Reports the partitions whose tiered records cannot all be restored, and
 * returns them. */
static json_t *report_faulted(struct backup *b)
{
    json_t *faulted = json_array();
    for (size_t i = 0; i < b->n_listed; i++) {
        const struct source_partition *p = backup_listed(b, i);
        struct wire_str name = p->topic->name;
        if (p->tier_fault == NULL) {
            continue;
        }
        json_array_append_new(
            faulted,
            json_pack("{sosi}", "topic", output_bytes(name.p, (size_t)name.n),
                      "partition", (int)p->item.id.partition));
        b->brokers.status = cli_fail(
            b->brokers.cli, EXIT_PARTLY,
            "This snapshot cannot restore all tiered records of %.*s/%d (%s). "
            "Keep the older snapshots, and run `flotilla tier verify`.",
            STR_ARG(name), (int)p->item.id.partition, p->tier_fault);
    }
    return faulted;
}

static void print_result(const struct backup *b, json_t *skipped,
                         json_t *faulted)
{
    const struct backup_manifest *m = &b->manifest;
    struct manifest_totals totals = manifest_count(m);
    char size[32];
    char copied[32];
    char id[UUID_TEXT_SIZE];
    if (cli_output(b->brokers.cli) == OUTPUT_JSON) {
        uuid_format(&m->snapshot_id, id);
        json_t *result = json_pack(
            "{sIsssIsIsIsIsIsIsisOsIsIsO}", "snapshot", (json_int_t)m->number,
            "id", id, "topics", (json_int_t)totals.topics, "partitions",
            (json_int_t)totals.partitions, "records",
            (json_int_t)totals.records, "bytes", (json_int_t)totals.bytes,
            "copied_bytes", (json_int_t)b->sink.bytes, "commits_held_ms",
            (json_int_t)b->held_ms, "attempts", b->attempt + 1,
            "skipped_topics", skipped, "repeated_share_records",
            (json_int_t)b->repeated_share_records, "tiered_bytes",
            (json_int_t)totals.tiered_bytes, "faulted_partitions", faulted);
        output_json(result);
        json_decref(result);
        return;
    }
    status_line_size(totals.bytes, size, sizeof size);
    status_line_size(b->sink.bytes, copied, sizeof copied);
    printf("Created snapshot %" PRId64 ": %" PRId64 " topic%s, %" PRId64
           " record%s, %s (%s copied).\n",
           m->number, totals.topics, totals.topics == 1 ? "" : "s",
           totals.records, totals.records == 1 ? "" : "s", size, copied);
    if (totals.tiered_bytes > 0) {
        status_line_size(totals.tiered_bytes, size, sizeof size);
        printf("It refers to another %s in tiered storage.\n", size);
    }
    if (b->repeated_share_records > 0) {
        fflush(stdout);
        cli_fail(b->brokers.cli, EXIT_DONE,
                 "After a restore, share groups will get about %" PRId64
                 " finished record(s) again, because each resumes at its "
                 "oldest unfinished record.",
                 b->repeated_share_records);
    }
}

static void run(struct backup *b)
{
    const struct cli *cli = b->brokers.cli;
    progress_begin(&b->brokers.progress, -1, true,
                   cli_output(cli) == OUTPUT_JSON);
    bool ok = take_snapshot(b);
    progress_end(&b->brokers.progress);
    if (ok) {
        /* The snapshot is valid even if this cleanup fails; `prune` finishes
         * it. */
        (void)(directory_remove(&b->directory, DIRECTORY_CHECKPOINT) &&
               sweep_new_files(b, &b->manifest, &b->manifest));
        backup_report_finished(b);
        json_t *skipped = report_skipped(b);
        json_t *faulted = report_faulted(b);
        print_result(b, skipped, faulted);
        json_decref(faulted);
        json_decref(skipped);
        return;
    }
    if (b->sink.bytes > 0) {
        (void)backup_save(b, DIRECTORY_CHECKPOINT);
    }
    /* An object store may have the manifest although its upload has failed. */
    cli_fail(
        cli, EXIT_FAILED,
        "No snapshot was %s, and earlier ones are unchanged. %s",
        b->save_failed && b->directory.remote != NULL ? "confirmed" : "added",
        b->write_failed || b->save_failed
            ? "The backup can resume only after this error is resolved."
            : "Run the same command again to resume.");
}

static void backup_free(struct backup *b)
{
    for (struct source_partition *p = b->known; p != NULL; p = p->hh.next) {
        log_copy_free(&p->copy);
    }
    HASH_CLEAR(hh, b->known);
    buffer_free(&b->sink.batches);
    buffer_free(&b->unsynced.numbers);
    buffer_free(&b->resources);
    buffer_free(&b->restoring);
    buffer_free(&b->schema_topics);
    buffer_free(&b->share_offsets);
    arena_free(&b->topics_arena);
    arena_free(&b->arena);
    brokers_close(&b->brokers);
}

/* Sets `count` to the number of snapshots, if it has added a complete one. */
static int add_snapshot(const struct cli *cli, size_t *count)
{
    struct backup b = {.refers_to_tier = cli_has(cli, "tier")};
    (void)cli_output(cli);
    if (brokers_open(&b.brokers, cli, permissions)) {
        b.brokers.status = directory_open(&b.directory, cli, DIRECTORY_CREATE);
        if (b.brokers.status == EXIT_DONE && load_earlier(&b)) {
            run(&b);
        }
        *count =
            b.brokers.status == EXIT_DONE ? b.directory.n_snapshots + 1 : 0;
        directory_close(&b.directory);
    }
    backup_free(&b);
    return b.brokers.status;
}

/* Pruning reads the snapshots that it keeps. It waits for twice as many, so
 * that each file is read about once. */
static int create_once(const struct cli *cli)
{
    size_t keep = (size_t)cli_number(cli, "keep", 0, 1, INT32_MAX), count = 0;
    int status = add_snapshot(cli, &count);
    fflush(stdout);
    if (keep > 0 && count >= 2 * keep &&
        backup_prune_quietly(cli, keep) != EXIT_DONE) {
        return cli_fail(cli, EXIT_PARTLY,
                        "The snapshot was added, but pruning has failed.");
    }
    return status;
}

/* Returns false if the command was interrupted. */
static bool sleep_until(int64_t due_ms)
{
    fflush(stdout);
    while (!interrupt_came() && cli_now_ms() < due_ms) {
        loop_sleep(INTERRUPT_POLL_MS);
    }
    return !interrupt_came();
}

int backup_create_run(struct cli *cli)
{
    int64_t every_ms = 0;
    if (cli_has(cli, "every") &&
        (!time_text_span(cli_value(cli, "every", ""), &every_ms) ||
         every_ms <= 0)) {
        cli_usage(cli, "--every needs a duration such as 30s, 5m or 1h.");
    }
    int64_t began_ms = cli_now_ms();
    int status = create_once(cli);
    /* Only a failure of the first snapshot ends the command, because it usually
     * means a wrong setting. */
    if (every_ms == 0 || (status != EXIT_DONE && status != EXIT_PARTLY)) {
        return status;
    }
    while (sleep_until(began_ms + every_ms)) {
        began_ms = cli_now_ms();
        client_restart_timeout();
        (void)create_once(cli);
    }
    return EXIT_DONE;
}
