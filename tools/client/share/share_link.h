/* The client side of one share session: a connection to a broker, and the
 * partitions that are fetched from it. Closing the session releases the records
 * that are not acknowledged. Blocking. Functions that return an int16_t return
 * a Kafka error code. */
#ifndef TOOLS_CLIENT_SHARE_SHARE_LINK_H
#define TOOLS_CLIENT_SHARE_SHARE_LINK_H

#include "schema/share_acknowledge.h"
#include "schema/share_fetch.h"
#include "tools/client/address.h"
#include "tools/client/request.h"

struct share_link {
    const struct cli *cli;
    struct wire_str group, member;
    char address[ADDRESS_TEXT_SIZE];
    /* Private; zero at first. */
    struct share_fetch_request_topic *topics;
    int32_t n_topics, epoch;
};
/* Adds a partition. Call before the first fetch, with each topic's partitions
 * in a row. */
void share_link_add(struct share_link *l, struct uuid topic, int32_t partition);
/* Acquires at most `max_records`. Memory is managed as in client_request. */
int16_t share_link_fetch(struct share_link *l, int32_t max_records,
                         int32_t wait_ms, struct arena *arena,
                         struct share_fetch_response *out);
/* Returns the first error of the response or of any of its partitions. */
int16_t share_link_acknowledge(struct share_link *l,
                               struct share_acknowledge_request_topic *topics,
                               int32_t n_topics);
void share_link_close(struct share_link *l);

#endif
