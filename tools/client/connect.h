/* Sets up the command's Kafka client from -b and the client properties. */
#ifndef TOOLS_CLIENT_CONNECT_H
#define TOOLS_CLIENT_CONNECT_H

#include "client/client.h"
#include "tools/cli/cli.h"

/* Returns the process's only client, with a valid token if it uses OAuth. Ends
 * the process if the properties are unusable. */
struct kafka_client *client_connect(const struct cli *cli);
/* Sends the requests that any broker can serve to this address first. */
void client_prefer(const struct cli *cli, const char *address);
/* Writes an address as the client wants it: with a port and no protocol. */
void client_normalize(const char *address, char out[LIMIT_ADDRESS]);

#endif
