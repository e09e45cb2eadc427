#include "tools/commands/backup/store/lease.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "tools/client/loop.h"

#define FOLDER "locks/"
#define RENEW_MS 10000
#define EXPIRY_MS 60000

/* Unlike cli_now_ms, this clock counts the time of a suspended machine. */
static int64_t elapsed_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int report_error(const struct lease *l)
{
    return cli_fail(l->bucket->cli, EXIT_FAILED, "Cannot lock %s: %s.",
                    l->bucket->store->url, l->bucket->error);
}

static bool put_new_key(struct lease *l, struct listing *locks)
{
    snprintf(l->key, sizeof l->key, FOLDER "%016" PRIx64,
             env_random(loop_env()));
    l->renewed_ms = elapsed_ms();
    bool ok = bucket_change(l->bucket, OBJECT_PUT, l->key) &&
              bucket_list(l->bucket, FOLDER, locks);
    const struct object_info *own = listing_find(locks, l->key);
    l->stored_ms = own == NULL ? 0 : own->modified_ms;
    return ok;
}

/* Whether a late PUT may have recreated the key after it had expired. */
static bool was_recreated(const struct lease *l, const struct listing *locks)
{
    const struct object_info *own = listing_find(locks, l->key);
    return own != NULL && own->modified_ms - l->stored_ms >= EXPIRY_MS;
}

static bool delete_expired(const struct lease *l, const struct listing *locks)
{
    const struct object_info *own = listing_find(locks, l->key);
    bool ok = true;
    for (const struct listed_object *o = locks->objects;
         ok && own != NULL && o != NULL; o = o->hh.next) {
        ok = own->modified_ms - o->info.modified_ms < EXPIRY_MS ||
             bucket_change(l->bucket, OBJECT_DELETE, o->info.key);
    }
    return ok;
}

int lease_take(struct lease *l, struct bucket *bucket)
{
    struct listing before = {0};
    struct listing after = {0};
    int status = EXIT_DONE;
    l->bucket = bucket;
    if (!put_new_key(l, &before) || !delete_expired(l, &before) ||
        !bucket_list(bucket, FOLDER, &after)) {
        status = report_error(l);
    } else if (listing_find(&after, l->key) == NULL) {
        status = cli_fail(bucket->cli, EXIT_FAILED,
                          "Cannot lock %s: the store does not list an object "
                          "that it has just stored.",
                          bucket->store->url);
    } else if (HASH_COUNT(after.objects) > 1) {
        status = cli_fail(
            bucket->cli, EXIT_REFUSED,
            "Another `flotilla backup` command is using %s. Try again when it "
            "has finished, or %d seconds after it was killed.",
            bucket->store->url, EXPIRY_MS / 1000);
    }
    if (status != EXIT_DONE) {
        lease_release(l);
    }
    listing_free(&before);
    listing_free(&after);
    return status;
}

bool lease_renew(struct lease *l)
{
    struct lease previous = *l;
    struct listing locks = {0};
    if (l->key[0] == '\0') {
        return false;
    }
    bool listed = put_new_key(l, &locks);
    bool held = listed && listing_find(&locks, previous.key) != NULL &&
                !was_recreated(&previous, &locks);
    listing_free(&locks);
    if (!listed) {
        /* The store is failing, so both keys are left to expire. */
        report_error(l);
        l->key[0] = '\0';
    } else if (!held) {
        cli_fail(l->bucket->cli, EXIT_FAILED,
                 "The lock on %s has expired, and another `flotilla backup` "
                 "command has taken it.",
                 l->bucket->store->url);
    }
    lease_release(held ? &previous : l);
    return held;
}

bool lease_keep(struct lease *l)
{
    return (l->key[0] != '\0' && elapsed_ms() - l->renewed_ms < RENEW_MS) ||
           lease_renew(l);
}

void lease_release(struct lease *l)
{
    if (l->key[0] != '\0') {
        (void)bucket_change(l->bucket, OBJECT_DELETE, l->key);
        l->key[0] = '\0';
    }
}
