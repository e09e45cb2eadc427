/* flotilla backup restore: chooses the topics, and runs the steps in order. */
#include "tools/commands/backup/restore.h"

#include <inttypes.h>
#include <time.h>

#include "metadata/image/config_effective.h"
#include "tools/cli/output.h"
#include "tools/cli/quantity.h"
#include "tools/commands/backup/backup.h"
#include "tools/query/schemas_topic.h"

/* The partitions whose objects are looked for at the same time. */
#define PARTITIONS_AHEAD 32
#define UNKNOWN_TOPIC_REPLICAS 3

const struct cli_option backup_restore_options[] = {
    {"topic", 't', "NAME", "restore only this topic; may be repeated"},
    {"as", 0, "NEW", "restore the topic under this name"},
    {"snapshot", 0, "NUMBER", "restore this snapshot (default: the newest)"},
    {"replicas", 'r', "N", "replication factor (default: as backed up)"},
    {"config", 'c', "KEY=VALUE", "change a setting of the restored topics"},
    {"attach", 0, NULL, "use tiered objects in place, without a download"},
    {"skip-missing", 0, NULL,
     "start partitions after their missing tiered records"},
    {"after-snapshot", 0, NULL,
     "also restore records tiered after the snapshot"},
    {"skip-schema-check", 0, NULL,
     "restore records whose schema ids name other schemas here"},
    CLI_UNASKED_OPTIONS,
    CLI_CLIENT_OPTIONS,
    BACKUP_TIER_STORE_OPTION,
    BACKUP_STORE_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};
const char backup_restore_more[] =
    "Creates the topics, with their records at the original offsets, and the\n"
    "offsets and settings of their groups. Without --topic it also adds "
    "users,\n"
    "quotas, ACLs, the members of roles and the settings of all other groups.\n"
    "Members get the ACLs that their roles have in this cluster, and become\n"
    "super users if its super.users lists the role. --dry-run warns of both.\n"
    "It never overwrites a topic, a user or a quota. It exits with 4 if a\n"
    "record's schema id is missing in the cluster, or names another schema.\n"
    "A topic is read-only until it is complete. To resume an interrupted\n"
    "restore, run the same command again.\n";

static const char permissions[] =
    "A restore needs Alter and AlterConfigs on the cluster, Create, Write and "
    "Read on the topics, and Read on their groups. With --attach, it needs "
    "Read on all topics, without exceptions.";

bool restore_is_in_origin(const struct restore *r)
{
    char id[UUID_TEXT_SIZE];
    uuid_format(&r->manifest.cluster_id, id);
    return wire_str_is(r->brokers.routes.metadata.cluster_id, id);
}

/* ---- choosing ------------------------------------------------------------ */
static void override_config(struct restore *r,
                            struct backup_manifest_topic *topic,
                            const char *text)
{
    char key[256];
    const char *value =
        cli_key_value(r->directory.cli, "config", text, key, sizeof key);
    struct backup_manifest_config *configs =
        arena_array(&r->arena, (size_t)topic->n_configs + 1, sizeof *configs);
    int32_t n = 0;
    for (int32_t i = 0; i < topic->n_configs; i++) {
        if (!wire_str_is(topic->configs[i].name, key)) {
            configs[n++] = topic->configs[i];
        }
    }
    configs[n++] = (struct backup_manifest_config){
        .name = wire_str_of(arena_strdup(&r->arena, key)),
        .value = wire_str_of(value)};
    topic->configs = configs;
    topic->n_configs = n;
}

/* Snapshots of release 0.4.0 record the brokers' default policy for a tiered
 * topic even if that is `compact`, although the topic was never compacted. */
static void drop_inherited_compaction(struct restore *r, struct target_topic *t)
{
    struct backup_manifest_topic *s = &t->source;
    if (!wire_str_is(manifest_config(s, "remote.storage.enable"), "true")) {
        return;
    }
    for (int32_t i = 0; i < s->n_configs; i++) {
        struct backup_manifest_config *c = &s->configs[i];
        if (c->inherited && wire_str_is(c->name, "cleanup.policy") &&
            config_text_contains(c->value, "compact")) {
            c->value = wire_str_of(config_policy_without_compaction(
                arena_printf(&r->arena, "%.*s", STR_ARG(c->value))));
            cli_fail(r->directory.cli, EXIT_DONE,
                     "Topic %.*s has remote.storage.enable=true, so it does "
                     "not inherit compaction from the original brokers. To "
                     "compact it, restore it with --config "
                     "cleanup.policy=compact.",
                     STR_ARG(t->name));
        }
    }
}

