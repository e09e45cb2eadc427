/* OpenSSL's own random bytes decide how long keys and signatures are, and so
 * where the simulated network cuts them. */
#ifndef TESTS_UNIT_SUPPORT_FIXED_RANDOM_H
#define TESTS_UNIT_SUPPORT_FIXED_RANDOM_H

/* From the first call on they are the same in every run; RANDOM_SEED=n in the
 * environment gives others. */
void fixed_random_use(void);

#endif
