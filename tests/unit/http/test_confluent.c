/* The pure parts of the REST Proxy: instance states, their copies, and times.
 */
#include <stdio.h>
#include <time.h>

#include "http/confluent/instance.h"
#include "http/confluent/rfc3339.h"
#include "net/api/rest/instance_copies.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

static struct arena arena;

static struct instance assigned(void)
{
    struct named_partition list[] = {{.topic = WIRE_STR("b"), .partition = 7},
                                     {.topic = WIRE_STR("a")},
                                     {.topic = WIRE_STR("b"), .partition = 2}};
    struct instance instance = {.reset = REST_EARLIEST, .witness = -1};
    ck_assert(!instance_assign(&instance, &arena, list, 3));
    return instance;
}

/* Any bytes must decode safely, because the owner of an instance can write
 * anything as its state. */
TEST(test_corrupt_states_are_rejected_or_consistent)
{
    struct instance instance = assigned(), read;
    struct wire_bytes good = instance_encode(&instance, &arena);
    ck_assert(instance_decode(good, &arena, &read));
    ck_assert_mem_eq(instance_encode(&read, &arena).p, good.p, (size_t)good.n);
    for (int32_t i = 0; i < good.n * 8; i++) {
        uint8_t *bad = arena_copy(&arena, good.p, (size_t)good.n);
        bad[i / 8] ^= (uint8_t)(1 << i % 8);
        ck_assert(!instance_decode((struct wire_bytes){good.p, i / 8}, &arena,
                                   &read));
        bool valid =
            instance_decode((struct wire_bytes){bad, good.n}, &arena, &read);
        for (int k = 0; valid && k < read.n_topics; k++) {
            const struct instance_topic *t = &read.topics[k];
            const struct instance_partition *p = &t->partitions[t->first];
            ck_assert(instance_find(&read, t->name, p->index) == p);
        }
    }
    arena_free(&arena);
}

TEST(test_a_recreated_topic_loses_its_positions)
{
    struct instance instance = assigned();
    struct named_partition list[] = {{.topic = WIRE_STR("a")},
                                     {.topic = WIRE_STR("b"), .partition = 2}};
    memset(&list[0].topic_id, 1, sizeof list[0].topic_id);
    instance.partitions[0].offset = instance.partitions[1].offset = 5;
    ck_assert(instance_assign(&instance, &arena, list, 2));
    ck_assert_int_eq(instance.partitions[0].offset, NO_POSITION);
    ck_assert_int_eq(instance.partitions[1].offset, 5);
    arena_free(&arena);
}

TEST(test_commits_skip_only_what_a_doubtful_poll_had)
{
    struct instance instance = assigned();
    struct instance_partition *p = instance.partitions;
    *p = (struct instance_partition){
        .offset = 10, .delivered = 20, .committed = 50};
    instance_confirm(&instance, false);
    /* This commit dates from before a seek, so it does not move the
     * position. */
    instance_see_committed(&instance, p, 50);
    ck_assert_int_eq(p->offset, 10);
    instance_see_committed(&instance, p, 60);
    ck_assert_int_eq(p->offset, 20);
    arena_free(&arena);
}

TEST(test_copies_reject_stale_writes_and_expire)
{
    struct instance_copies *copies = instance_copies_new();
    const struct wire_str user = WIRE_STR("u");
    const uint64_t idle = LIMIT_INSTANCE_IDLE_MS;
    struct rest_instance_request r = {.group_id = WIRE_STR("g"),
                                      .name = WIRE_STR("n"),
                                      .action = INSTANCE_WRITE,
                                      .version = 5};
    ck_assert_int_eq(instance_copies_apply(copies, user, &r, 0).error_code,
                     KAFKA_NONE);
    r.version = 6;
    ck_assert_int_eq(instance_copies_apply(copies, user, &r, 0).error_code,
                     KAFKA_INVALID_UPDATE_VERSION);
    r.action = INSTANCE_READ;
    ck_assert_int_eq(
        instance_copies_apply(copies, WIRE_STR("v"), &r, 0).version, 0);
    ck_assert_int_eq(instance_copies_apply(copies, user, &r, idle - 1).version,
                     5);
    ck_assert_int_eq(instance_copies_apply(copies, user, &r, idle).version, 5);
    ck_assert_int_eq(instance_copies_apply(copies, user, &r, 2 * idle).version,
                     0);
    instance_copies_free(copies);
}

static void write_copies(struct env *env, void *copies)
{
    instance_copies_start_expiry(copies, env);
    for (int i = 0; i < 5000; i++) {
        char name[8];
        snprintf(name, sizeof name, "%d", i);
        struct rest_instance_request r = {.group_id = WIRE_STR("g"),
                                          .name = wire_str_of(name),
                                          .action = INSTANCE_WRITE,
                                          .version = 1};
        ck_assert_int_eq(
            instance_copies_apply(copies, WIRE_STR("u"), &r, env_now_ms(env))
                .error_code,
            KAFKA_NONE);
    }
}

TEST(test_copies_are_freed_without_another_request)
{
    struct instance_copies *copies = instance_copies_new();
    struct sim *sim = sim_new(1);
    struct sim_node *node = sim_node_add(sim, "a", 1);
    sim_node_start(node, write_copies, copies);
    sim_run_for(sim, (LIMIT_INSTANCE_IDLE_MS - 1000) * SIM_MS);
    size_t full = sim_node_bytes(node);
    sim_run_for(sim, 59 * SIM_S);
    ck_assert_uint_lt(sim_node_bytes(node), full / 20);
    instance_copies_free(copies);
    sim_free(sim);
}

TEST(test_times_agree_with_the_c_library)
{
    static const char *const invalid[] = {"",
                                          "2026-11-21",
                                          "2100-02-29T00:00:00Z",
                                          "2026-11-21T13:30:00",
                                          "2026-11-21T13:30:00.Z",
                                          "2026-11-21T13:30:00+01",
                                          "1970-01-01T00:00:00+01:00"};
    int64_t ms;
    for (time_t s = 0; s < 253402300800; s += 80001 + s / 1000) {
        char text[40];
        struct tm tm;
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S.007Z",
                 gmtime_r(&s, &tm));
        ck_assert_str_eq(rfc3339_format(&arena, 1000 * s + 7), text);
        ck_assert(rfc3339_parse(text, &ms) && ms == 1000 * s + 7);
    }
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        ck_assert_msg(!rfc3339_parse(invalid[i], &ms), "%s", invalid[i]);
    }
    arena_free(&arena);
}
