#include "tools/commands/debug/generate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/alerts.h"

const struct cli_option generate_options[] = {{0}};
const char generate_alerts_more[] =
    "Save the rules to a file, and have Prometheus scrape every broker's\n"
    "admin port:\n"
    "  scrape_configs:\n"
    "  - job_name: flotilla\n"
    "    static_configs:\n"
    "    - targets: [host1:9644, host2:9644, host3:9644]\n"
    "  rule_files: [flotilla.rules.yml]\n";

/* ---- rules --------------------------------------------------------------- */
/* In single quotes, as YAML has it. */
static void put_quoted(FILE *f, const char *key, const char *text)
{
    fprintf(f, "%s: '", key);
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            fputc('\'', f);
        }
        fputc(*text, f);
    }
    fputs("'\n", f);
}

char *generate_alerts(void)
{
    char *text = NULL;
    size_t size = 0;
    FILE *f = open_memstream(&text, &size);
    if (f == NULL) {
        return NULL;
    }
    fputs(
        "# By `flotilla generate alerts`.\n"
        "groups:\n- name: flotilla\n  rules:\n",
        f);
    for (int i = 0; i < n_alerts; i++) {
        const struct alert *a = &alerts[i];
        fprintf(f, "  - alert: %s\n", a->name);
        put_quoted(f, "    expr", a->expression);
        fprintf(f, "    for: %s\n    labels:\n      severity: %s\n", a->lasts,
                a->severity);
        fputs("    annotations:\n", f);
        put_quoted(f, "      summary", a->summary);
        put_quoted(f, "      description", a->what_to_do);
    }
    return fclose(f) == 0 ? text : NULL;
}

/* ---- the dashboard ------------------------------------------------------- */
static bool ends_with(const char *text, const char *end)
{
    size_t n = strlen(text), m = strlen(end);
    return n >= m && strcmp(text + n - m, end) == 0;
}

/* Labels of a line: of all brokers together, or with the broker's. */
static void labels_of(const struct metric *m, const char *first, char *out,
                      size_t size)
{
    size_t n = (size_t)snprintf(out, size, "%s%s", first,
                                m->across == NULL ? "instance" : "");
    for (int i = 0; i < METRIC_LABELS_MAX && m->labels[i] != NULL; i++) {
        n += (size_t)snprintf(out + n, size - n, "%s%s",
                              n > 0 && out[n - 1] != ' ' ? ", " : "",
                              m->labels[i]);
    }
}

void generate_query(const struct metric *m, const char *quantile, char *out,
                    size_t size)
{
    char by[128];
    if (m->type == METRIC_HISTOGRAM) {
        labels_of(m, "le, ", by, sizeof by);
        snprintf(out, size,
                 "histogram_quantile(%s, sum by (%s) "
                 "(rate(%s_bucket[$__rate_interval])))",
                 quantile, by, m->name);
        return;
    }
    const char *rate = m->type == METRIC_COUNTER ? "rate(" : "";
    const char *rated = m->type == METRIC_COUNTER ? "[$__rate_interval])" : "";
    labels_of(m, "", by, sizeof by);
    if (m->across == NULL) {
        /* other programs have process_... too */
        const char *ours = strncmp(m->name, "process_", 8) == 0
                               ? " and on (instance, job) flotilla_build_info"
                               : "";
        snprintf(out, size, "%s%s%s%s", rate, m->name, rated, ours);
    } else if (by[0] == '\0') {
        snprintf(out, size, "%s(%s%s%s)", m->across, rate, m->name, rated);
    } else {
        snprintf(out, size, "%s by (%s) (%s%s%s)", m->across, by, rate, m->name,
                 rated);
    }
}

/* Grafana's names of units. */
static const char *unit_of(const struct metric *m)
{
    if (m->type == METRIC_COUNTER) {
        return ends_with(m->name, "_bytes_total")     ? "Bps"
               : ends_with(m->name, "_seconds_total") ? "short"
                                                      : "cps";
    }
    return ends_with(m->name, "_seconds") ? "s"
           : ends_with(m->name, "_bytes") ? "bytes"
                                          : "short";
}

