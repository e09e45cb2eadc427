/* Chooses the metadata voters. Pure and deterministic.
 *
 * There are one, three or five: an even number needs a larger majority without
 * tolerating more failures. The number never depends on which brokers are up.
 * Voters are spread over racks, and ties go to the oldest members. There are
 * three instead of five if only three survive the loss of a rack. Dedicated
 * controllers come first; brokers then only fill the number up to three. */
#ifndef METADATA_CONTROLLER_VOTERS_H
#define METADATA_CONTROLLER_VOTERS_H

#include "metadata/image/image.h"

/* The broker setting with which an operator forces or forbids voting. */
extern const char VOTER_KEY[];
enum voter_setting { VOTER_AUTO, VOTER_ALWAYS, VOTER_NEVER };
enum voter_setting image_voter_setting(const struct image *image, node_id node);

struct voter_candidate {
    struct group_replica replica;
    /* NULL if unset; brokers without a rack count as one rack. */
    const char *rack;
    enum voter_setting setting;
    bool dedicated; /* a dedicated controller */
    bool is_new;    /* the broker has joined but not registered */
    bool drained; /* a drained broker votes only if there are too few others */
    bool absent;  /* the broker is down; chosen after drained brokers */
    bool chosen;  /* output of voters_choose */
};

/* Returns how many of the candidates should vote. */
int voters_count(const struct voter_candidate *list, int n);
/* Marks `n_voters` candidates as chosen. `list` must be ordered oldest
 * first. */
void voters_choose(struct voter_candidate *list, int n, int n_voters);

#endif
