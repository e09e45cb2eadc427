#include "config/log_dirs.h"

#include <stdio.h>
#include <string.h>

#include "base/limits.h"

/* Consumes the next item, without surrounding spaces or trailing slashes. False
 * at the end. */
static bool next_dir(const char **list, const char **item, size_t *size)
{
    while (**list == ',' || **list == ' ') {
        ++*list;
    }
    *item = *list;
    *size = strcspn(*list, ",");
    *list += *size;
    while (*size > 1 &&
           ((*item)[*size - 1] == ' ' || (*item)[*size - 1] == '/')) {
        --*size;
    }
    return *size > 0;
}

bool config_log_dir(const struct broker_config *c, int i, char out[LIMIT_PATH])
{
    const char *list = broker_config_get(c, "log.dirs");
    const char *item;
    size_t size;
    while (next_dir(&list, &item, &size)) {
        if (i-- == 0) {
            size = size < LIMIT_PATH ? size : LIMIT_PATH - 1;
            memcpy(out, item, size);
            out[size] = '\0';
            return true;
        }
    }
    return false;
}

static bool lists(const char *list, const char *path, size_t n)
{
    const char *item;
    size_t size;
    while (next_dir(&list, &item, &size)) {
        if ((size == 1 && *item == '*') ||
            (size == n && memcmp(item, path, n) == 0)) {
            return true;
        }
    }
    return false;
}

bool config_lists_dir(const char *list, const char *path)
{
    const char *item;
    size_t size;
    return next_dir(&path, &item, &size) && lists(list, item, size);
}

bool config_lists_dirs(const char *list, const char *paths)
{
    const char *item;
    size_t size;
    while (next_dir(&paths, &item, &size)) {
        if (!lists(list, item, size)) {
            return false;
        }
    }
    return true;
}

enum err config_cordon_check(const char *list, const char *dirs, char *why,
                             size_t why_size)
{
    const char *item;
    size_t size;
    while (next_dir(&list, &item, &size)) {
        if ((size != 1 || *item != '*') && !lists(dirs, item, size)) {
            snprintf(why, why_size,
                     "cordoned.log.dirs contains %.*s, which is not among that "
                     "broker's log.dirs: %.200s",
                     (int)(size < 100 ? size : 100), item, dirs);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

/* Whether the paths are equal, or one contains the other. */
static bool overlap(const char *a, const char *b)
{
    size_t n = strlen(a), m = strlen(b);
    return n <= m ? strncmp(a, b, n) == 0 &&
                        (b[n] == '\0' || b[n] == '/' || a[n - 1] == '/')
                  : overlap(b, a);
}

enum err config_log_dirs_check(const struct broker_config *c, char *why,
                               size_t why_size)
{
    char path[LIMIT_PATH], before[LIMIT_PATH];
    int n = 0;
    for (; config_log_dir(c, n, path); n++) {
        if (strlen(path) >= LIMIT_PATH / 2) {
            snprintf(why, why_size,
                     "The path %.100s... in log.dirs is too long: the limit is "
                     "%d bytes.",
                     path, LIMIT_PATH / 2 - 1);
            return ERR_INVALID;
        }
        for (int i = 0; i < n; i++) {
            (void)config_log_dir(c, i, before);
            if (overlap(before, path)) {
                snprintf(
                    why, why_size,
                    "log.dirs contains %.300s and %.300s, which overlap: each "
                    "disk needs its own directory, outside the others.",
                    before, path);
                return ERR_INVALID;
            }
        }
    }
    if (n == 0 || n > LIMIT_DATA_DIRS) {
        snprintf(
            why, why_size,
            "log.dirs contains %d directories, but it must contain 1 to %d.", n,
            LIMIT_DATA_DIRS);
        return ERR_INVALID;
    }
    return ERR_OK;
}
