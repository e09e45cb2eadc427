/* What a demotion does to a broker, mildest first. The broker's rules choose a
 * level (broker/peers/fitness/fitness_rules.c), and Raft groups and request
 * handlers compare it. Of two replicas, the one with the lower level leads. */
#ifndef RAFT_HOST_DEMOTION_H
#define RAFT_HOST_DEMOTION_H

enum demotion {
    DEMOTION_NONE,
    DEMOTION_DIRECTORY,  /* only the leaders in its slow directories move */
    DEMOTION_CONTROLLER, /* it gives up only the metadata's leadership */
    /* From here on, each level includes the earlier ones. */
    DEMOTION_TRANSFER,       /* it transfers all its leaderships */
    DEMOTION_SPARED,         /* leaders do not slow down for it */
    DEMOTION_DEGRADED,       /* it leads only after the other demoted brokers */
    DEMOTION_STALE,          /* clients get metadata and records elsewhere */
    DEMOTION_OUT_OF_SERVICE, /* metadata changes do not wait for it */
    DEMOTION_STEP_DOWN,      /* its leaders step down without a transfer */
};

#endif
