#include "net/store_settings.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "broker/shard/shard.h"
#include "auth/settings/store_keys.h"
#include "auth/certificates.h"

static bool is_named(const struct image_config *configs, int n,
                     const char *name)
{
    for (int i = 0; i < n; i++) {
        if (strcmp(configs[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool sets_store(const struct image_config *setting)
{
    return setting->value != NULL && config_store_key(setting->name) != NULL;
}

static void apply(const struct broker_shard *s,
                  const struct image_config *setting, struct broker_config **c)
{
    char why[512];
    if (!sets_store(setting)) {
        return;
    }
    if (*c == NULL) {
        *c = broker_config_copy(broker_static_config(s->broker));
    }
    /* Ignore the result, because the controller rejects invalid values. */
    (void)!broker_config_set(*c, setting->name, setting->value,
                             "the dynamic broker configuration", NULL, why,
                             sizeof why);
}

struct broker_config *store_settings_apply(const struct broker_shard *s,
                                           const struct image_config *changes,
                                           int n_changes)
{
    struct broker_config *c = NULL;
    const struct image_config *set;
    int n = image_broker_configs(s->image, broker_node(s->broker), &set);
    for (int i = 0; i < n; i++) {
        if (!is_named(changes, n_changes, set[i].name)) {
            apply(s, &set[i], &c);
        }
    }
    for (int i = 0; i < n_changes; i++) {
        apply(s, &changes[i], &c);
    }
    return c;
}

bool store_settings_are_among(const struct image_config *changes, int n_changes)
{
    for (int i = 0; i < n_changes; i++) {
        if (sets_store(&changes[i])) {
            return true;
        }
    }
    return false;
}

struct check {
    struct env_work work;
    struct broker_config *config;
    char problem[1024]; /* empty if the stores are usable */
    void (*done)(void *arg, const char *problem);
    void *arg;
};

static void check_run(struct env_work *work)
{
    struct check *check = work->arg;
    char why[sizeof check->problem];
    if (check->problem[0] != '\0') {
        return;
    }
    struct certificates *all = certificates_new(check->config);
    if (certificates_load(all, work->env, why, sizeof why) != ERR_OK) {
        memcpy(check->problem, why, sizeof why);
    }
    certificates_free(all);
}

static void check_done(struct env_work *work)
{
    struct check *check = work->arg;
    check->done(check->arg, check->problem[0] == '\0' ? NULL : check->problem);
    broker_config_free(check->config);
    mem_free(check);
}

void store_settings_check(const struct broker_shard *s,
                          const struct image_config *changes, int n_changes,
                          void (*done)(void *arg, const char *problem),
                          void *arg)
{
    struct check *check = mem_alloc(sizeof *check);
    *check = (struct check){
        .work = {.run = check_run, .done = check_done, .arg = check},
        .config = store_settings_apply(s, changes, n_changes),
        .done = done,
        .arg = arg};
    for (int i = 0; i < n_changes; i++) {
        if (sets_store(&changes[i]) &&
            !config_store_key_applies(check->config, changes[i].name)) {
            snprintf(check->problem, sizeof check->problem,
                     "Cannot set %.300s: this broker has no TLS listener of "
                     "that name.",
                     changes[i].name);
        }
    }
    env_work_submit(s->env, ENV_POOL_IO, &check->work);
}
