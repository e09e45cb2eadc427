/* The resource limits of this process: CPUs, memory and file descriptors.
 *
 * In a container the machine's totals mislead: the process may get 2 of 64
 * CPUs, and be killed beyond 512 MiB of 256 GiB. So each limit is the minimum
 * over the machine, the CPU affinity, and the process's cgroup (v1 or v2) with
 * its ancestors. A value that cannot be read sets no limit, because many
 * systems lack these files. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/env/env_uv_impl.h"
#include "base/env/process/working_dir.h"
#include "base/limits.h"
#include "base/mem.h"

enum control { CONTROL_MEMORY, CONTROL_CPU };
static const char *const controls[] = {"memory", "cpu"};

/* A mounted hierarchy of control groups. */
struct hierarchy {
    bool unified;          /* cgroup v2 */
    char top[LIMIT_PATH];  /* the mount point */
    char root[LIMIT_PATH]; /* the cgroup that is mounted at `top` */
    /* Mount options, which name the controllers in cgroup v1. */
    char options[256];
};

/* ---- small files --------------------------------------------------------- */
/* Reads a file, truncated to `size`. False if it is missing or empty. */
static bool read_text(const char *dir, const char *name, char *text,
                      size_t size)
{
    char path[LIMIT_PATH + 64];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    FILE *f = fopen(path, "re");
    if (f == NULL) {
        return false;
    }
    size_t n = fread(text, 1, size - 1, f);
    text[n] = '\0';
    fclose(f);
    return n > 0;
}

/* Lowers *least to the number in `text`. "max" or other text means no limit. */
static void lower_limit(const char *text, uint64_t *least)
{
    char *end;
    uint64_t n = strtoull(text, &end, 10);
    if (end != text && text[0] != '-' && n < *least) {
        *least = n;
    }
}

static bool has_word(const char *list, const char *word)
{
    size_t n = strlen(word);
    while (*list != '\0') {
        size_t length = strcspn(list, ",\n");
        if (length == n && memcmp(list, word, n) == 0) {
            return true;
        }
        list += length + (list[length] != '\0');
    }
    return false;
}

/* ---- one cgroup ---------------------------------------------------------- */
static void memory_of_group(const struct hierarchy *h, const char *dir,
                            uint64_t *bytes)
{
    static const char all[] = "hierarchical_memory_limit ";
    char text[4096];
    if (h->unified) {
        if (read_text(dir, "memory.max", text, sizeof text)) {
            lower_limit(text, bytes);
        }
        if (read_text(dir, "memory.high", text, sizeof text)) {
            /* memory.high is a limit too: the kernel throttles the process
             * there. */
            lower_limit(text, bytes);
        }
        return;
    }
    if (read_text(dir, "memory.limit_in_bytes", text, sizeof text)) {
        lower_limit(text, bytes);
    }
    /* The limit in memory.stat also covers ancestor cgroups that are not
     * visible inside a container. */
    if (read_text(dir, "memory.stat", text, sizeof text)) {
        const char *found = strstr(text, all);
        lower_limit(found != NULL ? found + sizeof all - 1 : "", bytes);
    }
}

/* Lowers *thousandths to the cgroup's CPU quota, in thousandths of a core. */
static void processors_of_group(const struct hierarchy *h, const char *dir,
                                uint64_t *thousandths)
{
    char quota_text[64], period_text[64];
    uint64_t quota = UINT64_MAX, period = UINT64_MAX;
    if (h->unified) {
        if (!read_text(dir, "cpu.max", quota_text, sizeof quota_text)) {
            return;
        }
        lower_limit(quota_text, &quota);
        lower_limit(quota_text + strcspn(quota_text, " "), &period);
    } else if (read_text(dir, "cpu.cfs_quota_us", quota_text,
                         sizeof quota_text) &&
               read_text(dir, "cpu.cfs_period_us", period_text,
                         sizeof period_text)) {
        lower_limit(quota_text, &quota);
        lower_limit(period_text, &period);
    }
    if (quota < UINT64_MAX / 1000 && period > 0 && period < UINT64_MAX &&
        quota * 1000 / period < *thousandths) {
        *thousandths = quota * 1000 / period;
    }
}

/* ---- the process's cgroup and its ancestors ------------------------------ */
/* Reads this process's cgroup path in the hierarchy from /proc/self/cgroup. */
static bool group_path(const char *proc, const struct hierarchy *h,
                       const char *control, char path[LIMIT_PATH])
{
    char name[LIMIT_PATH], line[LIMIT_PATH + 256];
    bool found = false;
    snprintf(name, sizeof name, "%s/self/cgroup", proc);
    FILE *f = fopen(name, "re");
    while (f != NULL && !found && fgets(line, sizeof line, f) != NULL) {
        char *list = strchr(line, ':');
        char *at = list == NULL ? NULL : strchr(list + 1, ':');
        if (at == NULL) {
            continue;
        }
        *at++ = '\0';
        at[strcspn(at, "\n")] = '\0';
        found = h->unified ? list[1] == '\0' : has_word(list + 1, control);
        snprintf(path, LIMIT_PATH, "%s", at);
    }
    if (f != NULL) {
        fclose(f);
    }
    return found;
}

