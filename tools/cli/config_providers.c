#include "tools/cli/config_providers.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buffer.h"
#include "base/limits.h"
#include "base/mem.h"
#include "config/limits.h"
#include "config/properties.h"
#include "tools/cli/input.h"

#define LIST "config.providers"
#define PART_MAX 256 /* bytes of a provider's name and of a key */

struct property {
    struct property *next;
    char *key, *value;
};

struct providers {
    struct property *first;
    bool read_a_stream;
};

/* `${provider:path:key}`; the path may be missing. */
struct reference {
    char provider[PART_MAX], path[LIMIT_PATH], key[PART_MAX];
};

struct providers *providers_new(void)
{
    return mem_zalloc(sizeof(struct providers));
}

void providers_free(struct providers *p)
{
    while (p != NULL && p->first != NULL) {
        struct property *one = p->first;
        p->first = one->next;
        mem_free(one->key);
        mem_free(one->value);
        mem_free(one);
    }
    mem_free(p);
}

/* ---- provider settings --------------------------------------------------- */
static const char *find(const struct providers *p, const char *key)
{
    const struct property *one = p->first;
    while (one != NULL && strcmp(one->key, key) != 0) {
        one = one->next;
    }
    return one != NULL ? one->value : NULL;
}

bool providers_take(struct providers *p, const char *key, const char *value)
{
    size_t n = sizeof LIST - 1;
    if (strncmp(key, LIST, n) != 0 || (key[n] != '\0' && key[n] != '.')) {
        return false;
    }
    if (find(p, key) == NULL) {
        struct property *one = mem_alloc(sizeof *one);
        *one = (struct property){p->first, mem_strdup(key), mem_strdup(value)};
        p->first = one;
    }
    return true;
}

/* A provider's setting, such as "class" or "param.allowed.paths", or NULL. */
static const char *setting(const struct providers *p, const char *provider,
                           const char *name)
{
    char key[2 * PART_MAX];
    snprintf(key, sizeof key, LIST ".%s.%s", provider, name);
    return find(p, key);
}

/* Consumes and trims the next item of a comma-separated list. False at the
 * end. */
static bool next_item(const char **list, char *out, size_t size)
{
    const char *at = *list + strspn(*list, ", \t");
    size_t n = strcspn(at, ",");
    *list = at + n;
    while (n > 0 && strchr(" \t", at[n - 1]) != NULL) {
        n--;
    }
    snprintf(out, size, "%.*s", (int)n, at);
    return n > 0;
}

