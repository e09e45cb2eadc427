#include "tools/commands/profile/profile_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"
#include "tools/server/config_load.h"

static void append_escaped(struct buffer *text, const char *from,
                           const char *also)
{
    for (const char *at = from; *at != '\0'; at++) {
        char escape[8];
        if ((unsigned char)*at < ' ' || *at == '\\' ||
            strchr(also, *at) != NULL ||
            (*at == ' ' && (at == from || at[1] == '\0'))) {
            snprintf(escape, sizeof escape, "\\u%04x",
                     (unsigned)(unsigned char)*at);
            buffer_append(text, escape, strlen(escape));
        } else {
            buffer_append(text, at, 1);
        }
    }
}

/* The file must exist, because such a key can also have a word (`probe`) or a
 * reference to a config provider. */
static bool is_relative_path(const char *key, const char *value)
{
    const char *last = strrchr(key, '.');
    return last != NULL &&
           (strcmp(last, ".location") == 0 || strcmp(last, ".keytab") == 0) &&
           value[0] != '/' && access(value, F_OK) == 0;
}

void profile_file_add(struct buffer *text, const char *key, const char *value)
{
    char directory[LIMIT_PATH];
    append_escaped(text, key, " =:#!");
    buffer_append(text, "=", 1);
    if (is_relative_path(key, value) &&
        getcwd(directory, sizeof directory) != NULL) {
        append_escaped(text, directory, "");
        buffer_append(text, "/", 1);
    }
    append_escaped(text, value, "");
    buffer_append(text, "\n", 1);
}

static bool make_directory_of(const char *path)
{
    char directory[LIMIT_PATH];
    struct stat found;
    snprintf(directory, sizeof directory, "%.*s",
             (int)(strrchr(path, '/') - path), path);
    mode_t mask = umask(S_IRWXG | S_IRWXO);
    bool made = path_make_directory(directory);
    umask(mask);
    return made && stat(directory, &found) == 0 &&
           ((found.st_mode & (S_IRWXG | S_IRWXO)) == 0 ||
            chmod(directory, S_IRWXU) == 0);
}

bool profile_file_write(const char *path, const struct buffer *text,
                        bool replace)
{
    char temporary[LIMIT_PATH + 8];
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    int fd = make_directory_of(path) ? mkstemp(temporary) : -1; /* mode 0600 */
    if (fd < 0) {
        return false;
    }
    errno = ENOSPC; /* for a short write */
    bool ok = write(fd, text->data, text->size) == (ssize_t)text->size &&
              fsync(fd) == 0 &&
              (replace ? rename(temporary, path) : link(temporary, path)) == 0;
    int error = errno;
    close(fd);
    if (!ok || !replace) {
        unlink(temporary);
    }
    errno = error;
    return ok;
}
