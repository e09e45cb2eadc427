/* The verdict on a broker's fitness to lead. Every broker computes it for all
 * brokers from the same reports (fitness_judge.h), and each shard reads it with
 * peer_status_fitness(). Safety never depends on it. */
#ifndef BROKER_PEERS_FITNESS_H
#define BROKER_PEERS_FITNESS_H

#include <stdbool.h>

/* In order of severity. The numbers are sent to other brokers. */
enum fitness_cause {
    FITNESS_OK,
    FITNESS_UNSTABLE,     /* it has crashed or paused repeatedly */
    FITNESS_DISK_SLOW,    /* its WAL writes take far longer than its peers' */
    FITNESS_PACKET_LOSS,  /* on most of its links */
    FITNESS_LINK_DOWN,    /* it cannot reach a broker that others reach */
    FITNESS_ISOLATED,     /* it cannot reach a majority of the brokers */
    FITNESS_DISK_STALLED, /* a WAL write does not complete */
    FITNESS_CAUSES
};

/* All zero for a fit broker, and for one that is simply down. */
struct fitness {
    enum fitness_cause cause;
    bool recovering; /* the fault has ended, but the back-off has not */
    /* The broker leads only partitions that no other broker can lead. False in
     * spite of a cause if demotion is off, or if a minority is already
     * demoted. */
    bool demoted;
    /* The broker cannot keep up with the metadata, so clients are sent
     * elsewhere and metadata changes do not wait for it. */
    bool out_of_service;
    /* The broker is at one end of a broken link, so it would be a poor
     * controller. */
    bool partly_connected;
};

/* For logs, metrics and JSON: "ok", "disk-stalled" and so on. */
const char *fitness_cause_name(enum fitness_cause cause);

#endif
