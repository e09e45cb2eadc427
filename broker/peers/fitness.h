/* The verdict on a broker's fitness to lead. Every broker computes all verdicts
 * from the same reports (fitness_judge.h), and shards read them with
 * peer_status_fitness(). Safety never depends on a verdict. */
#ifndef BROKER_PEERS_FITNESS_H
#define BROKER_PEERS_FITNESS_H

#include <stdbool.h>
#include <stdint.h>

#include "raft/host/demotion.h"

/* Why a broker is unfit to lead, in the order of precedence: a later cause
 * explains an earlier one. That is why the two causes that fitness_waits.h
 * finds rank low. */
enum fitness_cause {
    FITNESS_OK,
    FITNESS_CLOCK,          /* a majority disagrees with its clock */
    FITNESS_UNSTABLE,       /* repeated crashes or pauses */
    FITNESS_DIRECTORY_SLOW, /* requests wait for one data directory */
    FITNESS_REQUESTS_SLOW,  /* requests wait far longer than on its peers */
    FITNESS_DISK_SLOW,      /* WAL writes are far slower than on its peers */
    FITNESS_LINK_DOWN,      /* cannot reach a broker that others reach */
    FITNESS_PACKET_LOSS,    /* packet loss on the links to most peers */
    FITNESS_ISOLATED,       /* cannot reach a majority of the brokers */
    FITNESS_DISK_STALLED,   /* a WAL write does not complete */
    FITNESS_CAUSES
};

/* The verdict on one broker. All zero if the broker is fit, or is simply
 * down. */
struct fitness {
    enum fitness_cause cause;
    enum demotion effect; /* if it is demoted */
    bool recovering;      /* the fault has ended, but the back-off has not */
    /* The broker leads only partitions that no other broker can lead. An unfit
     * broker is not demoted if demotion is disabled, or if the maximum (a
     * minority of the brokers) is already demoted. */
    bool demoted;
    /* The broker cannot keep up with the metadata, so clients are sent
     * elsewhere and metadata changes do not wait for it. */
    bool out_of_service;
    /* The broker is at one end of a broken link, so it would be a poor
     * controller. */
    bool partly_connected;
    uint8_t waits_for; /* the enum wait_cause of slow requests or directories */
    /* A bit for each slow data directory, in the order of log.dirs. */
    uint32_t directories;
};

/* For logs, metrics and JSON: "ok", "disk-stalled" and so on. */
const char *fitness_cause_name(enum fitness_cause cause);

#endif
