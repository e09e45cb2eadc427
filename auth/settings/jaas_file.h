/* JAAS login configuration files: `KafkaServer { module required a="b"; };`. */
#ifndef AUTH_SETTINGS_JAAS_FILE_H
#define AUTH_SETTINGS_JAAS_FILE_H

#include "config/keys.h"

/* Opens the files that the listener's `key` names, as startup would. On
 * failure, returns ERR_INVALID with a message. */
typedef enum err jaas_file_probe_fn(const struct broker_config *c,
                                    const char *listener, const char *key,
                                    char *why, size_t why_size);

/* Gives every SASL listener the login modules of its section, which is
 * `LISTENER.KafkaServer`, or else `KafkaServer`. As in Kafka, a
 * `sasl.jaas.config` key takes precedence. A file with a syntax error is
 * skipped with a warning, and so is an entry that would make startup fail. No
 * warning contains a password. `probe` may be NULL. */
void jaas_file_apply(struct broker_config *c, const char *text,
                     const char *source, jaas_file_probe_fn *probe,
                     const struct config_problem_fn *problems);

#endif
