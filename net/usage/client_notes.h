/* Says in words what is risky about a client. Pure. */
#ifndef NET_USAGE_CLIENT_NOTES_H
#define NET_USAGE_CLIENT_NOTES_H

#include "base/codec/wire.h"

#define CLIENT_NOTES_MAX 8

/* `flags` are of enum client_flag, and `library` is "NAME VERSION". Returns the
 * number of notes, which are static. */
int client_notes(struct wire_str role, int flags, struct wire_str library,
                 struct wire_str notes[CLIENT_NOTES_MAX]);

#endif
