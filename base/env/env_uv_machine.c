/* What this process may use of its machine: processors, memory, descriptors.
 *
 * In a container the machine's own numbers mislead: of 64 processors it may run
 * on two, of 256 GiB it may use 512 MiB, and is killed beyond that. So what
 * counts is the least of the machine, the affinity, and each control group from
 * that of the process upwards, of either version. What cannot be read is no
 * bound: many systems have none of it. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/env/env_uv_impl.h"
#include "base/limits.h"
#include "base/mem.h"

enum control { CONTROL_MEMORY, CONTROL_CPU };
static const char *const controls[] = {"memory", "cpu"};

/* A mounted hierarchy of control groups. */
struct hierarchy {
    bool unified;          /* version 2 */
    char top[LIMIT_PATH];  /* where it is mounted, */
    char root[LIMIT_PATH]; /* and which group that is */
    char options[256];     /* version 1: the controls among them */
};

/* ---- small files --------------------------------------------------------- */
/* The file's text, cut at `size`; false when there is none. */
static bool text_of(const char *dir, const char *name, char *text, size_t size)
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

/* "max" and what is no number are no bound. */
static void least_of(const char *text, uint64_t *least)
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

/* ---- one group ----------------------------------------------------------- */
static void memory_of_group(const struct hierarchy *h, const char *dir,
                            uint64_t *bytes)
{
    static const char all[] = "hierarchical_memory_limit ";
    char text[4096];
    if (h->unified) {
        if (text_of(dir, "memory.max", text, sizeof text)) {
            least_of(text, bytes);
        }
        if (text_of(dir, "memory.high", text, sizeof text)) {
            least_of(text, bytes); /* beyond it everything is slow */
        }
        return;
    }
    if (text_of(dir, "memory.limit_in_bytes", text, sizeof text)) {
        least_of(text, bytes);
    }
    /* with the groups above that are not seen from inside a container */
    if (text_of(dir, "memory.stat", text, sizeof text)) {
        const char *found = strstr(text, all);
        least_of(found != NULL ? found + sizeof all - 1 : "", bytes);
    }
}

/* In thousandths of a processor. */
static void processors_of_group(const struct hierarchy *h, const char *dir,
                                uint64_t *thousandths)
{
    char quota_text[64], period_text[64];
    uint64_t quota = UINT64_MAX, period = UINT64_MAX;
    if (h->unified) {
        if (!text_of(dir, "cpu.max", quota_text, sizeof quota_text)) {
            return;
        }
        least_of(quota_text, &quota);
        least_of(quota_text + strcspn(quota_text, " "), &period);
    } else if (text_of(dir, "cpu.cfs_quota_us", quota_text,
                       sizeof quota_text) &&
               text_of(dir, "cpu.cfs_period_us", period_text,
                       sizeof period_text)) {
        least_of(quota_text, &quota);
        least_of(period_text, &period);
    }
    if (quota < UINT64_MAX / 1000 && period > 0 && period < UINT64_MAX &&
        quota * 1000 / period < *thousandths) {
        *thousandths = quota * 1000 / period;
    }
}

/* ---- from the process' group upwards ------------------------------------- */
/* The path of this process' group in the hierarchy, as the kernel tells it. */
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

/* Where `path` lies below the mount; a group that is not below it, as seen from
 * another namespace, is taken for its top. */
static const char *below(const struct hierarchy *h, const char *path)
{
    size_t n = strcmp(h->root, "/") == 0 ? 0 : strlen(h->root);
    bool outside = strncmp(path, h->root, n) != 0 ||
                   (path[n] != '/' && path[n] != '\0') ||
                   strstr(path, "/..") != NULL;
    return outside || strcmp(path + n, "/") == 0 ? "" : path + n;
}

static void look_up(const char *proc, const char *root,
                    const struct hierarchy *h, enum control control,
                    uint64_t *least)
{
    char path[LIMIT_PATH], dir[3 * LIMIT_PATH];
    if (!group_path(proc, h, controls[control], path)) {
        return;
    }
    int top = snprintf(dir, sizeof dir, "%s%s", root, h->top);
    snprintf(dir + top, sizeof dir - (size_t)top, "%s", below(h, path));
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

/* A line of mountinfo: number, parent, device, root, top, options, others that
 * end with "-", type, source, options of the type. */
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

/* The least of what all groups above allow; `thousandths` of a processor. */
static void groups_look(const char *root, uint64_t *memory,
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
            look_up(proc, root, &h, CONTROL_MEMORY, memory);
        }
        if (h.unified || has_word(h.options, "cpu")) {
            look_up(proc, root, &h, CONTROL_CPU, thousandths);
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

/* ---- all of it ----------------------------------------------------------- */
static uint64_t descriptors(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return 1024; /* the usual one */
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
                               .file_bytes = file_bytes()};
    uint64_t thousandths = UINT64_MAX;
    groups_look(root, &m.memory, &thousandths);
    if (thousandths / 1000 < m.processors) { /* a part of one counts */
        m.processors = (unsigned)((thousandths + 999) / 1000);
    }
    m.processors = m.processors > 0 ? m.processors : 1;
    return m;
}
