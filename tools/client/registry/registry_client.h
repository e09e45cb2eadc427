/* The commands' client of a schema registry: the built-in one, or any other
 * with Confluent's API. Main thread only. */
#ifndef TOOLS_CLIENT_REGISTRY_REGISTRY_CLIENT_H
#define TOOLS_CLIENT_REGISTRY_REGISTRY_CLIENT_H

#include "base/json/in.h"
#include "tools/cli/cli.h"

#define CLI_REGISTRY_OPTION                                          \
    {                                                                \
        "registry", 0, "URL[,...]",                                  \
            "schema registry (default: schema.registry.url, or the " \
            "cluster's own)"                                         \
    }

struct registry_client;

/* Whether --registry or the property schema.registry.url names a registry. */
bool registry_is_named(const struct cli *cli);

struct registry_absence {
    bool disabled; /* the brokers report that they serve no registry */
    char why[400]; /* sentences that include the remedy */
};
/* Returns a client of the named registry, or else of the one that the brokers
 * serve. Returns NULL and prints nothing if there is none. An invalid URL ends
 * the process with EXIT_USAGE. */
struct registry_client *registry_discover(const struct cli *cli,
                                          struct registry_absence *absence);
/* Like registry_discover, but ignores a named registry. */
struct registry_client *registry_discover_built_in(
    const struct cli *cli, struct registry_absence *absence);
/* Like registry_discover, but prints an error and sets *status if it fails. */
struct registry_client *registry_open(const struct cli *cli, int *status);
/* Returns a client of the registries in the list `urls`, which uses only the
 * client properties of `settings`. */
struct registry_client *registry_open_at(const struct cli *settings,
                                         const char *urls);
/* The topic of a registry that was found through the brokers, or NULL. */
const char *registry_client_topic(const struct registry_client *registry);
/* Makes each request give up after this time, if --wait is longer. */
void registry_limit_wait(struct registry_client *registry, int ms);
/* Accepts NULL. */
void registry_close(struct registry_client *registry);

struct registry_response {
    int status; /* the HTTP status; 0: no registry responded */
    int error;  /* the registry's error_code, such as 40401; 0: none */
    struct json_in body;
    const char *why; /* after a failure, the reason without a final period */
    bool resent;     /* an earlier attempt may have taken effect */
};
/* Sends a request to `path`, such as "/schemas/ids/1". `body` is JSON or NULL.
 * After a connection error or a 5xx status, it tries the other URLs in turn,
 * for the length of --wait. Returns true for a 2xx response with a JSON body.
 * The response is in `arena`. */
bool registry_request(struct registry_client *registry, const char *method,
                      const char *path, const char *body, struct arena *arena,
                      struct registry_response *response);
/* Prints "FAILED: why (code).", and returns the exit status that fits. */
int registry_report(const struct cli *cli,
                    const struct registry_response *response,
                    const char *failed, ...)
    __attribute__((format(printf, 3, 4)));

/* Returns "/subjects/SUBJECT", with the subject escaped. */
const char *registry_subject_path(struct arena *arena, struct wire_str subject);

#endif