static void add_topic(struct restore *r,
                      const struct backup_manifest_topic *source)
{
    const struct cli *cli = r->directory.cli;
    struct target_topic *t = NULL;
    HASH_FIND(by_name, r->by_name, source->name.p, (size_t)source->name.n, t);
    if (t != NULL) {
        return;
    }
    t = &r->topics[r->n_topics++];
    t->source = t->original = *source;
    t->name = cli_has(cli, "as") ? wire_str_of(cli_value(cli, "as", ""))
                                 : source->name;
    t->source.replication_factor = (int16_t)cli_number(
        cli, "replicas", source->replication_factor, 1, GROUP_REPLICAS_MAX);
    for (int i = 0; cli_value_at(cli, "config", i) != NULL; i++) {
        override_config(r, &t->source, cli_value_at(cli, "config", i));
    }
    drop_inherited_compaction(r, t);
    HASH_ADD_KEYPTR(by_name, r->by_name, source->name.p, (size_t)source->name.n,
                    t);
    HASH_ADD(by_id, r->by_id, source.topic_id, sizeof t->id, t);
}

static const struct backup_manifest_topic *find_topic(
    const struct backup_manifest *m, const char *name)
{
    for (int32_t i = 0; i < m->n_topics; i++) {
        if (!m->topics[i].internal && wire_str_is(m->topics[i].name, name)) {
            return &m->topics[i];
        }
    }
    return NULL;
}

/* Reports that the snapshot lacks the topic, and names the newest snapshot that
 * has it. A topic that was deleted by mistake is usually in an earlier
 * snapshot. */
static int report_missing(const struct restore *r, const char *name)
{
    const struct directory *d = &r->directory;
    for (size_t i = d->n_snapshots; i-- > 0;) {
        struct arena arena = {0};
        struct backup_manifest m;
        bool found = directory_load(d, d->snapshots[i], &arena, &m) &&
                     find_topic(&m, name) != NULL;
        arena_free(&arena);
        if (found) {
            return cli_fail(d->cli, EXIT_NOT_FOUND,
                            "Snapshot %" PRId64
                            " has no topic %s. For the newest one that has it, "
                            "use --snapshot %" PRId64 ".",
                            r->manifest.number, name, d->snapshots[i]);
        }
    }
    return cli_fail(d->cli, EXIT_NOT_FOUND, "No snapshot in %s has a topic %s.",
                    d->path, name);
}

/* A topic that only the store has keeps all of its records, since its settings
 * are unknown. */
static bool add_topic_by_id(struct restore *r, const char *text)
{
    const struct backup_manifest *m = &r->manifest;
    struct backup_manifest_topic topic = {
        .name = wire_str_of(text),
        .replication_factor = UNKNOWN_TOPIC_REPLICAS,
        .partitions = arena_array(&r->arena, 1, sizeof *topic.partitions),
        .n_partitions = 1};
    if (!r->after_snapshot || !cli_has(r->directory.cli, "as") ||
        !uuid_parse(text, &topic.topic_id)) {
        return false;
    }
    for (int32_t i = 0; i < m->n_topics; i++) {
        if (!m->topics[i].internal &&
            uuid_equal(&m->topics[i].topic_id, &topic.topic_id)) {
            add_topic(r, &m->topics[i]);
            return true;
        }
    }
    r->topic_is_unknown = true;
    override_config(r, &topic, "cleanup.policy=delete");
    override_config(r, &topic, "retention.ms=-1");
    override_config(r, &topic, "retention.bytes=-1");
    override_config(r, &topic, "remote.storage.enable=true");
    add_topic(r, &topic);
    return true;
}

