/* Derives each broker's link measures (fitness_rules.h) from the links in all
 * reports, and chooses the end of a broken link to blame. Pure. */
#ifndef BROKER_PEERS_FITNESS_FITNESS_LINKS_H
#define BROKER_PEERS_FITNESS_FITNESS_LINKS_H

#include "broker/peers/fitness/fitness_judge.h"

/* Sets broken[x], which starts zeroed, to the running brokers whose link with x
 * is broken in either direction. */
void fitness_links_broken(const struct fitness_cluster *c, uint64_t *broken);
/* The seconds with packet loss that most links of broker x have at least. A
 * broken link counts as lossy, if some other link is. */
uint32_t fitness_links_loss(const struct fitness_cluster *c, int x);
/* Sets the link measures, except those of blame. */
void fitness_links_measure(const struct fitness_cluster *c,
                           struct fitness_measures *all);
/* One end of each broken link between `candidates`, because leaders must reach
 * each other, for example to write transaction markers. */
uint64_t fitness_links_blame(const struct fitness_cluster *c,
                             uint64_t candidates);
/* The delay that most of the local broker's links have, in either direction. */
uint32_t fitness_links_delay_ms(const struct fitness_cluster *c);

#endif
