/* Input files in various encodings yield the same lines, or an error. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "tests/unit/support/runner/test.h"
#include "tools/cli/input.h"

static char path[] = "/tmp/flotilla-input-XXXXXX";
static struct input in;
static char lines[4096]; /* the lines read, as "[a][b]" */
static char doubts[1024];

static void setup(void)
{
    close(mkstemp(path));
}
static void teardown(void)
{
    unlink(path);
}

static void read_lines(void)
{
    char *line;
    size_t n;
    size_t at = 0;
    doubts[0] = '\0';
    while (input_line(&in, &line, &n)) {
        const char *doubt = input_doubt(&in, line, n);
        strcat(doubts, doubt != NULL ? doubt : "");
        lines[at++] = '[';
        memcpy(lines + at, line, n);
        at += n;
        lines[at++] = ']';
    }
    lines[at] = '\0';
}

/* Reads a file with these bytes, and returns the input's error text (`why`). */
static const char *read_file(const char *bytes, size_t n, const char *encoding)
{
    FILE *f = fopen(path, "w");
    fwrite(bytes, 1, n, f);
    fclose(f);
    ck_assert(input_open(&in, path, encoding));
    read_lines();
    input_close(&in);
    return in.why;
}

#define FILE_OF(text) text, sizeof(text) - 1

TEST_CASE("input", .setup = setup, .teardown = teardown);

