/* Finds out whether a broker has one of Flotilla's private APIs. A broker
 * closes the connection on an API that it lacks, so commands check first.
 *
 * Kafka and releases up to 0.5.0 list no private APIs, and count as having
 * none. The APIs that 0.5.0 already had are therefore sent without this check.
 *
 * Each call sends one request, because brokers are upgraded one by one, also
 * while a command runs. Nothing is printed. */
#ifndef TOOLS_CLIENT_BROKER_APIS_H
#define TOOLS_CLIENT_BROKER_APIS_H

#include "tools/client/request.h"

enum api_support {
    API_IS_SERVED,
    API_IS_MISSING,
    API_IS_UNKNOWN, /* the broker did not respond; see client_why */
};
/* Whether the broker that would get `call` serves its API and version. */
enum api_support broker_api_support(const struct client_request *call);

/* Whether the broker at `address` responds within --wait and serves version 0
 * of `api`. NULL selects any broker. The next request for any broker goes to
 * the same one, unless that broker fails. */
bool broker_has_api(const struct cli *cli, const char *address, int16_t api);

#endif
