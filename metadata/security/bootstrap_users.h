/* The initial users of a new cluster. bootstrap.users.file has one line
 * NAME=PASSWORD for each, in the syntax of server.properties. */
#ifndef METADATA_SECURITY_BOOTSTRAP_USERS_H
#define METADATA_SECURITY_BOOTSTRAP_USERS_H

#include "base/buffer.h"
#include "base/env/env.h"
#include "config/keys.h"

/* Writes the initial users' credentials into an empty buffer as a metadata
 * batch, or nothing if bootstrap.users.file is not set. Does blocking I/O, at
 * startup. On failure, returns ERR_INVALID without records, and a message that
 * quotes nothing from the file. */
MUST_USE enum err bootstrap_users_read(const struct broker_config *config,
                                       struct env *env, struct buffer *records,
                                       char *why, size_t why_size);

#endif
