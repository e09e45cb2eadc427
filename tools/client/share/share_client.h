/* A member of a share group, built on our own codec because the librdkafka of
 * current distributions has no share consumer. The member sends heartbeats, and
 * keeps a link (share_link.h) to each leader of its partitions, or one to a
 * gateway.
 *
 * Blocking, and without a thread. A member that is not refreshed within the
 * session timeout is removed from the group, and then joins again. */
#ifndef TOOLS_CLIENT_SHARE_SHARE_CLIENT_H
#define TOOLS_CLIENT_SHARE_SHARE_CLIENT_H

#include "schema/share_group_heartbeat.h"
#include "tools/client/routes.h"
#include "tools/client/share/share_link.h"

struct share_client {
    const struct cli *cli;
    const char *group;
    struct wire_str *topics;
    int n_topics;
    /* The caller zeroes the remaining fields. */
    struct share_link *links;
    int n_links;
    /* The links are up to date. The caller clears this flag after a link
     * fails. */
    bool routed;
    /* Private. */
    char id[UUID_TEXT_SIZE];
    int32_t epoch;
    int64_t heartbeat_ms; /* when the next heartbeat is due */
    const struct share_group_heartbeat_response_assignment *assignment;
    struct arena assignment_arena;
    struct routes routes;
};
/* Sends a heartbeat if one is due. May replace the links, so acknowledge all
 * records first. Returns a Kafka error code; the links stay usable after an
 * error. */
int16_t share_client_refresh(struct share_client *c);
/* The name of a topic that the links fetch from; empty for any other topic. */
struct wire_str share_client_topic(const struct share_client *c,
                                   const struct uuid *id);
/* Leaves the group. */
void share_client_close(struct share_client *c);

#endif
