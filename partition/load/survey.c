#include "partition/load/survey.h"

#include <stdio.h>

#include "base/limits.h"
#include "partition/partition_impl.h"
#include "partition/storage/stranded.h"
#include "raft/recovery/unusable.h"

static void add_log_file(void *arg, const char *name)
{
    struct partition_survey *s = arg;
    char path[LIMIT_PATH];
    struct env_file *file;
    uint64_t size;
    const char *suffix = strrchr(name, '.');
    snprintf(path, sizeof path, "%s/%s", s->partition->dir, name);
    if (suffix != NULL && strcmp(suffix, ".log") == 0 &&
        env_file_open(s->partition->env, path, ENV_FILE_READ, &file) ==
            ERR_OK) {
        s->stored_bytes +=
            env_file_size(file, &size) == ERR_OK ? (int64_t)size : 0;
        env_file_close(file);
    }
}

static void survey_run(struct env_work *work)
{
    struct partition_survey *s = work->arg;
    const struct partition *p = s->partition;
    if (s->measures) {
        (void)!env_dir_list(p->env, p->dir, add_log_file, s);
    }
    if (s->searches) {
        kafka_offset end = stranded_find_end(p);
        s->stranded_end.v = end.v > s->log_end.v ? end.v : 0;
    }
}

static void survey_done(struct env_work *work)
{
    struct partition_survey *s = work->arg;
    struct partition *p = s->partition;
    s->cb(s);
    partition_unref(p);
}

bool partition_survey(struct partition *p, struct partition_survey *s)
{
    s->partition = p;
    s->log_end = p->log.end;
    s->measures = partition_is_unusable(p);
    s->searches = p->group != NULL && !group_log_is_intact(p->group);
    s->stranded_end.v = 0;
    s->stored_bytes =
        s->measures
            ? (int64_t)(p->log.end_bytes - flush_state(&p->flush)->bytes)
            : partition_size_bytes(p);
    if (!s->measures && !s->searches) {
        return true;
    }
    partition_ref(p);
    disk_read_submit(p, &s->work, survey_run, survey_done, s);
    return false;
}
