/* flotilla backup list|verify|prune: the subcommands that need no cluster. */
#include <inttypes.h>
#include <time.h>

#include "base/assert.h"
#include "tools/cli/output.h"
#include "tools/cli/progress.h"
#include "tools/cli/quantity.h"
#include "tools/commands/backup/backup.h"
#include "tools/commands/backup/data_file.h"
#include "tools/commands/backup/last_copy.h"

const struct cli_option backup_list_options[] = {
    BACKUP_STORE_OPTIONS, CLI_OUTPUT_OPTION, {0}};
const struct cli_option backup_verify_options[] = {
    {"snapshot", 0, "NUMBER", "check only this snapshot (default: all)"},
    BACKUP_TIER_STORE_OPTION,
    BACKUP_STORE_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};
const struct cli_option backup_prune_options[] = {
    {"keep", 0, "COUNT", "keep this many of the newest snapshots"},
    CLI_CONFIRM_OPTIONS,
    BACKUP_TIER_STORE_OPTION,
    BACKUP_STORE_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};
const char backup_verify_more[] =
    "Needs no cluster. Names each corrupt or missing file with its partition "
    "and\n"
    "offsets, and then exits with status 1.\n";
const char backup_prune_more[] =
    "First verifies the snapshots that it keeps, and deletes nothing unless "
    "all of\n"
    "them are intact.\n";

static int with_directory(struct cli *cli, enum directory_use use,
                          int (*run)(const struct directory *d))
{
    struct directory d;
    (void)cli_output(cli);
    int status = directory_open(&d, cli, use);
    if (status == EXIT_DONE) {
        status = run(&d);
    }
    directory_close(&d);
    return status;
}

static json_t *snapshot_row(const struct backup_manifest *m)
{
    char when[32] = "";
    char id[UUID_TEXT_SIZE];
    char cluster[UUID_TEXT_SIZE];
    struct tm tm;
    time_t seconds = m->time_ms / 1000;
    struct manifest_totals totals = manifest_count(m);
    if (gmtime_r(&seconds, &tm) != NULL) {
        strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &tm);
    }
    uuid_format(&m->snapshot_id, id);
    uuid_format(&m->cluster_id, cluster);
    return json_pack("{sIsssIsIsIsIsssssI}", "snapshot", (json_int_t)m->number,
                     "time", when, "topics", (json_int_t)totals.topics,
                     "partitions", (json_int_t)totals.partitions, "records",
                     (json_int_t)totals.records, "bytes",
                     (json_int_t)totals.bytes, "id", id, "cluster_id", cluster,
                     "tiered_bytes", (json_int_t)totals.tiered_bytes);
}

static void print_rows(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"SNAPSHOT", "snapshot", true, false},
        {"TIME", "time", false, false},
        {"TOPICS", "topics", true, false},
        {"PARTITIONS", "partitions", true, false},
        {"RECORDS", "records", true, false},
        {"SIZE", "bytes", true, false},
        {"STATUS", "status", false, false},
        {"ID", "id", false, true},
        {"CLUSTER", "cluster_id", false, true},
        {"TIERED", "tiered_bytes", true, true},
        {0}};
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
    } else {
        quantity_show_as_size(rows, "bytes");
        quantity_show_as_size(rows, "tiered_bytes");
        output_table(cli, rows, columns);
    }
    json_decref(rows);
}

/* ---- list and verify ----------------------------------------------------- */
/* Snapshots share files, so the results are kept and each file is read once. */
struct verification {
    struct file_set checked;
    json_t *corrupt; /* an object with the files' names as keys */
    struct tier_objects tier;
};

static void verification_free(struct verification *v)
{
    json_decref(v->corrupt);
    tier_objects_close(&v->tier);
    buffer_free(&v->checked.numbers);
}

static bool verify_files(const struct directory *d,
                         const struct backup_manifest *m,
                         struct verification *v)
{
    struct manifest_walk walk = {.manifest = m}, ahead = walk;
    const struct backup_manifest_file *next = manifest_next_file(&ahead);
    struct progress progress;
    struct manifest_totals done = {0};
    bool intact = true;
    progress_begin(&progress, manifest_count(m).bytes, true,
                   cli_output(d->cli) == OUTPUT_JSON);
    for (const struct backup_manifest_file *f;
         (f = manifest_next_file(&walk)) != NULL;) {
        char name[DIRECTORY_NAME_SIZE];
        directory_file_name(f->number, name);
        while (next != NULL && (file_set_has(&v->checked, next->number) ||
                                directory_read_ahead(d, next))) {
            next = manifest_next_file(&ahead);
        }
        if (!file_set_has(&v->checked, f->number) &&
            !data_file_verify(d, &m->topics[walk.topic], walk.partition, f)) {
            json_object_set_new(v->corrupt, name, json_true());
        }
        intact = intact && json_object_get(v->corrupt, name) == NULL;
        done.bytes += f->size;
        done.records += f->records;
        progress_step(&progress, done.bytes, done.records);
    }
    progress_end(&progress);
    file_set_add(&v->checked, m);
    return intact;
}

