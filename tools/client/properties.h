/* The client properties of -X and --command-config, with librdkafka's names. */
#ifndef TOOLS_CLIENT_PROPERTIES_H
#define TOOLS_CLIENT_PROPERTIES_H

#include "base/tls/tls.h"
#include "tools/cli/cli.h"

/* Returns the last value of a property, or `otherwise` if the property is not
 * set or the command has no -X option. */
const char *client_property(const struct cli *cli, const char *key,
                            const char *otherwise);
bool client_uses_tls(const struct cli *cli);
/* Call after a failure to load the TLS settings. Exits with an explanation if
 * they include a PKCS12 keystore, and FIPS mode cannot open such a store. */
void client_explain_keystore(const struct cli *cli);
bool client_uses_sasl(const struct cli *cli);
/* The SASL mechanism, or "" if none is set or SASL is not used. */
const char *client_mechanism(const struct cli *cli);
/* Whether this is a property of the schema registry's client. */
bool client_is_registry_property(const char *key);
/* Whether the certificates of brokers are verified, and their host names. */
bool client_checks_certificates(const struct cli *cli);
bool client_checks_hosts(const struct cli *cli);

/* The TLS context for brokers. If a property is unusable, this function and the
 * next end the process with EXIT_FAILED. */
struct tls_context *client_broker_tls(const struct cli *cli);
/* A context that trusts the PEM file `ca`, which `property` has named, or with
 * NULL the system's certificates. */
struct tls_context *client_https_tls(const struct cli *cli, const char *ca,
                                     const char *property);

#endif