static json_t *target_of(const struct metric *m, const char *quantile, int i)
{
    char query[512], legend[256] = "", id[2] = {(char)('A' + i), '\0'};
    generate_query(m, quantile, query, sizeof query);
    size_t n = 0;
    if (m->across == NULL) {
        n = (size_t)snprintf(legend, sizeof legend, "{{instance}} ");
    }
    for (int k = 0; k < METRIC_LABELS_MAX && m->labels[k] != NULL; k++) {
        /* of a broker the label has its number alone */
        const char *before = strcmp(m->labels[k], "peer") == 0 ? "broker " : "";
        n += (size_t)snprintf(legend + n, sizeof legend - n, "%s{{%s}} ",
                              before, m->labels[k]);
    }
    if (m->type == METRIC_HISTOGRAM) {
        n += (size_t)snprintf(legend + n, sizeof legend - n, "p%s ",
                              quantile + 2);
    }
    legend[n > 0 ? n - 1 : 0] = '\0';
    return json_pack("{s:s, s:s, s:s}", "refId", id, "expr", query,
                     "legendFormat", legend[0] != '\0' ? legend : "cluster");
}

#define PANEL_WIDTH 8 /* three a row, of Grafana's 24 columns */
#define PANEL_HEIGHT 8

static json_t *panel_of(const struct metric *m, int number)
{
    json_t *targets = json_array();
    json_array_append_new(targets, target_of(m, "0.99", 0));
    if (m->type == METRIC_HISTOGRAM) {
        json_array_append_new(targets, target_of(m, "0.50", 1));
    }
    int across = 24 / PANEL_WIDTH;
    return json_pack(
        "{s:i, s:s, s:s, s:s, s:{s:s, s:s}, s:{s:i, s:i, s:i, s:i}, "
        "s:{s:{s:s, s:i}, s:[]}, s:o}",
        "id", number + 1, "type", "timeseries", "title", m->panel,
        "description", m->help, "datasource", "type", "prometheus", "uid",
        "${datasource}", "gridPos", "x", number % across * PANEL_WIDTH, "y",
        number / across * PANEL_HEIGHT, "w", PANEL_WIDTH, "h", PANEL_HEIGHT,
        "fieldConfig", "defaults", "unit", unit_of(m), "min", 0, "overrides",
        "targets", targets);
}

json_t *generate_dashboard(void)
{
    json_t *panels = json_array();
    for (int i = 0; i < n_metrics; i++) {
        if (metrics[i].panel != NULL) {
            json_array_append_new(
                panels, panel_of(&metrics[i], (int)json_array_size(panels)));
        }
    }
    return json_pack(
        "{s:s, s:s, s:[s], s:i, s:s, s:{s:s, s:s}, "
        "s:{s:[{s:s, s:s, s:s, s:s}]}, s:o}",
        "uid", "flotilla", "title", "Flotilla", "tags", "kafka",
        "schemaVersion", 38, "refresh", "10s", "time", "from", "now-1h", "to",
        "now", "templating", "list", "name", "datasource", "label",
        "Prometheus", "type", "datasource", "query", "prometheus", "panels",
        panels);
}

/* ---- the commands -------------------------------------------------------- */
static int print_text(const struct cli *cli, char *text)
{
    if (text == NULL) {
        return cli_fail(cli, EXIT_FAILED, "There is not enough memory.");
    }
    printf("%s%s", text, text[strlen(text) - 1] == '\n' ? "" : "\n");
    free(text);
    return EXIT_DONE;
}

int generate_alerts_run(struct cli *cli)
{
    return print_text(cli, generate_alerts());
}

int generate_dashboard_run(struct cli *cli)
{
    json_t *dashboard = generate_dashboard();
    char *text = json_dumps(dashboard, JSON_INDENT(2));
    json_decref(dashboard);
    return print_text(cli, text);
}