static int choose_topics(struct restore *r)
{
    const struct cli *cli = r->directory.cli;
    const struct backup_manifest *m = &r->manifest;
    int64_t number = directory_choose(&r->directory);
    if (number == 0 ||
        !directory_load(&r->directory, number, &r->arena, &r->manifest)) {
        return number == 0 ? EXIT_NOT_FOUND : EXIT_FAILED;
    }
    /* With another id, neither kind of restore can resume the other. That
     * would restore only a part of a transaction that was open at the cut. */
    *(uint8_t *)&r->manifest.snapshot_id ^= r->after_snapshot;
    r->topics =
        arena_array(&r->arena, (size_t)m->n_topics + 1, sizeof *r->topics);
    for (int i = 0; cli_value_at(cli, "topic", i) != NULL; i++) {
        const char *name = cli_value_at(cli, "topic", i);
        const struct backup_manifest_topic *topic = find_topic(m, name);
        if (topic != NULL) {
            add_topic(r, topic);
        } else if (!add_topic_by_id(r, name)) {
            return report_missing(r, name);
        }
    }
    for (int32_t i = 0; !cli_has(cli, "topic") && i < m->n_topics; i++) {
        if (!m->topics[i].internal) {
            add_topic(r, &m->topics[i]);
        }
    }
    return EXIT_DONE;
}

static int64_t first_needed(const struct target_topic *t, int32_t partition)
{
    return t->reached != NULL ? t->reached[partition]
                              : t->source.partitions[partition].start_offset;
}

/* A position among the partitions of all topics. */
struct partition_walk {
    int32_t topic, partition;
};

/* Starts the requests that check_objects needs for one more partition. */
static void prepare_next(struct restore *r, struct partition_walk *w)
{
    while (w->topic < r->n_topics &&
           (r->topics[w->topic].was_finished ||
            w->partition == r->topics[w->topic].source.n_partitions)) {
        *w = (struct partition_walk){w->topic + 1, 0};
    }
    if (w->topic < r->n_topics) {
        const struct target_topic *t = &r->topics[w->topic];
        tier_objects_prepare(&r->tier, &t->source, w->partition,
                             first_needed(t, w->partition));
        w->partition++;
    }
}

/* Moves the partition's start offset past its missing objects, and clears
 * `complete` if it has any. Objects that an earlier run has downloaded are not
 * needed, and the partition may now have the only copy of their records. */
static bool check_objects(struct restore *r, struct target_topic *t,
                          int32_t partition, bool *complete)
{
    struct backup_manifest_partition *p = &t->source.partitions[partition];
    int64_t needed = first_needed(t, partition);
    int64_t start = needed;
    bool ok = tier_objects_find_start(&r->tier, &t->source, partition, &start,
                                      &t->tier);
    if (start > needed) {
        p->start_offset = start;
        *complete = false;
    }
    return ok;
}

/* Checks that the tiered objects exist, before anything is created. With
 * --skip-missing, it moves each start offset past the missing ones. */
static bool restore_check_tier(struct restore *r)
{
    const struct cli *cli = r->brokers.cli;
    bool tiered = r->manifest.tier_url.n > 0;
    bool uses_store = r->after_snapshot;
    for (int32_t i = 0; i < r->n_topics; i++) {
        uses_store = uses_store || manifest_lists_objects(&r->topics[i].source);
    }
    bool ok =
        (!uses_store || tier_objects_open_store(&r->tier, cli, &r->manifest)) &&
        (!r->after_snapshot || restore_find_newer(r)) &&
        (!tiered || restore_locate(r)) &&
        (!r->after_snapshot || restore_check_resume(r));
    bool complete = true;
    struct partition_walk ahead = {0};
    for (int i = 0; ok && i < PARTITIONS_AHEAD; i++) {
        prepare_next(r, &ahead);
    }
    for (struct target_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        t->tier.sources = (struct tier_sources){1, {t->source.topic_id}};
        for (int32_t i = 0;
             ok && !t->was_finished && i < t->source.n_partitions; i++) {
            ok = check_objects(r, t, i, &complete);
            prepare_next(r, &ahead);
        }
    }
    read_ahead_clear(&r->tier.bucket.ahead);
    return brokers_require(&r->brokers, ok) &&
           (complete || cli_has(cli, "skip-missing") ||
            brokers_fail(
                &r->brokers, EXIT_REFUSED,
                "Snapshot %" PRId64
                " refers to tiered records that have expired or are lost. If "
                "the objects have moved, add --store tier.url=URL. To restore "
                "only the records after those offsets, add --skip-missing.",
                r->manifest.number));
}

