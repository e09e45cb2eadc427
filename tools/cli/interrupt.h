/* Graceful shutdown of subcommands on Ctrl-C and SIGTERM, even if their output
 * is not being read. */
#ifndef TOOLS_CLI_INTERRUPT_H
#define TOOLS_CLI_INTERRUPT_H

#include <stdbool.h>

/* Installs the handlers. The first signal only sets a flag. A second signal
 * ends the process, unless it follows immediately, because `timeout` sends its
 * signal twice. With `breaks_calls`, the signal fails a blocked read or write.
 * If standard output is still blocked a few seconds later, all writes to it
 * fail. */
void interrupt_catch(bool breaks_calls);
/* Also catches SIGHUP, any number of times, unless it is ignored. */
void interrupt_catch_hangup(void);
/* Call after cleanup. Ends the process with SIGHUP if one was received. */
void interrupt_end_if_hung_up(void);
bool interrupt_came(void);
/* Whether standard output was abandoned because it stayed blocked. */
bool interrupt_cut_output(void);

#endif