/* Checks that the snapshot's tiered objects exist, and with `reads` also their
 * bytes. */
static bool verify_tier(const struct directory *d,
                        const struct backup_manifest *m, struct verification *v,
                        bool reads)
{
    bool intact = true;
    if (!tier_objects_open(&v->tier, d->cli, m)) {
        return false;
    }
    for (int32_t t = 0; m->tier_url.n > 0 && t < m->n_topics; t++) {
        const struct backup_manifest_topic *topic = &m->topics[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            int64_t start = topic->partitions[i].start_offset;
            if (!tier_objects_find_start(&v->tier, topic, i, &start, NULL)) {
                return false;
            }
            bool readable =
                !reads ||
                tier_objects_verify(&v->tier, topic, i, start, INT64_MAX, NULL);
            intact = intact && readable &&
                     start == topic->partitions[i].start_offset;
        }
    }
    return intact;
}

static bool read_tier(const struct directory *d,
                      const struct backup_manifest *m, struct verification *v)
{
    struct progress progress;
    if (!tier_objects_open(&v->tier, d->cli, m)) {
        return false;
    }
    progress_begin(&progress, manifest_count(m).tiered_bytes, true,
                   cli_output(d->cli) == OUTPUT_JSON);
    v->tier.progress = &progress;
    v->tier.verified_bytes = v->tier.verified_offsets = 0;
    bool intact = verify_tier(d, m, v, true);
    v->tier.progress = NULL;
    progress_end(&progress);
    return intact;
}

/* Prints these snapshots, and verifies their files unless `v` is NULL. */
static int report(const struct directory *d, const int64_t *numbers, size_t n,
                  struct verification *v)
{
    int status = EXIT_DONE;
    json_t *rows = json_array();
    for (size_t i = 0; i < n; i++) {
        struct arena arena = {0};
        struct backup_manifest m;
        bool loaded = directory_load(d, numbers[i], &arena, &m);
        json_t *row =
            loaded ? snapshot_row(&m)
                   : json_pack("{sI}", "snapshot", (json_int_t)numbers[i]);
        const char *listed =
            loaded && m.tier_faulted ? "incomplete" : "complete";
        const char *word = v == NULL ? listed : "verified";
        if (!loaded || (v != NULL && !verify_files(d, &m, v))) {
            word = loaded ? "corrupt" : "unreadable";
            status = EXIT_FAILED;
        } else if (v != NULL && !read_tier(d, &m, v)) {
            word = "incomplete";
            status = EXIT_FAILED;
        }
        json_object_set_new(row, "status", json_string(word));
        json_array_append_new(rows, row);
        arena_free(&arena);
    }
    print_rows(d->cli, rows);
    return status;
}

static int list(const struct directory *d)
{
    return report(d, d->snapshots, d->n_snapshots, NULL);
}

int backup_list_run(struct cli *cli)
{
    return with_directory(cli, DIRECTORY_READ, list);
}

static int verify(const struct directory *d)
{
    int64_t chosen = directory_choose(d);
    if (chosen == 0) {
        return EXIT_NOT_FOUND;
    }
    struct verification v = {.corrupt = json_object()};
    int status = cli_has(d->cli, "snapshot")
                     ? report(d, &chosen, 1, &v)
                     : report(d, d->snapshots, d->n_snapshots, &v);
    if (json_object_size(v.corrupt) > 0) {
        cli_fail(d->cli, status,
                 "Replace these files from another copy of the backup, or run "
                 "`flotilla backup create --full` for a snapshot that does not "
                 "need them.");
    }
    verification_free(&v);
    return status;
}

int backup_verify_run(struct cli *cli)
{
    return with_directory(cli, DIRECTORY_READ, verify);
}

/* ---- prune --------------------------------------------------------------- */
static bool add_used(const struct directory *d, int64_t number,
                     struct file_set *used)
{
    struct arena arena = {0};
    struct backup_manifest m;
    bool ok = directory_load(d, number, &arena, &m);
    if (ok) {
        file_set_add(used, &m);
    }
    arena_free(&arena);
    return ok;
}

