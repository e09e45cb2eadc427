/* A year of churn in compressed time. See README.md. */
#ifndef TESTS_SIM_YEAR_YEAR_H
#define TESTS_SIM_YEAR_YEAR_H

#include <stdint.h>

/* `scale` multiplies the clients of a day. Returns the exit status. */
int year_run(uint64_t seed, int scale);

#endif
