#include "tools/commands/schema/migration_report.h"

#include "registry/store/differences.h"

#define WARNINGS_SHOWN 20

void migration_report_add(struct migration_report *report, const char *kind,
                          struct wire_str scope, int32_t version,
                          const char *message)
{
    report->rows = report->rows != NULL ? report->rows : json_array();
    json_array_append_new(
        report->rows,
        json_pack("{s:s, s:o, s:o, s:o}", "kind", kind, "subject",
                  scope.n > 0 ? output_wire(scope) : json_null(), "version",
                  version > 0 ? json_integer(version) : json_null(), "message",
                  output_text(message)));
}

static void add_difference(void *arg, const struct registry_difference *d)
{
    static const char *const kinds[] = {
        [DIFFERENCE_RECORDS] = "records",
        [DIFFERENCE_UNPARSABLE] = "unparsable",
        [DIFFERENCE_NOT_EVOLVING] = "invalid-as-new",
        [DIFFERENCE_IGNORED] = "ignored-setting",
        [DIFFERENCE_INHERITED] = "inherited-setting"};
    struct migration_report *report = arg;
    report->ignores_settings |= d->kind == DIFFERENCE_IGNORED;
    migration_report_add(report, kinds[d->kind], d->scope, d->version,
                         d->message);
}

void migration_report_check(struct migration_report *report,
                            const struct registry_state *state,
                            bool with_settings)
{
    registry_find_differences(state, with_settings, add_difference, report);
}

static void print_row(FILE *to, const json_t *row)
{
    const char *subject = json_string_value(json_object_get(row, "subject"));
    const char *message = json_string_value(json_object_get(row, "message"));
    int version = (int)json_integer_value(json_object_get(row, "version"));
    cli_print(to, "  %s", subject != NULL ? subject : "The registry");
    if (version > 0) {
        fprintf(to, ", version %d", version);
    }
    cli_print(to, ": %s", message != NULL ? message : "");
    fputc('\n', to);
}

/* The list is the result of a dry run, and otherwise a warning. */
static void print_rows(const struct migration_report *report)
{
    bool dry = cli_has(report->cli, "dry-run");
    FILE *to = dry && cli_output(report->cli) != OUTPUT_JSON ? stdout : stderr;
    size_t n = json_array_size(report->rows);
    size_t shown = dry || n < WARNINGS_SHOWN ? n : WARNINGS_SHOWN;
    fprintf(to, "%s%zu difference%s from Confluent's registry:\n",
            dry ? "" : "Warning: ", n, n == 1 ? "" : "s");
    for (size_t i = 0; i < shown; i++) {
        print_row(to, json_array_get(report->rows, i));
    }
    if (shown < n) {
        fputs("To list them all, repeat the command with --dry-run.\n", to);
    }
}

void migration_report_end(struct migration_report *report, json_t *result)
{
    if (report->rows != NULL && result != NULL) {
        json_object_set(result, "differences", report->rows);
    } else if (report->rows != NULL) {
        print_rows(report);
    }
    json_decref(report->rows);
    report->rows = NULL;
}
