/* JAAS login configuration files: `KafkaServer { module required a="b"; };`. */
#ifndef AUTH_SETTINGS_JAAS_FILE_H
#define AUTH_SETTINGS_JAAS_FILE_H

#include "config/keys.h"

/* Gives every SASL listener the login modules of its section, which is
 * `LISTENER.KafkaServer`, or else `KafkaServer`. As in Kafka, a
 * `sasl.jaas.config` key takes precedence. ERR_INVALID with a message that
 * quotes nothing of the file: it has a syntax error and `c` is unchanged, or an
 * unusable entry was skipped and the others were applied. */
MUST_USE enum err jaas_file_apply(struct broker_config *c, const char *text,
                                  const char *source, char *why,
                                  size_t why_size);

#endif
