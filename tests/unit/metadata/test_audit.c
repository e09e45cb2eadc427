/* The audit log: the events that the controller writes, and those that the
 * metadata keeps. */
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "tests/unit/support/runner/test.h"

#define WHEN 1767225600123

static struct image *image;
static struct prng prng;
static struct decide d;
static uint64_t version;

static void apply(const struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
}

static void put_level(unsigned level)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    apply(&b);
    buffer_free(&b);
}

static void setup(void)
{
    struct buffer b = {0};
    char host[] = "h", peer[] = "h:1";
    image = image_new();
    version = 1;
    prng_seed(&prng, 7);
    memset(&d, 0, sizeof d);
    put_level(LEVEL_AUDIT);
    record_batch_begin(&b);
    for (node_id n = 1; n <= 3; n++) {
        const struct image_broker broker = {.node = n,
                                            .directory = {{(uint8_t)n}},
                                            .host = host,
                                            .port = 1,
                                            .peer_address = peer,
                                            .live = n < 3};
        record_put_broker(&b, &broker);
    }
    apply(&b);
    buffer_free(&b);
}

static void teardown(void)
{
    decide_free(&d);
    image_free(image);
}

/* Decides a change as the controller does, and applies it. */
static void run(struct change c)
{
    decide_free(&d);
    decide_init(&d, image, &prng);
    d.wall_ms = WHEN;
    decide_change(&d, &c);
    decide_audit(&d, &c);
    if (d.records.size > 0) {
        apply(&d.records);
    }
}

static struct change by_alice(enum change_kind kind, int n)
{
    return (struct change){
        .kind = kind, .n = n, .by = {.user = "alice", .address = "10.0.0.7"}};
}

/* The new events, one "action resource detail" line each. */
static const char *told(void)
{
    static char text[4096];
    static uint64_t seen;
    const struct audit_event *e;
    size_t n = 0;
    text[0] = '\0';
    DL_FOREACH(image_audit(image)->list, e)
    {
        if (e->index == version) {
            n += (size_t)snprintf(text + n, sizeof text - n, "%s %s %s\n",
                                  e->texts.action, e->texts.resource,
                                  e->texts.detail);
        }
    }
    ck_assert_uint_ne(seen, version);
    seen = version;
    return text;
}

static void create(const char *name)
{
    char key[] = "retention.ms", value[] = "1000";
    const struct image_config config = {key, value};
    const struct metadata_new_topic topic = {.name = name,
                                             .n_partitions = 3,
                                             .replication_factor = 2,
                                             .n_configs = 1,
                                             .configs = &config};
    struct change c = by_alice(CHANGE_CREATE_TOPICS, 1);
    c.u.create = &topic;
    run(c);
}

static void configure(struct metadata_config_change what, const char *name,
                      const char *value)
{
    char key[64], text[300];
    struct image_config config = {key, value == NULL ? NULL : text};
    struct change c = by_alice(CHANGE_ALTER_CONFIGS, 1);
    snprintf(key, sizeof key, "%s", name);
    snprintf(text, sizeof text, "%s", value == NULL ? "" : value);
    what.n_configs = 1;
    what.configs = &config;
    c.u.configs = &what;
    run(c);
    ck_assert_msg(d.answer.results[0].error == KAFKA_NONE, "%s",
                  d.answer.results[0].message);
}

TEST_CASE("audit", .timeout = 60, .setup = setup, .teardown = teardown);

TEST(test_topics)
{
    create("orders");
    ck_assert_str_eq(told(),
                     "create topic:orders partitions=3 replicas=2 "
                     "retention.ms=1000\n");
    const struct audit_event *e = image_audit(image)->list->prev;
    ck_assert_str_eq(e->texts.user, "alice");
    ck_assert_str_eq(e->texts.address, "10.0.0.7");
    ck_assert_int_eq(e->at_ms, WHEN);

    const struct metadata_more_partitions more = {.name = "orders", .count = 5};
    struct change c = by_alice(CHANGE_CREATE_PARTITIONS, 1);
    c.u.more = &more;
    run(c);
    ck_assert_str_eq(told(), "add-partitions topic:orders partitions=5\n");

    configure((struct metadata_config_change){.topic = "orders"},
              "retention.ms", "7");
    ck_assert_str_eq(told(), "set topic:orders retention.ms=7\n");
    configure((struct metadata_config_change){.topic = "orders"},
              "retention.ms", NULL);
    ck_assert_str_eq(told(), "unset topic:orders retention.ms\n");

    const struct metadata_topic_ref ref = {.name = "orders"};
    c = by_alice(CHANGE_DELETE_TOPICS, 1);
    c.u.delete = &ref;
    run(c);
    ck_assert_str_eq(told(), "delete topic:orders \n");
}

