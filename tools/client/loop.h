/* The event loop of a command. It runs on the main thread, and only while the
 * command waits for something. */
#ifndef TOOLS_CLIENT_LOOP_H
#define TOOLS_CLIENT_LOOP_H

#include "base/env/env_uv.h"

struct env *loop_env(void);
/* Runs until a callback sets *done and calls env_uv_stop. */
void loop_run_until(const bool *done);
void loop_sleep(int64_t ms);

#endif
