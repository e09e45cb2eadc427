/* The table that says when a broker is unfit to lead: what is measured, against
 * what on its peers, the threshold, which load excuses it, and the effect.
 * Pure.
 *
 * Only a broker's own disks and its links to other brokers are measured. So a
 * client's network or behavior cannot demote a broker. */
#ifndef BROKER_PEERS_FITNESS_FITNESS_RULES_H
#define BROKER_PEERS_FITNESS_FITNESS_RULES_H

#include "broker/peers/fitness.h"

#define SLOW_WAIT_MS 500

enum fitness_measure {
    MEASURE_NONE,
    /* Of every broker, from the reports (fitness_judge.c). */
    MEASURE_WAL_PENDING_MS, /* these four as in struct disk_timing */
    MEASURE_WAL_PEAK_MS,
    MEASURE_WAL_BEST_MS,
    MEASURE_WAL_TYPICAL_MS,
    MEASURE_PEAK_MS,        /* the longest recent wait of any kind */
    MEASURE_BROKER_PEAK_MS, /* the same, without flushes and directories */
    MEASURE_DISK_KIB,       /* per second, of the WAL's device */
    MEASURE_DISK_WRITES,    /* per second, to the replicas on that device */
    MEASURE_ACKED_KIB,      /* per second; or sent, on a link that is full */
    MEASURE_ACKED_BATCHES,  /* per second */
    MEASURE_FUTILE,         /* 1: demoting it has only moved the trouble */
    MEASURE_WRITTEN_KIB,    /* per second; counted, where DISK_KIB estimates */
    MEASURE_OVERLOADED,     /* 1: it has lately kept holding producers back */
    MEASURE_WRONG_CLOCK,    /* 1: a majority disagrees with its clock */
    MEASURE_WITNESSES,      /* peers that have seen it fail repeatedly */
    /* Of every broker, from the links in all reports (fitness_links.h). */
    MEASURE_UNREACHED_MAJORITY, /* 1: its links to a majority are broken */
    MEASURE_LOSS,               /* seconds with packet loss on most links */
    MEASURE_LEAST_LOSS,         /* the same, on its best link */
    MEASURE_BLAMED,             /* 1: it is blamed for a broken link */
    MEASURE_BLAMED_LOSS,        /* MEASURE_LOSS, if it is blamed */
    /* Of the local broker, or of one of its directories (fitness_waits.h). */
    MEASURE_WAIT_MS,        /* a request's wait, if such waits are frequent */
    MEASURE_LINK_WAIT_MS,   /* the part of that wait that pings show too */
    MEASURE_STUCK_MS,       /* a wait without any progress */
    MEASURE_RECENT_MS,      /* the longest recent request, flush or ping */
    MEASURE_RECENT_LINK_MS, /* the longest recent ping */
    MEASURE_DIRECTORY_KIB,  /* per second, without the WAL's writes */
    MEASURE_BUSY_FOLLOWERS, /* peers whose loaded disks explain the wait */
    FITNESS_MEASURES
};

/* A peer is left out of a comparison for which it has this value. */
#define MEASURE_UNKNOWN UINT32_MAX
/* A device that delivers this many KiB per second can be merely busy. */
#define BUSY_DISK_KIB 4096
/* So can one that completes this many writes and fsyncs per second. The WAL's
 * own do not count: a faster disk has more of them for the same load. */
#define BUSY_DISK_WRITES 250
/* How many times worse than most peers an unfit broker is. */
#define OUTLIER_FACTOR 4

struct fitness_measures {
    uint32_t of[FITNESS_MEASURES];
};

/* A broker or directory, and the brokers that it is compared with. */
struct fitness_subject {
    const struct fitness_measures *own, *all;
    uint64_t peers; /* a bit for each index of `all` */
};

/* Whether the subject has this fault. `known`: it had the fault in the last
 * tick. */
bool fitness_rule_holds(enum fitness_cause cause, bool known,
                        const struct fitness_subject *s);
enum demotion fitness_rule_effect(enum fitness_cause cause);
/* Whether load can look like this fault. */
bool fitness_rule_depends_on_load(enum fitness_cause cause);

#endif