static bool is_listed(const struct providers *p, const char *provider)
{
    const char *list = find(p, LIST);
    char item[PART_MAX];
    while (list != NULL && next_item(&list, item, sizeof item)) {
        if (strcmp(item, provider) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- access restrictions ------------------------------------------------- */
/* Whether any part of the name matches param.allowlist.pattern. */
static bool name_is_allowed(const char *pattern, const char *name)
{
    int error;
    PCRE2_SIZE at;
    if (pattern == NULL) {
        return true;
    }
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED,
                                     0, &error, &at, NULL);
    if (code == NULL) {
        return false;
    }
    pcre2_match_data *match = pcre2_match_data_create(1, NULL);
    bool found = pcre2_match(code, (PCRE2_SPTR)name, PCRE2_ZERO_TERMINATED, 0,
                             0, match, NULL) >= 0;
    pcre2_match_data_free(match);
    pcre2_code_free(code);
    return found;
}

/* Whether the path is in or under one of param.allowed.paths, after resolving
 * symbolic links. */
static bool path_is_allowed(const char *allowed, const char *path)
{
    char *real = allowed != NULL ? realpath(path, NULL) : NULL;
    char item[LIMIT_PATH];
    bool found = allowed == NULL;
    while (!found && real != NULL && next_item(&allowed, item, sizeof item)) {
        char *above = realpath(item, NULL);
        size_t n = above != NULL ? strlen(above) : 0;
        n -= n > 0 && above[n - 1] == '/';
        found = above != NULL && strncmp(real, above, n) == 0 &&
                (real[n] == '\0' || real[n] == '/');
        free(above);
    }
    free(real);
    return found;
}

/* ---- reading values ------------------------------------------------------ */
/* Reads a whole file as text, in any supported encoding. Drops the final
 * newline, which is never meant to be part of a password. On failure, returns
 * NULL with the reason in `why`. */
static char *read_text(const char *path, char *why, size_t why_size)
{
    struct input in;
    struct buffer text;
    char *line;
    size_t n;
    buffer_init(&text);
    bool ok = input_open(&in, path, NULL);
    while (ok && text.size <= LIMIT_CONFIG_FILE && input_line(&in, &line, &n)) {
        buffer_append(&text, "\n", text.size > 0 ? 1 : 0);
        buffer_append(&text, line, n);
    }
    if (text.size > LIMIT_CONFIG_FILE) {
        snprintf(in.why, sizeof in.why,
                 "the file is too large (the limit is %zu bytes)",
                 (size_t)LIMIT_CONFIG_FILE);
    }
    snprintf(why, why_size, "%s", in.why);
    input_close(&in);
    buffer_append(&text, "", 1);
    char *out = why[0] == '\0' ? mem_strdup((const char *)text.data) : NULL;
    buffer_free(&text);
    return out;
}

struct looking {
    const char *key;
    char *value; /* the key's last value in the file */
};

static bool match_line(void *arg, const struct properties_line *line)
{
    struct looking *l = arg;
    if (line->problem == NULL && strcmp(line->key, l->key) == 0) {
        mem_free(l->value);
        l->value = mem_strdup(line->value);
    }
    return true;
}

static char *read_from_file(const struct reference *r, char *why,
                            size_t why_size)
{
    struct looking l = {.key = r->key};
    char *text = read_text(r->path, why, why_size);
    if (text != NULL) {
        properties_read(text, strlen(text), r->path, match_line, &l);
        snprintf(why, why_size, "the file has no such key");
    }
    mem_free(text);
    return l.value;
}

static char *read_from_directory(const struct reference *r, char *why,
                                 size_t why_size)
{
    char path[LIMIT_PATH + PART_MAX];
    snprintf(path, sizeof path, "%s/%s", r->path, r->key);
    if (strchr(r->key, '/') != NULL) {
        snprintf(why, why_size, "the file name must not contain a slash");
        return NULL;
    }
    return read_text(path, why, why_size);
}

static char *read_from_environment(const struct reference *r, char *why,
                                   size_t why_size)
{
    const char *value = getenv(r->key);
    snprintf(why, why_size, "the environment variable is not set");
    return value != NULL ? mem_strdup(value) : NULL;
}

/* Resolves a reference. On failure, returns NULL with the reason in `why`. */
static char *look_up(const struct providers *p, const struct reference *r,
                     char *why, size_t why_size)
{
    static const struct {
        const char *name;
        char *(*get)(const struct reference *r, char *why, size_t why_size);
        bool path;
    } classes[] = {{"EnvVarConfigProvider", read_from_environment, false},
                   {"FileConfigProvider", read_from_file, true},
                   {"DirectoryConfigProvider", read_from_directory, true}};
    const char *given = setting(p, r->provider, "class");
    const char *dot = given != NULL ? strrchr(given, '.') : NULL;
    const char *class = dot != NULL ? dot + 1 : given;
    for (size_t i = 0; class != NULL && i < sizeof classes / sizeof *classes;
         i++) {
        if (strcmp(class, classes[i].name) != 0) {
            continue;
        }
        if (classes[i].path != (r->path[0] != '\0')) {
            snprintf(why, why_size, "%s",
                     classes[i].path ? "this provider requires a path, as in "
                                       "${provider:path:key}"
                                     : "this provider takes no path; write "
                                       "${provider:VARIABLE}");
            return NULL;
        }
        if (classes[i].path
                ? !path_is_allowed(
                      setting(p, r->provider, "param.allowed.paths"), r->path)
                : !name_is_allowed(
                      setting(p, r->provider, "param.allowlist.pattern"),
                      r->key)) {
            snprintf(why, why_size,
                     LIST
                     ".%.100s.param.* does not allow this path or variable",
                     r->provider);
            return NULL;
        }
        return classes[i].get(r, why, why_size);
    }
    snprintf(why, why_size,
             LIST
             ".%.100s.class must be EnvVarConfigProvider, FileConfigProvider "
             "or DirectoryConfigProvider",
             r->provider);
    return NULL;
}

/* ---- references ---------------------------------------------------------- */
static bool copy_part(char *out, size_t size, const char *from, const char *to)
{
    size_t n = (size_t)(to - from);
    snprintf(out, size, "%.*s", (int)n, from);
    return n < size;
}

/* Parses the reference whose "${" is at `at`, and sets *end past it. False if
 * the text is not a reference. */
static bool read_reference(const char *at, struct reference *r,
                           const char **end)
{
    const char *from = at + 2;
    const char *to = strchr(from, '}');
    const char *colon =
        to != NULL ? memchr(from, ':', (size_t)(to - from)) : NULL;
    if (colon == NULL) {
        return false;
    }
    const char *second = memchr(colon + 1, ':', (size_t)(to - colon - 1));
    *end = to + 1;
    r->path[0] = '\0';
    return copy_part(r->provider, sizeof r->provider, from, colon) &&
           (second == NULL ||
            copy_part(r->path, sizeof r->path, colon + 1, second)) &&
           copy_part(r->key, sizeof r->key,
                     (second != NULL ? second : colon) + 1, to);
}

bool path_is_stream(const char *path)
{
    struct stat st;
    return strcmp(path, "-") == 0 ||
           (stat(path, &st) == 0 && !S_ISREG(st.st_mode) &&
            !S_ISDIR(st.st_mode));
}

bool providers_read_a_stream(const struct providers *p)
{
    return p->read_a_stream;
}

char *providers_fill(struct providers *p, const char *value, char *why,
                     size_t why_size)
{
    struct buffer out;
    struct reference r;
    const char *at = value;
    const char *next, *end;
    bool ok = true;
    why[0] = '\0';
    buffer_init(&out);
    while (ok && (next = strstr(at, "${")) != NULL) {
        char phrase[300];
        buffer_append(&out, at, (size_t)(next - at));
        at = next + 2;
        if (!read_reference(next, &r, &end)) {
            buffer_append(&out, next, 2);
            continue;
        }
        at = end;
        if (!is_listed(p, r.provider)) {
            buffer_append(&out, next, (size_t)(end - next));
            snprintf(why, why_size,
                     "%.*s is not substituted, because " LIST
                     " does not list %.100s.",
                     (int)(end - next), next, r.provider);
            continue;
        }
        p->read_a_stream |= path_is_stream(r.path);
        char *found = look_up(p, &r, phrase, sizeof phrase);
        ok = found != NULL;
        if (ok) {
            buffer_append(&out, found, strlen(found));
        } else {
            snprintf(why, why_size, "Cannot resolve %.*s: %s.",
                     (int)(end - next), next, phrase);
        }
        mem_free(found);
    }
    buffer_append(&out, at, strlen(at) + 1);
    char *filled = ok ? mem_strdup((const char *)out.data) : NULL;
    buffer_free(&out);
    return filled;
}
