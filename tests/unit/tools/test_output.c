/* Command output: tables with arbitrary names, and JSON that can represent any
 * bytes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/support/runner/test.h"
#include "tools/cli/output.h"

static const struct output_column columns[] = {
    {"NAME", "name", false, false}, {"N", "n", true, false}, {0}};

/* Prints a table of the one name, as a command does. */
static int print_table(struct cli *cli)
{
    json_t *rows = json_array();
    json_array_append_new(
        rows, json_pack("{s:o, s:i}", "name", output_text(cli_argument(cli, 0)),
                        "n", 1));
    ck_assert_uint_eq(json_array_size(rows), 1);
    output_table(cli, rows, columns);
    json_decref(rows);
    return EXIT_DONE;
}

/* Runs `f` with the name as its argument; returns what it printed. */
static const char *printed(int (*f)(struct cli *cli), const char *name)
{
    static const struct cli_option options[] = {CLI_OUTPUT_OPTION, {0}};
    static char out[8192];
    const struct command commands[] = {
        {"print", "NAME", 1, "", NULL, options, f}, {0}};
    char word[300];
    char program[] = "flotilla", verb[] = "print";
    char *argv[] = {program, verb, word, NULL};
    snprintf(word, sizeof word, "%s", name);
    FILE *file = tmpfile();
    int before = dup(STDOUT_FILENO);
    fflush(stdout);
    dup2(fileno(file), STDOUT_FILENO);
    ck_assert_int_eq(cli_main(commands, (struct cli_client){0}, 3, argv),
                     EXIT_DONE);
    fflush(stdout);
    dup2(before, STDOUT_FILENO);
    close(before);
    rewind(file);
    out[fread(out, 1, sizeof out - 1, file)] = '\0';
    fclose(file);
    return out;
}

/* Each of these names once made table output hang or misaligned its columns. */
TEST(test_table__names_that_are_not_ascii, 0, 7)
{
    static const struct {
        const char *name, *table;
    } cases[] = {
        {"plain", "NAME  N\nplain 1\n"},
        {"gr\xc3\xbcppe", "NAME   N\ngr\xc3\xbcppe 1\n"},
        {"\xe4\xb8\xad\xe6\x96\x87", "NAME N\n\xe4\xb8\xad\xe6\x96\x87 1\n"},
        {"gr\xffppe", "NAME      N\ngr\\xffppe 1\n"},
        {"cut\xc3", "NAME    N\ncut\\xc3 1\n"},
        {"two\nlines", "NAME         N\ntwo\\x0alines 1\n"},
        {"base64:eA==", "NAME        N\nbase64:eA== 1\n"},
    };
    ck_assert_str_eq(printed(print_table, cases[_i].name), cases[_i].table);
}

static int print_deleted(struct cli *cli)
{
    json_t *rows = json_array();
    output_deleted(rows, "group", cli_argument(cli, 0), true);
    output_deletions(cli, rows, "group");
    json_decref(rows);
    return EXIT_DONE;
}

TEST(test_deletions__say_the_name_that_was_given)
{
    ck_assert_str_eq(printed(print_deleted, "gr\xffppe"),
                     "gr\xffppe deleted\n");
}

TEST(test_text__is_always_a_string)
{
    static const struct {
        const char *text, *json;
    } cases[] = {
        {"gr\xc3\xbcppe", "gr\xc3\xbcppe"},
        {"gr\xffppe", "base64:Z3L/cHBl"},
        {"base64:eA==", "base64:YmFzZTY0OmVBPT0="},
        {"\xed\xa0\xbd", "base64:7aC9"}, /* a lone surrogate */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        void *back;
        size_t n;
        json_t *json = output_text(cases[i].text);
        ck_assert_str_eq(json_string_value(json), cases[i].json);
        ck_assert(output_bytes_read(json, &back, &n));
        ck_assert_mem_eq(back, cases[i].text, n);
        ck_assert_uint_eq(n, strlen(cases[i].text));
        free(back);
        json_decref(json);
    }
    json_t *null = output_text(NULL);
    ck_assert(json_is_null(null));
    json_decref(null);
}
