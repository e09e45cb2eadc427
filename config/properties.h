/* Java's properties syntax, which server.properties is written in: `key=value`,
 * `key: value`, `key value`, # and ! comments, lines that a backslash
 * continues, escapes; in the encodings and with the line ends that editors
 * save. */
#ifndef CONFIG_PROPERTIES_H
#define CONFIG_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>

struct properties_line {
    const char *where; /* "server.properties line 7" */
    /* An error message, or NULL. If it is set, there is no key. */
    const char *problem;
    /* A warning about a likely mistake, or NULL. */
    const char *doubt;
    const char *key, *value; /* UTF-8 */
    /* The line as written, with its escapes. Not NUL-terminated. */
    const char *raw;
    size_t raw_size, raw_key_size;
    bool continued; /* a backslash joined the line with the next line */
};

/* Calls `each` for every key and every invalid line, until it returns false. */
void properties_read(const char *text, size_t size, const char *source,
                     bool (*each)(void *arg,
                                  const struct properties_line *line),
                     void *arg);

#endif
