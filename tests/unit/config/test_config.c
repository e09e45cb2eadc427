/* Configuration: the table of keys, values, the properties syntax, the
 * environment, addresses. */
#include <check.h>
#include <stdlib.h>
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "broker/config_validate.h"
#include "config/keys.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "config/path.h"
#include "config/sensitive_keys.h"
#include "auth/settings/security.h"

static struct broker_config *config;
static char why[1024];
static char warnings[2048];

static void note(void *arg, const char *sentence)
{
    (void)arg;
    strncat(warnings, sentence, sizeof warnings - strlen(warnings) - 1);
    strncat(warnings, "\n", sizeof warnings - strlen(warnings) - 1);
}
static const struct config_problem_fn on_warn = {.warn = note};

static void setup(void)
{
    config = broker_config_new();
    why[0] = warnings[0] = '\0';
}
static void teardown(void)
{
    broker_config_free(config);
}

static enum err set(const char *key, const char *value)
{
    return broker_config_set(config, key, value, "-D", &on_warn, why,
                             sizeof why);
}
static enum err parse(const char *text)
{
    return broker_config_parse(config, text, strlen(text), "file", &on_warn,
                               why, sizeof why);
}
static const char *get(const char *key)
{
    return broker_config_get(config, key);
}

static void check_table(enum config_scope scope, int least)
{
    const struct config_key *keys;
    int n = config_keys(scope, &keys);
    ck_assert_int_ge(n, least);
    for (int i = 0; i < n; i++) {
        const struct config_key *k = &keys[i];
        ck_assert_msg(i == 0 || strcmp(keys[i - 1].name, k->name) < 0,
                      "%s is out of order", k->name);
        ck_assert_ptr_eq(config_key_find(scope, k->name), k);
        ck_assert(k->scope == scope && k->doc != NULL);
        ck_assert_uint_lt(strlen(k->name), CONFIG_NAME_MAX);
        if (k->default_value != NULL && k->default_value[0] != '\0') {
            ck_assert_msg(config_value_check(k, k->default_value, why,
                                             sizeof why) == ERR_OK,
                          "%s", why);
        }
    }
}

START_TEST(test_table__sorted_and_defaults_are_valid)
{
    check_table(CONFIG_TOPIC, 31);
    check_table(CONFIG_BROKER, 31);
    check_table(CONFIG_GROUP, 17);
    check_table(CONFIG_CLIENT, 5);
}
END_TEST

START_TEST(test_table__synonyms_agree_with_topic_defaults)
{
    const struct config_key *keys;
    int n = config_keys(CONFIG_TOPIC, &keys);
    for (int i = 0; i < n; i++) {
        if (keys[i].synonym == NULL) {
            continue;
        }
        const struct config_key *k =
            config_key_find(CONFIG_BROKER, keys[i].synonym);
        ck_assert_msg(k != NULL, "%s has no synonym", keys[i].name);
        ck_assert_int_eq(k->type, keys[i].type);
        const char *value = get(keys[i].synonym);
        if (value != NULL) {
            ck_assert_str_eq(value, keys[i].default_value);
        }
    }
}
END_TEST

START_TEST(test_keys__nearest)
{
    ck_assert_str_eq(config_key_nearest(CONFIG_BROKER, "num.partition"),
                     "num.partitions");
    ck_assert_str_eq(config_key_nearest(CONFIG_TOPIC, "retention.mss"),
                     "retention.ms");
    ck_assert_str_eq(config_key_nearest(CONFIG_TOPIC, "log.retention.ms"),
                     "retention.ms");
    ck_assert_str_eq(config_key_nearest(CONFIG_TOPIC, "log.retention.hours"),
                     "retention.ms");
    ck_assert_str_eq(config_key_nearest(CONFIG_TOPIC, "retention.minutes"),
                     "retention.ms");
    ck_assert_str_eq(config_key_nearest(CONFIG_TOPIC, "message.max.bytes"),
                     "max.message.bytes");
    ck_assert_str_eq(config_key_nearest(CONFIG_BROKER, "max.message.bytes"),
                     "message.max.bytes");
    ck_assert_ptr_null(config_key_nearest(CONFIG_BROKER, "purple.elephants"));
    ck_assert_ptr_null(config_key_nearest(CONFIG_BROKER, ""));
    char *longer = mem_zalloc(5000);
    memset(longer, 'x', 4999);
    ck_assert_ptr_null(config_key_nearest(CONFIG_BROKER, longer));
    mem_free(longer);
}
END_TEST

static bool accepts(enum config_scope scope, const char *key, const char *value)
{
    why[0] = '\0';
    enum err e =
        config_value_check(config_key_find(scope, key), value, why, sizeof why);
    ck_assert((e == ERR_OK) == (why[0] == '\0'));
    return e == ERR_OK;
}

START_TEST(test_value__types_and_ranges)
{
    const char reset[] = "share.auto.offset.reset";
    ck_assert(accepts(CONFIG_GROUP, reset, "earliest"));
    ck_assert(accepts(CONFIG_GROUP, reset, "by_duration:PT1H"));
    ck_assert(!accepts(CONFIG_GROUP, reset, "by_duration:"));
    ck_assert(!accepts(CONFIG_GROUP, reset, "earliest1"));
    ck_assert(accepts(CONFIG_CLIENT, "request_percentage", "0.5"));
    ck_assert(!accepts(CONFIG_CLIENT, "request_percentage", "0"));
    ck_assert(!accepts(CONFIG_CLIENT, "producer_byte_rate", "1.5"));
    ck_assert(accepts(CONFIG_BROKER, "delete.topic.enable", "FALSE"));
    ck_assert(!accepts(CONFIG_BROKER, "delete.topic.enable", "yes"));
    ck_assert(accepts(CONFIG_BROKER, "num.partitions", "12"));
    ck_assert(!accepts(CONFIG_BROKER, "num.partitions", "0"));
    ck_assert(accepts(CONFIG_BROKER, "num.partitions", " 12 "));
    ck_assert(!accepts(CONFIG_BROKER, "num.partitions", "1 2"));
    ck_assert(!accepts(CONFIG_BROKER, "num.partitions", "twelve"));
    ck_assert_str_eq(why,
                     "Invalid value \"twelve\" for num.partitions: it must be "
                     "a whole number from 1 to 10000.");
    ck_assert(!accepts(CONFIG_BROKER, "node.id", "2147483648"));
    ck_assert(!accepts(CONFIG_TOPIC, "retention.ms", "9223372036854775808"));
    ck_assert(accepts(CONFIG_TOPIC, "retention.ms", "-1"));
    ck_assert(!accepts(CONFIG_TOPIC, "retention.ms", "-2"));
    ck_assert(
        !accepts(CONFIG_BROKER, "offsets.topic.replication.factor", "32768"));
    ck_assert(accepts(CONFIG_TOPIC, "min.cleanable.dirty.ratio", "0.25"));
    ck_assert(!accepts(CONFIG_TOPIC, "min.cleanable.dirty.ratio", "1.5"));
    ck_assert(!accepts(CONFIG_TOPIC, "min.cleanable.dirty.ratio", "nan"));
    ck_assert(accepts(CONFIG_TOPIC, "cleanup.policy", "compact, delete"));
    ck_assert(!accepts(CONFIG_TOPIC, "cleanup.policy", "compact,shred"));
    ck_assert(accepts(CONFIG_TOPIC, "compression.type", "zstd"));
    ck_assert(!accepts(CONFIG_TOPIC, "compression.type", "zst"));
    ck_assert(!accepts(CONFIG_TOPIC, "compression.type", "zstd|lz4"));
}
END_TEST

