/* Recognizes data directories that Apache Kafka wrote. */
#ifndef BROKER_DISK_KAFKA_DIR_H
#define BROKER_DISK_KAFKA_DIR_H

#include "base/env/env.h"
#include "config/keys.h"

/* ERR_REFUSED with a message if the first of log.dirs is Kafka's. Only reads.
 */
MUST_USE enum err kafka_dir_check(struct env *env,
                                  const struct broker_config *c, char *why,
                                  size_t why_size);
/* Warns of the other directories. The broker starts without them, as earlier
 * releases did. */
void kafka_dir_warn(struct env *env, const struct broker_config *c);

#endif
