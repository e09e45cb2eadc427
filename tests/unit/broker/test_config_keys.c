/* Checks that every configuration key has an effect. The source code must read
 * each key that is not no_op, and changing a dynamic key must change the
 * behaviour of a running broker. */
#include <ftw.h>
#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/env/env_clock.h"
#include "base/mem.h"
#include "broker/peers/fitness_monitor.h"
#include "broker/broker_impl.h"
#include "broker/disk/disk_usage.h"
#include "broker/disk/relocations.h"
#include "metadata/placement/balance.h"
#include "metadata/controller/decide.h"
#include "metadata/placement/drain.h"
#include "metadata/image/record.h"
#include "metadata/placement/replica_policy.h"
#include "metadata/controller/voters.h"
#include "metadata/registry/schema_rules.h"
#include "metadata/tier/deletion_rules.h"
#include "metadata/tier/owner_keys.h"
#include "raft/recovery/move_limits.h"
#include "raft/group/group_impl.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

static struct sim *sim;
static struct sim_bucket *bucket;
static struct unit_broker unit;

/* ---- changes ------------------------------------------------------------- */
struct alteration {
    struct metadata_call call;
    struct metadata_config_change what;
    struct image_config config;
    bool done;
};

static void on_done(struct metadata_call *call)
{
    struct alteration *c = call->arg;
    c->done = true;
    ck_assert_int_eq(call->error, KAFKA_NONE);
    ck_assert_msg(call->results[0].error == KAFKA_NONE, "%s",
                  call->results[0].message);
}

static bool is_done(void *arg)
{
    return ((struct alteration *)arg)->done;
}

static void call_create(struct env *env, void *arg)
{
    static const struct metadata_new_topic topic = {
        .name = "t", .n_partitions = 1, .replication_factor = 1};
    struct alteration *c = arg;
    (void)env;
    metadata_create_topics(broker_metadata(unit.broker), &topic, 1, false,
                           10000, &c->call);
}

static void call_alter(struct env *env, void *arg)
{
    struct alteration *c = arg;
    (void)env;
    metadata_alter_configs(broker_metadata(unit.broker), &c->what, 1, false,
                           10000, &c->call);
}

static void change(struct alteration *c, void (*fn)(struct env *env, void *arg))
{
    c->call = (struct metadata_call){.cb = on_done, .arg = c};
    sim_node_call(unit.node, 0, fn, c);
    ck_assert(sim_run_while_not(sim, is_done, c, 20 * SIM_S));
}

/* Sets a key for the topic, one broker, or all brokers (-1). A NULL value
 * restores the default. */
static void set_of(node_id node, const struct config_key *key,
                   const char *value)
{
    char name[CONFIG_NAME_MAX], text[64];
    snprintf(name, sizeof name, "%s", key->name);
    snprintf(text, sizeof text, "%s", value == NULL ? "" : value);
    struct alteration c = {.config = {name, value == NULL ? NULL : text}};
    c.what = (struct metadata_config_change){
        .topic = key->scope == CONFIG_TOPIC ? "t" : NULL,
        .node = node,
        .n_configs = 1,
        .configs = &c.config};
    change(&c, call_alter);
}

static void set(const struct config_key *key, const char *value)
{
    set_of(-1, key, value);
}

/* The log settings seen by the last `configured` callback. */
static char log_settings[2][16];

static void on_configured(void *arg, struct broker *broker)
{
    static const char *const names[2] = {"log.format", "log.level"};
    (void)arg;
    for (int i = 0; i < 2; i++) {
        snprintf(log_settings[i], sizeof log_settings[i], "%s",
                 broker_setting(broker, names[i]));
    }
}

/* Starts a broker on an older release's data, so that the feature level can
 * still be raised. */
