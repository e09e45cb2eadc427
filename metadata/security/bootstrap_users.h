/* The initial users of a new cluster. bootstrap.users.file has one line
 * NAME=PASSWORD for each, in the syntax of server.properties. */
#ifndef METADATA_SECURITY_BOOTSTRAP_USERS_H
#define METADATA_SECURITY_BOOTSTRAP_USERS_H

#include "base/buffer.h"
#include "base/env/env.h"
#include "config/keys.h"

/* Their credentials as a batch of the metadata, into an empty buffer; none
 * where the key is not set. Blocking, for a start. ERR_INVALID with a sentence,
 * which quotes nothing of the file: then there are no records. */
MUST_USE enum err bootstrap_users_read(const struct broker_config *config,
                                       struct env *env, struct buffer *records,
                                       char *why, size_t why_size);

#endif
