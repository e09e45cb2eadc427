/* Uses wire_call, because a librdkafka client has only one isolation level. */
#include "tools/commands/records/uncommitted_records.h"

#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/mem.h"
#include "schema/apis.h"
#include "schema/list_offsets.h"
#include "tools/client/address.h"
#include "tools/client/client.h"
#include "tools/query/where.h"
#include "tools/client/wire_call.h"

#define VERSION 2
#define LATEST (-1)
#define LEADER_MS 2000

enum { READ_UNCOMMITTED, READ_COMMITTED };

/* The ListOffsets request to one leader, and its results. */
struct asked {
    struct wire_call call;
    struct list_offsets_request request;
    struct list_offsets_request_partition *partitions; /* of all its topics */
    const rd_kafka_topic_partition_t **of;
    int64_t *written, *stable;
    int n;
};

static void add(struct asked *a, const rd_kafka_topic_partition_t *p)
{
    struct list_offsets_request *in = &a->request;
    if (a->n == 0 || strcmp(a->of[a->n - 1]->topic, p->topic) != 0) {
        in->topics[in->n_topics++] = (struct list_offsets_request_topic){
            .name = wire_str_of(p->topic), .partitions = &a->partitions[a->n]};
    }
    in->topics[in->n_topics - 1].n_partitions++;
    a->partitions[a->n] =
        (struct list_offsets_request_partition){.partition_index = p->partition,
                                                .current_leader_epoch = -1,
                                                .timestamp = LATEST};
    a->of[a->n++] = p;
}

/* Fetches each end offset. It is -1 if it is missing or out of request
 * order. */
static void fetch_ends(struct asked *a, int8_t isolation, int64_t *ends)
{
    char why[256];
    void *frame;
    struct arena arena;
    struct list_offsets_response out;
    int k = 0;
    a->request.isolation_level = isolation;
    arena_init(&arena, WIRE_CALL_ANSWER_MAX);
    bool told =
        wire_call(&a->call, &a->request, &arena, &out, &frame, why, sizeof why);
    for (int t = 0; told && t < out.n_topics; t++) {
        for (int i = 0; i < out.topics[t].n_partitions && k < a->n; i++, k++) {
            const struct list_offsets_response_partition *p =
                &out.topics[t].partitions[i];
            bool meant = p->partition_index == a->of[k]->partition &&
                         wire_str_is(out.topics[t].name, a->of[k]->topic);
            ends[k] = meant && p->error_code == 0 ? p->offset : -1;
        }
    }
    while (k < a->n) {
        ends[k++] = -1;
    }
    mem_free(frame);
    arena_free(&arena);
}

/* Reads the high watermark first. Without an open transaction, the last stable
 * offset is then at least as high, whatever is written in between. */
static void find_held(struct asked *a, void *arg)
{
    struct uncommitted *held = arg;
    bool more = false;
    fetch_ends(a, READ_UNCOMMITTED, a->written);
    for (int k = 0; k < a->n; k++) {
        more = more || a->written[k] > a->of[k]->offset;
    }
    if (!more) {
        return;
    }
    fetch_ends(a, READ_COMMITTED, a->stable);
    for (int k = 0; k < a->n; k++) {
        const rd_kafka_topic_partition_t *p = a->of[k];
        if (a->stable[k] == p->offset && a->written[k] > p->offset &&
            held->n++ == 0) {
            snprintf(held->topic, sizeof held->topic, "%s", p->topic);
            held->partition = p->partition;
            held->offset = p->offset;
        }
    }
}

static void asked_init(struct asked *a, struct arena *arena, size_t room)
{
    list_offsets_request_init(&a->request);
    a->request.replica_id = -1;
    a->request.topics = arena_array(arena, room, sizeof *a->request.topics);
    a->partitions = arena_array(arena, room, sizeof *a->partitions);
    a->of = arena_array(arena, room, sizeof(rd_kafka_topic_partition_t *));
    a->written = arena_array(arena, room, sizeof *a->written);
    a->stable = arena_array(arena, room, sizeof *a->stable);
}

