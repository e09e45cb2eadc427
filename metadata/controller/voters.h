/* Which brokers vote on the metadata. Pure: the same brokers give the same
 * answer.
 *
 * One, three or five vote: an even number needs one more to agree, and can lose
 * no more. The number never follows from who is alive. They are spread over
 * racks; among equals those vote that have been members longest. Dedicated
 * controllers come first; brokers then only fill the number up to three. */
#ifndef METADATA_CONTROLLER_VOTERS_H
#define METADATA_CONTROLLER_VOTERS_H

#include "metadata/image/image.h"

/* What an operator has set for one broker. */
extern const char VOTER_KEY[];
enum voter_setting { VOTER_AUTO, VOTER_ALWAYS, VOTER_NEVER };
enum voter_setting image_voter_setting(const struct image *image, node_id node);

struct voter_candidate {
    struct group_replica replica;
    const char *rack; /* NULL: none; all such brokers are one rack */
    enum voter_setting setting;
    bool dedicated; /* a dedicated controller */
    bool is_new;    /* it joined, and has not registered */
    bool drained;   /* it votes only where too few others can */
    bool absent;    /* the same, after those that are drained */
    bool chosen;    /* out */
};

/* How many of them are to vote. */
int voters_count(const struct voter_candidate *list, int n);
/* Marks `n_voters` of them as chosen. The oldest member is first in `list`. */
void voters_choose(struct voter_candidate *list, int n, int n_voters);

#endif
