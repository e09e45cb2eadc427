/* Recognizes data directories that Apache Kafka wrote. */
#ifndef BROKER_DISK_KAFKA_DIR_H
#define BROKER_DISK_KAFKA_DIR_H

#include "base/env/env.h"
#include "config/keys.h"

/* Returns ERR_REFUSED with a message if Kafka wrote the first directory of
 * log.dirs. Writes nothing. */
MUST_USE enum err kafka_dir_check(struct env *env,
                                  const struct broker_config *c, char *why,
                                  size_t why_size);
/* Warns if Kafka wrote any other directory of log.dirs. The broker starts
 * without those directories, as earlier releases did. */
void kafka_dir_warn(struct env *env, const struct broker_config *c);

#endif
