/* The address of each partition's leader, for the pre-encoded producer.
 *
 * The first successful refresh fixes the number of partitions. A broker keeps
 * its index when it no longer leads any partition. Blocking; main thread
 * only. */
#ifndef TOOLS_COMMANDS_BENCH_LEADERS_H
#define TOOLS_COMMANDS_BENCH_LEADERS_H

#include "tools/client/address.h"
#include "tools/client/request.h"

#define LEADERS_MAX 1024

struct leader {
    int32_t id;
    char address[ADDRESS_TEXT_SIZE];
    int32_t *partitions;
    int32_t n_partitions;
};

/* Starts as all zero. */
struct leaders {
    struct leader brokers[LEADERS_MAX];
    uint32_t n_brokers;
    int32_t n_partitions;
};

/* Returns whether every partition has a leader; if not, `why` is a phrase.
 * If no broker responds, the previous leaders stay. */
bool leaders_refresh(struct leaders *l, const struct cli *cli,
                     const char *topic, int timeout_ms, char *why,
                     size_t why_size);
void leaders_free(struct leaders *l);

#endif