TEST(test_settings)
{
    configure((struct metadata_config_change){.node = -1}, "log.retention.ms",
              "5000");
    ck_assert_str_eq(told(), "set brokers log.retention.ms=5000\n");
    configure((struct metadata_config_change){.resource = "shop",
                                              .scope = CONFIG_GROUP},
              "consumer.session.timeout.ms", "50000");
    ck_assert_str_eq(told(),
                     "set group:shop consumer.session.timeout.ms=50000\n");
    configure((struct metadata_config_change){.resource = "user=bob",
                                              .scope = CONFIG_CLIENT},
              "producer_byte_rate", "1024");
    ck_assert_str_eq(told(), "set quota:user=bob producer_byte_rate=1024\n");
}

/* A credential's event names its user, but contains no secret. */
TEST(test_secrets__are_not_told)
{
    const struct audit_event *e;
    configure((struct metadata_config_change){.resource = "bob",
                                              .scope = CONFIG_USER},
              "SCRAM-SHA-256", "salt=hush,stored=hush");
    ck_assert_str_eq(told(), "set user:bob SCRAM-SHA-256\n");
    /* No request can set a secret broker key, so write its record directly. */
    decide_free(&d);
    decide_init(&d, image, &prng);
    record_put_broker_config(decide_records(&d), -1, "ssl.key.password",
                             "hush");
    decide_audit(&d, NULL);
    apply(&d.records);
    ck_assert_str_eq(told(), "set brokers ssl.key.password=[hidden]\n");
    DL_FOREACH(image_audit(image)->list, e)
    {
        ck_assert_ptr_null(strstr(e->texts.detail, "hush"));
    }
}

TEST(test_acls)
{
    char name[] = "shop-", user[] = "User:bob", host[] = "*";
    struct metadata_acl_change acl = {.there = true,
                                      .acl = {.resource = ACL_TOPIC,
                                              .pattern = ACL_PREFIXED,
                                              .operation = ACL_WRITE,
                                              .permission = ACL_ALLOW,
                                              .name = name,
                                              .principal = user,
                                              .host = host}};
    struct change c = by_alice(CHANGE_ACLS, 1);
    c.u.acls = &acl;
    run(c);
    ck_assert_str_eq(told(),
                     "add-acl topic:shop-* allow User:bob write from *\n");
    run(c); /* repeating the change has no effect */
    ck_assert_uint_eq(d.records.size, 0);
    acl.there = false;
    run(c);
    ck_assert_str_eq(told(),
                     "remove-acl topic:shop-* allow User:bob write from *\n");
}

TEST(test_memberships__are_shown_as_roles)
{
    struct arena arena = {0};
    struct audit_texts t = {"alice", NULL, "remove-acl", "user:Role:billing",
                            "allow Group:a b all from *"};
    struct audit_texts shown = audit_name_roles(t, &arena);
    ck_assert_str_eq(shown.action, "remove-member");
    ck_assert_str_eq(shown.resource, "role:billing");
    ck_assert_str_eq(shown.detail, "Group:a b");
    t.detail = "allow User:bob describe from *";
    ck_assert_str_eq(audit_name_roles(t, &arena).action, "remove-acl");
    t.detail = "allow User:bob all from *";
    t.resource = "user:User:ann";
    ck_assert_str_eq(audit_name_roles(t, &arena).action, "remove-acl");
    arena_free(&arena);
}

TEST(test_brokers)
{
    char host[] = "h", peer[] = "10.0.0.9:9095";
    struct change c = {.kind = CHANGE_REGISTER,
                       .u.broker = {.node = 4,
                                    .directory = {{4}},
                                    .host = host,
                                    .port = 1,
                                    .peer_address = peer}};
    run(c);
    ck_assert_str_eq(told(), "register broker:4 \n");
    const struct audit_event *e = image_audit(image)->list->prev;
    ck_assert_ptr_null(e->texts.user);
    ck_assert_str_eq(e->texts.address, peer);
    run(c); /* the broker restarts */
    ck_assert_str_eq(told(), "");
    c = by_alice(CHANGE_UNREGISTER, 0);
    c.u.unregister = 3;
    run(c);
    ck_assert_str_eq(told(), "unregister broker:3 \n");
}

