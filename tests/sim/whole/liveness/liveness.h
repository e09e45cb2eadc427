/* Availability while a minority of the brokers stays faulty. See README.md. */
#ifndef TESTS_SIM_WHOLE_LIVENESS_LIVENESS_H
#define TESTS_SIM_WHOLE_LIVENESS_LIVENESS_H

#include <stdint.h>

/* Runs the seeds, and prints each missed bound and the longest pauses. Returns
 * an exit status. A safety violation ends the process. */
int liveness_run(uint64_t first_seed, uint64_t count);

#endif
