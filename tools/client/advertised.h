/* Explains a failure whose cause is a wrong advertised address: the bootstrap
 * broker responds, but a broker that it lists does not. */
#ifndef TOOLS_CLIENT_ADVERTISED_H
#define TOOLS_CLIENT_ADVERTISED_H

#include "tools/cli/cli.h"

/* Names such a broker, its address and the remedy, in complete sentences.
 * Returns NULL if there is none, and on every call after the first. It may take
 * two seconds, even after --wait has expired. */
const char *advertised_diagnose(const struct cli *cli);
/* Prints that diagnosis if a request of the command got no response. */
void advertised_explain_failure(const struct cli *cli);
/* For a command that has reported such addresses itself. */
void advertised_skip(void);

#endif
