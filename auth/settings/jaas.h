/* A line of Java's authentication (JAAS), as Kafka has credentials in it:
 * `org.apache...PlainLoginModule required user_alice="secret";`. */
#ifndef AUTH_SETTINGS_JAAS_H
#define AUTH_SETTINGS_JAAS_H

#include <stdbool.h>
#include <stddef.h>

/* The class it names; false: it is no such line. `each` is told of every option
 * after it, may be NULL. */
bool jaas_read(const char *text, char *module, size_t module_size,
               void (*each)(void *arg, const char *name, const char *value),
               void *arg);

#endif
