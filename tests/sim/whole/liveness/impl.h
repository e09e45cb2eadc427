/* What the files of this folder share. */
#ifndef TESTS_SIM_WHOLE_LIVENESS_IMPL_H
#define TESTS_SIM_WHOLE_LIVENESS_IMPL_H

#include "jepsen/support/random.h"
#include "tests/sim/whole/impl.h"

#define PARTITIONS 6   /* in the test topic */
#define COORDINATORS 3 /* partitions of each internal topic */
#define TOPIC "t0"
#define CANARIES_MAX (3 * PARTITIONS + 2 * COORDINATORS + 1 + BROKERS_MAX)
#define VICTIMS_MAX 2
/* The size of each partition's records in a seed with load. */
#define LOAD_BYTES 24000
/* The size of a request that is meant to saturate a disk or a link. */
#define FLOOD_BYTES 500000

/* ---- faults.c ------------------------------------------------------------ */
struct victim {
    struct trial *trial;
    struct whole_broker *broker;
};

struct fault {
    const char *name;
    void (*inject)(struct victim *v);
    /* For how long operations may be slow after the fault begins. */
    uint64_t recovery_s;
    bool silent;    /* clients notice the fault only by a timeout */
    bool repeats;   /* the broker fails again and again */
    bool one_link;  /* it hides the broker from one peer */
    bool harmless;  /* no broker is at fault, so no leader may move */
    bool loaded;    /* it needs load, two data directories and backlogs */
    bool confined;  /* it hits only the second data directory */
    bool two_ends;  /* it hits a link, whose other end may be blamed */
    bool moves;     /* in some seeds it ends, and then hits another broker */
    bool saturates; /* it needs uncached reads, and three or six brokers */
    bool restarts;  /* a broker restarts, so leaders move in any case */
};
#define FAULTS 31
extern const struct fault faults[FAULTS];
/* Ends the faults of disks and links. */
void faults_end(struct trial *t);
/* Ends all faults for good. */
void faults_heal(struct trial *t);

/* ---- canary.c, requests.c ------------------------------------------------ */
enum role {
    ROLE_PRODUCE,
    ROLE_FETCH,
    ROLE_BACKLOG, /* fetches the oldest records, which are on disk */
    ROLE_COMMIT,
    ROLE_TRANSACT,
    ROLE_CREATE,
    ROLE_BOOTSTRAP,
    ROLES
};

/* A client that repeats one operation, and times it with its retries. */
struct canary {
    struct client client;
    struct trial *trial;
    enum role role;
    /* Selects the canary's partition, group, transactional id or bootstrap
     * broker. */
    int index;
    struct env_timer timer;

    /* Routing. Brokers are indexes, and -1 is unknown. */
    int source; /* the broker for requests that any broker can serve */
    bool source_responded;
    unsigned listed; /* a bit for each broker in the last Metadata response */
    int coordinator;
    bool stale;     /* Metadata is the next request */
    bool refreshes; /* refreshes its metadata even without an error */

    /* The operation in progress. */
    uint64_t began_ns; /* 0: none */
    int partition;
    bool produced;
    /* A consumer's operation ends once it has read past this offset. */
    int64_t fetch_offset;
    char state[96]; /* the last request and its result */

    int64_t n_done;
    int64_t position;    /* a consumer's offset */
    int64_t producer_id; /* -1: none */
    int16_t producer_epoch;
    int32_t sequence;
};
void canary_add(struct trial *t, enum role role, int index);
/* Sends a request, or retries later if Metadata does not list the broker. */
void canary_send(struct canary *c, int broker, int16_t api, const void *request,
                 answer_cb cb);
/* False: the request has failed, and a retry is scheduled. */
bool canary_accept(struct canary *c, const struct answer *a, int16_t error);
/* Sends the operation's next request. */
void canary_continue(struct canary *c);
void canary_finish(struct canary *c);
bool canary_floods(const struct canary *c);

/* ---- liveness.c ---------------------------------------------------------- */
struct trial {
    struct world world;
    int16_t replication;
    struct canary canaries[CANARIES_MAX];
    int n_canaries;
    struct victim victims[VICTIMS_MAX];
    int n_victims;
    unsigned suspects; /* a bit for each broker that may be found unfit */
    int64_t acked[PARTITIONS]; /* the highest acknowledged offset */
    bool loaded, healed;
    bool one_witness; /* too few peers see the failures to demote the broker */
    bool hot;         /* the producer of partition 0 does not pause */
    /* A bit for each role whose clients all flood partition 0. */
    unsigned floods;
    uint64_t recovered_ns; /* operations must be fast from then on */
    uint64_t pause_ns;     /* the longest operation */
    uint64_t slow_ns; /* total time of slow operations since recovered_ns */
    char description[256];
};
void trial_describe(struct trial *t, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Accounts for the canary's operation up to now. */
void trial_measure(struct trial *t, const struct canary *c);

#endif
