#include "tools/client/metadata.h"

#include <stdlib.h>

#include "base/mem.h"
#include "tools/client/request.h"

struct snapshot {
    struct rd_kafka_metadata view; /* must be the first member */
    struct metadata_response response;
    struct arena arena;
};

static int by_id(const void *a, const void *b)
{
    const struct rd_kafka_metadata_partition *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

static void convert_topic(struct arena *a,
                          const struct metadata_response_topic *in,
                          struct rd_kafka_metadata_topic *out)
{
    size_t n = (size_t)in->n_partitions;
    out->topic = client_text(a, in->name);
    out->err = in->error_code;
    out->partition_cnt = in->n_partitions;
    out->partitions = arena_array(a, n, sizeof *out->partitions);
    for (size_t i = 0; i < n; i++) {
        const struct metadata_response_partition *p = &in->partitions[i];
        out->partitions[i] = (struct rd_kafka_metadata_partition){
            .id = p->partition_index,
            .err = p->error_code,
            .leader = p->leader_id,
            .replica_cnt = p->n_replica_nodes,
            .replicas = p->replica_nodes,
            .isr_cnt = p->n_isr_nodes,
            .isrs = p->isr_nodes};
    }
    qsort(out->partitions, n, sizeof *out->partitions, by_id);
}

const struct rd_kafka_metadata *client_try_metadata(const struct cli *cli,
                                                    int timeout_ms)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = timeout_ms,

                                        .or_older = true,
                                        .patient = true};
    struct snapshot *s = mem_zalloc(sizeof *s);
    const struct metadata_response *in = &s->response;
    struct rd_kafka_metadata *m = &s->view;
    if (client_brokers(call, true, &s->arena, &s->response) == NULL) {
        mem_free(s);
        return NULL;
    }
    m->broker_cnt = in->n_brokers;
    m->brokers =
        arena_array(&s->arena, (size_t)in->n_brokers, sizeof *m->brokers);
    for (int i = 0; i < in->n_brokers; i++) {
        m->brokers[i].id = in->brokers[i].node_id;
        m->brokers[i].host = client_text(&s->arena, in->brokers[i].host);
        m->brokers[i].port = in->brokers[i].port;
    }
    m->topic_cnt = in->n_topics;
    m->topics = arena_array(&s->arena, (size_t)in->n_topics, sizeof *m->topics);
    for (int i = 0; i < in->n_topics; i++) {
        convert_topic(&s->arena, &in->topics[i], &m->topics[i]);
    }
    return m;
}

const struct rd_kafka_metadata *client_metadata(const struct cli *cli,
                                                int *status)
{
    const struct rd_kafka_metadata *m = NULL;
    if (client_meet(cli, status)) {
        m = client_try_metadata(cli, 0);
        *status = m != NULL ? EXIT_DONE
                            : client_no_answer(
                                  cli, "The metadata request got no response");
    }
    return m;
}

void client_metadata_free(const struct rd_kafka_metadata *m)
{
    struct snapshot *s = (struct snapshot *)(uintptr_t)m;
    if (s != NULL) {
        arena_free(&s->arena);
        mem_free(s);
    }
}

const struct metadata_response *client_metadata_response(
    const struct rd_kafka_metadata *m)
{
    return &((const struct snapshot *)m)->response;
}

const struct metadata_response *client_brokers(struct client_request to,
                                               bool all_topics,
                                               struct arena *arena,
                                               struct metadata_response *out)
{
    const struct metadata_request in = {.n_topics = all_topics ? -1 : 0};
    to.api = API_METADATA;
    to.version = 12;
    return client_request(&to, &in, arena, out) ? out : NULL;
}

const struct metadata_response_topic *client_topic(
    struct client_request to, const char *name, struct arena *arena,
    struct metadata_response *out)
{
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    const struct metadata_request in = {.topics = &topic, .n_topics = 1};
    to.api = API_METADATA;
    to.version = 7; /* the newest version that Kafka 2.1 supports */
    return client_request(&to, &in, arena, out) && out->n_topics == 1
               ? out->topics
               : NULL;
}

const struct describe_quorum_response_partition *client_quorum(
    struct client_request to, const char *topic, struct arena *arena,
    int16_t *error)
{
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic wanted = {wire_str_of(topic),
                                                   &partition, 1};
    const struct describe_quorum_request in = {&wanted, 1};
    struct describe_quorum_response out = {.error_code =
                                               KAFKA_NETWORK_EXCEPTION};
    to.api = API_DESCRIBE_QUORUM;
    (void)client_request(&to, &in, arena, &out);
    *error = out.error_code;
    return out.n_topics == 1 && out.topics->n_partitions == 1
               ? out.topics->partitions
               : NULL;
}
