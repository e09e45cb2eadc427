/* The lock of a backup in an object store: an empty object in locks/. It needs
 * consistent listings, but no conditional PUT and no clock except the store's.
 *
 * A command takes the lease by putting its key, deleting the expired keys, and
 * then listing no other key. It renews the lease by putting a new key, and then
 * still finding its previous key. Whichever way the two interleave, at least
 * one of them fails.
 *
 * Blocking. A function that fails has printed the error. */
#ifndef TOOLS_COMMANDS_BACKUP_STORE_LEASE_H
#define TOOLS_COMMANDS_BACKUP_STORE_LEASE_H

#include "tools/commands/backup/store/bucket.h"

struct lease {
    struct bucket *bucket;
    char key[32]; /* empty while the lease is not held */
    int64_t renewed_ms;
    int64_t stored_ms; /* when the key was put, by the store's clock */
};

/* Returns an exit status. */
int lease_take(struct lease *l, struct bucket *bucket);
/* Fails if another command has taken over the lease. */
bool lease_renew(struct lease *l);
/* Renews the lease if that is due. Call before each request. */
bool lease_keep(struct lease *l);
/* Accepts a lease that is not held. */
void lease_release(struct lease *l);

#endif
