/* Administers the link of the current round, on the standby. */
#include <stdio.h>

#include "schema/alter_link.h"
#include "schema/describe_links.h"
#include "tests/sim/links/impl.h"

ERROR_AT(alter_link, error_code)
ERROR_AT(describe_links, error_code)

void link_alter(struct linked *w, enum link_action action)
{
    char servers[32], source = w->primary->name;
    bool small = prng_chance(w->rng, 1, 2);
    snprintf(w->link, sizeof w->link, "round-%d", w->round);
    snprintf(servers, sizeof servers, "%c0:9092,%c1:9092,%c2:9092", source,
             source, source);
    struct alter_link_request_config configs[] = {
        {WIRE_STR("bootstrap.servers"), wire_str_of(servers)},
        {WIRE_STR("topics"), WIRE_STR("events|table")},
        {WIRE_STR("sync.interval.ms"), WIRE_STR("1000")},
        {WIRE_STR("request.timeout.ms"), WIRE_STR("3000")},
        {WIRE_STR("max.partition.fetch.bytes"),
         wire_str_of(small ? "1024" : "1048576")},
        {WIRE_STR("failback"), wire_str_of(w->round > 0 ? "true" : "false")}};
    struct alter_link_request q = {.name = wire_str_of(w->link),
                                   .action = (int8_t)action,
                                   .timeout_ms = 8000};
    if (action == LINK_CREATE) {
        q.configs = configs;
        q.n_configs = sizeof configs / sizeof *configs;
    }
    sim_note(w->sim, "link %s: action %d", w->link, (int)action);
    region_call(w->standby,
                (struct call){API_ALTER_LINK, 0, &q, alter_link_error,
                              KAFKA_DUPLICATE_RESOURCE});
}

static void note(struct linked *w, struct wire_str text)
{
    if (text.n > 0) {
        sim_note(w->sim, "link %s: %.*s", w->link, text.n, text.p);
    }
}

/* Whether the topic has this state. A mirror may be faulted only by the events
 * in mishaps.c. */
static bool topic_has_reached(struct linked *w,
                              const struct describe_links_response_topic *t,
                              const char *state, uint64_t *skipped)
{
    int topic = wire_str_is(t->name, topic_name_of(0)) ? 0 : 1;
    bool ended = strcmp(state, "mirroring") != 0;
    bool reached = wire_str_is(t->state, state) && t->n_partitions > 0;
    note(w, t->detail);
    for (int i = 0; i < t->n_partitions; i++) {
        const struct describe_links_response_partition *p = &t->partitions[i];
        note(w, p->detail);
        EXPECT(w, !p->faulted, "%s-%d is faulted: %.*s", topic_name_of(topic),
               i, p->detail.n, p->detail.p);
        reached = reached && p->leader_id >= 0 && p->writable == ended;
        if (ended) {
            w->forks[topic * TOPIC_PARTITIONS + i] = p->fork_offset;
            *skipped += (uint64_t)p->skipped_offsets;
        }
    }
    return reached;
}

static const struct describe_links_response_link *describe(struct linked *w)
{
    struct describe_links_request q = {.name = wire_str_of(w->link),
                                       .n_topics = -1,
                                       .include_partitions = true};
    const struct describe_links_response *r = region_call(
        w->standby, (struct call){API_DESCRIBE_LINKS, 0, &q,
                                  describe_links_error, KAFKA_NONE});
    return &r->links[0];
}

static bool has_reached(struct linked *w, const char *state)
{
    const struct describe_links_response_link *link = describe(w);
    uint64_t skipped = 0;
    int n = 0;
    note(w, link->error);
    for (int i = 0; i < link->n_notices; i++) {
        note(w, link->notices[i].message);
    }
    for (int i = 0; i < link->n_topics; i++) {
        n += topic_has_reached(w, &link->topics[i], state, &skipped);
    }
    /* As for `flotilla link promote`, a cutover ends when the link stops. */
    bool reached = n == TOPICS && (strcmp(state, "mirroring") == 0 ||
                                   wire_str_is(link->state, "stopped"));
    w->tallies[TALLY_SKIPPED] += reached ? skipped : 0;
    return reached;
}

void link_await(struct linked *w, const char *state)
{
    uint64_t since = sim_now_ns(w->sim);
    while (!has_reached(w, state)) {
        keep_waiting(w, since, state);
    }
    sim_note(w->sim, "link %s: %s", w->link, state);
}

bool link_is_faulted(struct linked *w, const struct model_log *log)
{
    for (uint64_t since = sim_now_ns(w->sim);;
         keep_waiting(w, since, "a mirror's leader")) {
        const struct describe_links_response_link *link = describe(w);
        for (int i = 0; i < link->n_topics; i++) {
            const struct describe_links_response_topic *t = &link->topics[i];
            if (wire_str_is(t->name, log_name(log)) &&
                t->partitions[log->partition].leader_id >= 0) {
                note(w, t->partitions[log->partition].detail);
                return t->partitions[log->partition].faulted;
            }
        }
    }
}

void link_rebuild(struct linked *w, int topic)
{
    struct wire_str name = wire_str_of(topic_name_of(topic));
    struct alter_link_request q = {.name = wire_str_of(w->link),
                                   .action = LINK_REBUILD,
                                   .topics = &name,
                                   .n_topics = 1,
                                   .timeout_ms = 8000};
    region_call(w->standby, (struct call){API_ALTER_LINK, 0, &q,
                                          alter_link_error, KAFKA_NONE});
    region_await_metadata(w->standby);
    link_await(w, "mirroring");
}
