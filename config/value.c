/* Values of keys: which are taken, and the one spelling each of them has, as
 * Kafka takes them and tells them back. Nothing here depends on who set them.
 */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/mem.h"
#include "config/listeners.h"

/* ---- spelling ------------------------------------------------------------ */

/* Long enough for every number. */
#define NUMBER_SIZE 40

/* As String.trim of Java has it: control characters too. */
static bool is_blank(char ch)
{
    return (unsigned char)ch <= ' ';
}

/* Ends `text` before the blanks at its end; what begins behind those at its
 * beginning. */
static char *trim(char *text)
{
    while (*text != '\0' && is_blank(*text)) {
        text++;
    }
    size_t n = strlen(text);
    while (n > 0 && is_blank(text[n - 1])) {
        n--;
    }
    text[n] = '\0';
    return text;
}

/* False: not a whole number that there can be. */
static bool integer_read(const char *text, int64_t *v)
{
    char *end;
    errno = 0;
    *v = strtoll(text, &end, 10);
    return end != text && *end == '\0' && errno == 0;
}

static bool double_read(const char *text, double *v)
{
    char *end;
    errno = 0;
    *v = strtod(text, &end);
    return end != text && *end == '\0' && errno == 0 && !isnan(*v);
}

/* As Double.toString of Java has it: as few digits as tell the number from all
 * others, one of them behind the point at least; an exponent below 0.001 and
 * from 10,000,000 on. */
static void double_spell(double v, char out[NUMBER_SIZE])
{
    int digits = 0;
    do {
        snprintf(out, NUMBER_SIZE, "%.*e", digits, v);
    } while (strtod(out, NULL) != v && digits++ < 17);
    int exponent = (int)strtol(strchr(out, 'e') + 1, NULL, 10);
    if (v == 0 || (fabs(v) >= 1e-3 && fabs(v) < 1e7)) {
        int behind = digits - exponent;
        snprintf(out, NUMBER_SIZE, "%.*f", behind < 1 ? 1 : behind, v);
        return;
    }
    snprintf(out, NUMBER_SIZE, "%.*e", digits < 1 ? 1 : digits, v);
    char *e = strchr(out, 'e');
    snprintf(e, NUMBER_SIZE - (size_t)(e - out), "E%d", exponent);
}

static bool list_has(const char *list, const char *item, size_t n)
{
    while (*list != '\0') {
        size_t len = strcspn(list, ",");
        if (len == n && memcmp(list, item, n) == 0) {
            return true;
        }
        list += len + (list[len] == ',');
    }
    return false;
}

/* Items without blanks around them. Of a list of known words, blanks part the
 * items too, and each is named once. */
static void list_spell(const struct config_key *key, char *text)
{
    const char *between = key->values != NULL ? ", \t\r\n" : ",";
    char *copy = mem_strdup(text);
    size_t n = 0;
    text[0] = '\0';
    for (char *at = copy, *end; at != NULL; at = end) {
        end = strpbrk(at, between);
        if (end != NULL) {
            *end++ = '\0';
        }
        const char *item = trim(at);
        size_t len = strlen(item);
        if (len == 0 || (key->values != NULL && list_has(text, item, len))) {
            continue;
        }
        if (n > 0) {
            text[n++] = ',';
        }
        memcpy(text + n, item, len + 1);
        n += len;
    }
    mem_free(copy);
}

static void number_spell(const struct config_key *key, char *text)
{
    int64_t whole;
    double v;
    if (key->type == CONFIG_DOUBLE && double_read(text, &v) && !isinf(v)) {
        double_spell(v, text);
    } else if (key->type != CONFIG_DOUBLE && integer_read(text, &whole)) {
        snprintf(text, NUMBER_SIZE, "%" PRId64, whole);
    }
}

char *config_value_spell(const struct config_key *key, const char *value)
{
    size_t n = strlen(value) + 1;
    char *out = mem_alloc(n < NUMBER_SIZE ? NUMBER_SIZE : n);
    memcpy(out, value, n);
    char *text = trim(out);
    memmove(out, text, strlen(text) + 1);
    switch (key->type) {
        case CONFIG_BOOLEAN:
            if (strcasecmp(out, "true") == 0 || strcasecmp(out, "false") == 0) {
                for (char *p = out; *p != '\0'; p++) {
                    *p = (char)tolower((unsigned char)*p);
                }
            }
            break;
        case CONFIG_LIST:
            list_spell(key, out);
            break;
        case CONFIG_INT:
        case CONFIG_SHORT:
        case CONFIG_LONG:
        case CONFIG_DOUBLE:
            number_spell(key, out);
            break;
        case CONFIG_STRING:
        case CONFIG_CLASS:
        case CONFIG_PASSWORD:
            break;
    }
    return out;
}

char *config_spell(enum config_scope scope, const char *name, const char *value)
{
    const struct config_key *key = config_key_find(scope, name);
    if (value == NULL) {
        return NULL;
    }
    return key == NULL ? mem_strdup(value) : config_value_spell(key, value);
}

/* ---- checking ------------------------------------------------------------ */

