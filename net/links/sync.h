/* Keeps topics, settings, group offsets and ACLs in step with the sources of
 * cluster links, and completes promotions and failovers.
 *
 * One broker does this: the controller, or the broker that stands in for a
 * dedicated controller. Every round starts from the image and the source, so
 * another broker can take over at any time.
 *
 * Thread: shard 0's. */
#ifndef NET_LINKS_SYNC_H
#define NET_LINKS_SYNC_H

#include "broker/shard/shard.h"
#include "schema/describe_links.h"

struct link_sync *link_sync_new(struct broker_shard *first);
/* Stops syncing all links. Returns true if a worker is still busy, and then
 * calls `idle` later. */
bool link_sync_close(struct link_sync *sync, void (*idle)(void *arg),
                     void *arg);
void link_sync_free(struct link_sync *sync);

/* The time since the last complete sync, or since this broker began to try.
 * Returns false if this broker does not sync the link, or the link is paused or
 * stopped. */
bool link_sync_age(const struct broker_shard *first, const struct uuid *link,
                   int64_t *ms);

/* Owned by the caller until `done`, which may be called at once. */
struct link_description {
    const struct describe_links_request *request;
    bool forwarded; /* another broker has forwarded the request */
    void (*done)(struct link_description *description);
    void *arg;
    struct describe_links_response response;
    struct arena arena; /* holds the response; freed by the caller */
};
void link_sync_describe(struct link_sync *sync,
                        struct link_description *description);
/* Returns why the whole topic is faulted, or NULL. Thread-safe. */
const char *link_fault_text(const struct image_mirror *mirror);

#endif
