/* Logs in by SASL, as -X has it (sasl.mechanism, ...). */
#ifndef TOOLS_CLIENT_WIRE_LOGIN_H
#define TOOLS_CLIENT_WIRE_LOGIN_H

#include "tools/client/channel.h"

/* False: `why` is a phrase. */
bool wire_login(const struct cli *cli, struct channel *channel,
                const char *host, char *why, size_t why_size);

#endif