/* Makes `path` relative to the mount. A cgroup outside the mount, as seen from
 * another namespace, is treated as the mount's root. */
static const char *relative_to_mount(const struct hierarchy *h,
                                     const char *path)
{
    size_t n = strcmp(h->root, "/") == 0 ? 0 : strlen(h->root);
    bool outside = strncmp(path, h->root, n) != 0 ||
                   (path[n] != '/' && path[n] != '\0') ||
                   strstr(path, "/..") != NULL;
    return outside || strcmp(path + n, "/") == 0 ? "" : path + n;
}

static void walk_ancestors(const char *proc, const char *root,
                           const struct hierarchy *h, enum control control,
                           uint64_t *least)
{
    char path[LIMIT_PATH], dir[3 * LIMIT_PATH];
    if (!group_path(proc, h, controls[control], path)) {
        return;
    }
    int top = snprintf(dir, sizeof dir, "%s%s", root, h->top);
    snprintf(dir + top, sizeof dir - (size_t)top, "%s",
             relative_to_mount(h, path));
    for (;;) {
        if (control == CONTROL_MEMORY) {
            memory_of_group(h, dir, least);
        } else {
            processors_of_group(h, dir, least);
        }
        char *slash = strrchr(dir + top, '/');
        if (slash == NULL) {
            return;
        }
        *slash = '\0';
    }
}

/* Parses a mountinfo line: id, parent, device, root, mount point, options,
 * optional fields ending with "-", type, source and superblock options. */
static bool hierarchy_read(const char *line, struct hierarchy *h)
{
    char type[32];
    const char *rest = strstr(line, " - ");
    return rest != NULL &&
           sscanf(line, "%*s %*s %*s %4095s %4095s", h->root, h->top) == 2 &&
           sscanf(rest, " - %31s %*s %255s", type, h->options) == 2 &&
           ((h->unified = strcmp(type, "cgroup2") == 0) ||
            strcmp(type, "cgroup") == 0);
}

/* Applies the limits of all enclosing cgroups. CPU is in thousandths of a
 * core. */
static void apply_cgroup_limits(const char *root, uint64_t *memory,
                                uint64_t *thousandths)
{
    char proc[LIMIT_PATH], name[LIMIT_PATH + 32], *line = NULL;
    size_t size = 0;
    struct hierarchy h;
    snprintf(proc, sizeof proc, "%s/proc", root);
    snprintf(name, sizeof name, "%s/self/mountinfo", proc);
    FILE *f = fopen(name, "re");
    while (f != NULL && getline(&line, &size, f) > 0) {
        if (!hierarchy_read(line, &h)) {
            continue;
        }
        if (h.unified || has_word(h.options, "memory")) {
            walk_ancestors(proc, root, &h, CONTROL_MEMORY, memory);
        }
        if (h.unified || has_word(h.options, "cpu")) {
            walk_ancestors(proc, root, &h, CONTROL_CPU, thousandths);
        }
    }
    if (f != NULL) {
        fclose(f);
    }
    free(line);
}

/* ---- threads ------------------------------------------------------------- */
static void *wait_for(void *arg)
{
    pthread_mutex_lock(arg);
    pthread_mutex_unlock(arg);
    return arg;
}

bool env_uv_threads_possible(unsigned n)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    pthread_t *threads = mem_alloc(n * sizeof *threads);
    unsigned made = 0;
    pthread_mutex_lock(&gate);
    while (made < n &&
           pthread_create(&threads[made], NULL, wait_for, &gate) == 0) {
        made++;
    }
    pthread_mutex_unlock(&gate);
    for (unsigned i = 0; i < made; i++) {
        pthread_join(threads[i], NULL);
    }
    mem_free(threads);
    return made == n;
}

/* ---- all limits ---------------------------------------------------------- */
static uint64_t descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return 1024; /* the usual default */
    }
    rlim_t was = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    return setrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_max : was;
}

static uint64_t file_bytes(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_FSIZE, &limit) != 0) {
        return UINT64_MAX;
    }
    rlim_t was = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max;
    rlim_t is = setrlimit(RLIMIT_FSIZE, &limit) == 0 ? limit.rlim_max : was;
    return is == RLIM_INFINITY ? UINT64_MAX : is;
}

struct env_uv_machine env_uv_machine(const char *root)
{
    struct env_uv_machine m = {.processors = uv_available_parallelism(),
                               .memory = uv_get_total_memory(),
                               .descriptors = descriptors(),
                               .page_bytes = (uint64_t)sysconf(_SC_PAGESIZE),
                               .file_bytes = file_bytes()};
    uint64_t thousandths = UINT64_MAX;
    apply_cgroup_limits(root, &m.memory, &thousandths);
    if (thousandths / 1000 < m.processors) {
        /* Round the CPU quota up to whole cores. */
        m.processors = (unsigned)((thousandths + 999) / 1000);
    }
    m.processors = m.processors > 0 ? m.processors : 1;
    return m;
}

bool env_working_dir(char *out, size_t size)
{
    return getcwd(out, size) != NULL;
}
