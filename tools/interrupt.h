/* Ctrl-C and SIGTERM for verbs that end in order, also when nobody reads what
 * they print. */
#ifndef TOOLS_INTERRUPT_H
#define TOOLS_INTERRUPT_H

#include <stdbool.h>

/* From now on the first one is only noted; a second one ends the process.
 * `breaks_calls`: a read or write that waits just then fails. Where standard
 * output takes nothing some seconds later, all writing to it fails. */
void interrupt_catch(bool breaks_calls);
bool interrupt_came(void);
/* Whether standard output was given up so. */
bool interrupt_cut_output(void);

#endif
