#include "tools/commands/records/topic_watch.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/metadata.h"
#include "tools/client/address.h"
#include "tools/client/request.h"

#define LOOK_MS 5000
#define HURRIED_MS 500
#define CALL_MS 1000
#define METADATA_VERSION 10 /* the first version with topic ids */

struct topic_watch {
    const struct cli *cli;
    const struct topic_match *match;
    int64_t looked_ms, due_ms;
    json_t *brokers; /* addresses from the last response */
    size_t turn;     /* the broker to query; advances if it does not respond */
    json_t *ids;     /* by name: the topic's current and previous ids */
    json_t *there;   /* the set of names in the last response */
};

struct topic_watch *topic_watch_new(const struct cli *cli,
                                    const struct topic_match *match)
{
    struct topic_watch *w = mem_zalloc(sizeof *w);
    *w = (struct topic_watch){.cli = cli,
                              .match = match,
                              .brokers = json_array(),
                              .ids = json_object(),
                              .there = json_object()};
    return w;
}

void topic_watch_free(struct topic_watch *watch)
{
    json_decref(watch->brokers);
    json_decref(watch->ids);
    json_decref(watch->there);
    mem_free(watch);
}

/* Whether the topic was recreated. A lagging broker may still report the
 * previous id, which does not count. */
static bool is_recreated(struct topic_watch *w, const char *name,
                         struct uuid id)
{
    struct uuid ids[2] = {id, id};
    const char *known = json_string_value(json_object_get(w->ids, name));
    if (known != NULL) {
        memcpy(ids, known, sizeof ids);
        if (uuid_equal(&id, &ids[0]) || uuid_equal(&id, &ids[1])) {
            return false;
        }
        ids[1] = ids[0];
        ids[0] = id;
    }
    bool anew = known != NULL;
    json_object_set_new_nocheck(
        w->ids, name, json_stringn_nocheck((const char *)ids, sizeof ids));
    return anew;
}

static void keep_brokers(struct topic_watch *w,
                         const struct metadata_response *m)
{
    json_array_clear(w->brokers);
    for (int i = 0; i < m->n_brokers; i++) {
        char address[ADDRESS_TEXT_SIZE];
        address_write_wire(m->brokers[i].host, m->brokers[i].port, address);
        json_array_append_new(w->brokers, json_string_nocheck(address));
    }
}

static void report_topics(struct topic_watch *w,
                          const struct metadata_response *m, topic_seen seen,
                          void *arg)
{
    const char *gone;
    json_t *unused, *before = w->there;
    w->there = json_object();
    for (int i = 0; i < m->n_topics; i++) {
        const struct metadata_response_topic *t = &m->topics[i];
        char name[256];
        if (t->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
            t->name.n <= 0) {
            continue;
        }
        snprintf(name, sizeof name, "%.*s", (int)t->name.n, t->name.p);
        if (!topic_match_means(w->match, name)) {
            continue;
        }
        json_object_set_new_nocheck(w->there, name, json_true());
        json_object_del(before, name);
        if (t->error_code == KAFKA_NONE && t->n_partitions > 0) {
            seen(arg, name, t->n_partitions,
                 !uuid_is_zero(&t->topic_id) &&
                     is_recreated(w, name, t->topic_id));
        }
    }
    json_object_foreach(before, gone, unused)
    {
        seen(arg, gone, 0, false);
    }
    json_decref(before);
}

/* Requests all topics for a pattern, or else the named ones. The caller frees
 * in->topics with mem_free. */
static void build_request(const struct topic_watch *w,
                          struct metadata_request *in)
{
    metadata_request_init(in);
    in->allow_auto_topic_creation = false;
    in->n_topics = -1;
    if (topic_match_has_pattern(w->match)) {
        return;
    }
    in->n_topics = cli_n_arguments(w->cli);
    in->topics = mem_zalloc((size_t)in->n_topics * sizeof *in->topics);
    for (int i = 0; i < in->n_topics; i++) {
        in->topics[i].name = wire_str_of(cli_argument(w->cli, i));
    }
}

void topic_watch_hurry(struct topic_watch *watch)
{
    if (cli_now_ms() - watch->looked_ms >= HURRIED_MS) {
        watch->due_ms = 0;
    }
}

void topic_watch_look(struct topic_watch *watch, topic_seen seen, void *arg)
{
    if (cli_now_ms() >= watch->due_ms) {
        topic_watch_look_now(watch, seen, arg);
    }
}

void topic_watch_look_now(struct topic_watch *watch, topic_seen seen, void *arg)
{
    struct arena arena = {0};
    struct metadata_request in;
    struct metadata_response out;
    size_t n = json_array_size(watch->brokers);
    const struct client_request call = {
        .cli = watch->cli,
        .address = n == 0 ? client_addresses(watch->cli)
                          : json_string_value(json_array_get(watch->brokers,
                                                             watch->turn % n)),
        .timeout_ms = CALL_MS,
        .api = API_METADATA,
        .version = METADATA_VERSION,
        .or_older = topic_match_has_pattern(watch->match)};
    build_request(watch, &in);
    if (client_request(&call, &in, &arena, &out)) {
        keep_brokers(watch, &out);
        report_topics(watch, &out, seen, arg);
    } else {
        watch->turn++;
    }
    mem_free(in.topics);
    arena_free(&arena);
    watch->looked_ms = cli_now_ms();
    watch->due_ms = watch->looked_ms + LOOK_MS;
}
