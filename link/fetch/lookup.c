/* Finds the source's leaders with Metadata requests, and checks that cluster
 * and topics are still the ones that were linked. Attached cursors are looked
 * up too, since a deposed leader that is cut off reports no error. */
#include <stdlib.h>

#include "client/leaders.h"
#include "link/fetch/fetcher_impl.h"
#include "metadata/links/link_settings.h"
#include "schema/apis.h"

#define REFRESH_MS 10000
/* Lookups switch to another source broker at these intervals, in case the
 * current broker's metadata is stale. */
#define ROTATE_WAITING_MS 3000
#define ROTATE_MS 60000
/* If the source's leader epoch stays too low for this long, stale metadata is
 * ruled out as the cause. */
#define REGRESSION_MS 30000
#define METADATA_WITH_EPOCHS 7

/* ---- the response -------------------------------------------------------- */
/* Schedules a retry for the detached cursors that the lookup did not resolve.
 * Attached cursors keep fetching. */
static void fail_remaining(struct upstream *u, const char *why)
{
    for (struct cursor *c = u->cursors; c != NULL; c = c->next) {
        if (c->in_lookup && c->at.feed == NULL) {
            cursor_retry(c, "%s", why);
        }
        c->in_lookup = false;
    }
}

static void epoch_regressed(struct cursor *c, int32_t theirs, int32_t ours)
{
    uint64_t now = upstream_now(c->upstream);
    c->regressed_ms = c->regressed_ms == 0 ? now : c->regressed_ms;
    if (uuid_is_zero(&c->source_id.topic) &&
        now - c->regressed_ms >= REGRESSION_MS) {
        cursor_fault(c, MIRROR_FAULT_DIVERGED,
                     partition_end(cursor_partition(c)).v - 1,
                     "the source's leader epoch has decreased");
    } else {
        cursor_retry(c,
                     "The source reports leader epoch %d, but the mirror has "
                     "records of epoch %d. If the source was restored, rebuild "
                     "the mirror or fail over.",
                     theirs, ours);
    }
}

static bool is_committed(const struct partition *p)
{
    return partition_high_watermark(p).v == partition_end(p).v;
}

static void apply_partition(struct cursor *c,
                            const struct metadata_response_partition *r)
{
    if (c->at.feed != NULL) {
        if (r->leader_epoch > c->at.leader_epoch) {
            cursor_detach(c);
        } else if (c->at.step == STEP_FETCH && c->at.responded &&
                   health_watches_cleanup(c)) {
            c->at.step = STEP_RETENTION;
        }
        return;
    }
    struct partition *p = cursor_partition(c);
    health_update(c);
    if (p == NULL || !is_committed(p) || cursor_is_faulted(c)) {
        cursor_detach(c);
        return;
    }
    int32_t last_epoch = partition_mirror_position(p).last_epoch;
    if (kafka_leader(c->upstream->lookup.response, r) < 0) {
        cursor_retry(c, "The partition has no leader on the source.");
    } else if (r->leader_epoch >= 0 && r->leader_epoch < last_epoch) {
        epoch_regressed(c, r->leader_epoch, last_epoch);
    } else {
        cursor_attach(c, p, r->leader_id,
                      r->leader_epoch < 0 ? -1 : r->leader_epoch);
    }
}

static void apply_topic(struct upstream *u,
                        const struct metadata_response_topic *r)
{
    for (int32_t i = 0; i < r->n_partitions; i++) {
        struct cursor *c =
            upstream_find(u, r->name, r->partitions[i].partition_index);
        if (c == NULL || !c->in_lookup) {
            continue;
        }
        const struct uuid *linked = &c->source_id.topic;
        c->in_lookup = false;
        if (uuid_is_zero(linked) || uuid_is_zero(&r->topic_id) ||
            uuid_equal(linked, &r->topic_id)) {
            apply_partition(c, &r->partitions[i]);
        } else {
            /* The topic id differs. Retry instead of faulting, because the
             * response may be stale. If the topic really was recreated, the
             * controller faults the whole topic. */
            cursor_retry(c,
                         "The topic was recreated on the source: it has "
                         "another topic id. Rebuild the mirror, or fail over.");
        }
    }
}