/* ---- reporting ----------------------------------------------------------- */
static bool has_expired_records(const struct backup_manifest_topic *topic)
{
    int64_t retention_ms =
        config_text_number(manifest_config(topic, "retention.ms"));
    if (retention_ms < 0 ||
        !config_text_contains(manifest_config(topic, "cleanup.policy"),
                              "delete")) {
        return false;
    }
    int64_t oldest_ms = (int64_t)time(NULL) * 1000 - retention_ms;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct backup_manifest_partition *p = &topic->partitions[i];
        struct manifest_tier list;
        int64_t first_ms = p->n_files > 0 ? p->files->max_timestamp : -1;
        manifest_tier(p, &list);
        first_ms = list.count > 0 ? list.entries->first_timestamp : first_ms;
        if (first_ms >= 0 && first_ms < oldest_ms) {
            return true;
        }
    }
    return false;
}

static void warn_of_retention(const struct restore *r)
{
    for (int32_t i = 0; i < r->n_topics; i++) {
        const struct target_topic *t = &r->topics[i];
        if (!t->was_finished && has_expired_records(&t->source)) {
            cli_fail(r->brokers.cli, EXIT_DONE,
                     "Topic %.*s has records older than its retention.ms, "
                     "which the cluster will delete after the restore. To keep "
                     "them, restore it with --config retention.ms=-1.",
                     STR_ARG(t->name));
        }
    }
}

static json_t *topic_row(const struct target_topic *t, bool dry_run)
{
    struct manifest_totals totals = {0};
    const char *status = dry_run ? "would be restored" : "restored";
    manifest_count_topic(&t->source, &totals);
    for (int32_t i = 0; t->newer != NULL && i < t->source.n_partitions; i++) {
        const struct newer_objects *newer = &t->newer[i];
        for (size_t k = 0; k < newer->count; k++) {
            const struct tier_entry *e = &newer->entries[k];
            totals.records +=
                e->end.v - (k > 0 ? e[-1].end.v : newer->list_end);
            totals.tiered_bytes += (int64_t)e->bytes;
        }
    }
    return json_pack("{sosisisIsIss}", "topic",
                     output_bytes(t->name.p, (size_t)t->name.n), "partitions",
                     (int)totals.partitions, "replicas", (int)t->replicas,
                     "records", (json_int_t)totals.records, "bytes",
                     (json_int_t)totals.bytes + totals.tiered_bytes, "status",
                     t->was_finished ? "already restored" : status);
}

static void print_result(const struct restore *r, bool dry_run)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITIONS", "partitions", true, false},
        {"REPLICAS", "replicas", true, false},
        {"RECORDS", "records", true, false},
        {"SIZE", "bytes", true, false},
        {"STATUS", "status", false, false},
        {0}};
    json_t *rows = json_array();
    for (int32_t i = 0; i < r->n_topics; i++) {
        json_t *row = topic_row(&r->topics[i], dry_run);
        risks_attach(row, risks_of_change(&r->risks, (size_t)i));
        json_array_append_new(rows, row);
    }
    json_t *result =
        json_pack("{sIsosIsOsIsI}", "snapshot", (json_int_t)r->manifest.number,
                  "topics", rows, "groups", (json_int_t)r->groups,
                  "skipped_offsets", r->skipped_offsets, "settings",
                  (json_int_t)r->settings, "acls", (json_int_t)r->acls);
    json_object_set_new(result, "offsets_after_snapshot",
                        json_integer(r->newer_offsets));
    json_object_set_new(result, "role_members", json_integer(r->role_members));
    risks_attach(result, risks_of_all(&r->member_risks));
    if (cli_output(r->brokers.cli) == OUTPUT_JSON) {
        output_json(result);
    } else {
        quantity_show_as_size(rows, "bytes");
        output_table(r->brokers.cli, rows, columns);
        if (!dry_run) {
            printf("\nRestored from snapshot %" PRId64 ". Groups: %" PRId64
                   ". Users, quotas and group settings: %" PRId64
                   ". ACLs: %" PRId64 ".",
                   r->manifest.number, r->groups, r->settings, r->acls);
            if (r->role_members > 0) {
                printf(" Members of roles: %" PRId64 ".", r->role_members);
            }
            putchar('\n');
        }
        if (r->newer_offsets > 0) {
            printf("This includes %" PRId64
                   " offsets after the snapshot. Groups will read them again, "
                   "and\nthe last transactions among them may be incomplete.\n",
                   r->newer_offsets);
        }
        if (!dry_run && r->attach) {
            printf(
                "The original cluster still owns the attached objects. If it "
                "is permanently gone,\nrun `flotilla tier adopt` after the "
                "last restore.\n");
        }
    }
    json_decref(result);
}

