/* Reads the files of `flotilla apply`, and the passwords that they refer to. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "metadata/security/acl_input.h"
#include "metadata/security/roles.h"
#include "tools/cli/input.h"
#include "tools/commands/apply/spec_files.h"
#include "tools/commands/apply/load.h"
#include "tools/commands/apply/schemas.h"

#define PASSWORD_BYTES_MAX 1023
#define UNREAD_SHOWN_MAX 20

int spec_fail(const struct cli *cli, int status, const struct spec_item *item,
              const char *why)
{
    struct arena a = {0};
    cli_fail(cli, status, "%s%s %s: %s",
             item->file != NULL
                 ? arena_printf(&a, "%s:%d: ", item->file, item->line)
                 : "",
             spec_sections[item->kind].noun, spec_label(item, &a), why);
    arena_free(&a);
    return status;
}

const char *spec_path_beside(const struct spec_item *item, const char *path,
                             struct arena *a)
{
    const char *file = item->file, *slash = strrchr(file, '/');
    return path[0] == '/' ? path
           : slash == NULL
               ? arena_printf(a, "./%s", path)
               : arena_printf(a, "%.*s/%s", (int)(slash - file), file, path);
}

/* Returns NULL if the user has no password file. */
static const char *password_path(const struct cli *cli,
                                 const struct spec_item *user, struct arena *a)
{
    const char *path = user->password_file;
    if (path != NULL) {
        return spec_path_beside(user, path, a);
    }
    if (!cli_has(cli, "password-dir") || strchr(user->name, '/') != NULL) {
        return NULL;
    }
    path = arena_printf(a, "%s/%s", cli_value(cli, "password-dir", ""),
                        user->name);
    return access(path, F_OK) != 0 && errno == ENOENT ? NULL : path;
}

static const char *set_password(struct spec_item *user, const char *text,
                                size_t n, struct arena *a)
{
    while (n > 0 && (text[n - 1] == '\n' || text[n - 1] == '\r')) {
        n--;
    }
    if (n == 0 || n > PASSWORD_BYTES_MAX || memchr(text, '\n', n) != NULL ||
        memchr(text, '\0', n) != NULL) {
        return arena_printf(a,
                            "The password must be one line of 1 to %d bytes.",
                            PASSWORD_BYTES_MAX);
    }
    user->password = arena_printf(a, "%.*s", (int)n, text);
    return NULL;
}

static const char *read_password(const struct cli *cli, struct spec_item *user,
                                 struct arena *a)
{
    if (user->password_env != NULL) {
        /* The error omits the variable's name, which may be a password by
         * mistake. */
        const char *value = getenv(user->password_env);
        return value == NULL
                   ? "The variable that password-env names is not set."
                   : set_password(user, value, strlen(value), a);
    }
    const char *path = password_path(cli, user, a);
    if (path == NULL) {
        return NULL;
    }
    struct buffer text = {0};
    const char *why = input_text(path, PASSWORD_BYTES_MAX, &text, a);
    if (why == NULL) {
        why = set_password(user, (const char *)text.data, text.size, a);
    }
    buffer_free(&text);
    return why;
}

static int read_passwords(const struct cli *cli, struct spec *s)
{
    int status = EXIT_DONE;
    const char *directory = cli_value(cli, "password-dir", NULL);
    if (directory != NULL && access(directory, X_OK) != 0) {
        return cli_fail(cli, EXIT_USAGE, "Cannot open --password-dir %s: %s.",
                        directory, strerror(errno));
    }
    for (size_t i = 0; i < spec_count(s, SPEC_USER); i++) {
        struct spec_item *user = spec_at(s, SPEC_USER, i);
        const char *why = read_password(cli, user, &s->arena);
        status = why != NULL ? spec_fail(cli, EXIT_USAGE, user, why) : status;
    }
    return status;
}

/* Text that was copied from a web page often has this invisible cause of
 * errors. */
static const char *no_break_space_hint(const struct buffer *text,
                                       struct arena *a)
{
    int line = 1;
    for (size_t i = 0; i + 1 < text->size; i++) {
        if (memcmp(text->data + i, "\xc2\xa0", 2) == 0) {
            return arena_printf(a,
                                " Line %d has a no-break space, which YAML "
                                "does not treat as a space.",
                                line);
        }
        line += text->data[i] == '\n';
    }
    return "";
}

static int load_file(const struct cli *cli, struct spec *s, const char *path)
{
    struct buffer text = {0};
    struct document d;
    const char *name = arena_strdup(
        &s->arena, strcmp(path, "-") == 0 ? "standard input" : path);
    const char *why = input_text(path, DOCUMENT_BYTES_MAX, &text, &s->arena);
    if (why == NULL &&
        !spec_parse(s, name, (const char *)text.data, text.size, &d)) {
        why = arena_printf(&s->arena, "%s:%d: %s%s", name, d.error_line,
                           d.error, no_break_space_hint(&text, &s->arena));
    }
    buffer_free(&text);
    return why != NULL ? cli_fail(cli, EXIT_USAGE, "%s", why) : EXIT_DONE;
}