/* Calls `ask_leader` for each leader, with its partitions in `ends` whose
 * offset is below `wanted`. */
static void each_leader(const struct cli *cli, rd_kafka_t *rk,
                        const rd_kafka_topic_partition_list_t *ends,
                        int64_t wanted,
                        void (*ask_leader)(struct asked *a, void *arg),
                        void *arg)
{
    char address[ADDRESS_TEXT_SIZE];
    const struct rd_kafka_metadata *m = NULL;
    struct arena arena;
    struct asked a = {.call = {.cli = cli,
                               .addresses = address,
                               .api = API_LIST_OFFSETS,
                               .version = VERSION}};
    if (rd_kafka_metadata(rk, 1, NULL, &m, client_timeout_ms(cli)) !=
        RD_KAFKA_RESP_ERR_NO_ERROR) {
        return;
    }
    arena_init(&arena, 0);
    asked_init(&a, &arena, (size_t)ends->cnt);
    for (int b = 0; b < m->broker_cnt; b++) {
        const struct rd_kafka_metadata_topic *topic = NULL;
        int share = client_timeout_ms(cli) / 4 + 1;
        a.call.timeout_ms = share < LEADER_MS ? share : LEADER_MS;
        a.n = a.request.n_topics = 0;
        for (int i = 0; i < ends->cnt; i++) {
            const rd_kafka_topic_partition_t *p = &ends->elems[i];
            if (p->offset < wanted &&
                where_leader(m, p, &topic) == m->brokers[b].id) {
                add(&a, p);
            }
        }
        if (a.n > 0) {
            address_write(m->brokers[b].host, m->brokers[b].port, address);
            ask_leader(&a, arg);
        }
    }
    arena_free(&arena);
    rd_kafka_metadata_destroy(m);
}

struct uncommitted uncommitted_find(const struct cli *cli, rd_kafka_t *rk,
                                    const rd_kafka_topic_partition_list_t *ends,
                                    int64_t wanted)
{
    struct uncommitted held = {0};
    each_leader(cli, rk, ends, wanted, find_held, &held);
    return held;
}

struct both_ends {
    const rd_kafka_topic_partition_list_t *list;
    struct uncommitted_end *ends;
};

static void find_both(struct asked *a, void *arg)
{
    const struct both_ends *both = arg;
    fetch_ends(a, READ_UNCOMMITTED, a->written);
    bool told = false;
    for (int k = 0; k < a->n; k++) {
        told = told || a->written[k] >= 0;
    }
    if (!told) {
        return;
    }
    fetch_ends(a, READ_COMMITTED, a->stable);
    for (int k = 0; k < a->n; k++) {
        both->ends[a->of[k] - both->list->elems] =
            (struct uncommitted_end){a->written[k], a->stable[k]};
    }
}

struct uncommitted_end *uncommitted_ends(
    const struct cli *cli, rd_kafka_t *rk,
    const rd_kafka_topic_partition_list_t *list)
{
    struct both_ends both = {
        list, mem_zalloc((size_t)list->cnt * sizeof *both.ends + 1)};
    for (int i = 0; i < list->cnt; i++) {
        both.ends[i] = (struct uncommitted_end){-1, -1};
    }
    each_leader(cli, rk, list, INT64_MAX, find_both, &both);
    return both.ends;
}

void uncommitted_report(const struct cli *cli, const struct uncommitted *held)
{
    char more[40] = "";
    if (held->n == 0) {
        return;
    }
    if (held->n > 1) {
        snprintf(more, sizeof more, ", and in %d more partition(s)",
                 held->n - 1);
    }
    fflush(stdout);
    cli_fail(cli, EXIT_DONE,
             "Reading stopped at an open transaction, at offset %lld in "
             "partition %d of %s%s. Run `flotilla txn list --open` to see open "
             "transactions. Use -X isolation.level=read_uncommitted to read "
             "past them, including aborted records.",
             (long long)held->offset, (int)held->partition, held->topic, more);
}