/* A rejected or validate-only request has no event. */
TEST(test_no_change)
{
    create("orders");
    int n = image_audit(image)->n;
    create("orders");
    ck_assert_int_eq(d.answer.results[0].error, KAFKA_TOPIC_ALREADY_EXISTS);
    struct change c = by_alice(CHANGE_CREATE_TOPICS, 1);
    const struct metadata_new_topic topic = {
        .name = "others", .n_partitions = 1, .replication_factor = 1};
    c.u.create = &topic;
    c.validate_only = true;
    run(c);
    ck_assert_int_eq(d.answer.results[0].error, KAFKA_NONE);
    ck_assert_int_eq(image_audit(image)->n, n);
}

/* No audit records are written below LEVEL_AUDIT, because older releases would
 * not understand them. */
TEST(test_older_level)
{
    image_free(image);
    image = image_new();
    put_level(LEVEL_AUDIT - 1);
    configure((struct metadata_config_change){.node = -1}, "log.retention.ms",
              "5000");
    ck_assert_uint_gt(d.records.size, 0);
    ck_assert_int_eq(image_audit(image)->n, 0);
}

/* A truncated name is still valid UTF-8. */
TEST(test_long_texts)
{
    char name[ACL_TEXT_MAX + 1], user[] = "User:bob", host[] = "*";
    for (size_t i = 0; i + 2 <= ACL_TEXT_MAX; i += 2) {
        memcpy(name + i, "\xc3\xa4", 3);
    }
    struct metadata_acl_change acl = {.there = true,
                                      .acl = {.resource = ACL_GROUP,
                                              .pattern = ACL_LITERAL,
                                              .operation = ACL_READ,
                                              .permission = ACL_DENY,
                                              .name = name,
                                              .principal = user,
                                              .host = host}};
    struct change c = by_alice(CHANGE_ACLS, 1);
    c.u.acls = &acl;
    run(c);
    const char *resource = image_audit(image)->list->prev->texts.resource;
    size_t n = strlen(resource), head = strlen("group:");
    ck_assert_uint_ge(n, LIMIT_AUDIT_TEXT - 2);
    ck_assert_uint_le(n, LIMIT_AUDIT_TEXT);
    ck_assert_uint_eq((n - head) % 2, 0);
}

static void collect(void *arg, const uint8_t *record, size_t size)
{
    ck_assert_int_eq(
        image_apply(arg, (log_index){version}, record, size, NULL, NULL),
        ERR_OK);
}

static void check_same(const struct audit *a, const struct audit *b)
{
    const struct audit_event *y = b->list;
    const struct audit_event *x;
    ck_assert_int_eq(a->n, b->n);
    ck_assert_uint_eq(a->bytes, b->bytes);
    DL_FOREACH(a->list, x)
    {
        ck_assert_uint_eq(x->index, y->index);
        ck_assert_int_eq(x->at_ms, y->at_ms);
        ck_assert_str_eq(x->texts.resource, y->texts.resource);
        ck_assert_str_eq(x->texts.detail, y->texts.detail);
        y = y->next;
    }
}

/* The latest events are always kept, also in a snapshot. */
TEST(test_history__is_bounded_and_kept)
{
    const struct metadata_config_change all = {.node = -1};
    for (int i = 0; i < LIMIT_AUDIT_EVENTS + 10; i++) {
        char value[16];
        snprintf(value, sizeof value, "%d", i + 1000);
        configure(all, "log.retention.ms", value);
    }
    const struct audit *audit = image_audit(image);
    char newest[64];
    snprintf(newest, sizeof newest, "log.retention.ms=%d",
             LIMIT_AUDIT_EVENTS + 9 + 1000);
    ck_assert_int_gt(audit->n, LIMIT_AUDIT_EVENTS / 2);
    ck_assert_int_le(audit->n, LIMIT_AUDIT_EVENTS);
    ck_assert_uint_le(audit->bytes, LIMIT_AUDIT_BYTES);
    ck_assert_str_eq(audit->list->prev->texts.detail, newest);
    struct image *copy = image_new();
    image_dump(image, collect, copy);
    check_same(audit, image_audit(copy));
    image_dump(image, collect, copy); /* load over the existing history */
    check_same(audit, image_audit(copy));
    image_free(copy);
}

/* The user's identity reaches the controller on any broker. */
TEST(test_change__tells_who)
{
    struct buffer b = {0};
    struct change out, c = by_alice(CHANGE_UNREGISTER, 0);
    c.u.unregister = 3;
    change_encode(&b, &c);
    ck_assert_int_eq(change_decode(b.data, b.size, &out), ERR_OK);
    ck_assert_str_eq(out.by.user, "alice");
    ck_assert_str_eq(out.by.address, "10.0.0.7");
    change_free(&out);
    for (size_t n = 0; n < b.size; n++) {
        bool older = n == b.size - strlen("alice10.0.0.7") - 4;
        enum err e = change_decode(b.data, n, &out);
        ck_assert_int_eq(e, older ? ERR_OK : ERR_INVALID);
        if (e == ERR_OK) {
            ck_assert_ptr_null(out.by.user);
            change_free(&out);
        }
    }
    buffer_free(&b);
}