/* As Kafka 4.3.1 tells them back. */
START_TEST(test_value__secrets_are_not_repeated)
{
    char *users = mem_zalloc(20000);
    memset(users, ' ', 19999);
    memcpy(users, "a.B required user_a=sesame", 26);
    ck_assert(!accepts(CONFIG_BROKER, "plain.sasl.jaas.config", users));
    ck_assert_ptr_nonnull(strstr(why, "plain.sasl.jaas.config"));
    ck_assert_ptr_null(strstr(why, "sesame"));
    mem_free(users);
}
END_TEST

START_TEST(test_value__one_spelling)
{
    static const struct {
        const char *key, *written, *told;
    } as[] = {
        {"cleanup.policy", "compact, delete", "compact,delete"},
        {"cleanup.policy", " compact", "compact"},
        {"cleanup.policy", "delete,delete", "delete"},
        {"cleanup.policy", "delete , compact", "delete,compact"},
        {"cleanup.policy", "", ""},
        {"retention.ms", " 5000 ", "5000"},
        {"retention.ms", "+5000", "5000"},
        {"retention.ms", "005", "5"},
        {"retention.ms", "\t7\n", "7"},
        {"retention.ms", "-1", "-1"},
        {"preallocate", "False", "false"},
        {"preallocate", " TRUE ", "true"},
        {"min.cleanable.dirty.ratio", ".5", "0.5"},
        {"min.cleanable.dirty.ratio", "5e-1", "0.5"},
        {"min.cleanable.dirty.ratio", "1", "1.0"},
        {"min.cleanable.dirty.ratio", "0.50", "0.5"},
        {"min.cleanable.dirty.ratio", "1e-5", "1.0E-5"},
        {"min.cleanable.dirty.ratio", "0.1234567890123456789",
         "0.12345678901234568"},
        {"min.cleanable.dirty.ratio", "-0.0", "-0.0"},
        {"compression.type", " gzip ", "gzip"},
        {"leader.replication.throttled.replicas", " 0:1 , 1:2 ", "0:1,1:2"},
        {"leader.replication.throttled.replicas", "0:1,0:1", "0:1,0:1"},
    };
    for (size_t i = 0; i < sizeof as / sizeof as[0]; i++) {
        const struct config_key *key = config_key_find(CONFIG_TOPIC, as[i].key);
        char *told = config_value_spell(key, as[i].written);
        ck_assert_str_eq(told, as[i].told);
        ck_assert_msg(accepts(CONFIG_TOPIC, as[i].key, as[i].written), "%s",
                      why);
        mem_free(told);
    }
    static const char *const bad[][2] = {
        {"retention.ms", "5e3"},       {"retention.ms", "0x10"},
        {"retention.ms", "5000L"},     {"retention.ms", " "},
        {"retention.ms", ""},          {"preallocate", "yes"},
        {"preallocate", ""},           {"min.cleanable.dirty.ratio", "0,5"},
        {"compression.type", ""},      {"compression.type", "GZIP"},
        {"cleanup.policy", "COMPACT"},
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        ck_assert_msg(!accepts(CONFIG_TOPIC, bad[i][0], bad[i][1]), "%s=%s",
                      bad[i][0], bad[i][1]);
    }
}
END_TEST

START_TEST(test_set__in_one_spelling)
{
    ck_assert_int_eq(set("auto.create.topics.enable", "False"), ERR_OK);
    ck_assert_str_eq(get("auto.create.topics.enable"), "false");
    ck_assert(!broker_config_bool(config, "auto.create.topics.enable"));
    ck_assert_int_eq(set("log.cleanup.policy", "compact , delete"), ERR_OK);
    ck_assert_str_eq(get("log.cleanup.policy"), "compact,delete");
    ck_assert_int_eq(set("log.dirs", " /data/my disk "), ERR_OK);
    ck_assert_str_eq(get("log.dirs"), "/data/my disk");
}
END_TEST

START_TEST(test_parse__syntax_of_java_properties)
{
    ck_assert_int_eq(parse("# comment\n! another\n\n"
                           "node.id=7\r\n"
                           "  num.partitions : 12\n"
                           "broker.rack\tr\\u00e9\\tck\n"
                           "log.dirs=/a\\\n"
                           "    /b;c#d\n"
                           "super.users=User\\:x\\=y\\\\\n"
                           "message.max.bytes=1\n"
                           "message.max.bytes=2097152"),
                     ERR_OK);
    ck_assert_str_eq(get("node.id"), "7");
    ck_assert_str_eq(get("broker.id"), "7");
    ck_assert_int_eq(broker_config_int(config, "num.partitions"), 12);
    ck_assert_str_eq(get("broker.rack"), "r\xc3\xa9\tck");
    ck_assert_str_eq(get("log.dirs"), "/a/b;c#d");
    ck_assert_str_eq(get("super.users"), "User:x=y\\");
    ck_assert_str_eq(get("message.max.bytes"), "2097152");
    ck_assert_str_eq(broker_config_source(config, "node.id"), "file line 4");
    ck_assert_str_eq(broker_config_source(config, "message.max.bytes"),
                     "file line 11");
    ck_assert_str_eq(warnings, "");
    /* what is written out further is still whose it was */
    ck_assert_int_eq(
        broker_config_set(config, "message.max.bytes", "2097153",
                          broker_config_source(config, "message.max.bytes"),
                          NULL, why, sizeof why),
        ERR_OK);
    ck_assert_str_eq(broker_config_source(config, "message.max.bytes"),
                     "file line 11");
}
END_TEST

static const char sample[] =
    "# a sample\n"
    "\n"
    "node.id=7\n"
    "seeds = a:1,\\\n"
    "        b:2  \n"
    "! more\n"
    "log.dirs: /data/one\n"
    "broker.rack=r1\n";

static size_t put_unit(char *out, uint32_t code, size_t size, bool big)
{
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)(code >> 8 * (big ? size - 1 - i : i));
    }
    return size;
}

/* The sample as an editor saves it: its ends of lines, its units. */
static size_t save(char *out, const char *end, size_t unit, bool big, bool mark)
{
    size_t n = 0;
    if (mark && unit == 1) {
        memcpy(out, "\xef\xbb\xbf", 3);
        n = 3;
    } else if (mark) {
        n = put_unit(out, 0xfeff, unit, big);
    }
    for (const char *p = sample; *p != '\0'; p++) {
        const char one[] = {*p, '\0'};
        for (const char *q = *p == '\n' ? end : one; *q != '\0'; q++) {
            n += put_unit(out + n, (uint8_t)*q, unit, big);
        }
    }
    return n;
}

START_TEST(test_parse__however_it_was_saved)
{
    static const char *const ends[] = {"\n", "\r\n", "\r"};
    static const struct {
        size_t unit;
        bool big, mark;
    } units[] = {{1, false, false}, {1, false, true},  {2, false, true},
                 {2, true, true},   {2, false, false}, {2, true, false},
                 {4, false, true},  {4, true, true}};
    for (size_t i = 0; i < 3 * sizeof units / sizeof units[0]; i++) {
        char text[2000];
        size_t n = save(text, ends[i % 3], units[i / 3].unit, units[i / 3].big,
                        units[i / 3].mark);
        teardown();
        setup();
        ck_assert_msg(broker_config_parse(config, text, n, "file", &on_warn,
                                          why, sizeof why) == ERR_OK,
                      "%zu: %s", i, why);
        ck_assert_str_eq(warnings, "");
        ck_assert_str_eq(get("node.id"), "7");
        ck_assert_str_eq(get("seeds"), "a:1,b:2");
        ck_assert_str_eq(get("log.dirs"), "/data/one");
        ck_assert_str_eq(get("broker.rack"), "r1");
        ck_assert_str_eq(broker_config_source(config, "broker.rack"),
                         "file line 8");
    }
}
END_TEST