static bool is_repeated(const struct cli *cli, const char *path, int position)
{
    for (int i = 0; i < position; i++) {
        if (strcmp(cli_value_at(cli, "file", i), path) == 0) {
            return true;
        }
    }
    return false;
}

/* Drops the "./" and the final "/" that a shell's completion adds. */
static const char **read_excludes(const struct cli *cli, struct arena *a)
{
    int n = 0;
    while (cli_value_at(cli, "exclude", n) != NULL) {
        n++;
    }
    const char **all =
        (const char **)arena_array(a, (size_t)n + 1, sizeof(char *));
    for (int i = 0; i < n; i++) {
        const char *text = cli_value_at(cli, "exclude", i);
        text += strncmp(text, "./", 2) == 0 ? 2 : 0;
        int length = (int)strlen(text);
        length -= length > 0 && text[length - 1] == '/';
        all[i] = arena_printf(a, "%.*s", length, text);
    }
    all[n] = NULL;
    return all;
}

static int load_files(const struct cli *cli, struct spec *s,
                      struct spec_files *files)
{
    const char *path;
    int status = EXIT_DONE;
    for (int i = 0; (path = cli_value_at(cli, "file", i)) != NULL; i++) {
        const char *why =
            is_repeated(cli, path, i) ? NULL : spec_files_add(files, path);
        if (why != NULL) {
            return cli_fail(cli, EXIT_USAGE, "%s", why);
        }
    }
    for (size_t i = 0; i < path_count(&files->selected) && status == EXIT_DONE;
         i++) {
        status = load_file(cli, s, path_at(&files->selected, i));
    }
    return status;
}

struct unread {
    const struct cli *cli;
    size_t n;
};

static void warn_unread(void *arg, const char *path, const char *why)
{
    struct unread *u = arg;
    if (u->n++ < UNREAD_SHOWN_MAX) {
        cli_fail(u->cli, EXIT_DONE,
                 "Warning: %s may declare something, but was not read: %s.",
                 path, why);
    }
}

static size_t report_unread(const struct cli *cli, const struct spec *s,
                            struct spec_files *files)
{
    struct unread u = {.cli = cli};
    for (size_t i = 0; i < spec_count(s, SPEC_SCHEMA); i++) {
        const char *file = spec_at(s, SPEC_SCHEMA, i)->draft->file;
        if (file != NULL) {
            spec_files_note_read(files, file);
        }
    }
    spec_files_find_unread(files, warn_unread, &u);
    if (u.n > UNREAD_SHOWN_MAX) {
        cli_fail(cli, EXIT_DONE, "Warning: %zu more were not read.",
                 u.n - UNREAD_SHOWN_MAX);
    }
    return u.n;
}

static void warn_of_acls(const struct cli *cli, struct spec *s,
                         enum spec_kind kind)
{
    for (size_t i = 0; i < spec_count(s, kind); i++) {
        const struct spec_item *item = spec_at(s, kind, i);
        const char *why = acl_warning(&item->acl, &s->arena);
        if (why != NULL) {
            spec_fail(cli, EXIT_DONE, item,
                      arena_printf(&s->arena, "Warning: %s", why));
        }
    }
}

static void warn_of_quotas(const struct cli *cli, struct spec *s)
{
    for (size_t i = 0; i < spec_count(s, SPEC_QUOTA); i++) {
        const struct spec_item *item = spec_at(s, SPEC_QUOTA, i);
        const char *names[SPEC_QUOTA_PARTS];
        spec_quota_names(item, &s->arena, names);
        const char *user = names[0] != NULL ? names[0] : "";
        if (principal_name(user, PRINCIPAL_ROLE) != NULL ||
            principal_name(user, PRINCIPAL_GROUP) != NULL) {
            spec_fail(cli, EXIT_DONE, item,
                      "Warning: A quota cannot name a role or a group, so it "
                      "limits no member. Set one for each user.");
        }
    }
}

int spec_load_file(const struct cli *cli, struct spec *s)
{
    struct spec_files files = {.arena = &s->arena,
                               .recursive = cli_has(cli, "recursive"),
                               .excludes = read_excludes(cli, &s->arena)};
    int status = load_files(cli, s, &files);
    if (status == EXIT_DONE) {
        warn_of_acls(cli, s, SPEC_ACL);
        warn_of_acls(cli, s, SPEC_ROLE);
        warn_of_quotas(cli, s);
        status = schemas_load_files(cli, s);
    }
    if (status == EXIT_DONE) {
        s->n_unread = report_unread(cli, s, &files);
    }
    spec_files_free(&files);
    return status != EXIT_DONE || cli_has(cli, "skip-passwords")
               ? status
               : read_passwords(cli, s);
}
