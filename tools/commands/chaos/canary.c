#include "tools/commands/chaos/canary.h"

#include <inttypes.h>

#include "schema/create_topics.h"
#include "schema/metadata.h"
#include "tools/client/request.h"

#define WRITE_INTERVAL_MS 100
#define REQUEST_MS 2000
#define VALUE_SIZE 48

bool canary_create_topic(const struct canary *c)
{
    /* The application may change the cluster's defaults for these. */
    struct create_topics_request_config keep_all[] = {
        {WIRE_STR("cleanup.policy"), WIRE_STR("delete")},
        {WIRE_STR("retention.bytes"), WIRE_STR("-1")},
        {WIRE_STR("retention.ms"), WIRE_STR("-1")}};
    struct create_topics_request_topic topic = {
        .name = wire_str_of(CANARY_TOPIC),
        .num_partitions = CANARY_PARTITIONS,
        .replication_factor = CHAOS_BROKERS,
        .configs = keep_all,
        .n_configs = sizeof keep_all / sizeof *keep_all};
    const struct create_topics_request in = {
        .topics = &topic, .n_topics = 1, .timeout_ms = REQUEST_MS};
    const struct client_request call = {.cli = c->cli,
                                        .timeout_ms = REQUEST_MS,
                                        .api = API_CREATE_TOPICS,
                                        .version = 5};
    struct create_topics_response out;
    struct arena arena = {0};
    bool exists = client_request(&call, &in, &arena, &out) &&
                  out.n_topics == 1 &&
                  (out.topics->error_code == KAFKA_NONE ||
                   out.topics->error_code == KAFKA_TOPIC_ALREADY_EXISTS);
    arena_free(&arena);
    return exists;
}

bool canary_fetch_id(const struct canary *c, struct uuid *id)
{
    struct metadata_request_topic topic = {.name = wire_str_of(CANARY_TOPIC)};
    const struct metadata_request in = {.topics = &topic, .n_topics = 1};
    const struct client_request call = {.cli = c->cli,
                                        .timeout_ms = REQUEST_MS,
                                        .api = API_METADATA,
                                        .version = 12};
    struct metadata_response out;
    struct arena arena = {0};
    bool found = client_request(&call, &in, &arena, &out) &&
                 out.n_topics == 1 && !uuid_is_zero(&out.topics->topic_id);
    if (found) {
        *id = out.topics->topic_id;
    }
    arena_free(&arena);
    return found;
}

static size_t format_value(int partition, int64_t number, char out[VALUE_SIZE])
{
    return (size_t)snprintf(out, VALUE_SIZE, "%d:%" PRId64, partition, number);
}

static void check_write(struct canary *c, rd_kafka_resp_err_t err)
{
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR && !*c->deleted) {
        timeline_fail(c->timeline, "a canary record was rejected: %s",
                      rd_kafka_err2str(client_cause(c->producer, err)));
    }
}