static const char *rack_of(const char *text, size_t n)
{
    warnings[0] = '\0';
    ck_assert_msg(broker_config_parse(config, text, n, "file", &on_warn, why,
                                      sizeof why) == ERR_OK,
                  "%s", why);
    return get("broker.rack");
}

START_TEST(test_parse__letters_beyond_ascii)
{
    /* "broker.rack=", then e acute and a face from beyond U+FFFF */
    static const char utf16[] =
        "\0b\0r\0o\0k\0e\0r\0.\0r\0a\0c\0k\0=\0\xe9\xd8\x3d\xde\0";
    static const char wanted[] = "\xc3\xa9\xf0\x9f\x98\x80";
    ck_assert_str_eq(rack_of(utf16, sizeof utf16 - 1), wanted);
    ck_assert_str_eq(rack_of("broker.rack=\\u00e9\\ud83d\\ude00", 30), wanted);
    ck_assert_str_eq(warnings, "");
    /* as Java reads it, and says so */
    ck_assert_str_eq(rack_of("# \xfc\nbroker.rack=\xe9", 17), "\xc3\xa9");
    ck_assert_ptr_nonnull(
        strstr(warnings, "file line 2: the line is not UTF-8"));
    /* of Windows' code page: not to be guessed */
    ck_assert_int_eq(parse("broker.rack=\x80"), ERR_INVALID);
    ck_assert_str_eq(
        why,
        "file line 1: the line is not UTF-8 text; save the file as UTF-8.");
}
END_TEST

START_TEST(test_parse__what_was_not_meant_is_told)
{
    ck_assert_int_eq(parse("\nseeds=a:1,\\ \n  b:2\n"), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(why, "file line 2: the trailing backslash"));
    ck_assert_int_eq(parse("log.dirs=\"/data\""), ERR_OK);
    ck_assert_ptr_nonnull(strstr(warnings, "file line 1: the quotes"));
    warnings[0] = '\0';
    ck_assert_int_eq(parse("log.dirs=/data # the disk"), ERR_OK);
    ck_assert_ptr_nonnull(
        strstr(warnings, "file line 1: the # and the text after it"));
    warnings[0] = '\0';
    ck_assert_int_eq(parse("log.dirs=\\\"/data \\#1\\\""), ERR_OK);
    ck_assert_str_eq(warnings, "");
    ck_assert_int_eq(parse("broker.rack=r\xc2\xa0"
                           "1"),
                     ERR_OK);
    ck_assert_ptr_nonnull(
        strstr(warnings, "file line 1: the line contains a no-break"));
    warnings[0] = '\0';
    ck_assert_int_eq(parse("# nothing as yet\n"), ERR_OK);
    ck_assert_ptr_nonnull(strstr(warnings, "file contains no settings"));
    warnings[0] = '\0';
    /* files put together, and the mark of an end that DOS left */
    ck_assert_int_eq(parse("node.id=7\n\xef\xbb\xbfnum.partitions=3\n\x1a"),
                     ERR_OK);
    ck_assert_str_eq(get("num.partitions"), "3");
    ck_assert_str_eq(warnings, "");
}
END_TEST

static char refusals[2048];
static void refuse(void *arg, const char *sentence)
{
    (void)arg;
    strncat(refusals, sentence, sizeof refusals - strlen(refusals) - 1);
    strncat(refusals, "\n", sizeof refusals - strlen(refusals) - 1);
}

START_TEST(test_parse__all_that_is_refused)
{
    static const struct config_problem_fn all = {.warn = note,
                                                 .refused = refuse};
    static const char text[] =
        "num.partitions=x\nnode.id=3\nbroker.rack=\\uz\nnode.id=-1\n";
    ck_assert_int_eq(broker_config_parse(config, text, sizeof text - 1, "file",
                                         &all, why, sizeof why),
                     ERR_INVALID);
    ck_assert_str_eq(get("node.id"), "3");
    ck_assert_ptr_nonnull(strstr(refusals, "(In file line 1.)\nfile line 3: "));
    ck_assert_ptr_nonnull(strstr(refusals, "(In file line 4.)"));
}
END_TEST

START_TEST(test_parse__bad_text_is_an_error)
{
    ck_assert_int_eq(parse("broker.rack=\\u12"), ERR_INVALID);
    ck_assert_int_eq(parse("broker.rack=\\uzzzz"), ERR_INVALID);
    ck_assert_int_eq(parse("broker.rack=\\u0000"), ERR_INVALID);
    ck_assert_int_eq(
        broker_config_parse(config, "a=b\0c", 5, "file", NULL, why, sizeof why),
        ERR_INVALID);
    ck_assert_int_eq(parse("\\"), ERR_OK);
    ck_assert_int_eq(parse("broker.rack=x\\"), ERR_OK);
    ck_assert_str_eq(get("broker.rack"), "x");
    ck_assert_int_eq(parse("\n\nnum.partitions=-3\n"), ERR_INVALID);
    ck_assert_str_eq(why,
                     "Invalid value \"-3\" for num.partitions: it must be a "
                     "whole number from 1 to 10000. (In file line 3.)");
}
END_TEST

START_TEST(test_set__unknown_keys_warn_or_refuse)
{
    ck_assert_int_eq(set("num.partition", "3"), ERR_OK);
    ck_assert_str_eq(warnings,
                     "Unknown key \"num.partition\" in -D: did you mean "
                     "num.partitions?\n");
    warnings[0] = '\0';
    ck_assert_int_eq(set("retention.ms", "3"), ERR_OK);
    ck_assert_ptr_nonnull(strstr(warnings, "log.retention.ms?"));
    broker_config_strict(config, true);
    ck_assert_int_eq(set("purple.elephants", "3"), ERR_INVALID);
    ck_assert_str_eq(why, "Unknown key \"purple.elephants\" in -D.");
}
END_TEST

/* A key that was pasted, a line of JAAS that was broken. */
START_TEST(test_parse__the_rest_of_a_secret_is_not_told)
{
    static const char text[] =
        "listener.name.a.ssl.keystore.key=-----BEGIN PRIVATE KEY-----\n"
        "hushhush\nhushhush==\n-----END PRIVATE KEY-----\n"
        "plain.sasl.jaas.config=a.B required user_a=\"open\nhushhush\";\n"
        "seeds=h:1\nsedes=h:1\n";
    ck_assert_int_eq(parse(text), ERR_OK);
    ck_assert_ptr_null(strstr(warnings, "hush"));
    ck_assert_ptr_nonnull(strstr(warnings, "line 2 is not a valid setting"));
    ck_assert_ptr_nonnull(strstr(warnings, "line 6 is not a valid setting"));
    ck_assert_ptr_nonnull(strstr(warnings, "Unknown key \"sedes\""));
    broker_config_strict(config, true);
    ck_assert_int_eq(parse(text), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(why, "line 2 is not a valid setting"));
}
END_TEST