static void report_trim(const char *user, const char *resource,
                        const char *detail)
{
    const struct metadata_audit_event event = {
        WHEN - 5,
        {user, "10.0.0.7", audit_action_names[AUDIT_TRIM], resource, detail}};
    run((struct change){
        .kind = CHANGE_AUDIT_EVENTS, .n = 1, .u.events = &event});
}

static int n_reports_of(const char *resource)
{
    const struct audit_event *e;
    int n = 0;
    DL_FOREACH(image_audit(image)->list, e)
    {
        n += strcmp(e->texts.resource, resource) == 0;
    }
    return n;
}

TEST(test_reported__reach_the_controller)
{
    const struct metadata_audit_event event = {
        WHEN - 5, {"alice", "10.0.0.7", "trim", "topic:a", "0<7"}};
    struct buffer b = {0};
    struct change c = {.kind = CHANGE_AUDIT_EVENTS, .n = 1, .u.events = &event};
    change_encode(&b, &c);
    for (size_t n = 0; n < b.size; n++) {
        ck_assert_int_eq(change_decode(b.data, n, &c), ERR_INVALID);
    }
    ck_assert_int_eq(change_decode(b.data, b.size, &c), ERR_OK);
    run(c);
    change_free(&c);
    buffer_free(&b);
    ck_assert_str_eq(told(), "trim topic:a 0<7\n");
    const struct audit_event *e = image_audit(image)->list->prev;
    ck_assert_str_eq(e->texts.user, "alice");
    ck_assert_str_eq(e->texts.address, "10.0.0.7");
    ck_assert_int_eq(e->at_ms, WHEN - 5); /* the time of the action */
}

TEST(test_reported__not_at_an_older_level)
{
    image_free(image);
    image = image_new();
    put_level(LEVEL_AUDIT - 1);
    report_trim("alice", "topic:a", "0<7");
    ck_assert_uint_eq(d.records.size, 0);
}

TEST(test_reported__the_last_backup_is_never_evicted)
{
    struct audit audit = {0};
    struct audit_texts texts = {NULL, NULL, "backup-done", "cluster", ""};
    audit_add(&audit, 1, WHEN - 1, &texts);
    audit_add(&audit, 1, WHEN, &texts);
    for (int i = 0; i < 2 * LIMIT_AUDIT_EVENTS; i++) {
        texts.action = i <= LIMIT_AUDIT_REPORTED ? "trim" : "create";
        audit_add(&audit, 2, WHEN + 1, &texts);
    }
    ck_assert_ptr_eq(audit.last_backup, audit.list);
    ck_assert_int_eq(audit.list->at_ms, WHEN);
    audit_clear(&audit);
    ck_assert_ptr_null(audit.last_backup);
}

/* The history is bounded by the number of events if their details are short,
 * and by bytes if they are long. */
TEST(test_reported__a_flood_evicts_only_itself, 0, 2)
{
    char topic[32], detail[LIMIT_AUDIT_TEXT] = "0<1";
    memset(detail, 'x', _i == 0 ? 1 : sizeof detail - 1);
    create("made");
    report_trim("alice", "topic:orders", "0<7");
    report_trim("alice", "topic:orders", "1<9");
    for (int i = 0; i < LIMIT_AUDIT_EVENTS + 100; i++) {
        snprintf(topic, sizeof topic, "topic:repartition-%d", i % 100);
        report_trim("streams", topic, detail);
    }
    ck_assert_int_eq(n_reports_of("topic:made"), 1);
    ck_assert_int_eq(n_reports_of("topic:orders"), 2);
    ck_assert_int_gt(n_reports_of("topic:repartition-0"), 2);
    for (int i = 0; i < LIMIT_AUDIT_EVENTS; i++) { /* all events differ */
        snprintf(topic, sizeof topic, "topic:%d", i);
        report_trim("streams", topic, detail);
    }
    ck_assert_int_eq(n_reports_of("topic:made"), 1);
    ck_assert_int_eq(n_reports_of(topic), 1);
}