static void begin(void)
{
    static const struct levels older = {LEVEL_NONE, LEVEL_NONE};
    static struct alteration made;
    sim = sim_new(1);
    bucket = sim_bucket_new(sim);
    unit = (struct unit_broker){
        .properties =
            "node.id=1\nlisteners=PLAINTEXT://b:9092\npeer.listener=b:9093\n"
            "log.dirs=/data\ntier.url=file:///"
            "tier\ntier.check.interval.ms=1000\n",
        .store = &bucket->store,
        .configured = on_configured,
        .levels = &older};
    unit_broker_start(sim, "b", &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
    sim_node_crash(unit.node, SIM_KILL);
    unit.levels = NULL;
    unit.ready = false;
    sim_node_restart(unit.node);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
    change(&made, call_create);
}

/* ---- settings of partitions ---------------------------------------------- */
#define FIELDS(X)                 \
    X(cleanup_delete)             \
    X(cleanup_compact)            \
    X(conditions)                 \
    X(retention_ms)               \
    X(retention_bytes)            \
    X(segment_bytes)              \
    X(segment_ms)                 \
    X(segment_jitter_ms)          \
    X(max_message_bytes)          \
    X(packs)                      \
    X(codec)                      \
    X(codec_level)                \
    X(timestamp_type)             \
    X(timestamp_before_max_ms)    \
    X(timestamp_after_max_ms)     \
    X(min_insync_replicas)        \
    X(producer_id_expiration_ms)  \
    X(compaction_bytes)           \
    X(min_cleanable_dirty_ratio)  \
    X(delete_retention_ms)        \
    X(min_compaction_lag_ms)      \
    X(max_compaction_lag_ms)      \
    X(takes_dead_letters)         \
    X(tier.enabled)               \
    X(tier.frozen)                \
    X(tier.local_retention_ms)    \
    X(tier.local_retention_bytes) \
    X(throttled)

/* The current settings of the topic's partitions, as text. */
struct settings {
    char text[800];
};

static struct settings settings(void)
{
    struct broker_shard *s = broker_shard(unit.broker, 0);
    struct partition_config c =
        shard_topic_settings(s, image_topic(s->image, "t", 1));
    struct settings out = {""};
    size_t n = 0;
#define PRINT(field)                                                 \
    n += (size_t)snprintf(out.text + n, sizeof out.text - n, "%g\n", \
                          (double)c.field);
    FIELDS(PRINT)
#undef PRINT
    ck_assert_uint_lt(n, sizeof out.text);
    return out;
}

static bool is_usable(const struct config_key *key, const char *value)
{
    char why[400];
    char *spelled = config_value_spell(key, value);
    bool other =
        key->default_value == NULL || strcmp(spelled, key->default_value) != 0;
    mem_free(spelled);
    return other && config_value_check(key, value, why, sizeof why) == ERR_OK;
}

/* A value that is not the default. */
static void other_value(const struct config_key *key, char out[64])
{
    static const char *const tries[] = {"true", "false",      "2097152", "7",
                                        "0.25", "10.0.0.7:1", "0:1"};
    for (size_t i = 0; i < sizeof tries / sizeof tries[0]; i++) {
        snprintf(out, 64, "%s", tries[i]);
        if (key->values == NULL && is_usable(key, out)) {
            return;
        }
    }
    for (const char *at = key->values; at != NULL && *at != '\0';) {
        size_t n = strcspn(at, "|");
        snprintf(out, 64, "%.*s", (int)n, at);
        if (is_usable(key, out)) {
            return;
        }
        at += n + (at[n] == '|');
    }
    ck_abort_msg("say here what else %s can be", key->name);
}

/* Selects the codec that a compression level key applies to. */
static void set_codec_of(const struct config_key *key)
{
    const struct config_key *type =
        config_key_find(CONFIG_TOPIC, "compression.type");
    char codec[16];
    int end = 0;
    (void)sscanf(key->name, "compression.%15[a-z0-9].level%n", codec, &end);
    set(type, end > 0 ? codec : NULL);
}

/* Whether both setting and resetting the key reach the partitions. */
static bool reaches_partitions(const struct config_key *key)
{
    char value[64];
    set_codec_of(key);
    other_value(key, value);
    struct settings before = settings();
    set(key, value);
    struct settings during = settings();
    set(key, NULL);
    ck_assert_str_eq(settings().text, before.text);
    return strcmp(before.text, during.text) != 0;
}

static void finalize(void)
{
    const struct config_key *key =
        config_key_find(CONFIG_BROKER, "cluster.finalize.after.ms");
    set(key, "0");
    sim_run_for(sim, 2 * SIM_S);
    set(key, NULL);
}

static bool pins_leaders(const struct config_key *key)
{
    const struct group *g =
        partition_group(broker_shard(unit.broker, 0)->partitions->partition);
    finalize();
    set(key, "east");
    ck_assert(g->leader_transfer.in_order);
    set(key, NULL);
    return !g->leader_transfer.in_order;
}

static struct schema_rules schema_rules(void)
{
    return schema_rules_of(
        image_topic(broker_shard(unit.broker, 0)->image, "t", 1));
}

/* In the table, each switch precedes the strategy that needs it. */
static bool changes_schema_rules(const struct config_key *key)
{
    const struct schema_rules before = schema_rules();
    finalize();
    set(key, key->values == NULL ? "true" : strrchr(key->values, '|') + 1);
    return schema_rules().key != before.key ||
           schema_rules().value != before.value;
}

/* Switching the tier on and off again takes both of these keys. */
static const char *const tier_switches[] = {"remote.storage.enable",
                                            "remote.log.delete.on.disable"};

static bool works_on_topics(const struct config_key *key)
{
    if (strcmp(key->name, tier_switches[0]) == 0 ||
        strcmp(key->name, tier_switches[1]) == 0) {
        finalize();
        set(config_key_find(CONFIG_TOPIC, tier_switches[1]), "true");
        return reaches_partitions(
            config_key_find(CONFIG_TOPIC, tier_switches[0]));
    }
    if (strcmp(key->name, "append.conditions") == 0) {
        finalize();
    }
    if (strstr(key->name, "confluent.") == key->name) {
        return changes_schema_rules(key);
    }
    return strcmp(key->name, "leader.racks") == 0 ? pins_leaders(key)
                                                  : reaches_partitions(key);
}

TEST_CASE("running", .timeout = 60);

/* ---- connections --------------------------------------------------------- */
#define CLIENT_HOST "10.0.0.7"
enum { TRIES = 6 };
static struct {
    struct env_stream *stream;
    bool open;
} clients[TRIES];
static uint8_t bytes[16];

static void connected(struct env_stream *stream, enum err status)
{
    *(bool *)env_stream_arg(stream) = status == ERR_OK;
}
static struct iovec alloc(struct env_stream *stream)
{
    (void)stream;
    return (struct iovec){bytes, sizeof bytes};
}
static void read_some(struct env_stream *stream, size_t n, enum err status)
{
    (void)n;
    if (status != ERR_OK) {
        *(bool *)env_stream_arg(stream) = false;
    }
}
static void closed(struct env_stream *stream)
{
    (void)stream;
}
static const struct env_stream_ops client_ops = {.connected = connected,
                                                 .alloc = alloc,
                                                 .read = read_some,
                                                 .closed = closed};

static void call_connect(struct env *env, void *arg)
{
    (void)arg;
    for (int i = 0; i < TRIES; i++) {
        clients[i].stream =
            env_stream_connect(env, "b:9092", &client_ops, &clients[i].open);
    }
}

static void call_close(struct env *env, void *arg)
{
    (void)env, (void)arg;
    for (int i = 0; i < TRIES; i++) {
        env_stream_close(clients[i].stream);
    }
}

/* How many of TRIES silent connections the broker keeps for `seconds`. */
static int n_kept_for(uint64_t seconds)
{
    static struct sim_node *host;
    int n = 0;
    if (host == NULL) {
        host = sim_node_add(sim, CLIENT_HOST, 1);
        sim_node_start(host, NULL, NULL);
        sim_run_for(sim, SIM_S);
    }
    sim_node_call(host, 0, call_connect, NULL);
    sim_run_for(sim, seconds * SIM_S);
    for (int i = 0; i < TRIES; i++) {
        n += clients[i].open;
    }
    sim_node_call(host, 0, call_close, NULL);
    sim_run_for(sim, SIM_S);
    return n;
}

static int n_kept(void)
{
    return n_kept_for(1);
}

static bool limits_connections_to(const struct config_key *key,
                                  const char *value)
{
    /* Beyond max.connections, a client has 2 s to prove to be the admin tool.
     */
    uint64_t seconds = strcmp(key->name, "max.connections") == 0 ? 4 : 1;
    ck_assert_int_eq(n_kept(), TRIES);
    set(key, value);
    ck_assert_int_eq(n_kept_for(seconds), 2);
    ck_assert_int_eq(n_kept_for(seconds),
                     2); /* closed connections do not count */
    set(key, NULL);
    return n_kept() == TRIES;
}

static bool limits_connections(const struct config_key *key)
{
    return limits_connections_to(key, "2");
}

static bool limits_an_address(const struct config_key *key)
{
    return limits_connections_to(key, "10.0.0.8:0," CLIENT_HOST ":2");
}

/* At one connection per second, connections that would wait too long are
 * closed. */
static bool paces_connections(const struct config_key *key)
{
    int rounds = 0;
    set(key, "1");
    while (rounds < 10 && n_kept() == TRIES) {
        rounds++;
    }
    set(key, NULL);
    sim_run_for(sim, 10 * SIM_S); /* let the delayed connections drain */
    return rounds > 0 && rounds < 10 && n_kept() == TRIES;
}

/* ---- feature level ------------------------------------------------------- */
static unsigned level(void)
{
    return image_level(metadata_image(broker_metadata(unit.broker)));
}

static bool raises_feature_level(const struct config_key *key)
{
    if (level() == LEVEL_NEWEST) {
        return true; /* an earlier case has raised the level */
    }
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_uint_eq(level(), LEVEL_NONE);
    set(key, "9000");
    sim_run_for(sim, SIM_S);
    set(key, NULL);
    return level() == LEVEL_NEWEST;
}

/* ---- the broker's own log ------------------------------------------------ */
static bool reaches_the_log(const struct config_key *key)
{
    int i = strcmp(key->name, "log.level") == 0;
    char value[64];
    other_value(key, value);
    set(key, value);
    ck_assert_str_eq(log_settings[i], value);
    set(key, NULL);
    return strcmp(log_settings[i], key->default_value) == 0;
}

/* ---- replication throttle ------------------------------------------------ */
static bool throttles_new_replicas(const struct config_key *key)
{
    const struct raft_host *h = broker_shard(unit.broker, 0)->host;
    uint64_t before = rate_limit_rate(h->options.move_limits->all);
    set(key, "2097152");
    ck_assert_uint_eq(rate_limit_rate(h->options.move_limits->all), 2097152);
    ck_assert(h->options.move_limits->strict);
    set(key, NULL);
    ck_assert(!h->options.move_limits->strict);
    return rate_limit_rate(h->options.move_limits->all) == before &&
           before > 2097152;
}

static bool throttles_only(const struct config_key *key)
{
    const struct raft_host *h = broker_shard(unit.broker, 0)->host;
    uint64_t others = rate_limit_rate(h->options.move_limits->all);
    set(key, "2097152");
    ck_assert_uint_eq(rate_limit_rate(h->options.move_limits->throttled),
                      2097152);
    ck_assert_uint_eq(rate_limit_rate(h->options.move_limits->all), others);
    set(key, NULL);
    return rate_limit_rate(h->options.move_limits->throttled) > others;
}

static bool holds_newcomers(const struct config_key *key)
{
    const struct raft_host *h = broker_shard(unit.broker, 0)->host;
    set(key, "true");
    ck_assert_uint_eq(rate_limit_rate(h->options.move_limits->all), 0);
    set(key, NULL);
    return rate_limit_rate(h->options.move_limits->all) > 0;
}

/* ---- automatic replica placement (see also test_drain) ------------------- */
static struct replica_policy policy(void)
{
    return replica_policy_read(metadata_image(broker_metadata(unit.broker)),
                               broker_current_config(unit.broker), 1);
}

static bool keeps_up(const struct config_key *key)
{
    ck_assert_int_eq(policy().upkeep, UPKEEP_NONE);
    set(key, "repair");
    ck_assert_int_eq(policy().upkeep, UPKEEP_REPAIR);
    set(key, "auto");
    ck_assert_int_eq(policy().upkeep, UPKEEP_AUTO);
    set(key, NULL);
    return policy().upkeep == UPKEEP_NONE;
}

static bool takes_for_dead(const struct config_key *key)
{
    set(key, "2000");
    ck_assert_uint_eq(policy().dead_after_ms, 2000);
    set(key, NULL);
    return policy().dead_after_ms == 900000;
}

/* ---- draining and disk replacement --------------------------------------- */
static bool drains_the_broker(const struct config_key *key)
{
    const struct raft_host *h = broker_shard(unit.broker, 0)->host;
    ck_assert(!raft_host_is_relieved(h, 1));
    set_of(1, key, "leaders");
    bool relieved = raft_host_is_relieved(h, 1);
    set_of(1, key, NULL);
    return relieved && !raft_host_is_relieved(h, 1);
}

static bool turns_demotion_off(const struct config_key *key)
{
    const struct broker_shard *s = broker_shard(unit.broker, 0);
    set(key, "false");
    bool off = !fitness_may_demote(s);
    set(key, NULL);
    return off && fitness_may_demote(s);
}

static bool ends_the_pause(const struct config_key *key)
{
    const struct env *env = sim_env(unit.node, 0);
    sim_node_set_wall_offset_ms(unit.node, 60000);
    sim_run_for(sim, SIM_S);
    bool paused = !expiry_reached(env_expiry_time(env), env_machine_ms(env));
    set(key, "0");
    sim_run_for(sim, SIM_S);
    set(key, NULL);
    return paused &&
           expiry_age_ms(env_expiry_time(env), env_machine_ms(env)) == 0;
}

/* The key ends the current drain, but does not affect a later one. */
static bool ends_the_drain(const struct config_key *key)
{
    const struct raft_host *h = broker_shard(unit.broker, 0)->host;
    const struct config_key *drain = config_key_find(CONFIG_BROKER, DRAIN_KEY);
    char until[24];
    for (int later = 1; later >= 0; later--) {
        snprintf(until, sizeof until, "%lld",
                 (long long)env_wall_ms(sim_env(unit.node, 0)) + 10000);
        set_of(1, drain, "leaders");
        set_of(1, key, until);
        if (later) {
            set_of(1, drain, "leaders");
        }
        sim_run_for(sim, 9 * SIM_S);
        ck_assert(raft_host_is_relieved(h, 1));
        sim_run_for(sim, 4 * SIM_S);
        ck_assert_int_eq(raft_host_is_relieved(h, 1), later);
    }
    return image_broker_config(broker_shard(unit.broker, 0)->image, 1,
                               key->name) == NULL;
}

static bool names_a_voter(const struct config_key *key)
{
    const struct image *image = metadata_image(broker_metadata(unit.broker));
    set_of(1, key, "never");
    ck_assert_int_eq(image_voter_setting(image, 1), VOTER_NEVER);
    set_of(1, key, NULL);
    return image_voter_setting(image, 1) == VOTER_AUTO;
}

static bool limits_relocations(const struct config_key *key)
{
    const struct broker_shard *s = broker_shard(unit.broker, 0);
    uint64_t before = relocation_rate(s);
    set(key, "2097152");
    ck_assert_uint_eq(relocation_rate(s), 2097152);
    set(key, NULL);
    return relocation_rate(s) == before && before > 2097152;
}

static bool sets_the_high_mark(const struct config_key *key)
{
    const struct broker_shard *s = broker_shard(unit.broker, 0);
    set(key, "60");
    ck_assert_int_eq(disk_usage_high_percent(s), 60);
    set(key, NULL);
    return disk_usage_high_percent(s) == 85;
}

static bool cordons_the_broker(const struct config_key *key)
{
    const struct image *image = metadata_image(broker_metadata(unit.broker));
    set_of(1, key, "*");
    bool cordoned = image_is_cordoned(image, 1);
    set_of(1, key, NULL);
    return cordoned && !image_is_cordoned(image, 1);
}

static void load_record(void *arg, const uint8_t *record, size_t size)
{
    ck_assert_int_eq(image_apply(arg, (log_index){1}, record, size, NULL, NULL),
                     ERR_OK);
}

/* Checks whether the broker may register with a new data directory, using a
 * copy of the metadata in which it is down. */
static bool admits_a_new_disk(const struct config_key *key)
{
    const struct image *image = metadata_image(broker_metadata(unit.broker));
    char host[] = "", peer[] = "h:1";
    const struct change join = {
        .kind = CHANGE_JOIN,
        .u.broker = {
            .node = 1, .directory = {{7}}, .host = host, .peer_address = peer}};
    struct prng prng;
    if (level() == LEVEL_NONE) {
        ck_assert(raises_feature_level(
            config_key_find(CONFIG_BROKER, "cluster.finalize.after.ms")));
    }
    prng_seed(&prng, 1);
    bool let_in[2];
    for (int i = 0; i < 2; i++) {
        struct decide d;
        struct buffer b = {0};
        set_of(1, key, i == 0 ? "ask" : "once");
        struct image *copy = image_new();
        image_dump(image, load_record, copy);
        record_batch_begin(&b);
        record_put_broker_live(&b, 1, image_broker(copy, 1)->epoch, false);
        load_record(copy, b.data, b.size);
        decide_init(&d, copy, &prng);
        decide_change(&d, &join);
        let_in[i] = d.answer.first_id > 0;
        decide_free(&d);
        buffer_free(&b);
        image_free(copy);
    }
    set_of(1, key, NULL);
    return !let_in[0] && let_in[1];
}

/* The value "once" resets itself when balancing ends. Moving replicas requires
 * the feature level to be raised first. */
static bool balances(const struct config_key *key)
{
    const struct image *image = metadata_image(broker_metadata(unit.broker));
    const struct config_key *rises =
        config_key_find(CONFIG_BROKER, "cluster.finalize.after.ms");
    if (level() == LEVEL_NONE) {
        ck_assert(raises_feature_level(rises));
    }
    set(key, "once");
    ck_assert(image_is_balancing(image));
    sim_run_for(sim, SIM_S);
    return !image_is_balancing(image);
}

static enum record_type record_of_a_deletion(void)
{
    const struct image *image = metadata_image(broker_metadata(unit.broker));
    struct decide d;
    decide_init(&d, image, NULL);
    decide_delete_topic(&d, image_topic(image, "t", 1));
    enum record_type type = d.records.data[1];
    decide_free(&d);
    return type;
}

static bool keeps_deleted_topics(const struct config_key *key)
{
    finalize();
    set(key, "60000");
    ck_assert_int_eq(record_of_a_deletion(), RECORD_TOPIC_HISTORY);
    set(key, NULL);
    return record_of_a_deletion() == RECORD_TOPIC_DELETED;
}

static bool adopts_a_generation(const struct config_key *key)
{
    static const char name[] = "AQAAAAAAAAAAAAAAAAAAAA/AgAAAAAAAAAAAAAAAAAAAA";
    const struct image *image = metadata_image(broker_metadata(unit.broker));
    struct tier_generation generation;
    char marker[OBJECT_KEY_MAX];
    ck_assert(tier_generation_parse(name, &generation));
    tier_marker_key(&generation, marker);
    sim_bucket_put(bucket, marker, "x", 1);
    finalize();
    set(key, name);
    sim_run_for(sim, 20 * SIM_S);
    return tier_is_owned(
        tier_generation_find(&image_tier(image)->ownership, &generation.id));
}

static bool discards_a_generation(const struct config_key *key)
{
    set(key, "AQAAAAAAAAAAAAAAAAAAAA/AgAAAAAAAAAAAAAAAAAAAA");
    const struct uuid id =
        tier_discarded_generation(metadata_image(broker_metadata(unit.broker)));
    return !uuid_is_zero(&id);
}

/* ---- brokers ------------------------------------------------------------- */
/* Broker-only keys, each with a function that checks its effect. */
static const struct {
    const char *key;
    bool (*works)(const struct config_key *key);
} others[] = {
    {"broker.dead.after.ms", takes_for_dead},
    {"broker.disk.replace", admits_a_new_disk},
    {"broker.drain", drains_the_broker},
    {"broker.drain.until.ms", ends_the_drain},
    {"cluster.balance", balances},
    {"cluster.finalize.after.ms", raises_feature_level},
    {"cluster.upkeep", keeps_up},
    {"cordoned.log.dirs", cordons_the_broker},
    {"disk.high.percent", sets_the_high_mark},
    {"follower.replication.throttled.rate", throttles_only},
    {"leader.replication.throttled.rate", throttles_only},
    {"log.format", reaches_the_log},
    {"log.level", reaches_the_log},
    {"replica.alter.log.dirs.io.max.bytes.per.second", limits_relocations},
    {"max.connection.creation.rate", paces_connections},
    {"max.connections", limits_connections},
    {"max.connections.per.ip", limits_connections},
    {"max.connections.per.ip.overrides", limits_an_address},
    {"clock.jump.pause.ms", ends_the_pause},
    {"leader.demotion.enable", turns_demotion_off},
    {"metadata.voter", names_a_voter},
    {"moves.bytes.per.second", throttles_new_replicas},
    {"moves.paused", holds_newcomers},
    {"tier.adopt", adopts_a_generation},
    {"tier.adopt.discard", discards_a_generation},
    {"topic.delete.grace.ms", keeps_deleted_topics},
};

/* ---- sources ------------------------------------------------------------- */
static struct buffer sources;

/* Collects source files, except those that only list keys or use them as a
 * client. */
static int add_source(const char *path, const struct stat *st, int type,
                      struct FTW *at)
{
    static const char *const not [] = {"config/keys.c",
                                       "config/table.c",
                                       "metadata/links/link_settings.c",
                                       "net/links/sync_configs.c",
                                       "tools/commands/chaos/brokers.c",
                                       "tools/commands/chaos/canary.c",
                                       "tools/commands/dev/dev.c",
                                       "tools/server/config_load.c",
                                       "tools/client/properties.c",
                                       "tools/client/command_config.c"};
    size_t n = strlen(path);
    (void)at;
    for (size_t i = 0; i < sizeof not / sizeof not [0]; i++) {
        if (strcmp(path, not [i]) == 0) {
            return 0;
        }
    }
    if (type != FTW_F || n < 2 || strcmp(path + n - 2, ".c") != 0) {
        return 0;
    }
    FILE *f = fopen(path, "r");
    ck_assert_msg(f != NULL, "%s", path);
    char *text = mem_zalloc((size_t)st->st_size + 1);
    ck_assert_uint_eq(fread(text, 1, (size_t)st->st_size, f),
                      (size_t)st->st_size);
    fclose(f);
    /* A key's appearance in a validation rule does not count as a use. */
    char *rules = strstr(text, "} orders[] = {");
    if (rules != NULL) {
        char *end = strstr(rules, "};");
        ck_assert_ptr_nonnull(end);
        memset(rules, ' ', (size_t)(end - rules));
    }
    buffer_append(&sources, text, strlen(text));
    mem_free(text);
    return 0;
}

static bool is_read(const struct config_key *key)
{
    char name[CONFIG_NAME_MAX + 2];
    int n = snprintf(name, sizeof name, "\"%s\"", key->name);
    return memmem(sources.data, sources.size, name, (size_t)n) != NULL;
}

/* Whether a broker key is the default of a topic key, and so is read under the
 * topic key's name. */
static bool gives_default(const struct config_key *key)
{
    const struct config_key *keys;
    int n = config_keys(CONFIG_TOPIC, &keys);
    for (int i = 0; i < n; i++) {
        if (keys[i].synonym != NULL && !keys[i].no_op &&
            strcmp(keys[i].synonym, key->name) == 0) {
            return true;
        }
    }
    return false;
}

static void read_sources(void)
{
    static const char *const rooms[] = {
        "auth",        "base/env/store", "broker",   "config",
        "coordinator", "http",           "metadata", "net",
        "partition",   "raft",           "tools"};
    for (size_t i = 0; i < sizeof rooms / sizeof rooms[0]; i++) {
        ck_assert_msg(nftw(rooms[i], add_source, 16, FTW_PHYS) == 0,
                      "%s: run this from the root of the sources", rooms[i]);
    }
    buffer_append(&sources, "", 1);
}

/* Every setting passed to partitions must be read by the partition code. */
TEST(test_settings__every_one_is_used)
{
    static const char *const fields[] = {
#define NAME(field) #field,
        FIELDS(NAME)
#undef NAME
    };
    read_sources();
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        char by_partition[64], by_function[64];
        snprintf(by_partition, sizeof by_partition, "config.%s", fields[i]);
        const char *dot = strchr(fields[i], '.'); /* in a nested struct */
        snprintf(by_function, sizeof by_function, "c->%s",
                 dot != NULL ? dot + 1 : fields[i]);
        ck_assert_msg(strstr((char *)sources.data, by_partition) != NULL ||
                          strstr((char *)sources.data, by_function) != NULL,
                      "partitions have %s and do not use it", fields[i]);
    }
    buffer_free(&sources);
}

