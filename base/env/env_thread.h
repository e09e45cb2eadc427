/* Functions about the calling thread, which is an event loop or a worker. */
#ifndef BASE_ENV_ENV_THREAD_H
#define BASE_ENV_ENV_THREAD_H

#include <stdbool.h>

struct env;
struct env_work;

/* Whether the caller may touch what belongs to `env`: it runs in that event
 * loop, or the loop is not running (before the start, after the stop, and
 * between the simulator's events). Callable from any thread. */
bool env_is_current(const struct env *env);

/* While forbidden, a file operation in this event loop is a defect, because a
 * slow disk would delay all of the loop's clients. It fails an assertion in
 * tests, and is otherwise logged and carried out. Only
 * env_file_close is allowed: it hands the file to a worker. */
void env_forbid_files(struct env *env, bool forbidden);
/* For the simulator and for the brokers of tests. Call before any loop runs. */
void env_make_file_rule_fatal(void);

/* Like env_work_submit with ENV_POOL_IO, for a job that a client waits for and
 * that only reads or computes. Such jobs have their own threads. */
void env_read_submit(struct env *env, struct env_work *work);
/* The same for a computation that may take more than a few milliseconds. Such
 * jobs have their own threads too, so that short ones overtake them. */
void env_long_submit(struct env *env, struct env_work *work);
/* Call from an ENV_POOL_IO job that is about to wait for the network. A new
 * thread replaces the calling thread in the pool, so that disk jobs are not
 * delayed. The caller must limit the number of such jobs. */
void env_worker_leave_pool(void);

#endif
