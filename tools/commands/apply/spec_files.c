#include "tools/commands/apply/spec_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#include "tools/cli/input.h"
#include "tools/commands/apply/spec.h"

#define ENTRIES_MAX 200000 /* below one directory of --file */

size_t path_count(const struct path_list *list)
{
    return list->paths.size / sizeof(const char *);
}

const char *path_at(const struct path_list *list, size_t i)
{
    const char *path;
    memcpy((void *)&path, list->paths.data + i * sizeof path, sizeof path);
    return path;
}

static void path_add(struct path_list *list, const char *path)
{
    buffer_append(&list->paths, (const void *)&path, sizeof path);
}

/* Returns false if the table has the file already. */
static bool take(struct name_table *table, const struct stat *st,
                 struct arena *a)
{
    char *id = arena_printf(a, "%llx:%llx", (unsigned long long)st->st_dev,
                            (unsigned long long)st->st_ino);
    return name_table_add(table, wire_str_of(id), id, a) == NULL;
}

/* ---- what a file is ------------------------------------------------------ */
static bool has_extension(const char *name, const char *extension)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strcasecmp(dot, extension) == 0;
}

static bool is_yaml(const char *name)
{
    return has_extension(name, ".yaml") || has_extension(name, ".yml");
}

/* Also matches copies and templates, such as shop.yaml.j2 and shop.tpl. */
static bool is_named_like_a_spec(const char *path)
{
    static const char *const patterns[] = {
        "*.yaml",   "*.yaml.*", "*.yml",  "*.yml.*",  "*.json",
        "*.json.*", "*.tpl",    "*.tmpl", "*.jinja*", "*.j2"};
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++) {
        if (fnmatch(patterns[i], name, FNM_CASEFOLD) == 0) {
            return true;
        }
    }
    return false;
}

/* A file with such a name also counts if it cannot be read or parsed. Any other
 * file does not. */
static bool may_declare(const char *path, const struct stat *st)
{
    bool in_doubt = is_named_like_a_spec(path);
    if (!S_ISREG(st->st_mode) || (size_t)st->st_size > DOCUMENT_BYTES_MAX) {
        return in_doubt;
    }
    struct arena a = {0};
    struct buffer text = {0};
    bool result = in_doubt;
    if (input_text(path, DOCUMENT_BYTES_MAX, &text, &a) == NULL) {
        enum spec_likeness likeness =
            spec_likeness((const char *)text.data, text.size);
        result =
            likeness == SPEC_LIKELY || (likeness == SPEC_POSSIBLE && in_doubt);
    }
    buffer_free(&text);
    arena_free(&a);
    return result;
}

/* ---- walking a directory ------------------------------------------------- */
struct walk {
    struct spec_files *set;
    bool descends, sees_hidden;
    void (*file)(struct walk *w, const char *path, const struct stat *st);
    /* For a path whose kind or contents are unknown. */
    void (*failed)(struct walk *w, const char *path, const char *why);
    void (*found)(void *arg, const char *path, const char *why);
    void *arg;
    const char *error;

    size_t root_length; /* of the paths' common start */
    size_t n_entries, n_selected;
    struct path_list queue;
    struct name_table visited;
};

static bool is_excluded(const struct walk *w, const char *path,
                        const char *name)
{
    const char *whole = strncmp(path, "./", 2) == 0 ? path + 2 : path;
    for (const char **p = w->set->excludes; *p != NULL; p++) {
        if (fnmatch(*p, name, 0) == 0 || fnmatch(*p, whole, 0) == 0 ||
            fnmatch(*p, path + w->root_length, 0) == 0) {
            return true;
        }
    }
    return false;
}

static int is_candidate(const struct dirent *entry)
{
    static const char *const never[] = {".", "..", ".git", ".hg", ".svn"};
    for (size_t i = 0; i < sizeof never / sizeof *never; i++) {
        if (strcmp(entry->d_name, never[i]) == 0) {
            return false;
        }
    }
    return strncmp(entry->d_name, ".#", 2) != 0; /* an editor's lock */
}

static const char *separator(const char *directory)
{
    return directory[strlen(directory) - 1] == '/' ? "" : "/";
}

static void visit(struct walk *w, const char *directory, const char *name)
{
    struct arena *a = w->set->arena;
    struct stat st;
    const char *path =
        arena_printf(a, "%s%s%s", directory, separator(directory), name);
    if ((name[0] == '.' && !w->sees_hidden) || is_excluded(w, path, name)) {
        return;
    }
    if (stat(path, &st) != 0) {
        w->failed(w, path, strerror(errno));
    } else if (!S_ISDIR(st.st_mode)) {
        w->file(w, path, &st);
    } else if (w->descends && take(&w->visited, &st, a)) {
        path_add(&w->queue, path);
    }
}

