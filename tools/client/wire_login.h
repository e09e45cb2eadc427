/* SASL authentication, configured by the -X properties (sasl.mechanism,
 * ...). */
#ifndef TOOLS_CLIENT_WIRE_LOGIN_H
#define TOOLS_CLIENT_WIRE_LOGIN_H

#include "tools/client/channel.h"

/* On failure, returns false with the reason in `why`. */
bool wire_login(const struct cli *cli, struct channel *channel,
                const char *host, char *why, size_t why_size);

#endif