/* ---- the command --------------------------------------------------------- */
/* Group offsets are restored before a topic is marked finished, since a later
 * run only adds missing offsets to a finished topic. A group's settings precede
 * its offsets. Quotas and ACLs come last,
 * so that they cannot throttle or deny the other steps. */
static bool run_steps(struct restore *r)
{
    restore_index_groups(r);
    bool ok = restore_topics(r, RESTORE_CREATE) && restore_records(r) &&
              restore_group_offsets(r) && restore_topics(r, RESTORE_FINISH) &&
              restore_await_writable(r);
    if (ok && cli_has(r->brokers.cli, "topic")) {
        restore_report_other_groups(r);
        return true;
    }
    return ok && restore_settings(r) && restore_acls(r);
}

static int run(struct restore *r, const struct cli *cli)
{
    bool dry_run = cli_has(cli, "dry-run");
    if (!brokers_open(&r->brokers, cli, permissions) ||
        (!cli_has(cli, "topic") && !restore_check_roles(r)) ||
        !restore_topics(r, RESTORE_VALIDATE) || !restore_check_tier(r) ||
        (r->attach && !restore_check_attach(r)) || !restore_check_schemas(r)) {
        return r->brokers.status;
    }
    if (r->attach && r->manifest.tier_faulted) {
        cli_fail(cli, EXIT_DONE,
                 "A tiered object was lost or unreadable when this snapshot "
                 "was taken. Run `flotilla tier verify` after the restore.");
    }
    if (r->tier.has_newer && !r->after_snapshot) {
        cli_fail(
            cli, EXIT_DONE,
            "The store has records that were tiered after snapshot %" PRId64
            ". They are restored only with --after-snapshot.",
            r->manifest.number);
    }
    warn_of_retention(r);
    restore_show_risks(r);
    if (!cli_has(cli, "topic")) {
        restore_show_member_risks(r);
    }
    if (!dry_run && !run_steps(r)) {
        return cli_fail(cli, r->brokers.status,
                        "The restore of snapshot %" PRId64
                        " is incomplete, and unfinished topics are read-only. "
                        "Run the same command again to resume, or delete them.",
                        r->manifest.number);
    }
    print_result(r, dry_run);
    for (int32_t i = 0; !dry_run && i < r->n_topics; i++) {
        if (wire_str_is(r->topics[i].name, REGISTRY_TOPIC_DEFAULT) ||
            (r->topics[i].source.holds_schemas && !cli_has(cli, "as"))) {
            cli_fail(cli, EXIT_DONE, ADOPT_SCHEMAS_HINT);
        }
    }
    return r->incomplete ? EXIT_PARTLY : EXIT_DONE;
}

int backup_restore_run(struct cli *cli)
{
    (void)cli_output(cli);
    cli_once(cli, "as");
    cli_once(cli, "snapshot");
    if (cli_has(cli, "as") &&
        (!cli_has(cli, "topic") || cli_value_at(cli, "topic", 1) != NULL)) {
        cli_usage(cli, "--as needs exactly one --topic.");
    }
    struct restore r = {.attach = cli_has(cli, "attach"),
                        .after_snapshot = cli_has(cli, "after-snapshot"),
                        .skipped_offsets = json_array()};
    int status = directory_open(&r.directory, cli, DIRECTORY_READ);
    if (status == EXIT_DONE) {
        status = choose_topics(&r);
    }
    if (status == EXIT_DONE) {
        status = run(&r, cli);
    }
    HASH_CLEAR(by_name, r.by_name);
    HASH_CLEAR(by_id, r.by_id);
    json_decref(r.skipped_offsets);
    risks_free(&r.risks);
    risks_free(&r.member_risks);
    brokers_close(&r.brokers);
    tier_objects_close(&r.tier);
    directory_close(&r.directory);
    arena_free(&r.arena);
    return status;
}
