#include "tools/cli/output.h"

#include <libsmartcols/libsmartcols.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/mem.h"
#include "base/utf8.h"

#define CELL_SIZE 4096
#define WORDS_SIZE 2000 /* leaves space in a cell for one more long name */

int output_escaped(const char *text, size_t size, void *file)
{
    size_t written = 0;
    for (size_t i = 0; i < size; i++) {
        uint32_t code;
        size_t n = (unsigned char)text[i] < 0x80
                       ? 0
                       : utf8_control_size(text + i, size - i, &code);
        if (n > 0) {
            fwrite(text + written, 1, i - written, file);
            fprintf(file, "\\u%04x", (unsigned)code);
            written = i + n;
        }
    }
    fwrite(text + written, 1, size - written, file);
    return 0;
}

void output_json_to(FILE *to, const json_t *value, size_t flags)
{
    json_dump_callback(value, output_escaped, to, flags);
    putc('\n', to);
}

/* What output_text made a JSON string of. */
static void cell_string(const json_t *value, char *out, size_t size)
{
    void *text;
    size_t n;
    bool ok = output_bytes_read(value, &text, &n);
    snprintf(out, size, "%.*s", ok ? (int)n : (int)json_string_length(value),
             ok ? (const char *)text : json_string_value(value));
    free(text);
}

/* Text of one cell; cut when a list is very long. */
static void cell_text(const json_t *value, char *out, size_t size)
{
    size_t used = 0;
    size_t i;
    json_t *item;
    switch (value == NULL ? JSON_NULL : json_typeof(value)) {
        case JSON_STRING:
            cell_string(value, out, size);
            return;
        case JSON_INTEGER:
            snprintf(out, size, "%lld", (long long)json_integer_value(value));
            return;
        case JSON_REAL:
            snprintf(out, size, "%.10g", json_real_value(value));
            return;
        case JSON_TRUE:
        case JSON_FALSE:
            snprintf(out, size, "%s", json_is_true(value) ? "yes" : "no");
            return;
        case JSON_ARRAY:
            out[0] = '\0';
            json_array_foreach(value, i, item)
            {
                if (used + 24 >= size) {
                    break;
                }
                out[used] = ',';
                used += i > 0;
                cell_text(item, out + used, size - used);
                used += strlen(out + used);
            }
            return;
        case JSON_OBJECT:
        case JSON_NULL:
            snprintf(out, size, "-");
            return;
    }
}

void output_table(const struct cli *cli, json_t *rows,
                  const struct output_column *columns)
{
    bool wide = cli_output(cli) == OUTPUT_WIDE;
    /* names are UTF-8 wherever the tool runs; numbers stay as they are */
    (void)setlocale(LC_CTYPE, "C.UTF-8");
    struct libscols_table *table = scols_new_table();
    for (const struct output_column *c = columns; c->header != NULL; c++) {
        if (!c->wide || wide) {
            scols_table_new_column(table, c->header, 0,
                                   c->number ? SCOLS_FL_RIGHT : 0);
        }
    }
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        struct libscols_line *line = scols_table_new_line(table, NULL);
        size_t at = 0;
        for (const struct output_column *c = columns; c->header != NULL; c++) {
            char text[CELL_SIZE];
            if (!c->wide || wide) {
                cell_text(json_object_get(row, c->key), text, sizeof text);
                scols_line_set_data(line, at++, text);
            }
        }
    }
    scols_table_set_termforce(table, SCOLS_TERMFORCE_NEVER);
    char *printed = NULL;
    if (scols_print_table_to_string(table, &printed) == 0 && printed != NULL &&
        printed[0] != '\0') {
        output_escaped(printed, strlen(printed), stdout);
        putchar('\n');
    }
    free(printed);
    scols_unref_table(table);
}

void output_json(json_t *value)
{
    output_json_to(stdout, value,
                   isatty(STDOUT_FILENO) ? JSON_INDENT(2) : JSON_COMPACT);
}

void output_rows(const struct cli *cli, json_t *rows,
                 const struct output_column *columns)
{
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
    } else {
        output_table(cli, rows, columns);
    }
}

void output_rows_or(const struct cli *cli, json_t *rows,
                    const struct output_column *columns, const char *empty)
{
    if (json_array_size(rows) > 0 || cli_output(cli) == OUTPUT_JSON) {
        output_rows(cli, rows, columns);
    } else {
        fputs(empty, stdout);
    }
}

void output_section(const struct cli *cli, json_t *rows,
                    const struct output_column *columns)
{
    if (json_array_size(rows) > 0) {
        putchar('\n');
        output_table(cli, rows, columns);
    }
}

