/* A simulated node that has no space for new connections. */
#ifndef TESTS_SIM_SIM_CROWDED_H
#define TESTS_SIM_SIM_CROWDED_H

struct sim_node;

/* Makes env_is_crowded true from now on. Connections are still accepted. */
void sim_node_make_crowded(struct sim_node *node);

#endif
