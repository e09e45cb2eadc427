#include "broker/disk/kafka_dir.h"

#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "config/log_dirs.h"

#define META_BYTES_MAX 8192

static bool contains(const void *data, size_t size, const char *text)
{
    return memmem(data, size, text, strlen(text)) != NULL;
}

/* Whether Kafka wrote the directory's meta.properties. Flotilla's file of that
 * name also has a header, a state and a checksum, and corruption would not
 * remove all three. */
static bool is_kafka_dir(struct env *env, const char *dir)
{
    char path[LIMIT_PATH + 32];
    void *data = NULL;
    size_t n = 0;
    snprintf(path, sizeof path, "%s/meta.properties", dir);
    if (env_file_read_whole(env, path, META_BYTES_MAX, &data, &n) != ERR_OK) {
        return false;
    }
    bool kafka =
        contains(data, n, "version=") &&
        (contains(data, n, "node.id=") || contains(data, n, "broker.id=")) &&
        !contains(data, n, "flotilla") && !contains(data, n, "state=") &&
        !contains(data, n, "crc32c=");
    mem_free(data);
    return kafka;
}

#define FOREIGN                                                             \
    "The data directory %.300s was written by Apache Kafka, whose storage " \
    "format Flotilla does not read. "
#define MIGRATE                                                             \
    "To migrate the data, run Kafka on this directory and copy its topics " \
    "and offsets with MirrorMaker 2."

enum err kafka_dir_check(struct env *env, const struct broker_config *c,
                         char *why, size_t why_size)
{
    char dir[LIMIT_PATH];
    if (!config_log_dir(c, 0, dir) || !is_kafka_dir(env, dir)) {
        return ERR_OK;
    }
    snprintf(
        why, why_size,
        FOREIGN
        "Nothing was changed. Set log.dirs to an empty directory. " MIGRATE,
        dir);
    return ERR_REFUSED;
}

void kafka_dir_warn(struct env *env, const struct broker_config *c)
{
    char dir[LIMIT_PATH];
    for (int i = 1; config_log_dir(c, i, dir); i++) {
        if (is_kafka_dir(env, dir)) {
            log_warn("disk",
                     FOREIGN
                     "It stays offline and unchanged. Remove it from "
                     "log.dirs. " MIGRATE,
                     dir);
        }
    }
}
