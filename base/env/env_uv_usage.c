/* The process's use of memory, CPU time and file descriptors. */
#include <dirent.h>
#include <sys/resource.h>

#include "base/env/env_uv_impl.h"

static uint64_t count_files(void)
{
    DIR *dir = opendir("/proc/self/fd");
    uint64_t n = 0;
    if (dir == NULL) {
        return 0;
    }
    while (readdir(dir) != NULL) {
        n++;
    }
    closedir(dir);
    /* Do not count ".", ".." and the descriptor of `dir`. */
    return n > 3 ? n - 3 : 0;
}

void uv_env_usage(const struct env *env, struct env_usage *out)
{
    struct rlimit files = {0};
    uv_rusage_t used = {0};
    size_t memory = 0;
    (void)env;
    uv_resident_set_memory(&memory);
    uv_getrusage(&used);
    getrlimit(RLIMIT_NOFILE, &files);
    *out = (struct env_usage){
        .memory_bytes = memory,
        .cpu_us =
            (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) * 1000000 +
            (uint64_t)(used.ru_utime.tv_usec + used.ru_stime.tv_usec),
        .files = count_files(),
        .files_max = files.rlim_cur,
    };
}
