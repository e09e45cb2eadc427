/* Where other machines get in without proving who they are. */
#ifndef TOOLS_SERVER_OPEN_LISTENERS_H
#define TOOLS_SERVER_OPEN_LISTENERS_H

#include "config/keys.h"

/* A sentence for each such listener, that of brokers too. */
void open_listeners_tell(const struct broker_config *c,
                         void (*tell)(void *arg, const char *sentence),
                         void *arg);

#endif