/* Whoever relies on a lock is told that there is none. */
START_TEST(test_set__unknown_keys_of_security_are_refused)
{
    ck_assert_int_eq(set("ssl.keystore.locaton", "/a"), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(why, "did you mean ssl.keystore.location?"));
    ck_assert_int_eq(set("listener.name.x.ssl.key", "3"), ERR_INVALID);
    ck_assert_int_eq(set("listener.name.x.max.connections", "3"), ERR_OK);
    ck_assert_int_eq(set("listener.name.x.connections.max.reauth.ms", "3"),
                     ERR_OK);
    ck_assert_int_eq(
        set("listener.name.x.plain.connections.max.reauth.ms", "3"),
        ERR_INVALID);
    ck_assert_int_eq(set("ssl.enabled.protocols", "TLSv1.1"), ERR_INVALID);
    ck_assert_int_eq(set("sasl.oauthbearer.expected.isuer", "a"), ERR_INVALID);
    ck_assert_int_eq(
        set("listener.name.x.oauthbearer.sasl.oauthbearer.expected.isuer", "a"),
        ERR_INVALID);
    ck_assert_int_eq(set("sasl.oauthbearer.token.endpoint.url", "a"), ERR_OK);
    ck_assert_int_eq(set("sasl.mechanism.inter.broker.protocol", "a"), ERR_OK);
}
END_TEST

static void note_key(void *keys, const char *key)
{
    size_t used = strlen(keys);
    snprintf((char *)keys + used, 512 - used, "%s ", key);
}

START_TEST(test_set__keys_of_no_listener_are_told)
{
    char keys[512] = "";
    ck_assert_int_eq(
        parse("listeners=SSL://h:1,SASL_PLAINTEXT://h:2\n"
              "listener.name.ssl.ssl.client.auth=required\n"
              "listener.name.sll.ssl.client.auth=required\n"
              "listener.name.sll.max.connections=1\n"
              "listener.name.peer.ssl.keystore.location=/a\n"
              "listener.name.sasl_plaintext.ssl.client.auth=required\n"
              "listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer."
              "expected.issuer=a\n"),
        ERR_OK);
    broker_config_unheard(config, note_key, keys);
    ck_assert_str_eq(keys,
                     "listener.name.sll.ssl.client.auth "
                     "listener.name.sasl_plaintext.ssl.client.auth ");
}
END_TEST

static const char *of_listener(const char *listener, const char *key)
{
    return broker_config_of_listener(config, listener, key);
}

START_TEST(test_get__of_one_listener)
{
    ck_assert_int_eq(set("ssl.client.auth", "requested"), ERR_OK);
    ck_assert_int_eq(set("listener.name.out.ssl.client.auth", "required"),
                     ERR_OK);
    ck_assert_int_eq(set("listener.name.out.ssl.client.auth", "maybe"),
                     ERR_INVALID);
    ck_assert_str_eq(of_listener("OUT", "ssl.client.auth"), "required");
    ck_assert_str_eq(of_listener("IN", "ssl.client.auth"), "requested");
    ck_assert_str_eq(of_listener("OUT", "ssl.keystore.type"), "JKS");
    ck_assert_ptr_null(of_listener("OUT", "ssl.keystore.location"));
    struct broker_config *copy = broker_config_copy(config);
    ck_assert_int_eq(set("listener.name.out.ssl.client.auth", "none"), ERR_OK);
    ck_assert_str_eq(of_listener("OUT", "ssl.client.auth"), "none");
    ck_assert_str_eq(broker_config_of_listener(copy, "OUT", "ssl.client.auth"),
                     "required");
    broker_config_free(copy);
    ck_assert_int_eq(set("listener.name.out.ssl.keystore.location", "/a"),
                     ERR_OK);
    ck_assert_int_eq(set("listener.name.out.ssl.keystore.location", ""),
                     ERR_OK);
    ck_assert_ptr_null(of_listener("OUT", "ssl.keystore.location"));
}
END_TEST

#define PEER_TLS(value)                               \
    "peer.tls=" value                                 \
    "\nlistener.name.peer.ssl.keystore.location=/a\n" \
    "listener.name.peer.ssl.truststore.location=/b\n"

#define ACLS                                                      \
    "authorizer.class.name=org.apache.kafka.metadata.authorizer." \
    "StandardAuthorizer\n"

#define CONTROLLER(protocol)                                             \
    "listeners=PLAINTEXT://h:1,C://h:2\ncontroller.listener.names=B,C\n" \
    "listener.security.protocol.map=C:" protocol "\n"
#define ALL_TRUST(own, listener)                                             \
    "peer.tls=required\nssl.keystore.location=/a\nssl.truststore.location=/" \
    "b\n"                                                                    \
    "listener.name." listener ".ssl.truststore.location=" own "\n"
#define STORES "ssl.keystore.location=/a\nssl.truststore.location=/b\n"
enum { N_GUARDS = 72 };

