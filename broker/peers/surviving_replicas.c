#include "broker/peers/surviving_replicas.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/placement/force_recover.h"

static bool reaches_further(const struct end *a, const struct end *b)
{
    return a->last_term.v > b->last_term.v ||
           (a->last_term.v == b->last_term.v && a->last.v > b->last.v);
}

static void on_response(struct end_offsets_query *ends)
{
    struct survivors_query *asked = ends->arg;
    node_id *nodes = asked->nodes;
    size_t at = 0;
    for (int i = 0; i < asked->n; i++) {
        struct metadata_move *move = &asked->moves[i];
        const struct end *best = NULL, *voter = NULL;
        int n_asked = move->n_told;
        move->nodes = nodes;
        move->n_told = 0;
        for (int k = 0; k < n_asked; k++) {
            const struct end *end = &ends->ends[at++];
            if (end->last.v == 0) {
                continue;
            }
            nodes[move->n_told++] = end->leader;
            if (end->majority != MAJORITY_UNKNOWN &&
                (voter == NULL || reaches_further(end, voter))) {
                voter = end;
                move->majority = end->majority;
            }
            if (best == NULL || reaches_further(end, best)) {
                best = end;
                nodes[move->n_told - 1] = nodes[0];
                nodes[0] = end->leader;
            }
        }
        nodes += n_asked;
    }
    ASSERT(at == ends->n);
    asked->cb(asked);
}

static int find(const struct image *image, const struct metadata_move *move,
                struct partition_id *id,
                struct group_replica left[SURVIVORS_MAX])
{
    const struct image_topic *topic =
        image_topic(image, move->topic, strlen(move->topic));
    if (topic == NULL || move->partition >= topic->n_partitions) {
        return 0; /* the topic was deleted; the controller reports the error */
    }
    *id =
        (struct partition_id){.topic = topic->id, .partition = move->partition};
    return image_survivors(image, id, left);
}

void survivors_request(struct broker *b, struct survivors_query *asked)
{
    size_t most = (size_t)asked->n * SURVIVORS_MAX + 1, n = 0;
    struct end *ends = mem_zalloc(most * sizeof *ends);
    for (int i = 0; i < asked->n; i++) {
        struct partition_id id;
        struct group_replica left[SURVIVORS_MAX];
        struct metadata_move *move = &asked->moves[i];
        move->n_told = find(b->shards[0]->image, move, &id, left);
        for (int k = 0; k < move->n_told; k++) {
            ends[n++] = (struct end){.id = id, .leader = left[k].node};
        }
    }
    asked->nodes = mem_zalloc((n + 1) * sizeof *asked->nodes);
    asked->ends = (struct end_offsets_query){.ends = ends,
                                             .n = n,
                                             .timeout_ms = asked->timeout_ms,
                                             .cb = on_response,
                                             .arg = asked};
    end_offsets_request(b, &asked->ends);
}

void survivors_free(struct survivors_query *asked)
{
    mem_free(asked->ends.ends);
    mem_free(asked->nodes);
    asked->ends.ends = NULL;
    asked->nodes = NULL;
}
