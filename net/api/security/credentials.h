/* Stored passwords, for logins that do not arrive as Kafka requests. Runs on
 * the given shard. */
#ifndef NET_API_SECURITY_CREDENTIALS_H
#define NET_API_SECURITY_CREDENTIALS_H

#include "auth/sasl.h"

struct broker_shard;

/* A sasl_find whose argument is a struct broker_shard. */
void credentials_find(void *shard, enum scram_mechanism m, const char *user,
                      struct scram_credential *out);
/* A secret that is the same on every broker, and changes with any password of
 * the user that the listener accepts. It is only as hard to guess as the
 * password. False: there is no such password, and `key` is not secret. */
bool credentials_key(struct broker_shard *shard, const struct sasl_rules *rules,
                     const char *user, uint8_t key[32]);

#endif
