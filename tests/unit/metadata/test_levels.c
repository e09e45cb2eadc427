/* Three brokers of two releases. The simulated older release supports no
 * feature levels, and rejects what it would not understand. */
#include <stdio.h>
#include <string.h>

#include "broker/broker_impl.h"
#include "metadata/image/features.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define N 3

static const struct levels older = {LEVEL_NONE, LEVEL_NONE};

static struct sim *sim;
static struct unit_broker brokers[N];
static char properties[N][512];
static char refused[512]; /* the last startup error */

static void on_failed(struct unit_broker *b, const char *sentence)
{
    snprintf(refused, sizeof refused, "%s", sentence);
    sim_node_crash(b->node, SIM_KILL);
}

static void begin(const struct levels *levels, const char *more)
{
    sim = sim_new(1);
    sim_set_verbose(sim, getenv("SIM_VERBOSE") != NULL);
    refused[0] = '\0';
    for (int i = 0; i < N; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n%s",
                 i, i, i, more);
        brokers[i] = (struct unit_broker){.properties = properties[i],
                                          .levels = levels,
                                          .ends = true,
                                          .failed = on_failed};
        unit_broker_start(sim, name, &brokers[i]);
    }
}

static void teardown(void)
{
    sim_free(sim);
}

static const struct image *image_of(const struct unit_broker *b)
{
    return metadata_image(broker_metadata(b->broker));
}

static bool all_live(void *arg)
{
    (void)arg;
    for (int i = 0; i < N; i++) {
        if (!sim_node_up(brokers[i].node) || !brokers[i].ready) {
            return false;
        }
        for (int k = 0; k < N; k++) {
            const struct image_broker *b =
                image_broker(image_of(&brokers[i]), k);
            if (b == NULL || !b->live) {
                return false;
            }
        }
    }
    return true;
}

static void wait_live(void)
{
    ck_assert(sim_run_while_not(sim, all_live, NULL, 60 * SIM_S));
    sim_run_for(sim, SIM_S); /* all brokers have reported their levels */
}

static unsigned level(void)
{
    unsigned first = image_level(image_of(&brokers[0]));
    for (int i = 1; i < N; i++) {
        ck_assert_uint_eq(image_level(image_of(&brokers[i])), first);
    }
    return first;
}

static bool is_down(void *arg)
{
    return !sim_node_up(((struct unit_broker *)arg)->node);
}

/* Stops a broker, and starts it with another release. */
static void replace(struct unit_broker *b, const struct levels *levels)
{
    unit_broker_stop(b);
    ck_assert(sim_run_while_not(sim, is_down, b, 60 * SIM_S));
    b->levels = levels;
    b->ready = false;
    sim_node_restart(b->node);
}

static void roll(const struct levels *levels)
{
    for (int i = 0; i < N; i++) {
        replace(&brokers[i], levels);
        wait_live();
        ck_assert_uint_eq(level(), LEVEL_NONE);
    }
}

/* ---- finalizing ---------------------------------------------------------- */
struct asked {
    struct unit_broker *b;
    struct metadata_call call;
    bool done;
    enum kafka_error error;
    char why[400];
};

static void on_response(struct metadata_call *call)
{
    struct asked *a = call->arg;
    a->done = true;
    a->error = call->error;
    snprintf(a->why, sizeof a->why, "%s", call->sentence);
    if (call->n_results > 0 && call->results[0].error != KAFKA_NONE) {
        a->error = call->results[0].error;
        snprintf(a->why, sizeof a->why, "%s", call->results[0].message);
    }
}

static void send_request(struct env *env, void *arg)
{
    static const struct metadata_feature_change item = {
        FEATURE_LEVEL, LEVEL_NEWEST, FEATURE_UPGRADE};
    struct asked *a = arg;
    (void)env;
    metadata_update_features(broker_metadata(a->b->broker), &item, 1, false,
                             5000, &a->call);
}

static bool is_done(void *arg)
{
    return ((struct asked *)arg)->done;
}

static struct asked finalize(struct unit_broker *b)
{
    static struct asked a;
    a = (struct asked){.b = b};
    a.call = (struct metadata_call){.cb = on_response, .arg = &a};
    sim_node_call(b->node, 0, send_request, &a);
    ck_assert(sim_run_while_not(sim, is_done, &a, 20 * SIM_S));
    return a;
}

