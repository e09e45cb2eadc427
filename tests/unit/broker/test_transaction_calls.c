/* Three brokers. A transaction coordinator learns late of the topics that it
 * writes markers to. */
#include <stdio.h>

#include "broker/broker_impl.h"
#include "schema/apis.h"
#include "schema/header.h"
#include "schema/txn_offset_commit.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS 3

static struct sim *sim;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];
/* The metadata leader and the transaction coordinator. */
static node_id leads, coordinates;

static bool all_ready(void *arg)
{
    bool ready = true;
    (void)arg;
    for (int i = 0; i < BROKERS; i++) {
        ready = ready && units[i].ready;
    }
    return ready;
}

static void begin(void)
{
    sim = sim_new(1);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n",
                 i + 1, i, i);
        units[i] = (struct unit_broker){.properties = properties[i]};
        unit_broker_start(sim, name, &units[i]);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 5 * SIM_S); /* waits for the feature level to rise */
    leads = metadata_leader(broker_metadata(units[0].broker));
    coordinates = leads % BROKERS + 1;
}

/* ---- topics -------------------------------------------------------------- */
struct creation {
    const char *topic;
    node_id on;
    struct metadata_call call;
};

static void on_created(struct metadata_call *call)
{
    (void)call;
}

static void call_create(struct env *env, void *arg)
{
    struct creation *c = arg;
    const struct metadata_assignment on = {
        .partition = 0, .n_nodes = 1, .nodes = &c->on};
    const struct metadata_new_topic topic = {.name = c->topic,
                                             .n_partitions = -1,
                                             .replication_factor = -1,
                                             .n_assignments = 1,
                                             .assignments = &on};
    (void)env;
    c->call = (struct metadata_call){.cb = on_created, .arg = c};
    metadata_create_topics(broker_metadata(units[leads - 1].broker), &topic, 1,
                           false, 5000, &c->call);
}

/* Returns the leader of the topic's only partition, or NULL until it is
 * ready. */
static struct partition *led(const struct creation *c)
{
    struct broker_shard *s = broker_shard(units[c->on - 1].broker, 0);
    const struct image_topic *t =
        image_topic(s->image, c->topic, strlen(c->topic));
    if (t == NULL) {
        return NULL;
    }
    struct partition_id id = {.topic = t->id};
    struct partition *p = shard_find_partition(s, &id);
    return p != NULL && partition_role(p).ready ? p : NULL;
}

static bool is_led(void *arg)
{
    return led(arg) != NULL;
}

static void create(struct creation *c)
{
    sim_node_call(units[leads - 1].node, 0, call_create, c);
    ck_assert(sim_run_while_not(sim, is_led, c, 20 * SIM_S));
    sim_run_for(sim, SIM_S);
}

/* ---- a transaction ------------------------------------------------------- */
struct asked {
    struct transaction_request req;
    bool done;
};

static void on_query_done(struct transaction_request *req)
{
    ((struct asked *)req->arg)->done = true;
}

static bool has_response(void *arg)
{
    return ((struct asked *)arg)->done;
}

static void call_request(struct env *env, void *arg)
{
    struct asked *a = arg;
    (void)env;
    transactions_request(
        broker_shard(units[coordinates - 1].broker, 0)->transactions, &a->req);
}

static struct producer_identity ask(enum transaction_request_kind kind,
                                    struct producer_identity producer)
{
    const struct transaction_partition partition = {WIRE_STR("late"), 0};
    struct asked a = {.req = {.kind = kind,
                              .transactional_id = WIRE_STR("pays"),
                              .producer = producer,
                              .timeout_ms = 60000,
                              .spare_id = 70,
                              .commits = true,
                              .n_partitions = 1,
                              .partitions = &partition,
                              .cb = on_query_done}};
    a.req.arg = &a;
    sim_node_call(units[coordinates - 1].node, 0, call_request, &a);
    ck_assert(sim_run_while_not(sim, has_response, &a, 20 * SIM_S));
    ck_assert_int_eq(a.req.error, KAFKA_NONE);
    return a.req.next;
}

TEST_CASE("transaction_calls", .timeout = 120);

/* The coordinator must write the marker to a topic that it does not know yet,
 * or the transaction would block consumers forever. */
TEST(test_transaction_calls__topic_is_not_known_yet)
{
    begin();
    struct creation state = {.topic = TRANSACTIONS_TOPIC, .on = coordinates};
    struct creation late = {.topic = "late", .on = leads};
    create(&state);
    struct producer_identity me =
        ask(TRANSACTION_BEGIN, (struct producer_identity){-1, -1});
    for (int i = 0; i < BROKERS; i++) {
        if (i != coordinates - 1) {
            sim_net_cut_both(sim, units[coordinates - 1].node, units[i].node);
        }
    }
    create(&late);
    ask(TRANSACTION_ADD, me);
    ask(TRANSACTION_END, me);
    sim_run_for(sim, 2 * SIM_S);
    ck_assert_int_eq(partition_end(led(&late)).v, 0);
    sim_net_heal_all(sim);
    sim_run_for(sim, 30 * SIM_S);
    /* The transaction marker has now been written. */
    ck_assert_int_eq(partition_end(led(&late)).v, 1);
    sim_free(sim);
}

