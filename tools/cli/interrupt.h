/* Ctrl-C and SIGTERM for verbs that end in order, also when nobody reads what
 * they print. */
#ifndef TOOLS_CLI_INTERRUPT_H
#define TOOLS_CLI_INTERRUPT_H

#include <stdbool.h>

/* From now on the first one is only noted; a second one ends the process,
 * unless it comes at once: `timeout` sends its signal twice.
 * `breaks_calls`: a read or write that waits just then fails. Where standard
 * output takes nothing some seconds later, all writing to it fails. */
void interrupt_catch(bool breaks_calls);
/* SIGHUP is noted as well, however often it comes, unless it is ignored. */
void interrupt_catch_hangup(void);
/* When all is in order: ends the process by SIGHUP, if that came. */
void interrupt_end_if_hung_up(void);
bool interrupt_came(void);
/* Whether standard output was given up so. */
bool interrupt_cut_output(void);

#endif
