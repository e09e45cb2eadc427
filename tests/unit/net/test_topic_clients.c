/* The bounded table of the clients of topics, and merging its rows. */
#include <stdio.h>

#include "net/usage/client_merge.h"
#include "net/usage/client_notes.h"
#include "net/usage/topic_clients.h"
#include "tests/unit/support/runner/test.h"

#define FLOOD 200000
#define SLACK 4096

static struct uuid topic_id(int n)
{
    struct uuid id = {{1}};
    memcpy(id.b + 4, &n, sizeof n);
    return id;
}

static void add(struct topic_clients *table, const char *user, const char *id,
                int topic, enum client_role role, int64_t now_ms)
{
    const struct uuid uuid = topic_id(topic);
    const struct usage_client client = {wire_str_of(user), wire_str_of(id),
                                        WIRE_STR("10.0.0.1")};
    topic_clients_select(table, (uint64_t)now_ms, client, WIRE_STR("lib 1"),
                         now_ms);
    topic_clients_add(table, &uuid, role, (struct client_use){.bytes = 1000});
}

static void merge_row(void *merge, const struct client_row *row)
{
    char topic[UUID_TEXT_SIZE];
    uuid_format(row->topic, topic);
    const struct describe_topic_usage_response_client out = {
        .topic = wire_str_of(topic),
        .role = wire_str_of(client_role_name(row->role)),
        .user = row->client.user,
        .client_id = row->client.client_id,
        .host = row->client.host,
        .library = row->library,
        .bytes = row->total.bytes,
        .bytes_per_second = row->bytes_per_second};
    client_merge_add(merge, &out);
}

struct sum {
    int n;
    int64_t bytes, bytes_per_second;
};

/* Of the merged rows with this client id; NULL: of all. */
static struct sum sum_of(const struct topic_clients *table, const char *id,
                         int64_t now_ms)
{
    struct arena arena = {0};
    struct client_merge merge = {.arena = &arena};
    struct describe_topic_usage_response out;
    struct sum sum = {0};
    topic_clients_each_row(table, now_ms, merge_row, &merge);
    client_merge_finish(&merge, &out);
    for (int i = 0; i < out.n_clients; i++) {
        if (id == NULL || wire_str_is(out.clients[i].client_id, id)) {
            sum.n++;
            sum.bytes += out.clients[i].bytes;
            sum.bytes_per_second += out.clients[i].bytes_per_second;
        }
    }
    arena_free(&arena);
    return sum;
}

TEST_CASE("topic_clients", .timeout = 120);

/* The jobs come all at once, or so slowly that the older ones are idle. */
TEST(test_random_client_ids_displace_no_other_user, 0, 2)
{
    const int64_t step_ms = _i * 1000L, end_ms = FLOOD * step_ms;
    struct topic_clients *table = topic_clients_new();
    char id[32];
    add(table, "legacy", "forgotten", 1, ROLE_WRITES, 0);
    add(table, "batch", "elsewhere", 2, ROLE_WRITES, 0);
    for (int i = 0; i < FLOOD; i++) {
        snprintf(id, sizeof id, "job-%d", i);
        add(table, "batch", id, 1, ROLE_WRITES, i * step_ms);
    }
    add(table, "shop", "late", 1, ROLE_WRITES, end_ms);
    ck_assert_uint_le(topic_clients_bytes(table),
                      LIMIT_TOPIC_CLIENTS_BYTES + SLACK);
    ck_assert_int_eq(sum_of(table, "forgotten", end_ms).n, 1);
    ck_assert_int_eq(sum_of(table, "elsewhere", end_ms).n, 1);
    ck_assert_int_eq(sum_of(table, "late", end_ms).n, 1);
    ck_assert_int_eq(sum_of(table, "*", end_ms).n, 1);
    ck_assert_int_eq(sum_of(table, NULL, end_ms).n, LIMIT_MERGED_PER_USER + 4);
    ck_assert_int_eq(sum_of(table, NULL, end_ms).bytes, (FLOOD + 3) * 1000L);
    ck_assert(topic_clients_dropped_ms(table) == USAGE_NEVER);
    topic_clients_free(table);
}

/* Rows of different topics or users cannot be folded together. */
TEST(test_dropped_rows_are_a_gap_and_keep_the_last_use, 0, 2)
{
    struct topic_clients *table = topic_clients_new();
    const struct uuid first = topic_id(0);
    char user[32];
    for (int i = 0; i < 15000; i++) {
        snprintf(user, sizeof user, "user-%d", i % (_i == 0 ? 1 : 300));
        add(table, user, "c", i, ROLE_READS, 5 + i);
    }
    ck_assert_uint_le(topic_clients_bytes(table),
                      LIMIT_TOPIC_CLIENTS_BYTES + SLACK);
    ck_assert_int_ge(topic_clients_dropped_ms(table), 5);
    ck_assert_int_eq(topic_clients_find(table, &first)->used_ms, 5);
    topic_clients_free(table);
}

static bool is_not(const void *gone, const struct uuid *id)
{
    return !uuid_equal(gone, id);
}

TEST(test_only_writers_and_readers_use_a_topic)
{
    struct topic_clients *table = topic_clients_new();
    const struct uuid id = topic_id(1);
    add(table, "u", "c", 1, ROLE_READS, 7);
    for (enum client_role role = ROLE_DENIED; role <= ROLE_CONSOLE; role++) {
        add(table, "u", "c", 1, role, 9);
    }
    add(table, "u", "other", 2, ROLE_WRITES, 9);
    ck_assert_int_eq(topic_clients_find(table, &id)->used_ms, 7);
    ck_assert_int_eq(sum_of(table, "c", 9).n, 5);
    topic_clients_prune(table, is_not, &id);
    ck_assert_ptr_null(topic_clients_find(table, &id));
    ck_assert_int_eq(sum_of(table, NULL, 9).n, 1);
    topic_clients_free(table);
}

