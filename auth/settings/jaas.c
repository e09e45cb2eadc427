#include "auth/settings/jaas.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define WORD_MAX 1024

static const char *skip_blanks(const char *at)
{
    while (isspace((unsigned char)*at)) {
        at++;
    }
    return at;
}

/* Reads a word, or a quoted string in which a backslash escapes the next
 * character. Returns the position after it, or NULL if it is missing or too
 * long. */
static const char *word_read(const char *at, char *out, size_t size)
{
    at = skip_blanks(at);
    char quote = *at == '"' || *at == '\'' ? *at++ : '\0';
    const char *begin = at;
    size_t n = 0;
    while (*at != '\0' && (quote != '\0' ? *at != quote
                                         : strchr("=;\"'", *at) == NULL &&
                                               !isspace((unsigned char)*at))) {
        at += quote != '\0' && *at == '\\' && at[1] != '\0';
        if (n + 1 == size) {
            return NULL;
        }
        out[n++] = *at++;
    }
    out[n] = '\0';
    if (quote != '\0') {
        return *at == quote ? at + 1 : NULL;
    }
    return at == begin ? NULL : at;
}

bool jaas_read(const char *text, char *module, size_t module_size,
               void (*each)(void *arg, const char *name, const char *value),
               void *arg)
{
    char name[WORD_MAX], value[WORD_MAX];
    const char *at = word_read(text, module, module_size);
    /* Skip the control flag, such as "required". */
    at = at == NULL ? NULL : word_read(at, name, sizeof name);
    while (at != NULL && *(at = skip_blanks(at)) != ';') {
        at = word_read(at, name, sizeof name);
        if (at == NULL || *(at = skip_blanks(at)) != '=') {
            return false;
        }
        at = word_read(at + 1, value, sizeof value);
        if (at != NULL && each != NULL) {
            each(arg, name, value);
        }
    }
    return at != NULL && *skip_blanks(at + 1) == '\0';
}
