#include "tools/server/reload.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "base/env/env.h"
#include "base/env/env_uv.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/config_validate.h"
#include "broker/resources.h"
#include "broker/shard/shard.h"
#include "tools/server/config_load.h"
#include "tools/server/notify.h"

struct reload {
    const struct cli *cli;
    struct env *env;
    struct broker *broker;
    struct broker_config *asked;
    struct env_work work;
    struct config_loaded fresh;
    int n_changed;
    bool under_way, again, stopped;
};

struct reload *reload_new(const struct cli *cli, struct env *env,
                          struct broker *broker, struct broker_config *asked)
{
    struct reload *r = mem_zalloc(sizeof *r);
    r->cli = cli;
    r->env = env;
    r->broker = broker;
    r->asked = asked;
    return r;
}

void reload_stop(struct reload *r)
{
    r->stopped = true;
}

void reload_free(struct reload *r)
{
    if (r->under_way) {
        config_loaded_free(&r->fresh);
    }
    broker_config_free(r->asked);
    mem_free(r);
}

static void log_change(void *arg, const char *key, bool taken)
{
    struct reload *r = arg;
    r->n_changed++;
    if (taken) {
        const char *value = broker_config_get(r->fresh.asked, key);
        log_info("config", "applied a changed setting key=%s value=%s", key,
                 value == NULL ? "null" : value);
    } else {
        log_warn("config",
                 "a changed setting needs a restart to take effect key=%s",
                 key);
    }
}

/* Warns if a dynamic setting overrides the file's new value. */
static void warn_if_overridden(void *arg, const char *key, bool taken)
{
    struct reload *r = arg;
    if (taken && !config_key_find(CONFIG_BROKER, key)->read_only &&
        broker_setting(r->broker, key) !=
            broker_config_get(broker_current_config(r->broker), key)) {
        log_warn("config",
                 "a changed setting has no effect, because a value set with "
                 "`flotilla config set` overrides it key=%s value=%s",
                 key, broker_setting(r->broker, key));
    }
}

static void apply(struct reload *r)
{
    char why[1024];
    struct broker_config *next =
        broker_config_copy(broker_current_config(r->broker));
    struct broker_config *before = broker_config_copy(r->asked);
    r->n_changed = 0;
    broker_config_take(next, r->fresh.config, NULL, NULL);
    if (broker_config_validate(next, NULL, why, sizeof why) != ERR_OK) {
        log_error("config",
                  "reload failed, nothing was changed: the new configuration "
                  "is invalid without the settings that need a restart: %s",
                  why);
        broker_config_free(next);
    } else {
        log_set_level(LOG_INFO); /* always log the result of a reload */
        broker_config_take(r->asked, r->fresh.asked, log_change, r);
        if (r->n_changed == 0) {
            log_info("config",
                     "reloaded the configuration: no setting changed");
        }
        broker_reconfigure(r->broker, next); /* also restores the log level */
        broker_config_take(before, r->fresh.asked, warn_if_overridden, r);
    }
    broker_config_free(before);
}

static void read_config(struct env_work *work)
{
    struct reload *r = work->arg;
    config_load(r->cli, true, &r->fresh);
    if (r->fresh.config != NULL) {
        struct machine m = {.memory = env_uv_machine("").memory};
        resources_fit_dynamic(&m, r->fresh.config);
    }
}

static bool file_sets_any(const struct reload *r, const struct broker_config *c)
{
    const struct config_key *keys;
    const char *path = cli_value(r->cli, "config", NULL);
    int n = path == NULL ? 0 : config_keys(CONFIG_BROKER, &keys);
    for (int i = 0; i < n; i++) {
        const char *source = broker_config_is_set(c, keys[i].name)
                                 ? broker_config_source(c, keys[i].name)
                                 : "";
        if (strncmp(source, path, strlen(path)) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the file has lost all its settings, as happens while it is written,
 * or after a write to a full disk. Applying the defaults could then shorten
 * retention and delete data. */
static bool was_emptied(const struct reload *r)
{
    return file_sets_any(r, r->asked) && !file_sets_any(r, r->fresh.asked);
}

static void read_done(struct env_work *work)
{
    struct reload *r = work->arg;
    r->under_way = false;
    if (!r->stopped && r->fresh.config != NULL && was_emptied(r)) {
        log_error("config",
                  "reload failed, nothing was changed: %s no longer contains "
                  "any settings. If that is intended, restart the broker.",
                  cli_value(r->cli, "config", ""));
        notify("READY=1");
    } else if (!r->stopped) {
        config_loaded_tell(&r->fresh);
        if (r->fresh.config == NULL) {
            log_error("config", "reload failed, nothing was changed: %s",
                      r->fresh.refusal);
        } else {
            apply(r);
        }
        notify("READY=1");
    }
    config_loaded_free(&r->fresh);
    if (r->again && !r->stopped) {
        reload_begin(r);
    }
}

void reload_begin(struct reload *r)
{
    struct timespec now;
    /* If a reload is in progress, run another afterwards, because it may have
     * read the old file. */
    r->again = r->under_way;
    if (r->under_way) {
        return;
    }
    clock_gettime(CLOCK_MONOTONIC, &now);
    notify("RELOADING=1\nMONOTONIC_USEC=%" PRId64,
           (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000);
    r->under_way = true;
    r->work =
        (struct env_work){.run = read_config, .done = read_done, .arg = r};
    env_work_submit(r->env, ENV_POOL_IO, &r->work);
}