static bool is_linked_cluster(const struct upstream *u, struct wire_str id)
{
    const struct image_link *link = image_link_by_id(u->shard->image, &u->link);
    return link != NULL && (link->source_cluster[0] == '\0' || id.n <= 0 ||
                            wire_str_is(id, link->source_cluster));
}

static void on_response(struct kafka_call *call)
{
    struct upstream *u = call->arg;
    const struct metadata_response *r = call->response;
    u->looking_up = false;
    if (r == NULL) {
        fail_remaining(u, call->why);
    } else if (!is_linked_cluster(u, r->cluster_id)) {
        /* Another cluster responded. Detach even the cursors that are fetching,
         * because the client now uses that cluster's broker addresses. */
        for (struct cursor *c = u->cursors; c != NULL; c = c->next) {
            if (c->in_lookup || c->at.feed != NULL) {
                cursor_retry(
                    c,
                    "The source's address now belongs to another cluster: the "
                    "cluster id differs. Check the link's bootstrap.servers.");
            }
        }
    } else {
        for (int32_t i = 0; i < r->n_topics; i++) {
            apply_topic(u, &r->topics[i]);
        }
        fail_remaining(
            u,
            "The source does not list the partition. Check that the topic "
            "exists there, and that the link's user may describe it.");
    }
    kafka_call_release(call);
    fetcher_hurry(u->fetcher);
}

/* ---- the request --------------------------------------------------------- */
static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void send_request(struct upstream *u, const char **names, size_t n)
{
    struct kafka_call *call = &u->lookup;
    *call = (struct kafka_call){.api = API_METADATA,
                                .min_version = METADATA_WITH_EPOCHS,
                                .node = KAFKA_ANY_BROKER,
                                .cb = on_response,
                                .arg = u};
    struct metadata_request *r = arena_zalloc(&call->arena, sizeof *r);
    r->topics = arena_array(&call->arena, n, sizeof *r->topics);
    qsort(names, n, sizeof *names, compare_names);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || strcmp(names[i], names[i - 1]) != 0) {
            r->topics[r->n_topics++].name =
                wire_str_of(arena_strdup(&call->arena, names[i]));
        }
    }
    call->request = r;
    u->looking_up = true;
    kafka_call_send(u->client, call);
}

static bool ensure_client(struct upstream *u)
{
    if (u->client != NULL) {
        return true;
    }
    char why[LIMIT_FAILURE_REASON];
    struct kafka_settings *settings = kafka_settings_new(
        link_property, image_link_by_id(u->shard->image, &u->link), why,
        sizeof why);
    if (settings == NULL) {
        fail_remaining(u, why);
        return false;
    }
    u->client = kafka_client_new(u->fetcher->pool, settings);
    u->rotated_ms = upstream_now(u);
    return true;
}

static bool is_due(const struct cursor *c, uint64_t now)
{
    if (now < c->lookup_ms || (c->at.feed == NULL && c->n_operations > 0)) {
        return false;
    }
    const struct partition *p = cursor_partition(c);
    return p != NULL && (c->at.feed != NULL || is_committed(p)) &&
           partition_mirror_position(p).phase == MIRROR_PHASE_COPYING;
}

bool lookup_run(struct upstream *u)
{
    const char *names[LIMIT_LOOKUP_PARTITIONS];
    size_t n = 0;
    uint64_t now = upstream_now(u);
    bool waiting = false, failing = false;
    for (struct cursor *c = u->cursors; c != NULL && !u->looking_up;
         c = c->next) {
        if (!c->wanted || !c->leading || cursor_is_faulted(c)) {
            continue;
        }
        waiting |= c->at.feed == NULL;
        failing |= c->n_failures > 1;
        if (n < LIMIT_LOOKUP_PARTITIONS && is_due(c, now)) {
            c->in_lookup = true;
            /* Round the time, so that many cursors are refreshed by one
             * request. */
            c->lookup_ms = (now / REFRESH_MS + 1) * REFRESH_MS;
            names[n++] = c->topic;
        }
    }
    if (n > 0 && ensure_client(u)) {
        if (now - u->rotated_ms >= (failing ? ROTATE_WAITING_MS : ROTATE_MS)) {
            u->rotated_ms = now;
            kafka_client_rotate(u->client);
        }
        send_request(u, names, n);
    }
    return waiting;
}
