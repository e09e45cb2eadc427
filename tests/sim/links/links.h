/* Two linked clusters of whole brokers in the simulator. See README.md. */
#ifndef TESTS_SIM_LINKS_LINKS_H
#define TESTS_SIM_LINKS_LINKS_H

#include <stdint.h>

/* Runs the seeds and prints their totals. A violation ends the process. Returns
 * an exit status, which is 1 if many seeds left out a part of the scenario. */
int links_run(uint64_t first_seed, uint64_t count);

#endif
