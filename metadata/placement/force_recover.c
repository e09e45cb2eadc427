/* Restarts a partition from one surviving replica after a majority of its disks
 * are permanently lost. That replica may lack acknowledged records, so an
 * operator must request the recovery. Every missing replica must also be
 * declared lost (replace_disk.h): a replica that is merely down could return,
 * and two Raft groups would then acknowledge writes. */
#include "metadata/placement/force_recover.h"

#include <string.h>

#include "base/assert.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/image/topic_history.h"
#include "metadata/registry/registry_decide.h"

/* Added to the last known term, to exceed terms that were never reported. */
#define TERMS_LATER 1000

static void add_survivors(const struct image *image,
                          const struct group_replica *replicas, int n,
                          struct group_replica out[SURVIVORS_MAX], int *n_out)
{
    for (int i = 0; i < n; i++) {
        bool known = image_is_lost(image, &replicas[i]);
        for (int k = 0; k < *n_out && !known; k++) {
            known = out[k].id == replicas[i].id;
        }
        if (!known) {
            ASSERT(*n_out < SURVIVORS_MAX);
            out[(*n_out)++] = replicas[i];
        }
    }
}

int image_survivors(const struct image *image, const struct partition_id *id,
                    struct group_replica out[SURVIVORS_MAX])
{
    const struct image_topic *topic = image_stored_topic(image, &id->topic);
    const struct image_move *now = image_move(image, id);
    ASSERT(topic != NULL && id->partition < topic->n_partitions);
    const struct image_partition *p = &topic->partitions[id->partition];
    int n = 0;
    add_survivors(image, p->replicas, p->n_replicas, out, &n);
    /* Include a reassignment's replicas, which may already have joined the Raft
     * group. */
    if (now != NULL) {
        add_survivors(image, now->target, now->n_target, out, &n);
        add_survivors(image, now->given, now->n_given, out, &n);
    }
    return n;
}

static int count_lost(const struct image *image,
                      const struct group_replica *replicas, int n)
{
    int lost = 0;
    for (int i = 0; i < n; i++) {
        lost += image_is_lost(image, &replicas[i]);
    }
    return lost;
}

bool image_has_any_lost(const struct image *image,
                        const struct partition_id *id)
{
    const struct image_topic *topic = image_stored_topic(image, &id->topic);
    const struct image_move *now = image_move(image, id);
    ASSERT(topic != NULL && id->partition < topic->n_partitions);
    const struct image_partition *p = &topic->partitions[id->partition];
    return count_lost(image, p->replicas, p->n_replicas) > 0 ||
           (now != NULL && (count_lost(image, now->target, now->n_target) > 0 ||
                            count_lost(image, now->given, now->n_given) > 0));
}

enum majority image_majority(const struct image *image,
                             const struct group_replica *voters, int n)
{
    if (n == 0) {
        return MAJORITY_UNKNOWN;
    }
    return n - count_lost(image, voters, n) > n / 2 ? MAJORITY_LEFT
                                                    : MAJORITY_LOST;
}

enum majority majority_read(int number)
{
    return number == MAJORITY_LEFT || number == MAJORITY_LOST
               ? (enum majority)number
               : MAJORITY_UNKNOWN;
}

/* Whether a forced recovery is in progress and its chosen replica still exists.
 * That replica can also be lost before it has been copied. */
static bool is_recovering(const struct decide *d,
                          const struct image_partition *p,
                          const struct image_move *now)
{
    for (int i = 0; now->alone != 0 && i < p->n_replicas; i++) {
        if (p->replicas[i].id == now->alone) {
            return !image_is_lost(d->image, &p->replicas[i]);
        }
    }
    for (int i = 0; now->alone != 0 && i < now->n_target; i++) {
        if (now->target[i].id == now->alone) {
            return !image_is_lost(d->image, &now->target[i]);
        }
    }
    for (int i = 0; now->alone != 0 && i < now->n_given; i++) {
        if (now->given[i].id == now->alone) {
            return !image_is_lost(d->image, &now->given[i]);
        }
    }
    return now->alone != 0;
}

static int32_t recovery_term(const struct image_partition *p,
                             const struct image_move *now)
{
    int32_t known =
        p->leader_epoch > p->members_term ? p->leader_epoch : p->members_term;
    return TERMS_LATER +
           (now != NULL && now->alone_term > known ? now->alone_term : known);
}