START_TEST(test_validate__what_guards_a_broker)
{
    static const struct {
        const char *text, *why; /* NULL: it may start */
    } cases[] = {
        {"listeners=SSL://h:1\nssl.keystore.location=/a\n", NULL},
        {"listeners=SSL://h:1\nssl.keystore.location=/a\n"
         "ssl.principal.mapping.rules=RULE:^CN=(.*?),.*$/$1/L,DEFAULT\n",
         NULL},
        {"listeners=SSL://h:1\nssl.keystore.location=/a\n"
         "listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=(.*$/$1/\n",
         "Invalid rule"},
        {"listeners=SSL://h:1\nlistener.name.ssl.ssl.keystore.location=/a\n",
         NULL},
        {"listeners=SSL://h:1\n", "no certificate"},
        {"listeners=SSL://h:1\nssl.keystore.certificate.chain=x\n",
         "no certificate"},
        {"listeners=SSL://h:1\nssl.keystore.certificate.chain=x\n"
         "ssl.keystore.key=y\n",
         NULL},
        {"listeners=SSL://h:1\nssl.keystore.location=/a\n"
         "ssl.keystore.certificate.chain=x\n",
         "set only one of them"},
        {"listeners=SSL://h:1\nssl.keystore.location=/a\n"
         "ssl.keystore.type=BCFKS\n",
         "JKS, PKCS12 or PEM"},
        {"listeners=SSL://h:1\nssl.keystore.location=/a\n"
         "ssl.client.auth=required\n",
         "ssl.truststore.location"},
        {"listeners=SASL_SSL://h:1\nssl.keystore.location=/a\n"
         "sasl.enabled.mechanisms=SCRAM-SHA-256\nssl.client.auth=required\n",
         NULL}, /* which is said of SSL alone */
        {"listeners=SASL_SSL://h:1\nssl.keystore.location=/a\n"
         "sasl.enabled.mechanisms=SCRAM-SHA-256\n"
         "listener.name.sasl_ssl.ssl.client.auth=required\n",
         "ssl.truststore.location"},
        {"listeners=SASL_PLAINTEXT://h:1\n", NULL}, /* GSSAPI */
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "gssapi.sasl.jaas.config=com.sun.security.auth.module."
         "Krb5LoginModule required keyTab=\"/a\" principal=\"kafka/h@R\";\n",
         NULL},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "gssapi.sasl.jaas.config=a.B required keyTab=\"/a\";\n",
         "Krb5LoginModule"},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.kerberos.principal.to.local.rules=RULE:x\n",
         "Invalid rule"},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "gssapi.sasl.server.callback.handler.class=a.b.C\n",
         "a.b.C"},
        {"listeners=SASL_PLAINTEXT://h:1\nsasl.enabled.mechanisms=DIGEST-MD5\n",
         "unsupported mechanism"},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n",
         NULL},
        {"listeners=SASL_PLAINTEXT://h:1\nsasl.enabled.mechanisms=PLAIN\n",
         NULL},
        {"listeners=SASL_PLAINTEXT://h:1\nsasl.enabled.mechanisms=PLAIN\n"
         "plain.sasl.jaas.config=a.B required user_a=b;\n",
         "defines no users"},
        {"listeners=SASL_PLAINTEXT://h:1\nsasl.enabled.mechanisms=PLAIN\n"
         "plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
         "PlainLoginModule required user_a=b;\n",
         NULL},
        {"listeners=SASL_PLAINTEXT://h:1\nsasl.enabled.mechanisms="
         "SCRAM-SHA-256\nsasl.server.callback.handler.class=a.b.C\n",
         "a.b.C"},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.enabled.mechanisms=OAUTHBEARER\n",
         "no keys to verify tokens"},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.enabled.mechanisms=OAUTHBEARER\n"
         "sasl.oauthbearer.jwks.endpoint.url=file:///keys\n",
         NULL},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.enabled.mechanisms=OAUTHBEARER\n"
         "sasl.oauthbearer.jwks.endpoint.url=file:///keys\n"
         "listener.name.sasl_plaintext.oauthbearer.sasl.server.callback."
         "handler.class=org.apache.kafka.common.security.oauthbearer."
         "OAuthBearerValidatorCallbackHandler\n",
         NULL},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.enabled.mechanisms=OAUTHBEARER\n"
         "sasl.oauthbearer.jwks.endpoint.url=file:///keys\n"
         "oauthbearer.sasl.server.callback.handler.class=a.b.C\n",
         "a.b.C"},
        {"listeners=SASL_PLAINTEXT://h:1\n"
         "sasl.enabled.mechanisms=OAUTHBEARER\n"
         "sasl.oauthbearer.jwks.endpoint.url=file:///keys\n"
         "sasl.oauthbearer.jwt.validator.class=a.b.C\n",
         "a.b.C"},
        {"sasl.oauthbearer.jwt.validator.class=a.b.C\n", NULL}, /* unused */
        {"authorizer.class.name=a.b.C\n", "a.b.C"},
        {"principal.builder.class=a.b.C\n", "a.b.C"},
        {"ssl.engine.factory.class=a.b.C\n", "a.b.C"},
        {"security.inter.broker.protocol=SSL\n", "between brokers"},
        {"security.inter.broker.protocol=SASL_SSL\n" PEER_TLS("required"),
         "Set it to PLAIN"},
        {"security.inter.broker.protocol=SSL\n" PEER_TLS("accept"),
         "peer.tls=required"},
        {"security.inter.broker.protocol=SSL\n" PEER_TLS("required"), NULL},
        {"inter.broker.listener.name=A\n"
         "listener.security.protocol.map=A:SSL\n" PEER_TLS("required"),
         NULL},
        {PEER_TLS("accept"), NULL},
        {PEER_TLS("accept") "listeners=PEER://h:1\n"
                            "listener.security.protocol.map=PEER:PLAINTEXT\n",
         "rename the listener"},
        {"peer.tls=required\nssl.keystore.location=/a\n"
         "ssl.truststore.location=/b\n",
         NULL},
        {"peer.tls=required\n", "requires a keystore"},
        {"peer.tls=required\nlistener.name.peer.ssl.keystore.location=/a\n",
         "requires a truststore"},
        {PEER_TLS("accept") "listener.name.peer.ssl.truststore.type=X\n",
         "JKS, PKCS12 or PEM"},
        {"security.inter.broker.protocol=PLAINTEXT\n", NULL},
        {"inter.broker.listener.name=SSL\n", "between brokers"},
        {"inter.broker.listener.name=PLAINTEXT\n", NULL},
        {CONTROLLER("PLAINTEXT"), NULL},
        {CONTROLLER("SSL"), "Listener C requires TLS"},
        {CONTROLLER("SSL") PEER_TLS("accept"), "peer.tls=required"},
        {CONTROLLER("SSL") PEER_TLS("required"), NULL},
        {CONTROLLER("SSL") ALL_TRUST("/b", "c"), NULL},
        {CONTROLLER("SSL") ALL_TRUST("/narrow", "c"),
         "not used to verify other brokers"},
        {CONTROLLER("SSL") ALL_TRUST("/narrow", "c") PEER_TLS("required"),
         NULL},
        {"inter.broker.listener.name=SSL\n" ALL_TRUST("/narrow", "ssl"),
         "not used to verify other brokers"},
        {"security.inter.broker.protocol=SSL\n" ALL_TRUST("/narrow", "ssl"),
         "not used to verify other brokers"},
        {CONTROLLER("SASL_PLAINTEXT"), "requires SASL"},
        {CONTROLLER("SASL_SSL") PEER_TLS("required"), "requires SASL"},
        {CONTROLLER("SSL") STORES, NULL},
        {CONTROLLER("SSL") STORES "peer.tls=off\n", "allows plaintext"},
        {CONTROLLER("SSL") STORES
         "inter.broker.listener.name=SSL\n"
         "listener.name.ssl.ssl.truststore.location=/other\n",
         "not used to verify other brokers"},
        {CONTROLLER(
             "SASL_PLAINTEXT") "sasl.mechanism.controller.protocol=PLAIN\n",
         "no credentials"},
        {CONTROLLER(
             "SASL_PLAINTEXT") "sasl.mechanism.controller.protocol=SCRAM-SHA-"
                               "256\n"
                               "listener.name.c.scram-sha-256.sasl.jaas.config="
                               "a.B required username=a password=b;\n",
         NULL},
        {CONTROLLER("SASL_PLAINTEXT,B:SSL") STORES,
         "different security protocols"},
        {"inter.broker.listener.name=UNKNOWN\n", "has no protocol"},
        {"super.users=admin\n", NULL}, /* nobody asks for it */
        {ACLS "super.users=User:a; User:CN=b,O=c ;;\n", NULL},
        {ACLS "super.users=Group:a;User:b\n", NULL},
        {ACLS "super.users=\n", NULL},
        {ACLS "super.users=User:a;admin\n",
         "\"admin\" is not a valid principal"},
        {ACLS "super.users=User:a,User:b\n", "semicolons between"},
        {ACLS "super.users=User:a, User:b\n", "semicolons between"},
        {ACLS "super.users=user:a\n", "expected User:NAME"},
    };
    _Static_assert(sizeof cases / sizeof *cases == N_GUARDS, "all are run");
    ck_assert_int_eq(parse(cases[_i].text), ERR_OK);
    enum err e = broker_config_validate(config, NULL, why, sizeof why);
    if (cases[_i].why == NULL) {
        ck_assert_msg(e == ERR_OK, "%s", why);
    } else {
        ck_assert_int_eq(e, ERR_INVALID);
        ck_assert_msg(strstr(why, cases[_i].why) != NULL, "%s", why);
    }
}
END_TEST

#define GUARDED                                                      \
    "listeners=A://h:1\nlistener.security.protocol.map=A:SASL_SSL\n" \
    "ssl.keystore.location=/a\n"                                     \
    "sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256\n"            \
    "sasl.oauthbearer.jwks.endpoint.url=file:///keys\n"

