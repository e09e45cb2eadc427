/* Clients of compare-and-set registers (jepsen/register/README.md). They exist
 * only with the option `registers`, so that other seeds keep their events.
 * Without the option, these functions do nothing. */
#ifndef TESTS_SIM_WHOLE_REGISTERS_REGISTERS_H
#define TESTS_SIM_WHOLE_REGISTERS_REGISTERS_H

#include "tests/sim/whole/impl.h"

/* The clients create their topic. registers_ready reports that. */
void registers_add(struct world *w);
bool registers_ready(void *world);
int registers_actors(const struct world *w);
struct sim_node *registers_node(const struct world *w, int n);
/* Draws a partition of the topic, for a move. */
void registers_draw_partition(struct prng *rng, char topic[16],
                              int32_t *partition);
/* Whether every client has succeeded often enough after the faults. */
bool registers_done(const struct world *w);
/* Fails the run unless the history is linearizable. */
void registers_finish(struct world *w);
void registers_free(struct world *w);

#endif