static bool has_reported(const struct metadata_move *move, node_id node)
{
    for (int i = 0; i < move->n_told; i++) {
        if (move->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

/* Chooses the replica to recover from, or returns NULL and sets the error in
 * `result`. */
static const struct group_replica *choose(const struct decide *d,
                                          const struct group_replica *left,
                                          int n,
                                          const struct metadata_move *move,
                                          struct metadata_topic_result *result)
{
    const struct group_replica *chosen = n == 1 ? left : NULL;
    for (int i = 0; i < n; i++) {
        node_id node = left[i].node;
        const struct image_broker *b = image_broker(d->image, node);
        if (b == NULL ||
            !(d->usable == NULL ? b->live : d->usable(d->usable_arg, b))) {
            decide_refuse(result, KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                          "No replica can become leader, because a majority of "
                          "the replicas are unavailable. Start broker %d. If "
                          "its disk is lost, start it with an empty directory "
                          "and run `flotilla node replace-disk %d`.",
                          node, node);
            return NULL;
        }
        if (n > 1 && !has_reported(move, node)) {
            decide_refuse(
                result, KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                "%d replicas survive, but the replica on broker %d "
                "has not reported its log end offset. Check that its "
                "data directory is online and that it runs this release.",
                n, node);
            return NULL;
        }
        if (n > 1 && node == move->nodes[0]) {
            chosen = &left[i];
        }
    }
    if (chosen == NULL && n > 0) {
        decide_refuse(
            result, KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE,
            "The partition's replicas changed during the request. Retry.");
    }
    return chosen;
}

void decide_recover(struct decide *d, const struct image_topic *topic,
                    const struct metadata_move *move,
                    struct metadata_topic_result *result)
{
    ASSERT(move->partition >= 0 && move->partition < topic->n_partitions);
    const struct image_partition *p = &topic->partitions[move->partition];
    const struct partition_id id = {.topic = topic->id,
                                    .partition = move->partition};
    const struct image_move *now = image_move(d->image, &id);
    struct group_replica left[SURVIVORS_MAX];
    if (now != NULL && is_recovering(d, p, now)) {
        return; /* a repeated request succeeds */
    }
    if (decide_can_move(d, p) && move->majority != MAJORITY_LOST) {
        decide_refuse(result, KAFKA_ELECTION_NOT_NEEDED,
                      "A majority of the partition's replicas still exist. If "
                      "it has no leader, retry in ten seconds: after `flotilla "
                      "cluster force-recover`, the replicas must first report "
                      "to the controller.");
        return;
    }
    int n = image_survivors(d->image, &id, left);
    if (n == 0) {
        decide_refuse(result, KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                      "The partition has no surviving replica. %s",
                      topic->tiered
                          ? "Deleting the topic also deletes its tiered "
                            "records, so first copy them with `flotilla backup "
                            "restore --topic NAME --as NEW`."
                          : "Delete the topic and create it again.");
        return;
    }
    const struct group_replica *one = choose(d, left, n, move, result);
    if (one == NULL) {
        return;
    }
    if (move->majority == MAJORITY_LEFT) {
        decide_refuse(result, KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE,
                      "A majority of the partition's replicas report that they "
                      "still have their data, so they elect a leader once they "
                      "can reach each other. If they do not, retry.");
        return;
    }
    ASSERT(one->id != 0 && recovery_term(p, now) > p->leader_epoch);
    struct image_move next = {.id = id,
                              .n_target = p->n_replicas,
                              .n_origin = p->n_replicas,
                              .alone = one->id,
                              .alone_term = recovery_term(p, now)};
    memcpy(next.origin, p->replicas, sizeof next.origin);
    for (int i = 0; i < p->n_replicas; i++) {
        next.target[i].node = p->replicas[i].node;
        next.target[i].id = decide_replica_on(d, p, now, p->replicas[i].node);
    }
    /* The chosen replica may be one of these. Its broker would delete it if the
     * metadata no longer listed it. */
    move_keep_former_targets(&next, now);
    decide_registry_loss(d, topic);
    record_put_move(decide_records(d), &next);
}
