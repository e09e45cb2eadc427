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
/* A secret that is the same on every broker, and changes with any password of
 * the user that the listener accepts. It is only as hard to guess as the
 * password. False: there is no such password, and `key` is not secret. */
bool credentials_key(struct broker_shard *shard, const struct sasl_rules *rules,
                     const char *user, uint8_t key[32]);
/* The first credential is stored with the secret behind the salts of unknown
 * users. True if there is none yet; `change` then sets it. Of two such changes,
 * the metadata keeps the first. */
bool credentials_need_secret(struct request *rq,
                             struct metadata_config_change *change);

#endif
