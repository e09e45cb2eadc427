/* Lets commands see and reach each broker behind a gateway listener, which
 * shows Kafka clients only one.
 *
 * After a SelectBroker request, the gateway reports real ids, and addresses of
 * the form ID@HOST:PORT. wire_call reaches such an address by connecting to
 * HOST:PORT and selecting that broker. librdkafka keeps using the one broker.
 *
 * Blocking; any thread. */
#ifndef TOOLS_CLIENT_GATEWAY_GATEWAY_H
#define TOOLS_CLIENT_GATEWAY_GATEWAY_H

#include <librdkafka/rdkafka.h>

#include "tools/client/address.h"
#include "tools/client/wire_call.h"

/* Removes "ID@" from the host and returns the id; -1 if there is none. */
int32_t gateway_take_broker(struct address *address);
/* Sends SelectBroker; -1 selects none. False: `why` is a phrase. */
bool gateway_select(struct channel *channel, int32_t broker, const char **why);
/* Whether a response names the gateway in place of a real broker. */
bool gateway_is_in(int16_t api, const void *response);

/* Replaces a gateway's metadata of all topics with that of the real brokers,
 * and leaves any other as it is. After an error, *metadata is freed and NULL.
 */
rd_kafka_resp_err_t gateway_real_metadata(
    const struct cli *cli, const struct rd_kafka_metadata **metadata);
/* The id under which librdkafka knows the first broker of such metadata. */
int32_t gateway_first_broker(const struct rd_kafka_metadata *metadata);
/* The real id for one that librdkafka reports; -1 if it cannot be found. */
int32_t gateway_real_controller(const struct cli *cli, int32_t id);
int32_t gateway_real_coordinator(const struct cli *cli, const char *group,
                                 int32_t id);

#endif
