#include "tools/client/metadata.h"

#include <stdlib.h>

#include "base/mem.h"
#include "tools/client/request.h"

struct snapshot {
    struct metadata_response response; /* must be the first member */
    struct arena arena;
};

static int by_index(const void *a, const void *b)
{
    const struct metadata_response_partition *x = a, *y = b;
    return (x->partition_index > y->partition_index) -
           (x->partition_index < y->partition_index);
}

const struct metadata_response *client_try_metadata(const struct cli *cli,
                                                    int timeout_ms)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = timeout_ms,
                                        .or_older = true,
                                        .patient = true};
    struct snapshot *s = mem_zalloc(sizeof *s);
    if (client_brokers(call, true, &s->arena, &s->response) == NULL) {
        mem_free(s);
        return NULL;
    }
    for (int i = 0; i < s->response.n_topics; i++) {
        struct metadata_response_topic *t = &s->response.topics[i];
        t->name = wire_str_of(client_text(&s->arena, t->name));
        if (t->n_partitions > 0) {
            qsort(t->partitions, (size_t)t->n_partitions, sizeof *t->partitions,
                  by_index);
        }
    }
    return &s->response;
}

const struct metadata_response *client_metadata(const struct cli *cli,
                                                int *status)
{
    const struct metadata_response *m = NULL;
    if (client_meet(cli, status)) {
        m = client_try_metadata(cli, 0);
        *status = m != NULL ? EXIT_DONE
                            : client_no_answer(
                                  cli, "The metadata request got no response");
    }
    return m;
}

void client_metadata_free(const struct metadata_response *m)
{
    struct snapshot *s = (struct snapshot *)(uintptr_t)m;
    if (s != NULL) {
        arena_free(&s->arena);
        mem_free(s);
    }
}

const struct metadata_response_topic *client_find_topic(
    const struct metadata_response *m, const char *name)
{
    struct wire_str wanted = wire_str_of(name);
    for (int i = 0; i < m->n_topics; i++) {
        if (wire_str_equal(m->topics[i].name, wanted)) {
            return &m->topics[i];
        }
    }
    return NULL;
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