/* Breadth first. Returns NULL, or why the walk is incomplete. */
static const char *walk(struct walk *w, const char *root)
{
    const char *why = NULL;
    struct stat st;
    if (stat(root, &st) == 0) {
        (void)take(&w->visited, &st, w->set->arena);
    }
    w->root_length = strlen(root) + strlen(separator(root));
    path_add(&w->queue, root);
    for (size_t i = 0; i < path_count(&w->queue) && why == NULL; i++) {
        const char *directory = path_at(&w->queue, i);
        struct dirent **entries = NULL;
        int n =
            scandirat(AT_FDCWD, directory, &entries, is_candidate, alphasort);
        if (n < 0 && i == 0) {
            why = strerror(errno);
        } else if (n < 0) {
            w->failed(w, directory, strerror(errno));
        } else if ((w->n_entries += (size_t)n) > ENTRIES_MAX) {
            why = arena_printf(w->set->arena, "it has more than %d entries",
                               ENTRIES_MAX);
        }
        for (int k = 0; k < n; k++) {
            if (why == NULL) {
                visit(w, directory, entries[k]->d_name);
            }
            free(entries[k]);
        }
        free((void *)entries);
    }
    buffer_free(&w->queue.paths);
    return why;
}

/* ---- selecting ----------------------------------------------------------- */
static void select_file(struct walk *w, const char *path, const struct stat *st)
{
    struct spec_files *set = w->set;
    /* Other JSON files are common, above all schemas. */
    if (is_yaml(path) || (set->recursive && has_extension(path, ".json") &&
                          may_declare(path, st))) {
        w->n_selected++;
        if (!S_ISREG(st->st_mode)) { /* reading a pipe could block */
            w->failed(w, path, "it is not a regular file");
        } else if (take(&set->taken, st, set->arena)) {
            path_add(&set->selected, path);
        }
    }
}

static void fail_selection(struct walk *w, const char *path, const char *why)
{
    if (w->error == NULL && (w->descends || is_yaml(path))) {
        w->error =
            arena_printf(w->set->arena, "Cannot read %s: %s.", path, why);
    }
}

const char *spec_files_add(struct spec_files *set, const char *path)
{
    struct stat st;
    bool exists = strcmp(path, "-") != 0 && stat(path, &st) == 0;
    if (!exists || !S_ISDIR(st.st_mode)) {
        if (!exists || take(&set->taken, &st, set->arena)) {
            path_add(&set->selected, path);
        }
        return NULL;
    }
    struct walk w = {.set = set,
                     .descends = set->recursive,
                     .file = select_file,
                     .failed = fail_selection};
    const char *why = walk(&w, path);
    path_add(&set->directories, path);
    if (why != NULL) {
        return arena_printf(set->arena, "Cannot read %s: %s.", path, why);
    }
    if (w.error == NULL && w.n_selected == 0) {
        return arena_printf(
            set->arena, "The directory %s has no .yaml or .yml file%s.", path,
            set->recursive ? ", and no .json file that declares something"
                           : ". `flotilla apply --recursive` also reads "
                             "subdirectories and .json files");
    }
    return w.error;
}

void spec_files_note_read(struct spec_files *set, const char *path)
{
    struct stat st;
    if (stat(path, &st) == 0) {
        (void)take(&set->taken, &st, set->arena);
    }
}

/* ---- finding what was not read ------------------------------------------- */
static void check_file(struct walk *w, const char *path, const struct stat *st)
{
    const char *relative = path + w->root_length;
    if (!take(&w->set->taken, st, w->set->arena) || !may_declare(path, st)) {
        return;
    }
    const char *why = "it is in a subdirectory";
    if (relative[0] == '.' || strstr(relative, "/.") != NULL) {
        why = "it is hidden";
    } else if (!is_yaml(path)) {
        why = "its name does not end in .yaml or .yml";
    }
    w->found(w->arg, path, why);
}

static void report_failure(struct walk *w, const char *path, const char *why)
{
    w->found(w->arg, path, why);
}

void spec_files_find_unread(struct spec_files *set,
                            void (*found)(void *arg, const char *path,
                                          const char *why),
                            void *arg)
{
    for (size_t i = 0; i < path_count(&set->directories); i++) {
        struct walk w = {.set = set,
                         .descends = true,
                         .sees_hidden = true,
                         .file = check_file,
                         .failed = report_failure,
                         .found = found,
                         .arg = arg};
        const char *root = path_at(&set->directories, i);
        const char *why = walk(&w, root);
        if (why != NULL) {
            found(arg, root, why);
        }
    }
}

void spec_files_free(struct spec_files *set)
{
    buffer_free(&set->selected.paths);
    buffer_free(&set->directories.paths);
}