TEST(test_the_rate_follows_recent_traffic)
{
    struct topic_clients *table = topic_clients_new();
    for (int64_t ms = 0; ms < 35000; ms += 100) {
        add(table, "u", "c", 1, ROLE_WRITES, ms);
    }
    ck_assert_int_eq(sum_of(table, "c", 35000).bytes_per_second, 10000);
    ck_assert_int_eq(sum_of(table, "c", 55000).bytes_per_second, 0);
    topic_clients_free(table);
}

static void take_flags(void *flags, const struct client_row *row)
{
    *(int *)flags = row->total.flags;
}

/* The flags of the table's only row after a request with these. */
static int flags_after(struct topic_clients *table, int flags, int64_t now_ms)
{
    const struct uuid topic = topic_id(0);
    const struct usage_client client = {WIRE_STR("shop"), WIRE_STR("rdkafka"),
                                        WIRE_STR("10.0.0.1")};
    topic_clients_select(table, 0, client, WIRE_STR("lib 1"), now_ms);
    topic_clients_add(table, &topic, ROLE_WRITES,
                      (struct client_use){.flags = flags});
    topic_clients_each_row(table, now_ms, take_flags, &flags);
    return flags;
}

TEST(test_a_safe_producer_does_not_hide_a_risky_one_of_the_same_name)
{
    struct topic_clients *table = topic_clients_new();
    int64_t now_ms = 0;
    for (; now_ms < 600000; now_ms += 1000) {
        if (now_ms % 50000 == 0) {
            flags_after(table, CLIENT_ACKS_1, now_ms);
        }
        ck_assert_int_eq(flags_after(table, 0, now_ms), CLIENT_ACKS_1);
    }
    /* The risky producer has stopped. */
    for (; now_ms < 670000; now_ms += 1000) {
        flags_after(table, 0, now_ms);
    }
    ck_assert_int_eq(flags_after(table, 0, now_ms), 0);

    /* An idle client keeps its flags until it returns with other settings. */
    flags_after(table, CLIENT_ACKS_0, now_ms);
    now_ms += 3600000;
    ck_assert_int_eq(flags_after(table, CLIENT_SAME_FLAGS, now_ms),
                     CLIENT_ACKS_0);
    ck_assert_int_eq(flags_after(table, 0, now_ms), 0);
    topic_clients_free(table);
}

TEST(test_known_problems)
{
    static const struct {
        const char *role, *library;
        int n_notes;
    } cases[] = {
        {"writes", "apache-kafka-java 2.7.2", 0},
        {"writes", "apache-kafka-java 2.8.0", 1},
        {"writes", "apache-kafka-java 3.9.1", 1},
        {"reads", "apache-kafka-java 3.9.1", 0},
        {"writes", "apache-kafka-java 3.9.2", 0},
        {"writes", "apache-kafka-java 4.1.1-SNAPSHOT", 1},
        {"writes", "apache-kafka-java 7.5.0-ccs", 0},
        {"writes", "apache-kafka-java 3.99999999999.1", 0},
        {"writes", "apache-kafka-java 3", 0},
        {"reads", "librdkafka v2.1.0", 1},
        {"reads", "librdkafka 2.10.0", 0},
        {"writes", "confluent-kafka-python 2.3.0-rdkafka-2.3.0", 1},
        {"writes", "confluent-kafka-go 2.3.0", 1},
        {"reads", "confluent-kafka-dotnet 2.1.0", 1},
        {"writes", "confluent-kafka-dotnet 2.5.0", 0},
        {"writes", "", 0},
    };
    struct wire_str notes[CLIENT_NOTES_MAX];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int n = client_notes(wire_str_of(cases[i].role), 0,
                             wire_str_of(cases[i].library), notes);
        ck_assert_msg(n == cases[i].n_notes, "%s", cases[i].library);
    }
}

static void count_known(void *arg, const struct client_row *row)
{
    int *counts = arg;
    counts[row->groups_are_known]++;
    ck_assert(row->groups_are_known == (row->groups.size > 0));
}

TEST(test_groups_of_large_tokens_displace_no_client)
{
    static char group[8 << 10];
    struct topic_clients *own = topic_clients_new();
    int counts[2] = {0};
    memset(group, 'g', sizeof group - 1);
    for (int i = 0; i < 2000; i++) {
        char user[16];
        snprintf(user, sizeof user, "u%d", i);
        const struct usage_client client = {wire_str_of(user), WIRE_STR("c"),
                                            WIRE_STR("h")};
        memcpy(group, user, strlen(user));
        topic_clients_select(own, (uint64_t)i, client, WIRE_STR(""), i);
        topic_clients_set_groups(own, (struct name_list){group, sizeof group});
        topic_clients_add(own, &(struct uuid){{1}}, ROLE_READS,
                          (struct client_use){0});
    }
    topic_clients_each_row(own, 2000, count_known, counts);
    ck_assert_int_eq(counts[true], LIMIT_GROUPS_BYTES / sizeof group - 1);
    ck_assert_int_eq(counts[true] + counts[false], 2000);
    topic_clients_free(own);
}
