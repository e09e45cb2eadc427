/* Finds listeners that other machines can use without authenticating. */
#ifndef TOOLS_SERVER_OPEN_LISTENERS_H
#define TOOLS_SERVER_OPEN_LISTENERS_H

#include "config/keys.h"

/* Calls `tell` with a warning for each unauthenticated listener, including the
 * peer listener. */
void open_listeners_warn(const struct broker_config *c,
                         void (*tell)(void *arg, const char *sentence),
                         void *arg);

#endif