static bool value_is_one_of(const char *value, size_t n, const char *values)
{
    while (*values != '\0') {
        size_t len = strcspn(values, "|");
        /* "*" at an end: with anything behind it */
        bool open = len > 0 && values[len - 1] == '*';
        size_t fixed = open ? len - 1 : len;
        if ((open ? n > fixed : n == fixed) &&
            memcmp(values, value, fixed) == 0) {
            return true;
        }
        values += len + (values[len] == '|');
    }
    return false;
}

/* `value` is spelled: with commas alone. */
static bool list_is_of(const char *value, const char *values)
{
    while (*value != '\0') {
        size_t len = strcspn(value, ",");
        if (!value_is_one_of(value, len, values)) {
            return false;
        }
        value += len + (value[len] == ',');
    }
    return true;
}

static enum err say(char *why, size_t why_size, const char *name,
                    const char *value, const char *expected)
{
    snprintf(why, why_size, "Invalid value \"%.200s\" for %s: it must be %s.",
             value, name, expected);
    return ERR_INVALID;
}

static void type_range(enum config_type type, int64_t *min, int64_t *max)
{
    int64_t low = type == CONFIG_SHORT ? INT16_MIN : INT32_MIN;
    int64_t high = type == CONFIG_SHORT ? INT16_MAX : INT32_MAX;
    if (type != CONFIG_LONG) {
        *min = *min < low ? low : *min;
        *max = *max > high ? high : *max;
    }
}

static enum err number_check(const struct config_key *key, const char *value,
                             char *why, size_t why_size)
{
    int64_t min = key->min, max = key->max;
    type_range(key->type, &min, &max);
    int64_t v;
    if (integer_read(value, &v) && v >= min && v <= max) {
        return ERR_OK;
    }
    char expected[96];
    snprintf(expected, sizeof expected,
             "a whole number from %" PRId64 " to %" PRId64, min, max);
    return say(why, why_size, key->name, value, expected);
}

static enum err double_check(const struct config_key *key, const char *value,
                             char *why, size_t why_size)
{
    double v;
    if (!double_read(value, &v)) {
        return say(why, why_size, key->name, value, "a number");
    }
    if (key->scope == CONFIG_CLIENT && !(v > 0)) {
        return say(why, why_size, key->name, value, "greater than 0");
    }
    if (key->max != INT64_MAX &&
        (v < (double)key->min || v > (double)key->max)) {
        char expected[96];
        snprintf(expected, sizeof expected,
                 "a number from %" PRId64 " to %" PRId64, key->min, key->max);
        return say(why, why_size, key->name, value, expected);
    }
    return ERR_OK;
}

static enum err overrides_check(const struct config_key *key, const char *value,
                                char *why, size_t why_size)
{
    struct config_override unused;
    const char *at = value;
    while (config_override_next(&at, &unused)) {
    }
    return *at == '\0' ? ERR_OK
                       : say(why, why_size, key->name, value,
                             "a list of ADDRESS:NUMBER, such as 10.0.0.7:100");
}

static enum err words_check(const struct config_key *key, const char *value,
                            char *why, size_t why_size)
{
    if (strcmp(key->name, "max.connections.per.ip.overrides") == 0) {
        return overrides_check(key, value, why, why_size);
    }
    if (key->values == NULL) {
        return ERR_OK;
    }
    bool list = key->type == CONFIG_LIST;
    if (list ? list_is_of(value, key->values)
             : value_is_one_of(value, strlen(value), key->values)) {
        return ERR_OK;
    }
    char expected[160];
    snprintf(expected, sizeof expected, "%s%s",
             list                               ? "a list of "
             : strchr(key->values, '|') != NULL ? "one of "
                                                : "",
             key->values);
    return say(why, why_size, key->name, value, expected);
}

static enum err spelled_check(const struct config_key *key, const char *value,
                              char *why, size_t why_size)
{
    switch (key->type) {
        case CONFIG_BOOLEAN:
            if (strcmp(value, "true") == 0 || strcmp(value, "false") == 0) {
                return words_check(key, value, why, why_size);
            }
            return say(why, why_size, key->name, value, "true or false");
        case CONFIG_INT:
        case CONFIG_SHORT:
        case CONFIG_LONG:
            return number_check(key, value, why, why_size);
        case CONFIG_DOUBLE:
            return double_check(key, value, why, why_size);
        case CONFIG_STRING:
        case CONFIG_LIST:
        case CONFIG_CLASS:
        case CONFIG_PASSWORD:
            return words_check(key, value, why, why_size);
    }
    UNREACHABLE("unknown configuration key type");
}

enum err config_value_check(const struct config_key *key, const char *value,
                            char *why, size_t why_size)
{
    if (strlen(value) >= CONFIG_VALUE_MAX) {
        return say(why, why_size, key->name,
                   key->type == CONFIG_PASSWORD ? "[hidden]" : value,
                   "shorter than 16 KiB");
    }
    char *spelled = config_value_spell(key, value);
    enum err e = spelled_check(key, spelled, why, why_size);
    mem_free(spelled);
    return e;
}
