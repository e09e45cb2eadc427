/* This broker's registration with the controller, and its heartbeats, which
 * carry its applied index and its reports of leaders and replicas. At most
 * one registration and one heartbeat are in flight, the heartbeat only to
 * the current controller. Runs on shard 0. */
#ifndef METADATA_MEMBER_HEARTBEAT_H
#define METADATA_MEMBER_HEARTBEAT_H

#include "metadata/metadata.h"

struct metadata;

#define BEAT_FORMAT 1

enum heartbeat_code {
    HEARTBEAT_OK,
    HEARTBEAT_UNKNOWN, /* the broker is not registered */
    HEARTBEAT_REFUSED  /* another directory has this node id */
};

struct heartbeat {
    struct uuid registration; /* the id of the registration request */
    struct call *registering;
    log_index registered; /* index of the registration; 0: none yet */
    uint64_t begun_ms;    /* time of heartbeat_start */
    /* When a majority of the seeds began to reject this broker; or 0. */
    uint64_t outcast_ms;
    bool ready_told;   /* the owner's `ready` has been called */
    bool heard;        /* the controller accepted the last heartbeat */
    uint64_t heard_ms; /* time of the controller's last response */
    struct env_timer timer;
    bool wanted; /* a heartbeat is due in this event loop iteration */
    struct rpc_call rpc;
    bool in_flight;
    bool again; /* another heartbeat is due after the response */
    node_id sent_to;
    struct leadership *leadership;
    struct replica_reports *replica_reports;
};

void heartbeat_init(struct metadata *m);
void heartbeat_free(struct heartbeat *h);
void heartbeat_start(struct metadata *m);
void heartbeat_stop(struct metadata *m);
void heartbeat_role_changed(struct metadata *m);
void heartbeat_applied(struct metadata *m);
/* Requests a heartbeat, which heartbeat_run sends at the end of the event loop
 * iteration. */
void heartbeat_soon(struct metadata *m);
void heartbeat_run(struct metadata *m);
void heartbeat_check(const struct metadata *m);

/* The index of this broker's registration; 0 while it has none. */
static inline log_index heartbeat_registration(const struct heartbeat *h)
{
    return h->registered;
}
/* Whether the broker has registered and applied its registration at least
 * once. */
static inline bool heartbeat_is_ready(const struct heartbeat *h)
{
    return h->ready_told;
}
static inline uint64_t heartbeat_started_ms(const struct heartbeat *h)
{
    return h->begun_ms;
}
/* The time of the controller's last response, or else of heartbeat_start. */
static inline uint64_t heartbeat_last_contact_ms(const struct heartbeat *h)
{
    return h->heard_ms > h->begun_ms ? h->heard_ms : h->begun_ms;
}

#endif