static const struct {
    const char *line;
    bool starts;
} of_one[] = {
    {"a.principal.builder.class=a.b.C", false},
    {"a.principal.builder.class=org.apache.kafka.common.security.authenticator."
     "DefaultKafkaPrincipalBuilder",
     true},
    {"unused.principal.builder.class=a.b.C", true},
    {"a.ssl.engine.factory.class=a.b.C", false},
    {"peer.ssl.engine.factory.class=a.b.C", false},
    {"a.ssl.trustmanager.algorithm=Spiffe", false},
    {"peer.ssl.trustmanager.algorithm=Spiffe", false},
    {"a.ssl.trustmanager.algorithm=SunX509", true},
    {"a.oauthbearer.sasl.oauthbearer.jwt.validator.class=a.b.C", false},
    {"a.scram-sha-256.sasl.server.callback.handler.class=a.b.C", false},
    {"a.oauthbearer.connections.max.reauth.ms=1000", false},
    /* how a Kafka broker logs in at others */
    {"a.oauthbearer.sasl.login.callback.handler.class=a.b.C", true},
};

START_TEST(test_validate__what_one_listener_cannot_have)
{
    char line[256];
    snprintf(line, sizeof line, "listener.name.%s\n", of_one[_i].line);
    ck_assert_int_eq(parse(GUARDED PEER_TLS("required")), ERR_OK);
    bool starts =
        parse(line) == ERR_OK &&
        broker_config_validate(config, NULL, why, sizeof why) == ERR_OK;
    ck_assert_msg(starts == of_one[_i].starts, "%s%s", line, why);
}
END_TEST

START_TEST(test_get__tokens_by_their_mechanism)
{
    struct config_tokens tokens;
    ck_assert_int_eq(
        parse(
            GUARDED
            "listener.name.a.oauthbearer.sasl.oauthbearer.expected.issuer=me\n"
            "listener.name.a.oauthbearer.sasl.oauthbearer.clock.skew.seconds="
            "2\n"
            "listener.name.a.sasl.oauthbearer.expected.issuer=other\n"
            "listener.name.a.sasl.oauthbearer.expected.audience=us\n"),
        ERR_OK);
    config_tokens_read(config, "A", &tokens);
    ck_assert_pstr_eq(tokens.issuer, "me");
    ck_assert_pstr_eq(tokens.audiences, "us");
    ck_assert_int_eq(tokens.skew_ms, 2000);
    config_tokens_read(config, "B", &tokens);
    ck_assert_ptr_null(tokens.issuer);
}
END_TEST

START_TEST(test_set__what_means_nothing_is_listed)
{
    char names[56];
    ck_assert_int_eq(set("num.io.threads", "16"), ERR_OK);
    ck_assert_int_eq(set("background.threads", "16"), ERR_OK);
    ck_assert_int_eq(set("num.partitions", "16"), ERR_OK);
    ck_assert_int_eq(broker_config_ignored(config, names, sizeof names), 2);
    ck_assert_str_eq(names, "background.threads, num.io.threads");
    ck_assert_int_eq(broker_config_ignored(config, names, 8), 2);
    ck_assert_str_eq(names, "backgro");
    ck_assert_int_eq(set("log4j.logger.kafka", "/a"), ERR_OK);
    ck_assert_int_eq(set("share.x", "y"), ERR_OK);
    ck_assert_int_eq(set("log4j.logger.kafka", "/b"), ERR_OK);
    ck_assert_int_eq(broker_config_ignored(config, names, sizeof names), 4);
    ck_assert_str_eq(names,
                     "background.threads, num.io.threads, "
                     "log4j.logger.kafka,");
}
END_TEST

START_TEST(test_get__coarser_keys)
{
    ck_assert_str_eq(get("log.retention.ms"), "604800000");
    ck_assert_int_eq(set("log.retention.hours", "1"), ERR_OK);
    ck_assert_str_eq(get("log.retention.ms"), "3600000");
    ck_assert_int_eq(set("log.retention.minutes", "2"), ERR_OK);
    ck_assert_str_eq(get("log.retention.ms"), "120000");
    ck_assert_int_eq(set("log.retention.minutes", "-1"), ERR_OK);
    ck_assert_str_eq(get("log.retention.ms"), "-1");
    ck_assert_int_eq(set("log.retention.ms", "3"), ERR_OK);
    ck_assert_str_eq(get("log.retention.ms"), "3");
    ck_assert_int_eq(set("log.roll.hours", "2"), ERR_OK);
    ck_assert_str_eq(get("log.roll.ms"), "7200000");
    ck_assert_int_eq(set("log.roll.jitter.hours", "1"), ERR_OK);
    ck_assert_str_eq(get("log.roll.jitter.ms"), "3600000");
    ck_assert_int_eq(set("log.dir", "/x"), ERR_OK);
    ck_assert_str_eq(get("log.dirs"), "/x");
    ck_assert_int_eq(set("log.dirs", "/y"), ERR_OK);
    ck_assert_str_eq(get("log.dir"), "/y");
    ck_assert_int_eq(set("broker.id", "9"), ERR_OK);
    ck_assert_int_eq(broker_config_int(config, "node.id"), 9);
    ck_assert(!broker_config_is_set(config, "node.id"));
}
END_TEST

struct difference {
    char text[400];
};

static void differs(void *arg, const char *key, bool taken)
{
    struct difference *d = arg;
    size_t n = strlen(d->text);
    snprintf(d->text + n, sizeof d->text - n, "%s%s ", taken ? "+" : "-", key);
}

START_TEST(test_take__what_can_be_changed_while_it_runs)
{
    struct difference told = {""}, again = {""};
    ck_assert_int_eq(set("num.partitions", "3"), ERR_OK);
    ck_assert_int_eq(set("log.retention.hours", "1"), ERR_OK);
    ck_assert_int_eq(set("max.connections", "5"), ERR_OK);
    ck_assert_int_eq(set("background.threads", "5"), ERR_OK);
    struct broker_config *running = broker_config_copy(config);
    ck_assert_int_eq(set("num.partitions", "4"), ERR_OK);
    ck_assert_int_eq(set("log.retention.hours", "2"), ERR_OK);
    ck_assert_int_eq(set("max.connections", "2147483647"), ERR_OK);
    ck_assert_int_eq(set("min.insync.replicas", "1"), ERR_OK); /* as it was */
    ck_assert_int_eq(set("background.threads", "6"),
                     ERR_OK); /* means nothing */
    ck_assert_int_eq(set("node.id", "7"), ERR_OK);
    broker_config_take(running, config, differs, &told);
    ck_assert_str_eq(
        told.text,
        "+log.retention.hours +max.connections -node.id -num.partitions ");
    ck_assert_str_eq(broker_config_get(running, "log.retention.ms"), "7200000");
    ck_assert_str_eq(broker_config_get(running, "max.connections"),
                     "2147483647");
    ck_assert_str_eq(broker_config_get(running, "num.partitions"), "3");
    ck_assert_str_eq(broker_config_get(running, "node.id"), "1");
    /* what needs a restart is told each time */
    broker_config_take(running, config, differs, &again);
    ck_assert_str_eq(again.text, "-node.id -num.partitions ");
    broker_config_free(running);
}
END_TEST