void output_json_new(json_t *value)
{
    output_json(value);
    json_decref(value);
}

void output_deleted(json_t *rows, const char *kind, const char *name, bool done)
{
    json_array_append_new(rows, json_pack("{s:o, s:b}", kind, output_text(name),
                                          "deleted", (int)done));
}

static int compare_rows(const void *a, const void *b, void *key)
{
    json_t *const *x = a, *const *y = b;
    return strcmp(json_string_value(json_object_get(*x, key)),
                  json_string_value(json_object_get(*y, key)));
}

json_t *output_sorted(json_t *rows, const char *key)
{
    size_t n = json_array_size(rows);
    json_t **list = mem_alloc((n + 1) * sizeof *list);
    json_t *out = json_array();
    for (size_t i = 0; i < n; i++) {
        list[i] = json_array_get(rows, i);
    }
    qsort_r(list, n, sizeof *list, compare_rows, (void *)(uintptr_t)key);
    for (size_t i = 0; i < n; i++) {
        json_array_append(out, list[i]);
    }
    mem_free(list);
    json_decref(rows);
    return out;
}

void output_deletions(const struct cli *cli, json_t *rows, const char *kind)
{
    size_t i;
    json_t *row;
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
        return;
    }
    json_array_foreach(rows, i, row)
    {
        char name[4096];
        cell_string(json_object_get(row, kind), name, sizeof name);
        cli_print(stdout, "%s", name);
        printf(" %s\n", json_is_true(json_object_get(row, "deleted"))
                            ? "deleted"
                            : "would be deleted");
    }
}

json_t *output_bytes(const void *data, size_t size)
{
    if (data == NULL) {
        return json_null();
    }
    if (!base64_has_prefix(data, size) && utf8_is_valid(data, size)) {
        return json_stringn_nocheck(data, size);
    }
    char *text = mem_alloc(BASE64_PREFIX_SIZE + BASE64_SIZE(size));
    base64_write(data, size, stpcpy(text, BASE64_PREFIX));
    json_t *json = json_string_nocheck(text);
    mem_free(text);
    return json;
}

json_t *output_text(const char *text)
{
    return output_bytes(text, text != NULL ? strlen(text) : 0);
}

bool output_bytes_read(const json_t *value, void **data, size_t *size)
{
    *data = NULL;
    *size = 0;
    if (json_is_null(value)) {
        return true;
    }
    if (!json_is_string(value)) {
        char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
        *data = text;
        *size = strlen(text);
        return true;
    }
    size_t n = json_string_length(value);
    const char *text = json_string_value(value);
    uint8_t *out = malloc(n + 1);
    if (out == NULL) {
        return false;
    }
    *data = out;
    *size = n;
    return base64_read_prefixed(memcpy(out, text, n), size);
}

json_t *output_wire(struct wire_str s)
{
    return s.n < 0 ? json_null()
                   : output_bytes(s.n > 0 ? s.p : "", (size_t)s.n);
}

json_t *output_ids(const int32_t *ids, int n)
{
    json_t *array = json_array();
    for (int i = 0; i < n; i++) {
        json_array_append_new(array, json_integer(ids[i]));
    }
    return array;
}

json_t *output_time(int64_t ms)
{
    char text[40];
    time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    bool valid = ms >= 0 && gmtime_r(&seconds, &utc) != NULL &&
                 strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc) > 0;
    return valid ? json_string(text) : json_null();
}

const char *output_word(struct arena *arena, const char *word)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:/@-";
    if (word[strspn(word, plain)] == '\0') {
        return word;
    }
    const char *text = "'";
    for (char *rest = arena_strdup(arena, word); rest != NULL;) {
        const char *piece = strsep(&rest, "'");
        text = arena_printf(arena, "%s%s%s", text, piece,
                            rest != NULL ? "'\\''" : "'");
    }
    return text;
}

void output_lists_as_words(json_t *rows, const char *key)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const json_t *list = json_object_get(row, key);
        struct arena arena = {0};
        const char *text = "";
        size_t n = json_array_size(list), k = 0;
        for (; k < n && strlen(text) < WORDS_SIZE; k++) {
            char word[CELL_SIZE];
            cell_string(json_array_get(list, k), word, sizeof word);
            text = arena_printf(&arena, "%s%s%s", text, k > 0 ? " " : "",
                                output_word(&arena, word));
        }
        if (k < n) {
            text = arena_printf(&arena, "%s and %zu more", text, n - k);
        }
        json_object_set_new(row, key, output_text(text));
        arena_free(&arena);
    }
}
