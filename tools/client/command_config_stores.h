/* Java keystores and truststores of --command-config. The client library reads
 * no JKS, and no PKCS12 truststore, so they are converted in memory. */
#ifndef TOOLS_CLIENT_COMMAND_CONFIG_STORES_H
#define TOOLS_CLIENT_COMMAND_CONFIG_STORES_H

#include "base/tls/tls.h"
#include "tools/cli/cli.h"

/* The path of an in-memory PEM file with the contents of the store at
 * `store.name`; the file lasts until the process ends, the returned
 * text until the next call. NULL: the library reads the
 * file itself, or reports that it cannot be read. A store that cannot be
 * decoded is a usage error. */
const char *command_config_store_as_pem(const struct cli *cli,
                                        struct tls_store store);

#endif