START_TEST(test_validate__rules_between_keys)
{
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_OK);
    ck_assert_int_eq(set("raft.heartbeat.interval.ms", "2000"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_INVALID);
    ck_assert_str_eq(why,
                     "raft.election.timeout.ms=2500 must be at least 2 times "
                     "raft.heartbeat.interval.ms=2000.");
    ck_assert_int_eq(set("raft.heartbeat.interval.ms", "200"), ERR_OK);
    ck_assert_int_eq(set("node.id", "1"), ERR_OK);
    ck_assert_int_eq(set("broker.id", "2"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_INVALID);
    ck_assert_int_eq(set("broker.id", "1"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_OK);
}
END_TEST

START_TEST(test_validate__directories)
{
    static const char *const wrong[] = {"/a,/a", "/a,/b,/a/", "/a,/a/b",
                                        "/a/b,/a"};
    char path[LIMIT_PATH];
    ck_assert_int_eq(set("log.dirs", "/a, /b/ ,/ab"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_OK);
    ck_assert(config_log_dir(config, 1, path));
    ck_assert_str_eq(path, "/b");
    ck_assert(config_log_dir(config, 2, path));
    ck_assert_str_eq(path, "/ab");
    ck_assert(!config_log_dir(config, 3, path));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert_int_eq(set("log.dirs", wrong[i]), ERR_OK);
        ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                         ERR_INVALID);
    }
    ck_assert(config_lists_dir("/a,/b", "/b"));
    ck_assert(config_lists_dir("*", "/b"));
    ck_assert(!config_lists_dir("/a,/bc", "/b"));
    ck_assert(!config_lists_dir("", "/b"));
}
END_TEST

/* Nobody shall find his data in a directory named ~, and remove that. */
START_TEST(test_path__of_a_shell)
{
    static const char *const wrong[] = {
        "~/data",    "~",       "$HOME/data",   "${HOME}/data",
        "\"/data\"", "'/data'", "/data # fast", "/data\t#fast"};
    static const char *const right[] = {"./~/data", "/a/~b/$c", "~data",
                                        "a$b",      "/disk#1",  "/it's here"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert(config_path_is_for_shell(wrong[i]));
    }
    for (size_t i = 0; i < sizeof right / sizeof *right; i++) {
        ck_assert(!config_path_is_for_shell(right[i]));
    }
}
END_TEST

/* The largest works at the defaults of all else; a file of a release that has
 * more keeps starting its broker. */
START_TEST(test_validate__largest_messages)
{
    ck_assert_int_eq(set("message.max.bytes", "2147483648"), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(why, "for message.max.bytes"));
    ck_assert_int_eq(set("message.max.bytes", "104857600"), ERR_OK);
    ck_assert_str_eq(get("message.max.bytes"), "33554432");
    ck_assert_str_eq(warnings,
                     "message.max.bytes=104857600 in -D exceeds the maximum "
                     "record batch size: 33554432 is used.\n");
    warnings[0] = '\0';
    ck_assert_int_eq(broker_config_validate(config, &on_warn, why, sizeof why),
                     ERR_OK);
    ck_assert_str_eq(warnings, "");
    ck_assert_int_eq(set("wal.file.bytes", "33554432"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, &on_warn, why, sizeof why),
                     ERR_OK);
    ck_assert_str_eq(warnings,
                     "wal.file.bytes=33554432 must be at least 2 "
                     "times message.max.bytes=33554432.\n");
}
END_TEST

START_TEST(test_validate__seeds_need_a_node_id)
{
    ck_assert_int_eq(set("seeds", "a:1,b:2"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_INVALID);
    ck_assert_int_eq(set("node.id", "3"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_OK);
    char seed[LIMIT_ADDRESS];
    ck_assert(config_seed(config, 1, seed));
    ck_assert_str_eq(seed, "b:2");
    ck_assert(!config_seed(config, 2, seed));
    ck_assert_int_eq(set("seeds", "a:1,b"), ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_INVALID);
}
END_TEST

START_TEST(test_env__mapping)
{
    char key[CONFIG_NAME_MAX];
    ck_assert(config_key_from_env("NODE_ID", key, sizeof key));
    ck_assert_str_eq(key, "node.id");
    ck_assert(config_key_from_env("A__B___C_D", key, sizeof key));
    ck_assert_str_eq(key, "a_b-c.d");
    ck_assert(!config_key_from_env("HEAP_OPTS", key, sizeof key));
    ck_assert(!config_key_from_env("SERVICE_HOST", key, sizeof key));
    ck_assert(!config_key_from_env("BOOTSTRAP_SERVER", key, sizeof key));
    ck_assert(!config_key_from_env("", key, sizeof key));
    ck_assert(!config_key_from_env("NODE_ID", key, 7));
    ck_assert(config_key_from_env("NODE_ID", key, 8));
}
END_TEST

static struct config_listeners listeners;
static enum err read_listeners(void)
{
    why[0] = '\0';
    return config_listeners_read(config, &listeners, why, sizeof why);
}

START_TEST(test_listeners__defaults)
{
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_int_eq(listeners.n, 1);
    ck_assert_str_eq(listeners.listen[0].host, "");
    ck_assert_int_eq(listeners.listen[0].port, 9092);
    ck_assert_str_eq(listeners.advertised[0].host, "");
    ck_assert_str_eq(listeners.peer_listen, ":9093");
    ck_assert_str_eq(listeners.peer_advertised, ":9093");
    ck_assert_str_eq(get("peer.listener"), ":9093");
    ck_assert_int_eq(set("listeners", "PLAINTEXT://b1:9"), ERR_OK);
    ck_assert_str_eq(get("peer.listener"), "b1:9093");
    ck_assert_int_eq(set("peer.listener", "b2:8"), ERR_OK);
    ck_assert_str_eq(get("peer.listener"), "b2:8");
}
END_TEST

START_TEST(test_listeners__admin_port_is_where_it_is_told_or_nowhere)
{
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.admin_listen, "127.0.0.1:9644");
    ck_assert_int_eq(set("admin.listener", "[::1]:80"), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.admin_listen, "[::1]:80");
    ck_assert_int_eq(set("admin.listener", ""), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.admin_listen, "");
    ck_assert_int_eq(set("admin.listener", "9644"), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(why, "HOST:PORT"));
}
END_TEST

START_TEST(test_listeners__advertised_and_peer)
{
    ck_assert_int_eq(
        parse("listeners=PLAINTEXT://0.0.0.0:9092, "
              "OUT://[::1]:9099,CTL://:9193\n"
              "listener.security.protocol.map="
              "PLAINTEXT:PLAINTEXT,OUT:PLAINTEXT,CTL:SSL\n"
              "controller.listener.names=CTL\n"
              "advertised.listeners=PLAINTEXT://k1.example:9092\n"),
        ERR_OK);
    ck_assert_msg(read_listeners() == ERR_OK, "%s", why);
    ck_assert_int_eq(listeners.n, 2);
    ck_assert_str_eq(listeners.advertised[0].host, "k1.example");
    ck_assert_str_eq(listeners.advertised[1].host, "::1");
    ck_assert_str_eq(listeners.peer_listen, ":9193");
    ck_assert_int_eq(set("peer.listener", "0.0.0.0:1234"), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.peer_listen, "0.0.0.0:1234");
    ck_assert_str_eq(listeners.peer_advertised, "k1.example:1234");
    ck_assert_int_eq(set("advertised.peer.listener", "[::1]:5"), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.peer_advertised, "[::1]:5");
}
END_TEST

START_TEST(test_listeners__small_letters_and_large_ones_are_one)
{
    ck_assert_int_eq(
        parse("listeners=plaintext://h:9092, Internal://h:9099,ctl://:9193\n"
              "listener.security.protocol.map="
              "PLAINTEXT:plaintext,INTERNAL : PLAINTEXT , CTL:SSL\n"
              "controller.listener.names=CTL\n"
              "advertised.listeners=INTERNAL://k1.example:9092\n"),
        ERR_OK);
    ck_assert_msg(read_listeners() == ERR_OK, "%s", why);
    ck_assert_int_eq(listeners.n, 2);
    ck_assert_str_eq(listeners.advertised[0].host, "h");
    ck_assert_str_eq(listeners.advertised[1].host, "k1.example");
    ck_assert_str_eq(listeners.peer_listen, ":9193");
    ck_assert_int_eq(set("listener.security.protocol.map",
                         "PLAINTEXT:PLAINTEXT,INTERNAL:sasl_ssl"),
                     ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert(!listeners.listen[0].tls && !listeners.listen[0].sasl);
    ck_assert(listeners.listen[1].tls && listeners.listen[1].sasl);
    ck_assert_int_eq(set("listener.security.protocol.map",
                         "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXTS"),
                     ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_INVALID);
}
END_TEST

/* Files that people have for Kafka's own quorum form a cluster here. */
START_TEST(test_listeners__clients_have_their_port_first)
{
    ck_assert_int_eq(
        set("listener.security.protocol.map", "IN:PLAINTEXT,OUT:PLAINTEXT"),
        ERR_OK);
    ck_assert_int_eq(set("listeners", "IN://:9094,OUT://:9093"), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.peer_listen, ":9095");
}
END_TEST

START_TEST(test_listeners__quorum_is_seeds)
{
    ck_assert_int_eq(
        parse("node.id=2\n"
              "listeners=PLAINTEXT://:19092,CONTROLLER://:9093\n"
              "advertised.listeners=PLAINTEXT://kafka-2:19092\n"
              "controller.listener.names=CONTROLLER\n"
              "controller.quorum.voters=1@kafka-1:9093, 2@kafka-2:9193\n"),
        ERR_OK);
    ck_assert_msg(read_listeners() == ERR_OK, "%s", why);
    ck_assert_str_eq(get("seeds"), "kafka-1:9093,kafka-2:9193");
    ck_assert_str_eq(listeners.peer_listen, ":9093");
    ck_assert_str_eq(listeners.peer_advertised, "kafka-2:9193");
    ck_assert(listeners.peer_is_elsewhere);
    ck_assert_int_eq(
        set("controller.quorum.voters", "1@kafka-1:9093,2@kafka-2:9093"),
        ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert(!listeners.peer_is_elsewhere);
    ck_assert_int_eq(set("seeds", "a:1,b:2"), ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert(!listeners.peer_is_elsewhere);
    ck_assert_str_eq(get("seeds"), "a:1,b:2");
    ck_assert_str_eq(listeners.peer_advertised, ":9093");
}
END_TEST

START_TEST(test_listeners__bootstrap_servers_are_seeds)
{
    ck_assert_int_eq(
        parse("listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
              "controller.listener.names=CONTROLLER\n"
              "controller.quorum.bootstrap.servers=localhost:9093\n"),
        ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(get("seeds"), "localhost:9093");
    ck_assert_str_eq(listeners.peer_advertised, "localhost:9093");
    ck_assert_int_eq(
        set("advertised.listeners", "PLAINTEXT://h:9092,CONTROLLER://h:9094"),
        ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_OK);
    ck_assert_str_eq(listeners.peer_advertised, "h:9094");
}
END_TEST

START_TEST(test_listeners__refused)
{
    static const char *const bad[] = {
        "PLAINTEXT://0.0.0.0:9092", "OTHER://h:9092",   "h:9092",
        "PLAINTEXT://h:99999",      "PLAINTEXT://h",    "://h:1",
        "PLAINTEXT://::1:9092",     "PLAINTEXT://h:1x", "PLAINTEXT://[::]:1",
    };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        ck_assert_int_eq(set("listeners", bad[i]), ERR_OK);
        ck_assert_msg(read_listeners() == ERR_INVALID, "%s", bad[i]);
        ck_assert_str_ne(why, "");
    }
    ck_assert_msg(strncmp(why, "PLAINTEXT://[::]:1 can", 22) == 0, "%s", why);
    ck_assert_int_eq(set("listeners", "PLAINTEXT://h:1"), ERR_OK);
    ck_assert_int_eq(set("advertised.listeners", "OTHER://h:1"), ERR_OK);
    ck_assert_int_eq(set("listener.security.protocol.map",
                         "OTHER:PLAINTEXT,"
                         "PLAINTEXT:PLAINTEXT"),
                     ERR_OK);
    ck_assert_int_eq(read_listeners(), ERR_INVALID);
    ck_assert_str_eq(why,
                     "advertised.listeners contains the listener OTHER, which "
                     "is not defined in listeners.");
}
END_TEST

START_TEST(test_url_password__may_begin_like_a_port)
{
    struct arena arena = {0};
    for (const char *c = "#/?, "; *c != '\0'; c++) {
        const char *urls =
            arena_printf(&arena, "http://a:1/b,https://u:123%cabc@h:2", *c);
        ck_assert_str_eq(config_hide_url_passwords(urls, &arena),
                         "http://a:1/b,https://u:[hidden]@h:2");
    }
    arena_free(&arena);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("config");
    TCase *t = tcase_create("config");
    tcase_add_checked_fixture(t, setup, teardown);
    tcase_add_test(t, test_table__sorted_and_defaults_are_valid);
    tcase_add_test(t, test_table__synonyms_agree_with_topic_defaults);
    tcase_add_test(t, test_keys__nearest);
    tcase_add_test(t, test_value__types_and_ranges);
    tcase_add_test(t, test_value__secrets_are_not_repeated);
    tcase_add_test(t, test_value__one_spelling);
    tcase_add_test(t, test_set__in_one_spelling);
    tcase_add_test(t, test_parse__syntax_of_java_properties);
    tcase_add_test(t, test_parse__however_it_was_saved);
    tcase_add_test(t, test_parse__letters_beyond_ascii);
    tcase_add_test(t, test_parse__what_was_not_meant_is_told);
    tcase_add_test(t, test_parse__all_that_is_refused);
    tcase_add_test(t, test_parse__bad_text_is_an_error);
    tcase_add_test(t, test_set__unknown_keys_warn_or_refuse);
    tcase_add_test(t, test_set__keys_of_no_listener_are_told);
    tcase_add_test(t, test_parse__the_rest_of_a_secret_is_not_told);
    tcase_add_test(t, test_set__unknown_keys_of_security_are_refused);
    tcase_add_test(t, test_get__of_one_listener);
    tcase_add_loop_test(t, test_validate__what_guards_a_broker, 0, N_GUARDS);
    tcase_add_loop_test(t, test_validate__what_one_listener_cannot_have, 0,
                        sizeof of_one / sizeof *of_one);
    tcase_add_test(t, test_get__tokens_by_their_mechanism);
    tcase_add_test(t, test_set__what_means_nothing_is_listed);
    tcase_add_test(t, test_get__coarser_keys);
    tcase_add_test(t, test_take__what_can_be_changed_while_it_runs);
    tcase_add_test(t, test_validate__rules_between_keys);
    tcase_add_test(t, test_path__of_a_shell);
    tcase_add_test(t, test_validate__directories);
    tcase_add_test(t, test_validate__largest_messages);
    tcase_add_test(t, test_validate__seeds_need_a_node_id);
    tcase_add_test(t, test_url_password__may_begin_like_a_port);
    tcase_add_test(t, test_env__mapping);
    tcase_add_test(t, test_listeners__defaults);
    tcase_add_test(t,
                   test_listeners__admin_port_is_where_it_is_told_or_nowhere);
    tcase_add_test(t, test_listeners__advertised_and_peer);
    tcase_add_test(t, test_listeners__small_letters_and_large_ones_are_one);
    tcase_add_test(t, test_listeners__clients_have_their_port_first);
    tcase_add_test(t, test_listeners__quorum_is_seeds);
    tcase_add_test(t, test_listeners__bootstrap_servers_are_seeds);
    tcase_add_test(t, test_listeners__refused);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