static void on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg)
{
    struct canary *c = arg;
    (void)rk;
    check_write(c, m->err);
    c->n_acknowledged += m->err == RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void write_records(struct canary *c)
{
    for (int i = 0; i < CANARY_PARTITIONS; i++) {
        char value[VALUE_SIZE];
        size_t size = format_value(i, c->n_written, value);
        check_write(
            c, rd_kafka_producev(
                   c->producer, RD_KAFKA_V_TOPIC(CANARY_TOPIC),
                   RD_KAFKA_V_PARTITION(i), RD_KAFKA_V_VALUE(value, size),
                   RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END));
    }
    c->n_written++;
    c->next_write_ms = cli_now_ms() + WRITE_INTERVAL_MS;
}

static rd_kafka_conf_t *common_conf(const struct canary *c)
{
    rd_kafka_conf_t *conf = client_conf(c->cli);
    client_set(c->cli, conf, "client.id", "chaos-canary");
    client_set(c->cli, conf, "allow.auto.create.topics", "false");
    client_set(c->cli, conf, "reconnect.backoff.max.ms", "200");
    client_set(c->cli, conf, "enable.sparse.connections", "false");
    client_set(c->cli, conf, "topic.metadata.refresh.interval.ms", "1000");
    client_set(c->cli, conf, "metadata.max.age.ms", "900000");
    return conf;
}

bool canary_start_writing(struct canary *c)
{
    rd_kafka_conf_t *conf = common_conf(c);
    client_set(c->cli, conf, "enable.idempotence", "true");
    client_set(c->cli, conf, "message.timeout.ms", "0");
    rd_kafka_conf_set_opaque(conf, c);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    c->producer = client_new(c->cli, RD_KAFKA_PRODUCER, conf);
    c->writing = c->producer != NULL;
    return c->writing ||
           timeline_fail(c->timeline, "cannot create the canary producer");
}

void canary_poll(struct canary *c)
{
    if (c->writing && !*c->deleted && cli_now_ms() >= c->next_write_ms) {
        write_records(c);
    }
    if (c->producer != NULL) {
        rd_kafka_poll(c->producer, 0);
    }
}

/* The final records show that every partition is writable again, and turn a
 * lost tail into a gap. */
void canary_stop_writing(struct canary *c)
{
    write_records(c);
    c->writing = false;
}

bool canary_is_acknowledged(const struct canary *c)
{
    return c->n_acknowledged == c->n_written * CANARY_PARTITIONS;
}

bool canary_start_reading(struct canary *c)
{
    rd_kafka_conf_t *conf = common_conf(c);
    client_set(c->cli, conf, "enable.partition.eof", "true");
    client_set(c->cli, conf, "check.crcs", "true");
    client_set(c->cli, conf, "fetch.wait.max.ms", "10");
    c->consumer = client_new(c->cli, RD_KAFKA_CONSUMER, conf);
    if (c->consumer != NULL) {
        c->consumed_topic = rd_kafka_topic_new(c->consumer, CANARY_TOPIC, NULL);
    }
    if (c->consumed_topic == NULL) {
        return timeline_fail(c->timeline, "cannot create the canary consumer");
    }
    for (int i = 0; i < CANARY_PARTITIONS; i++) {
        rd_kafka_consume_start(c->consumed_topic, i, RD_KAFKA_OFFSET_BEGINNING);
    }
    return true;
}

static void check_record(struct canary *c, int partition,
                         const rd_kafka_message_t *m)
{
    char expected[VALUE_SIZE];
    int64_t number = c->n_read[partition]++;
    size_t size = format_value(partition, number, expected);
    if (number >= c->n_written || m->len != size ||
        memcmp(m->payload, expected, size) != 0) {
        timeline_fail(
            c->timeline,
            "canary records were lost, duplicated or changed: " CANARY_TOPIC
            "/%d has another record at offset %" PRId64
            " in place of record %" PRId64,
            partition, m->offset, number);
    }
}

bool canary_read(struct canary *c)
{
    bool complete = true;
    rd_kafka_poll(c->consumer, 0);
    for (int i = 0; i < CANARY_PARTITIONS; i++) {
        rd_kafka_message_t *m;
        while ((m = rd_kafka_consume(c->consumed_topic, i, 0)) != NULL) {
            if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
                check_record(c, i, m);
            } else if (m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
                c->at_end[i] = c->n_read[i] == c->n_written;
            }
            rd_kafka_message_destroy(m);
        }
        complete = complete && c->at_end[i];
    }
    return complete;
}

void canary_close(struct canary *c)
{
    if (c->consumed_topic != NULL) {
        for (int i = 0; i < CANARY_PARTITIONS; i++) {
            rd_kafka_consume_stop(c->consumed_topic, i);
        }
        rd_kafka_topic_destroy(c->consumed_topic);
    }
    client_free(c->consumer);
    client_free(c->producer);
}
