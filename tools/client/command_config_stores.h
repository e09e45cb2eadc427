/* Java keystores and truststores of --command-config. The client library reads
 * no JKS, and no PKCS12 truststore, so they are converted in memory. */
#ifndef TOOLS_CLIENT_COMMAND_CONFIG_STORES_H
#define TOOLS_CLIENT_COMMAND_CONFIG_STORES_H

#include "base/tls/tls.h"
#include "tools/cli/cli.h"

/* Converts the store at `store.name` to an in-memory PEM file, which lasts
 * until the process ends. Returns the file's path, valid until the next call.
 * Returns NULL if the store is left to librdkafka, to read or to report as
 * unreadable. A store that cannot be decoded is a usage error. */
const char *command_config_store_as_pem(const struct cli *cli,
                                        struct tls_store store);

#endif