static int check_kept_snapshot(const struct directory *d,
                               const struct backup_manifest *m,
                               struct verification *v)
{
    if (m->restore_unfinished &&
        m->number == d->snapshots[d->n_snapshots - 1]) {
        return cli_fail(
            d->cli, EXIT_REFUSED,
            "Nothing was deleted, because snapshot %" PRId64
            " lacks topics that were being restored, and an older one may be "
            "their only copy. Finish that restore or delete those topics, and "
            "run `flotilla backup create` first.",
            m->number);
    }
    if (!verify_files(d, m, v)) {
        return cli_fail(
            d->cli, EXIT_FAILED,
            "Nothing was deleted, because snapshot %" PRId64
            " has missing or corrupt files, and an older one may be the only "
            "intact copy. Replace those files, or run `flotilla backup create "
            "--full` and delete this snapshot's manifest from %s/snapshots.",
            m->number, d->path);
    }
    /* Older snapshots are expected to lose tiered records to retention. */
    if (m->number == d->snapshots[d->n_snapshots - 1] && m->tier_url.n > 0 &&
        !verify_tier(d, m, v, false)) {
        return cli_fail(
            d->cli, EXIT_FAILED,
            "Nothing was deleted, because snapshot %" PRId64
            " lacks tiered records, and an older one may be their only copy. "
            "Run `flotilla tier verify` and `flotilla backup create` first.",
            m->number);
    }
    return EXIT_DONE;
}

/* Checks the snapshots that will remain, before the oldest `n` are deleted.
 * Returns an exit status. */
static int check_kept(const struct directory *d, size_t n)
{
    struct verification v = {.corrupt = json_object()};
    int status = EXIT_DONE;
    bool tiered = false;
    for (size_t i = d->n_snapshots; status == EXIT_DONE && i-- > n;) {
        struct arena arena = {0};
        struct backup_manifest m;
        status = directory_load(d, d->snapshots[i], &arena, &m)
                     ? check_kept_snapshot(d, &m, &v)
                     : EXIT_FAILED;
        tiered = tiered || (status == EXIT_DONE && m.tier_url.n > 0);
        arena_free(&arena);
    }
    verification_free(&v);
    return status == EXIT_DONE && tiered ? last_copy_check(d, n) : status;
}

/* Deletes manifests first, so an interruption leaves only unused files. */
static bool delete_oldest(const struct directory *d, size_t n)
{
    struct file_set used = {0};
    struct arena arena = {0};
    struct backup_manifest newest;
    ASSERT(n < d->n_snapshots);
    bool ok =
        directory_load(d, d->snapshots[d->n_snapshots - 1], &arena, &newest) &&
        (!directory_has(d, DIRECTORY_CHECKPOINT) ||
         add_used(d, DIRECTORY_CHECKPOINT, &used));
    for (size_t i = n; ok && i < d->n_snapshots; i++) {
        ok = add_used(d, d->snapshots[i], &used);
    }
    for (size_t i = 0; ok && i < n; i++) {
        ok = directory_remove(d, d->snapshots[i]);
    }
    ok = ok && directory_sweep(d, 0, &used, &newest);
    arena_free(&arena);
    buffer_free(&used.numbers);
    return ok;
}

static int prune(const struct directory *d)
{
    const struct cli *cli = d->cli;
    size_t keep = (size_t)cli_number(cli, "keep", 1, 1, INT32_MAX);
    size_t n = d->n_snapshots > keep ? d->n_snapshots - keep : 0;
    bool dry_run = cli_has(cli, "dry-run");
    if (n > 0 &&
        !cli_confirmed(cli, "Delete the oldest %zu of %zu snapshots in %s?", n,
                       d->n_snapshots, d->path)) {
        return EXIT_REFUSED;
    }
    int status = n > 0 ? check_kept(d, n) : EXIT_DONE;
    if (status != EXIT_DONE) {
        return status;
    }
    if (!dry_run && !delete_oldest(d, n)) {
        return EXIT_FAILED;
    }
    json_t *rows = json_array();
    for (size_t i = 0; i < n; i++) {
        char number[24];
        snprintf(number, sizeof number, "%" PRId64, d->snapshots[i]);
        output_deleted(rows, "snapshot", number, !dry_run);
    }
    output_deletions(cli, rows, "snapshot");
    json_decref(rows);
    return EXIT_DONE;
}

int backup_prune_quietly(const struct cli *cli, size_t keep)
{
    struct directory d;
    int status = directory_open(&d, cli, DIRECTORY_CHANGE);
    size_t n = d.n_snapshots > keep ? d.n_snapshots - keep : 0;
    if (status == EXIT_DONE && n > 0) {
        status = check_kept(&d, n);
    }
    if (status == EXIT_DONE && n > 0 && !delete_oldest(&d, n)) {
        status = EXIT_FAILED;
    }
    directory_close(&d);
    return status;
}

int backup_prune_run(struct cli *cli)
{
    if (!cli_has(cli, "keep")) {
        cli_usage(cli, "Give the number of snapshots to keep with --keep.");
    }
    return with_directory(cli, DIRECTORY_CHANGE, prune);
}
