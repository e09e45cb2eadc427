/* Resolves references in the syntax of Kafka's configuration providers:
 * `${env:NAME}`, `${file:/a.properties:key}` and `${directory:/secrets:file}`,
 * under the names that `config.providers` gives them. */
#ifndef TOOLS_CLI_CONFIG_PROVIDERS_H
#define TOOLS_CLI_CONFIG_PROVIDERS_H

#include <stdbool.h>
#include <stddef.h>

struct providers;
struct providers *providers_new(void);
void providers_free(struct providers *p);
/* Learns a key that is about them; the first value counts. False: it is not. */
bool providers_take(struct providers *p, const char *key, const char *value);
/* The value with everything that it refers to; mem_free is the caller's. NULL:
 * `why`, a sentence. Else `why` is "" or what may not be what was meant. */
char *providers_fill(const struct providers *p, const char *value, char *why,
                     size_t why_size);

#endif