TEST_CASE("levels", .timeout = 120, .teardown = teardown);

TEST(test_new_cluster__is_at_the_newest)
{
    begin(NULL, "");
    wait_live();
    ck_assert_uint_eq(level(), LEVEL_NEWEST);
}

static node_id leader(void)
{
    return metadata_leader(broker_metadata(brokers[0].broker));
}

/* Upgrades and rollbacks work until the upgrade is finalized. Rollbacks then
 * fail. */
TEST(test_upgrade__and_back_until_finalized)
{
    begin(&older, "");
    wait_live();
    ck_assert_uint_eq(level(), LEVEL_NONE);
    roll(NULL);
    roll(&older);
    for (int i = 0; i < N; i++) { /* upgrade the metadata leader last */
        if (i != leader()) {
            replace(&brokers[i], NULL);
            wait_live();
        }
    }
    int last = leader(), other = (last + 1) % N;
    struct asked a = finalize(&brokers[other]);
    ck_assert_int_eq(a.error, KAFKA_UNSUPPORTED_VERSION);
    ck_assert_ptr_nonnull(strstr(a.why, "runs an older release"));
    ck_assert_uint_eq(level(), LEVEL_NONE);
    replace(&brokers[last], NULL);
    wait_live();
    ck_assert_int_eq(finalize(&brokers[other]).error, KAFKA_NONE);
    ck_assert_uint_eq(level(), LEVEL_NEWEST);
    sim_run_for(sim, SIM_S);
    replace(&brokers[last], &older);
    ck_assert(sim_run_while_not(sim, is_down, &brokers[last], 60 * SIM_S));
    ck_assert_ptr_nonnull(strstr(refused, "newer release"));
    brokers[last].levels = NULL;
    sim_node_restart(brokers[last].node);
    wait_live();
    ck_assert_uint_eq(level(), LEVEL_NEWEST);
}

/* Any broker without feature levels blocks finalizing. */
TEST(test_finalize__not_with_an_older_one)
{
    begin(&older, "");
    wait_live();
    int old = (leader() + 1) % N;
    for (int i = 0; i < N; i++) {
        if (i != old) {
            replace(&brokers[i], NULL);
            wait_live();
        }
    }
    if (leader() == old) {
        replace(&brokers[old], &older);
        wait_live();
    }
    ck_assert_int_ne(leader(), old);
    char want[64];
    struct asked a = finalize(&brokers[(old + 1) % N]);
    ck_assert_int_eq(a.error, KAFKA_INVALID_UPDATE_VERSION);
    snprintf(want, sizeof want, "broker %d runs an older release", old);
    ck_assert_msg(strstr(a.why, want) != NULL, "%s", a.why);
    sim_node_crash(brokers[old].node, SIM_KILL);
    sim_run_for(sim, SIM_S);
    a = finalize(&brokers[(old + 1) % N]);
    snprintf(want, sizeof want, "broker %d is down", old);
    ck_assert_msg(strstr(a.why, want) != NULL, "%s", a.why);
}

/* The delay counts from the last broker's start, across controller changes. */
TEST(test_upgrade__rises_by_itself)
{
    begin(&older, "cluster.finalize.after.ms=60000\n");
    wait_live();
    roll(NULL);
    uint64_t since = sim_now_ns(sim);
    sim_run_for(sim, 20 * SIM_S);
    sim_node_crash(brokers[leader()].node, SIM_KILL);
    sim_run_for(sim, 5 * SIM_S);
    for (int i = 0; i < N; i++) {
        if (!sim_node_up(brokers[i].node)) {
            brokers[i].ready = false;
            sim_node_restart(brokers[i].node);
            since = sim_now_ns(sim);
        }
    }
    wait_live();
    sim_run_for(sim, since + 50 * SIM_S - sim_now_ns(sim));
    ck_assert_uint_eq(level(), LEVEL_NONE);
    int was = leader();
    replace(&brokers[was], NULL);
    wait_live();
    sim_run_for(sim, 50 * SIM_S);
    ck_assert_uint_eq(level(), LEVEL_NONE);
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_uint_eq(level(), LEVEL_NEWEST);
}
