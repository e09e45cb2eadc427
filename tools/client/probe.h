/* Asks one broker, over the Kafka wire, what it knows of its cluster, and how
 * its disk is. */
#ifndef TOOLS_CLIENT_PROBE_H
#define TOOLS_CLIENT_PROBE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tools/client/address.h"

struct cli;

struct probe {
    int n_brokers;                              /* registered and live */
    int32_t controller;                         /* -1: not known */
    char controller_address[ADDRESS_TEXT_SIZE]; /* "": not known */
};
/* Asks the broker at "host:port";
 * blocks for at most `timeout_ms`. False: no answer, see client_why. */
bool probe_broker(const struct cli *cli, const char *address, int timeout_ms,
                  struct probe *out);

/* Of several disks the one that lacks room most. */
struct probe_disk {
    bool cordoned; /* it takes no records, for it is full; or it is to get no
                    * new replicas */
    bool all_cordoned;        /* and so are the others */
    int64_t bytes, available; /* -1: not known */
    char dir[256];            /* the directory that these describe */
    char offline[400];        /* directories that have failed, with commas */
};
/* False: no answer, or it does not say. */
bool probe_disk(const struct cli *cli, const char *address, int timeout_ms,
                struct probe_disk *out);

#endif