TEST(test_keys__every_one_is_read_or_means_nothing)
{
    read_sources();
    for (int scope = CONFIG_TOPIC; scope <= CONFIG_CLIENT; scope++) {
        const struct config_key *keys;
        int n = config_keys((enum config_scope)scope, &keys);
        for (int i = 0; i < n; i++) {
            bool used = is_read(&keys[i]) ||
                        (scope == CONFIG_BROKER && gives_default(&keys[i]));
            ck_assert_msg(used == !keys[i].no_op, "%s %s", keys[i].name,
                          used ? "is no_op, and read" : "is read nowhere");
            /* `config set` and `config get -o wide` show this text. */
            ck_assert_msg(
                keys[i].no_op == (strstr(keys[i].doc, "No effect: ") != NULL),
                "%s must say \"No effect: REASON\" if and only if it is no_op",
                keys[i].name);
        }
    }
    buffer_free(&sources);
}

TEST(test_running__every_key_of_topics)
{
    const struct config_key *keys;
    int n = config_keys(CONFIG_TOPIC, &keys), n_working = 0;
    begin();
    for (int i = 0; i < n; i++) {
        bool works = works_on_topics(&keys[i]);
        ck_assert_msg(works == !keys[i].no_op, "%s is %s", keys[i].name,
                      keys[i].no_op ? "no_op but works" : "merely accepted");
        n_working += !keys[i].no_op;
    }
    ck_assert_int_ge(n_working, 16);
    sim_free(sim);
    sim_bucket_free(bucket);
}

static bool works(const struct config_key *key)
{
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (strcmp(key->name, others[i].key) == 0) {
            return others[i].works(key);
        }
    }
    return reaches_partitions(key);
}

TEST(test_running__every_dynamic_key_of_brokers)
{
    const struct config_key *keys;
    int n = config_keys(CONFIG_BROKER, &keys), n_working = 0;
    begin();
    for (int i = 0; i < n; i++) {
        if (!keys[i].no_op && !keys[i].read_only) {
            ck_assert_msg(works(&keys[i]),
                          "%s does nothing that this test knows", keys[i].name);
            n_working++;
        }
    }
    ck_assert_int_ge(n_working, 20);
    sim_free(sim);
    sim_bucket_free(bucket);
}