TEST(test_lines__as_they_are_saved)
{
    static const struct {
        const char *bytes;
        size_t n;
        const char *lines;
    } cases[] = {
        {FILE_OF("a\nb\n"), "[a][b]"},
        {FILE_OF("a\nb"), "[a][b]"},
        {FILE_OF("a\n\nb\n\n"), "[a][][b][]"},
        {FILE_OF("a\r\nb\r\n"), "[a][b]"},
        {FILE_OF("a\r\nb"), "[a][b]"},
        {FILE_OF("a\rb\r\rc"), "[a][b][][c]"},
        {FILE_OF("a\r"), "[a]"},
        {FILE_OF("\xef\xbb\xbf"
                 "a\nb\n"),
         "[a][b]"},
        {FILE_OF("\xef\xbb\xbf"), ""},
        {FILE_OF("\xef\xbb"), "[\xef\xbb]"},
        {FILE_OF("\xff\xfe\xfc\0\r\0\n\0b\0"), "[\xc3\xbc][b]"},
        {FILE_OF("\xfe\xff\0\xfc\0\n\0b\0\n"), "[\xc3\xbc][b]"},
        {FILE_OF("\xff\xfe\0\0\xfc\0\0\0\n\0\0\0"), "[\xc3\xbc]"},
        {FILE_OF(""), ""},
        {FILE_OF("\n"), "[]"},
        /* two files concatenated with `cat a.csv b.csv` */
        {FILE_OF("\xef\xbb\xbf"
                 "a\n\xef\xbb\xbf"
                 "b\n"),
         "[a][b]"},
        {FILE_OF("\xff\xfe"
                 "a\0\n\0\xff\xfe"
                 "b\0"),
         "[a][b]"},
        /* two files concatenated with `copy a.csv+b.csv c.csv` */
        {FILE_OF("a\r\nb\r\n\x1a"), "[a][b]"},
        {FILE_OF("a\r\nb\x1a"), "[a][b]"},
        {FILE_OF("a\n\x1a"), "[a][\x1a]"},
        {FILE_OF("a\r\n\x1a\r\n"), "[a][\x1a]"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_str_eq(read_file(cases[i].bytes, cases[i].n, NULL), "");
        ck_assert_msg(strcmp(lines, cases[i].lines) == 0, "case %zu: %s", i,
                      lines);
    }
}

TEST(test_bytes__are_taken_as_they_are)
{
    ck_assert_str_eq(
        read_file(FILE_OF("\xef\xbb\xbf\r\r\n\xff\xfe\n"), INPUT_BYTES), "");
    ck_assert_str_eq(lines, "[\xef\xbb\xbf\r\r][\xff\xfe]");
    ck_assert_str_eq(doubts, "");
    ck_assert_str_eq(read_file(FILE_OF("a\0b\0"), INPUT_BYTES), "");
}

TEST(test_encoding__is_what_was_said)
{
    ck_assert_str_eq(read_file(FILE_OF("M\xfcller\n"), "WINDOWS-1252"), "");
    ck_assert_str_eq(lines, "[M\xc3\xbcller]");
    ck_assert_str_eq(read_file(FILE_OF("a\0\n\0"), "UTF-16LE"), "");
    ck_assert_str_eq(lines, "[a]");
    /* the byte-order mark takes precedence */
    ck_assert_str_eq(read_file(FILE_OF("\xef\xbb\xbf\xc3\xbc"), "LATIN1"), "");
    ck_assert_str_eq(lines, "[\xc3\xbc]");
    ck_assert_ptr_nonnull(
        strstr(read_file(FILE_OF("a"), "LATTIN"), "unknown encoding LATTIN"));
}

TEST(test_doubt__is_said_once)
{
    ck_assert_ptr_nonnull(strstr(read_file(FILE_OF("a\0b\0\n\0"), NULL),
                                 "--encoding UTF-16LE to convert it"));
    ck_assert_ptr_nonnull(strstr(read_file(FILE_OF("\0a\0b\0\n"), NULL),
                                 "--encoding UTF-16BE to convert it"));
    ck_assert_str_eq(lines, "");
    /* UTF-16 text that does not begin with Latin letters: "да" and "“a”" */
    ck_assert_ptr_nonnull(
        strstr(read_file(FILE_OF("\x34\x04\x30\x04\n\0\x34\x04"), NULL),
               "--encoding UTF-16LE to convert it"));
    ck_assert_ptr_nonnull(
        strstr(read_file(FILE_OF("\x20\x1c\0a\x20\x1d\0\n"), NULL),
               "--encoding UTF-16BE to convert it"));
    ck_assert_str_eq(lines, "");
    /* without a line ending, the encoding cannot be guessed */
    ck_assert_str_eq(read_file(FILE_OF("\x34\x04\t\0"), NULL), "");
    ck_assert_ptr_nonnull(strstr(doubts, "contains NUL bytes"));
    ck_assert_str_eq(read_file(FILE_OF("a\xef\xbb\xbf"
                                       "b\n"),
                               NULL),
                     "");
    ck_assert_ptr_nonnull(strstr(doubts, "contains a byte-order mark"));
    read_file(FILE_OF("10%\r20%\n30%\r40%\n"), NULL);
    ck_assert_str_eq(lines, "[10%\r20%][30%\r40%]");
    ck_assert_ptr_nonnull(strstr(doubts, "contains a carriage return"));
    ck_assert_ptr_null(strstr(doubts + 1, "contains a carriage return"));
    read_file(FILE_OF("M\xfcller\n\xfc\n"), NULL);
    ck_assert_str_eq(lines, "[M\xfcller][\xfc]");
    ck_assert_ptr_nonnull(strstr(doubts, "is not valid UTF-8"));
    ck_assert_ptr_null(strstr(doubts + 1, "is not valid UTF-8"));
}

/* With `--key-separator '\0' --null`, this line is a tombstone and not
 * UTF-16. */
TEST(test_zeros__that_are_meant_tell_of_no_encoding)
{
    static const char text[] = "abcd\0\n";
    ck_assert_str_ne(read_file(text, sizeof text - 1, NULL), "");
    ck_assert(input_open(&in, path, NULL));
    in.zeros = true;
    read_lines();
    ck_assert_str_eq(in.why, "");
    ck_assert_mem_eq(lines, "[abcd\0]", 7);
    input_close(&in);
}

/* Producing a compressed file would write thousands of garbage records,
 * irreversibly. */
TEST(test_packed__files_are_no_lines)
{
    static const struct {
        const char *bytes;
        size_t n;
        const char *told;
    } cases[] = {
        {FILE_OF("\x1f\x8b\x08\0\0\n"), "`zcat`"},
        {FILE_OF("\x28\xb5\x2f\xfd\n"), "`zstdcat`"},
        {FILE_OF("\xfd"
                 "7zXZ\0\n"),
         "`xzcat`"},
        {FILE_OF("PK\3\4\n"), "a spreadsheet"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_ptr_nonnull(
            strstr(read_file(cases[i].bytes, cases[i].n, NULL), cases[i].told));
        ck_assert_str_eq(lines, "");
        ck_assert_str_eq(read_file(cases[i].bytes, cases[i].n, INPUT_BYTES),
                         "");
        ck_assert_str_ne(lines, "");
    }
}

/* The lines before the invalid text are still read. */
TEST(test_broken__text_ends_there)
{
    ck_assert_ptr_nonnull(strstr(read_file(FILE_OF("\xff\xfe"
                                                   "a\0\n\0\x3d\xd8\n\0"),
                                           NULL),
                                 "not valid UTF-16LE"));
    ck_assert_str_eq(lines, "[a]");
    ck_assert_ptr_nonnull(strstr(read_file(FILE_OF("\xff\xfe"
                                                   "a\0b"),
                                           NULL),
                                 "not valid UTF-16LE"));
    ck_assert(!input_open(&in, "/tmp", NULL));
    ck_assert_ptr_nonnull(strstr(in.why, "is a directory"));
    input_close(&in);
    ck_assert(!input_open(&in, "/tmp/no/such", NULL));
    ck_assert_str_eq(in.why, "No such file or directory");
    input_close(&in);
}

/* Writes `text` to a pipe, `step` bytes at a time, and returns the read end. */
static int slow_pipe(const char *text, size_t n, size_t step)
{
    int ends[2];
    ck_assert_int_eq(pipe(ends), 0);
    if (fork() == 0) {
        close(ends[0]);
        for (size_t i = 0; i < n; i += step) {
            size_t size = n - i < step ? n - i : step;
            if (write(ends[1], text + i, size) != (ssize_t)size) {
                _exit(1);
            }
        }
        _exit(0);
    }
    close(ends[1]);
    return ends[0];
}

/* Reads may split byte-order marks, line endings and characters at any byte. */
TEST(test_lines__of_a_pipe)
{
    static const char text[] =
        "\xff\xfe"
        "a\0\r\0\n\0\x3d\xd8\0\xde\n\0b\0";
    for (size_t step = 1; step < 4; step++) {
        int fd = slow_pipe(text, sizeof text - 1, step);
        dup2(fd, STDIN_FILENO);
        close(fd);
        ck_assert(input_open(&in, "-", NULL));
        read_lines();
        ck_assert_str_eq(in.why, "");
        ck_assert_str_eq(lines, "[a][\xf0\x9f\x98\x80][b]");
        ck_assert_int_eq(in.read, sizeof text - 1);
        input_close(&in);
    }
}

/* Lines that are longer than one read, with each line ending. */
TEST(test_lines__longer_than_a_buffer)
{
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    size_t n = 300000;
    char *text = mem_alloc(3 * (n + 2));
    for (size_t e = 0; e < 3; e++) {
        char *line;
        size_t size;
        size_t at = 0;
        for (int i = 0; i < 3; i++) {
            memset(text + at, 'a' + i, n);
            memcpy(text + at + n, ends[e], strlen(ends[e]));
            at += n + strlen(ends[e]);
        }
        FILE *f = fopen(path, "w");
        fwrite(text, 1, at, f);
        fclose(f);
        ck_assert(input_open(&in, path, NULL));
        ck_assert_int_eq(in.size, (int64_t)at);
        for (int i = 0; i < 3; i++) {
            ck_assert(input_line(&in, &line, &size));
            ck_assert_uint_eq(size, n);
            ck_assert(line[0] == 'a' + i && line[n - 1] == 'a' + i);
            ck_assert_int_eq(in.line, i + 1);
        }
        ck_assert(!input_line(&in, &line, &size));
        input_close(&in);
    }
    mem_free(text);
}

TEST(test_rest__is_the_whole_file)
{
    char *data;
    size_t n;
    read_file(FILE_OF("\xef\xbb\xbf\r\n\0\xff\n"), NULL);
    ck_assert(input_open(&in, path, NULL));
    ck_assert(input_rest(&in, &data, &n));
    ck_assert_uint_eq(n, 8);
    ck_assert_mem_eq(data, "\xef\xbb\xbf\r\n\0\xff\n", 8);
    input_close(&in);
}
