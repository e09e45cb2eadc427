/* A disk with space for the clients' data never rejects a write, and keeps its
 * deleted topics, whatever erasure and compaction copy (../README.md). */
#ifndef TESTS_SIM_WHOLE_SPACE_SPACE_H
#define TESTS_SIM_WHOLE_SPACE_SPACE_H

#include <stdint.h>

/* Returns the exit status. A violation ends the process. */
int space_run(uint64_t first_seed, uint64_t count);

#endif
