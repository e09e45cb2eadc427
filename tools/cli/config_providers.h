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
/* Records a config.providers setting; its first value wins. Returns false for
 * any other key. */
bool providers_take(struct providers *p, const char *key, const char *value);
/* Returns `value` with its references resolved; free it with mem_free. On
 * failure, returns NULL with the reason in `why`. On success, `why` is a
 * warning or "". */
char *providers_fill(struct providers *p, const char *value, char *why,
                     size_t why_size);
/* Whether `path` is a pipe or a device, and whether providers_fill has read
 * one. */
bool path_is_stream(const char *path);
bool providers_read_a_stream(const struct providers *p);

#endif
