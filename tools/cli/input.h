/* Files and standard input as people, Windows and spreadsheets save them: lines
 * that end in \n, \r\n or, all of them, in \r; text in UTF-8 or in what the
 * byte-order mark at its begin says. */
#ifndef TOOLS_CLI_INPUT_H
#define TOOLS_CLI_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Takes everything as it is, also marks and the \r before a \n. */
#define INPUT_BYTES "bytes"
/* The client library takes no larger record. */
#define INPUT_LINE_MAX 1000000000

struct input_buffer {
    char *p;
    size_t begin, end, room;
};

struct input {
    const char *name; /* for messages */
    int64_t line;     /* number of the last one */
    int64_t read;     /* bytes of the file so far */
    int64_t size;     /* all of them; -1: not known */
    int fd;
    char why[400]; /* a phrase; "": all is well */
    /* Called now and then while nothing comes; false: no more is read. NULL:
     * there is nothing else to do. */
    bool (*attend)(void *arg);
    void *arg;
    bool zeros; /* zero bytes are meant, or were told of */
    /* A longer line is not kept: it is returned empty, with `too_long` set, as
     * soon as that is known. INPUT_LINE_MAX unless the caller lowers it. */
    size_t line_max;
    bool too_long;

    /* private */
    void *converter; /* iconv's; NULL: none */
    const char *encoding;
    struct input_buffer raw, text;
    size_t searched; /* of the text, without finding a line's end */
    bool skipping;   /* the rest of a line that is too long */
    bool begun, ended, cut, cr_lines, dos, noted_cr, noted_mark, noted_bytes;
};

/* NULL or "-" is standard input; `encoding` as iconv names it, INPUT_BYTES or
 * NULL: UTF-8; a mark in the file wins. False: `why`. */
bool input_open(struct input *in, const char *path, const char *encoding);
void input_close(struct input *in);
/* Frees the buffers of an input that is not read any further. */
void input_release(struct input *in);
/* The next line without its end; it is there until the next call. False: there
 * is none, or `why`. */
bool input_line(struct input *in, char **line, size_t *n);
/* All that is left, byte for byte, within `line_max`. False: `why`. */
bool input_rest(struct input *in, char **data, size_t *n);
/* No more is read, as after a signal or when `attend` says so: the lines that
 * were read to their ends are still given, the begin of another is not. */
void input_cut(struct input *in);
/* Once there is no line: was it cut, with a begun line or more of a file? What
 * is still to come through a pipe nobody knows. */
bool input_has_more(const struct input *in);
/* A sentence about a line that may not be what was meant; once for each
 * reason, else NULL. */
const char *input_doubt(struct input *in, const char *line, size_t n);

#endif
