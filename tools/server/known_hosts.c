#include "tools/server/known_hosts.h"

#include <stdio.h>
#include <string.h>

#include "base/env/env_uv.h"
#include "base/limits.h"
#include "config/log_dirs.h"
#include "tools/server/config_load.h"

static char path[LIMIT_PATH + sizeof "/hosts"];

void known_hosts_load(const struct broker_config *config)
{
    char data[LIMIT_PATH] = "", line[2 * LIMIT_ADDRESS], *rest;
    (void)config_log_dir(config, 0, data);
    snprintf(path, sizeof path, "%s/hosts", data);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return;
    }
    for (int i = 0;
         i < LIMIT_LOOKUP_NAMES && fgets(line, sizeof line, file) != NULL;
         i++) {
        const char *ip = strtok_r(line, " ", &rest);
        const char *host = ip == NULL ? NULL : strtok_r(NULL, "\n", &rest);
        if (host != NULL) {
            env_uv_host_restore(host, ip);
        }
    }
    fclose(file);
}

/* Errors are ignored: the previous file remains, and the broker reports a bad
 * disk anyway. */
static void save(const char *text)
{
    (void)file_write_atomic(path, text);
}

void known_hosts_keep(void)
{
    env_uv_hosts_watch(save);
}
