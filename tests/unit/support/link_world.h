/* Two simulated clusters, and an administrator's requests to them. Each call
 * advances the simulation, and any error fails the test. */
#ifndef TESTS_UNIT_SUPPORT_LINK_WORLD_H
#define TESTS_UNIT_SUPPORT_LINK_WORLD_H

#include <check.h>

#include "broker/shard/shard.h"
#include "metadata/links/link_change.h"
#include "schema/apis.h"
#include "schema/describe_links.h"
#include "schema/offset_fetch.h"
#include "tests/unit/support/unit_broker.h"

#define SITE_BROKERS 3

struct site {
    struct unit_broker units[SITE_BROKERS];
    int n;
    /* The feature levels for site_start; NULL: those of this release. */
    const struct levels *levels;
    bool as_broker; /* requests come from a broker, as a link's do */
};

extern struct sim *link_sim;

#define EVENTUALLY(condition)                                      \
    for (int tries_ = 0; !(condition); tries_++) {                 \
        ck_assert_msg(tries_ < 300, "never true: %s", #condition); \
        sim_run_for(link_sim, 100 * SIM_MS);                       \
    }

void link_world_begin(void);
void link_world_end(void);
/* Starts a cluster whose brokers are NAME0:9092 and so on. */
void site_start(struct site *site, const char *name, int n,
                const char *properties);
void site_kill(struct site *site);
void site_restart(struct site *site);
struct unit_broker *site_controller(struct site *site);
const struct image *site_image(struct site *site);
const struct image_topic *site_topic(struct site *site, const char *name);

/* Sends a request as the user "admin", routed to the leaders or coordinators.
 * The response is never freed. */
void *site_request(struct site *site, int16_t api, int16_t version,
                   const void *request);
void site_create(struct site *site, const char *topic, int32_t partitions);
void site_delete(struct site *site, const char *topic);
int16_t site_grow(struct site *site, const char *topic, int32_t partitions);
void site_configure(struct site *site, const char *topic, const char *key,
                    const char *value);
/* The next six functions act on partition 0. */
int16_t site_produce(struct site *site, const char *topic, int records);
int16_t site_write(struct site *site, const char *topic, int records,
                   const char *key, const char *value);
int64_t site_end(struct site *site, const char *topic); /* -1: unknown */
int16_t site_try_commit(struct site *site, const char *group, const char *topic,
                        int64_t offset, int32_t epoch);
void site_commit(struct site *site, const char *group, const char *topic,
                 int64_t offset, int32_t epoch);
struct offset_fetch_response_partition site_committed(struct site *site,
                                                      const char *group,
                                                      const char *topic);
/* Adds a member, whose session ends after `ms`. */
void site_join(struct site *site, const char *group, int32_t ms);

/* Alters the link "dr". `words` are topics and KEY=VALUE, separated by
 * spaces. */
int16_t site_try_link(struct site *site, enum link_action action,
                      const char *words);
#define site_link(...) ck_assert_int_eq(site_try_link(__VA_ARGS__), KAFKA_NONE)
const struct describe_links_response_link *site_status(struct site *site);
/* Whether the status has this state, and a detail that contains the text. */
bool site_link_is(struct site *site, const char *state, const char *text);
bool site_mirror_is(struct site *site, const char *topic, const char *state,
                    const char *text);
bool site_has_notice(struct site *site, const char *resource, const char *text);

#endif
