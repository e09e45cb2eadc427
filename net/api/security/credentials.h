/* Stored passwords, for logins that do not arrive as Kafka requests. Runs on
 * the given shard. */
#ifndef NET_API_SECURITY_CREDENTIALS_H
#define NET_API_SECURITY_CREDENTIALS_H

#include "auth/sasl.h"

struct broker_shard;
struct metadata_config_change;
struct request;

/* A sasl_find whose argument is a struct broker_shard. */
void credentials_find(void *shard, enum scram_mechanism m, const char *user,
                      struct scram_credential *out);
/* Derives a key from the user's passwords that the listener accepts. The key is
 * the same on every broker, and only as hard to guess as the passwords. Returns
 * false if there is no such password; `key` is then not secret. */
bool credentials_key(struct broker_shard *shard, const struct sasl_rules *rules,
                     const char *user, uint8_t key[32]);
/* Whether the cluster still lacks the secret from which the fake salts of
 * unknown users are derived. If so, `change` sets the secret, and must be
 * stored with the first credential. If two such changes race, the first
 * wins. */
bool credentials_need_secret(struct request *rq,
                             struct metadata_config_change *change);

#endif
