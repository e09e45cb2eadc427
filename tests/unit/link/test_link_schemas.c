/* A link between simulated clusters that each have a schemas topic. */
#include <stdio.h>

#include "net/front.h"
#include "net/links/sync_impl.h"
#include "registry/copy/link_comparer.h"
#include "tests/unit/support/link_world.h"
#include "tests/unit/support/runner/test.h"

#define FROM_A "bootstrap.servers=a0:9092 sync.interval.ms=500 "

static struct site a, b;

static struct link_sync *sync_of_b(void)
{
    return broker_shard(b.units[0].broker, 0)->clients->link_sync;
}

static void add_schema(struct site *site, const char *subject, int id,
                       const char *type)
{
    char key[128], value[128];
    snprintf(key, sizeof key,
             "{\"keytype\":\"SCHEMA\",\"subject\":\"%s\",\"version\":%d,"
             "\"magic\":1}",
             subject, id);
    snprintf(value, sizeof value, "{\"id\":%d,\"schema\":\"\\\"%s\\\"\"}", id,
             type);
    ck_assert_int_eq(site_write(site, "_schemas", 1, key, value), KAFKA_NONE);
}

/* The id of topic t is missing on b. */
static void begin(void)
{
    site_start(&a, "a", 1, "");
    site_start(&b, "b", 1, "");
    link_sync_set_comparer(sync_of_b(), &link_comparer);
    site_create(&a, "_schemas", 1);
    site_create(&b, "_schemas", 1);
    site_create(&a, "t", 1);
    site_create(&a, "plain", 1);
    add_schema(&a, "t-value", 1, "int");
    site_link(&b, LINK_CREATE, FROM_A);
}

TEST_CASE("link_schemas", .timeout = 120, .setup = link_world_begin,
          .teardown = link_world_end);

TEST(test_comparison__follows_both_topics)
{
    begin();
    EVENTUALLY(site_has_notice(&b, "schemas:t", "is missing"));
    ck_assert_ptr_null(site_topic(&b, "t"));
    ck_assert_ptr_null(site_topic(&b, "plain"));
    add_schema(&b, "t-value", 1, "int");
    EVENTUALLY(site_topic(&b, "t") != NULL && site_topic(&b, "plain") != NULL);

    add_schema(&a, "t-value", 2, "long");
    add_schema(&b, "other-value", 2, "string");
    EVENTUALLY(site_has_notice(&b, "schemas:t", "names another schema"));
    EVENTUALLY(site_has_notice(&b, "schemas:plain", "may be misread"));
    site_link(&b, LINK_PROMOTE, "t");
    sim_run_for(link_sim, 10 * SIM_S);
    ck_assert(site_mirror_is(&b, "t", "promoting", "names another schema"));

    site_delete(&a, "_schemas");
    site_create(&a, "_schemas", 1);
    add_schema(&a, "t-value", 2, "string");
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
}

static void await_work(void)
{
    for (int i = 0; sync_of_b()->n_works == 0; i++) {
        ck_assert_int_lt(i, 1000000);
        sim_run_for(link_sim, SIM_MS / 200);
    }
}

TEST(test_stop_during_a_comparison__waits_for_the_worker)
{
    begin();
    EVENTUALLY(site_has_notice(&b, "schemas:t", "is missing"));
    add_schema(&a, "t-value", 2, "long");
    await_work();
    unit_broker_stop(&b.units[0]);
    EVENTUALLY(b.units[0].stopped);
    unit_broker_free(&b.units[0]);
}
