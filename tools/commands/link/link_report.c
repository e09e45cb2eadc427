#include "tools/commands/link/link_report.h"

#include "tools/cli/row.h"

#define DURATION_SIZE 32

static const char *duration_text(int64_t ms, char out[DURATION_SIZE])
{
    long long s = ms / 1000;
    if (s < 60) {
        snprintf(out, DURATION_SIZE, "%.1fs", (double)ms / 1000);
    } else if (s < 3600) {
        snprintf(out, DURATION_SIZE, "%lldm%02llds", s / 60, s % 60);
    } else {
        snprintf(out, DURATION_SIZE, "%lldh%02lldm", s / 3600, s / 60 % 60);
    }
    return out;
}

void link_report_table(const struct cli *cli, json_t *rows,
                       const struct output_column *columns)
{
    size_t i;
    json_t *shown = json_array(), *row;
    json_array_foreach(rows, i, row)
    {
        json_t *copy = json_copy(row);
        for (const struct output_column *c = columns; c->header != NULL; c++) {
            char text[DURATION_SIZE];
            int64_t ms = row_number(row, c->key);
            if (ms >= 0 && strstr(c->key, "_ms") != NULL) {
                json_object_set_new(copy, c->key,
                                    json_string(duration_text(ms, text)));
            }
        }
        json_array_append_new(shown, copy);
    }
    output_table(cli, shown, columns);
    json_decref(shown);
}

void link_report_heading(const json_t *link)
{
    char age[DURATION_SIZE];
    cli_print(stdout, "Link:    %s (%s)", row_text(link, "link"),
              row_text(link, "state"));
    putchar('\n');
    cli_print(stdout, "Source:  %s", row_text(link, "source"));
    if (!row_is(link, "source_cluster_id", "")) {
        cli_print(stdout, " (cluster %s)", row_text(link, "source_cluster_id"));
    }
    putchar('\n');
    if (row_number(link, "sync_age_ms") >= 0) {
        printf(
            "Synced:  topics, settings and offsets of %lld group(s), %s ago\n",
            (long long)row_number(link, "synced_groups"),
            duration_text(row_number(link, "sync_age_ms"), age));
    }
    if (!row_is(link, "error", "")) {
        cli_print(stdout, "Error:   %s", row_text(link, "error"));
        putchar('\n');
    }
}

void link_report_partitions(const struct cli *cli, const json_t *link)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"STATE", "state", false, false},
        {"LEADER", "leader", true, true},
        {"START", "start", true, true},
        {"LAST-STABLE", "last_stable", true, true},
        {"END", "end", true, false},
        {"SOURCE-END", "source_end", true, false},
        {"SEEN-AGO", "source_age_ms", true, false},
        {"LAG", "lag", true, false},
        {"BEHIND", "lag_ms", true, false},
        {"OPEN-TXNS", "open_transactions", true, false},
        {"SKIPPED", "skipped_offsets", true, true},
        {"FORK", "fork_offset", true, true},
        {0}};
    size_t i, k;
    json_t *rows = json_array(), *topic, *partition;
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        json_array_foreach(json_object_get(topic, "partitions"), k, partition)
        {
            bool faulted = json_is_true(json_object_get(partition, "faulted"));
            json_t *row = json_pack(
                "{s:s, s:s}", "topic", row_text(topic, "topic"), "state",
                faulted ? "faulted" : row_text(topic, "state"));
            json_object_update(row, partition);
            json_array_append_new(rows, row);
        }
    }
    link_report_table(cli, rows, columns);
    json_decref(rows);
}

/* `notices` maps each message to its subjects. Takes over `subject`. */
static void add_notice(json_t *notices, const char *message, json_t *subject)
{
    if (json_object_get(notices, message) == NULL) {
        json_object_set_new(notices, message, json_array());
    }
    json_array_append_new(json_object_get(notices, message), subject);
}

static void add_topic_notices(json_t *notices, const json_t *topic)
{
    size_t i;
    json_t *p;
    const char *name = row_text(topic, "topic");
    if (!row_is(topic, "detail", "")) {
        add_notice(notices, row_text(topic, "detail"), json_string(name));
    }
    json_array_foreach(json_object_get(topic, "partitions"), i, p)
    {
        const char *detail =
            row_number(p, "leader") < 0
                ? "No leader reported its state. Run `flotilla cluster health`."
                : row_text(p, "detail");
        if (strstr(row_text(topic, "detail"), detail) == NULL) {
            add_notice(
                notices, detail,
                json_sprintf("%s/%d", name, (int)row_number(p, "partition")));
        }
    }
}

/* The key of a notice about differing defaults, or NULL for other notices. */
static const char *default_key(const json_t *notice)
{
    static const char prefix[] = "defaults:";
    const char *resource = row_text(notice, "resource");
    return strncmp(resource, prefix, strlen(prefix)) == 0
               ? resource + strlen(prefix)
               : NULL;
}

void link_report_notices(const json_t *link)
{
    size_t i;
    const char *message;
    json_t *notices = json_object(), *row, *subjects;
    json_array_foreach(json_object_get(link, "topics"), i, row)
    {
        add_topic_notices(notices, row);
    }
    json_t *of_sync = json_object();
    json_array_foreach(json_object_get(link, "notices"), i, row)
    {
        if (default_key(row) == NULL) {
            add_notice(of_sync, row_text(row, "message"),
                       json_string(row_text(row, "resource")));
        }
    }
    /* Faults appear in both sets of notices, and are printed only once. */
    json_object_update_missing_new(notices, of_sync);
    if (json_object_size(notices) > 0) {
        printf("\nNotices:\n");
    }
    json_object_foreach(notices, message, subjects)
    {
        cli_print(stdout, "  %s",
                  json_string_value(json_array_get(subjects, 0)));
        if (json_array_size(subjects) > 1) {
            printf(" and %zu more", json_array_size(subjects) - 1);
        }
        cli_print(stdout, ": %s", message);
        putchar('\n');
    }
    json_decref(notices);
}

static bool has_notice(const json_t *link, const json_t *notice)
{
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(link, "notices"), i, row)
    {
        if (json_equal(row, notice)) {
            return true;
        }
    }
    return false;
}

void link_report_defaults(const struct cli *cli, const json_t *link,
                          const json_t *shown)
{
    size_t i;
    json_t *row;
    fflush(stdout);
    json_array_foreach(json_object_get(link, "notices"), i, row)
    {
        if (default_key(row) != NULL && !has_notice(shown, row)) {
            cli_fail(cli, EXIT_DONE, "Warning: %s: %s", default_key(row),
                     row_text(row, "message"));
        }
    }
}

size_t link_report_schemas(const struct cli *cli, const json_t *link)
{
    static const char prefix[] = "schemas:";
    size_t i, n = 0;
    json_t *row;
    fflush(stdout);
    json_array_foreach(json_object_get(link, "notices"), i, row)
    {
        const char *resource = row_text(row, "resource");
        if (strncmp(resource, prefix, strlen(prefix)) != 0) {
            continue;
        }
        const char *topic = resource + strlen(prefix), *chosen;
        int k = 0;
        while ((chosen = cli_value_at(cli, "topic", k)) != NULL &&
               strcmp(chosen, topic) != 0) {
            k++;
        }
        if ((chosen != NULL || k == 0) && n++ == 0) {
            cli_fail(cli, EXIT_DONE, "Topic %s: %s", topic,
                     row_text(row, "message"));
        }
    }
    if (n > 1) {
        cli_fail(cli, EXIT_DONE,
                 "`flotilla link status` lists %zu more such topic(s).", n - 1);
    }
    return n;
}
