#include "broker/clock/time_record.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"

#define INTERVAL_MS 60000

/* After a failure, the next update tries again. */
static void store(const struct time_record *r)
{
    struct env_file *file;
    if (env_file_open(r->env, r->path, ENV_FILE_WRITE | ENV_FILE_CREATE,
                      &file) == ERR_OK) {
        (void)!env_file_set_time(file, r->time_ms);
        env_file_close(file);
    }
}

static void write_run(struct env_work *work)
{
    store(work->arg);
}

static void write_done(struct env_work *work)
{
    struct time_record *r = work->arg;
    ASSERT(r->is_writing);
    r->is_writing = false;
}

void time_record_open(struct time_record *r, struct env *env, const char *dir)
{
    struct env_file *file;
    *r = (struct time_record){
        .env = env, .work = {.run = write_run, .done = write_done, .arg = r}};
    snprintf(r->path, sizeof r->path, "%s/clock", dir);
    enum err status = env_file_open(env, r->path, ENV_FILE_READ, &file);
    if (status == ERR_OK) {
        if (env_file_time(file, &r->time_ms) != ERR_OK || r->time_ms < 0) {
            r->time_ms = 0;
        }
        env_file_close(file);
    } else if (status == ERR_NOT_FOUND) {
        store(r);
    }
}

void time_record_update(struct time_record *r, int64_t time_ms)
{
    if (r->is_writing || time_ms <= 0 ||
        llabs(time_ms - r->time_ms) < INTERVAL_MS) {
        return;
    }
    r->time_ms = time_ms;
    r->is_writing = true;
    env_work_submit(r->env, ENV_POOL_IO, &r->work);
}
