/* A simulated broker that mirrors the topic of a scripted source. Failures end
 * the process through sim_fail, so fuzz targets can use it too. */
#ifndef TESTS_UNIT_SUPPORT_LINK_LINKED_BROKER_H
#define TESTS_UNIT_SUPPORT_LINK_LINKED_BROKER_H

#include "link/fetch/status.h"
#include "metadata/links/link_change.h"
#include "tests/unit/support/link/scripted_source.h"

struct linked_broker {
    struct sim *sim;
    struct scripted_source source;
    struct sim_node *node;
    struct broker *broker;
    bool ready, stopped;
    struct uuid topic;
};

/* Starts the source and the broker. */
void linked_start(struct linked_broker *w, uint64_t seed);
/* Creates the link and the mirror. Settings are "key=value key=value". */
void linked_mirror(struct linked_broker *w, const char *link_settings,
                   const char *topic_settings);
void linked_change(struct linked_broker *w, enum link_action action,
                   const char *settings);
void linked_pause_topic(struct linked_broker *w);
void linked_restart(struct linked_broker *w, enum sim_crash how);
/* Stops the broker cleanly, and frees everything. */
void linked_finish(struct linked_broker *w);

struct partition *linked_partition(const struct linked_broker *w,
                                   int32_t partition);
/* The state is FETCHER_STARTING while the partition has no leader. */
struct fetcher_status linked_status(const struct linked_broker *w,
                                    int32_t partition);

#endif