/* ---- a client ------------------------------------------------------------ */
static struct {
    struct env_stream *stream;
    struct env_write write;
    uint8_t request[512], answer[512];
    size_t request_size, answer_size;
} client;

static void send_request(struct env_stream *stream, enum err status)
{
    struct iovec all = {client.request, client.request_size};
    ck_assert_int_eq(status, ERR_OK);
    env_stream_write(stream, &client.write, &all, 1);
}

static struct iovec room(struct env_stream *stream)
{
    (void)stream;
    return (struct iovec){client.answer + client.answer_size,
                          sizeof client.answer - client.answer_size};
}

static void take(struct env_stream *stream, size_t n, enum err status)
{
    (void)stream;
    ck_assert_int_eq(status, ERR_OK);
    client.answer_size += n;
}

static void on_written(struct env_write *write, enum err status)
{
    (void)write;
    ck_assert_int_eq(status, ERR_OK);
}

static void on_closed(struct env_stream *stream)
{
    (void)stream;
}

static const struct env_stream_ops client_ops = {.connected = send_request,
                                                 .alloc = room,
                                                 .read = take,
                                                 .closed = on_closed};

static void call_connect(struct env *env, void *arg)
{
    char address[32];
    (void)arg;
    snprintf(address, sizeof address, "b%d:9092", (int)coordinates - 1);
    client.stream = env_stream_connect(env, address, &client_ops, NULL);
}

static void call_close(struct env *env, void *arg)
{
    (void)env, (void)arg;
    env_stream_close(client.stream);
}

static bool is_whole(void *arg)
{
    struct wire_reader r;
    (void)arg;
    wire_reader_init(&r, client.answer, client.answer_size);
    return client.answer_size >= 4 &&
           client.answer_size == 4 + (size_t)wire_read_i32(&r);
}

/* Encodes a TxnOffsetCommit request of this version. */
static void put_commit(struct producer_identity me, int version)
{
    struct txn_offset_commit_request_partition partition = {
        .committed_offset = 5, .committed_leader_epoch = -1};
    struct txn_offset_commit_request_topic topic = {
        .name = WIRE_STR("late"), .partitions = &partition, .n_partitions = 1};
    struct txn_offset_commit_request in;
    const struct request_header h = {API_TXN_OFFSET_COMMIT, (int16_t)version, 1,
                                     WIRE_STR("c")};
    struct wire_writer w;
    txn_offset_commit_request_init(&in);
    in.transactional_id = WIRE_STR("pays");
    in.group_id = WIRE_STR("g");
    in.producer_id = me.id;
    in.producer_epoch = me.epoch;
    in.topics = &topic;
    in.n_topics = 1;
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0);
    request_header_encode(
        &w, &h,
        codec_request_header(codec_api_find(API_TXN_OFFSET_COMMIT), version));
    txn_offset_commit_request_encode(&w, &in, version);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    ck_assert_uint_le(w.size, sizeof client.request);
    wire_writer_copy(&w, client.request);
    client.request_size = w.size;
    wire_writer_free(&w);
}

/* Commits an offset in the producer's transaction, and returns the error
 * code. */
static int16_t commit(struct sim_node *host, struct producer_identity me,
                      int version)
{
    const struct codec_api *api = codec_api_find(API_TXN_OFFSET_COMMIT);
    struct txn_offset_commit_response out;
    struct response_header h;
    struct wire_reader r;
    struct arena a;
    memset(&client, 0, sizeof client);
    client.write.cb = on_written;
    put_commit(me, version);
    sim_node_call(host, 0, call_connect, NULL);
    ck_assert(sim_run_while_not(sim, is_whole, NULL, 20 * SIM_S));
    sim_node_call(host, 0, call_close, NULL);
    arena_init(&a, 0);
    wire_reader_init(&r, client.answer + 4, client.answer_size - 4);
    response_header_decode(&r, codec_response_header(api, version), NULL, &h);
    txn_offset_commit_response_decode(&r, version, &a, &out);
    ck_assert_int_eq(r.err, ERR_OK);
    ck_assert_int_eq(out.n_topics, 1);
    int16_t error = out.topics[0].partitions[0].error_code;
    arena_free(&a);
    return error;
}

/* The group was not added to the transaction. The error must not be fatal to a
 * client that can abort. */
TEST(test_transaction_calls__offsets_of_no_part)
{
    begin();
    struct creation topics[] = {{.topic = TRANSACTIONS_TOPIC},
                                {.topic = OFFSETS_TOPIC},
                                {.topic = "late"}};
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) {
        topics[i].on = coordinates;
        create(&topics[i]);
    }
    struct sim_node *host = sim_node_add(sim, "c", 1);
    sim_node_start(host, NULL, NULL);
    struct producer_identity me =
        ask(TRANSACTION_BEGIN, (struct producer_identity){-1, -1});
    ask(TRANSACTION_ADD, me); /* adds a partition, but not the group */
    ck_assert_int_eq(commit(host, me, 3), KAFKA_INVALID_TXN_STATE);
    ck_assert_int_eq(commit(host, me, 4), KAFKA_TRANSACTION_ABORTABLE);
    /* Version 5 adds the group to the transaction implicitly. */
    ck_assert_int_eq(commit(host, me, 5), KAFKA_NONE);
    ck_assert_int_eq(commit(host, me, 4), KAFKA_NONE);
    sim_free(sim);
}
