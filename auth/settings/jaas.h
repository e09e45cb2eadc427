/* Parses a JAAS line, in which Kafka configures credentials:
 * `org.apache...PlainLoginModule required user_alice="secret";`. */
#ifndef AUTH_SETTINGS_JAAS_H
#define AUTH_SETTINGS_JAAS_H

#include <stdbool.h>
#include <stddef.h>

/* Stores the class name in `module`, and calls `each`, unless it is NULL, for
 * every option. Returns false if the line is malformed. */
bool jaas_read(const char *text, char *module, size_t module_size,
               void (*each)(void *arg, const char *name, const char *value),
               void *arg);

#endif