/* One event of each class, and the part of its resource that floods vary. */
static const struct audit_texts of_each_class[] = {
    {"alice", "10.0.0.7", "set", "user:", "SCRAM-SHA-256"},
    {"alice", "10.0.0.7", "create", "token:", "owner=User:bob"},
    {"alice", "10.0.0.7", "set", "quota:user=", "producer_byte_rate=1"},
    {"alice", "10.0.0.7", "set", "broker:", "max.connections.per.ip=1"},
    {"alice", "10.0.0.7", "create", "topic:", "partitions=1 replicas=3"},
    {"alice", "10.0.0.7", "trim", "topic:", "0<7"}};
#define N_CLASSES ((int)(sizeof of_each_class / sizeof *of_each_class))

static void add_event(struct audit_texts texts, const char *name)
{
    char resource[LIMIT_AUDIT_TEXT];
    struct buffer b = {0};
    snprintf(resource, sizeof resource, "%s%s", texts.resource, name);
    texts.resource = resource;
    record_batch_begin(&b);
    record_put_audit(&b, 0, WHEN + (int64_t)version, &texts);
    apply(&b);
    buffer_free(&b);
}

static void flood(struct audit_texts texts, int width)
{
    for (int i = 0; i < LIMIT_AUDIT_EVENTS + 100; i++) {
        char name[LIMIT_AUDIT_TEXT / 2];
        snprintf(name, sizeof name, "%0*d", width, i);
        add_event(texts, name);
    }
}

/* Short names reach the limit on events, and long names the limit on bytes. */
TEST(test_classes__a_flood_spares_the_others, 0, 2 * N_CLASSES)
{
    int flooding = _i % N_CLASSES;
    const struct audit_texts acl = {"alice", "10.0.0.7", "remove-acl",
                                    "topic:", "allow User:bob read from *"};
    const struct audit_texts recovery = {"alice", "10.0.0.7", "force-recover",
                                         "topic:", "brokers=1"};
    add_event(acl, "revoked");
    add_event(recovery, "lost/0");
    for (int i = 0; i < N_CLASSES - 1; i++) {
        add_event(of_each_class[i], "rare");
    }
    flood(of_each_class[flooding], _i < N_CLASSES ? 1 : 200);
    ck_assert_int_eq(n_reports_of("topic:revoked"), flooding != 0);
    ck_assert_int_eq(n_reports_of("topic:lost/0"), flooding != 3);
    for (int i = 0; i < N_CLASSES - 1; i++) {
        char resource[32];
        snprintf(resource, sizeof resource, "%srare",
                 of_each_class[i].resource);
        ck_assert_int_eq(n_reports_of(resource), i != flooding);
    }
}

/* With every class full, the log is still in order and within the limits that
 * earlier releases apply to a snapshot. */
TEST(test_classes__all_full)
{
    const struct audit *audit = image_audit(image);
    for (int i = 0; i < N_CLASSES; i++) {
        flood(of_each_class[i], 1);
    }
    int n_users = 0;
    for (const struct audit_event *e = audit->list; e->next; e = e->next) {
        ck_assert_uint_lt(e->index, e->next->index);
        n_users += strncmp(e->texts.resource, "user:", 5) == 0;
    }
    ck_assert_int_eq(n_users, 2000);
    ck_assert_int_le(audit->n, LIMIT_AUDIT_EVENTS);
    ck_assert_uint_le(audit->bytes, LIMIT_AUDIT_BYTES);
    struct image *copy = image_new();
    image_dump(image, collect, copy);
    check_same(audit, image_audit(copy));
    image_free(image);
    image = copy;
    flood(of_each_class[4], 1);
    ck_assert_int_eq(n_reports_of("user:3100"), 1);
}

/* A failback must not take a grant whose event was evicted for an old one. */
TEST(test_classes__since_when_acl_events_are_complete)
{
    const struct audit *audit = image_audit(image);
    const struct audit_texts acl = {"alice", "10.0.0.7", "add-acl",
                                    "topic:", "allow User:bob read from *"};
    add_event(of_each_class[3], "1");
    add_event(acl, "first");
    ck_assert_int_eq(audit_acls_complete_since(audit), audit->list->at_ms);
    flood(acl, 1);
    ck_assert_str_eq(audit->list->texts.resource, "broker:1");
    ck_assert_int_eq(audit_acls_complete_since(audit),
                     audit->list->next->at_ms);
}

TEST(test_quote)
{
    char out[AUDIT_QUOTED];
    audit_quote("a\n\"b c", 6, out);
    ck_assert_str_eq(out, "\"a\\u000a\\\"b c\"");
    char text[1000];
    memset(text, 'x', sizeof text);
    audit_quote(text, sizeof text, out);
    ck_assert_uint_eq(strlen(out), AUDIT_QUOTED - 1);
}
