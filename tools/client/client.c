#include "tools/client/client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "base/tls/tls_fips.h"
#include "client/denial.h"
#include "schema/metadata.h"
#include "tools/cli/aliases.h"
#include "tools/client/address.h"
#include "tools/client/advertised.h"
#include "tools/client/bearer.h"
#include "tools/client/command_config.h"
#include "tools/client/metadata.h"
#include "tools/client/properties.h"
#include "tools/client/request.h"

#define DEFAULT_WAIT_S 30
#define GRACE_MS 1000 /* the library tells by itself that time is over */
#define AWAY_MS 1000
#define AGAIN_MS 100
#define RECORD_MIN_MS 300000 /* the library's own time for a record */
#define SILENCE_MS 2000      /* people want to know then what is waited for */

/* -X bootstrap.servers=..., as Kafka's users may have it; NULL: not given. */
static const char *property_addresses(const struct cli *cli)
{
    return client_property(cli, "metadata.broker.list",
                           client_property(cli, "bootstrap.servers", NULL));
}

/* The library would take any number for a port, and what is left of it. */
static const char *checked(const struct cli *cli, const char *addresses)
{
    static char *cached[2]; /* by command_config_is_source */
    char **taken = &cached[command_config_is_source(cli)];
    struct address address;
    const char *list = addresses;
    if (*taken != NULL) {
        return *taken;
    }
    if (!address_next(&list, &address)) {
        cli_usage(cli, "--bootstrap-server: expected HOST:PORT.");
    }
    for (const char *at = addresses; address_next(&at, &address);) {
        if (address.port < 0) {
            cli_usage(cli,
                      "Invalid broker address %s: expected HOST:PORT, with a "
                      "port from 1 to 65535.",
                      address.text);
        }
    }
    *taken = address_list(addresses);
    return *taken;
}

const char *client_addresses(const struct cli *cli)
{
    const char *env = getenv("FLOTILLA_BOOTSTRAP_SERVER");
    const char *otherwise = property_addresses(cli);
    if (otherwise == NULL) {
        otherwise = env != NULL && env[0] != '\0' ? env : "localhost:9092";
    }
    return checked(cli, cli_value(cli, "bootstrap-server", otherwise));
}

int client_patience_ms(const struct cli *cli)
{
    static int ms; /* asked for with every record */
    if (ms == 0) {
        ms = (int)cli_number(cli, "wait", DEFAULT_WAIT_S, 1, 86400) * 1000;
    }
    return ms;
}

static int64_t deadline_ms; /* 0: --wait has not begun */

void client_restart_timeout(void)
{
    deadline_ms = 0;
}

int client_timeout_ms(const struct cli *cli)
{
    int64_t now = cli_active_ms();
    if (deadline_ms == 0) {
        deadline_ms = now + client_patience_ms(cli);
    }
    return deadline_ms > now ? (int)(deadline_ms - now) : 1;
}

void client_due(struct client_pace *pace)
{
    if (pace->pending++ == 0) {
        pace->moved_ms = cli_now_ms();
    }
}

void client_came(struct client_pace *pace)
{
    pace->pending--;
    pace->moved_ms = cli_now_ms();
}

bool client_stalled(const struct cli *cli, struct client_pace *pace)
{
    int64_t now = cli_now_ms();
    int64_t away = pace->looked_ms != 0 ? now - pace->looked_ms : 0;
    pace->looked_ms = now;
    if (away > AWAY_MS) {
        pace->moved_ms += away;
    }
    return pace->pending > 0 && now - pace->moved_ms > client_patience_ms(cli);
}

void client_set(const struct cli *cli, rd_kafka_conf_t *conf,
                const char *property, const char *value)
{
    char why[512];
    if (rd_kafka_conf_set(conf, property, value, why, sizeof why) !=
        RD_KAFKA_CONF_OK) {
        const char *advice = option_aliases_property_advice(property);
        if (advice != NULL) {
            cli_usage(cli, "Invalid client property %s. %s.", property, advice);
        }
        cli_usage(cli, "Invalid client property %s: %s", property, why);
    }
}

/* librdkafka's own lines are for its debugging (-X debug=…). */
static void on_log(const rd_kafka_t *rk, int level, const char *fac,
                   const char *text)
{
    (void)rk;
    if (level >= 7) {
        fprintf(stderr, "%s: %s\n", fac, text);
    }
}

/* The latest error of librdkafka, set by the thread that polls. */
static char newest_reason[256];

static void on_error(rd_kafka_t *rk, int err, const char *reason, void *opaque)
{
    (void)rk;
    (void)opaque;
    if (err != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
        snprintf(newest_reason, sizeof newest_reason, "%s", reason);
    }
}

rd_kafka_conf_t *client_conf(const struct cli *cli)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set_log_cb(conf, on_log);
    rd_kafka_conf_set_error_cb(conf, on_error);
    client_set(cli, conf, "bootstrap.servers", client_addresses(cli));
    client_set(cli, conf, "client.id", "flotilla");

    return conf;
}

/* Properties that the library has not, or not always. */
static bool is_ours(const char *key)
{
    return strcmp(key, "bootstrap.servers") == 0 ||
           strcmp(key, "metadata.broker.list") == 0 ||
           strcmp(key, "https.ca.location") == 0 ||
           client_is_registry_property(key) ||
           (strncmp(key, "sasl.oauthbearer.", 17) == 0 &&
            strcmp(key, "sasl.oauthbearer.config") != 0);
}

/* -X goes before what a command sets; -b before both. */
static void set_properties(const struct cli *cli, rd_kafka_conf_t *conf)
{
    const char *text;
    for (int i = 0; (text = cli_value_at(cli, "property", i)) != NULL; i++) {
        char key[256];
        const char *value =
            cli_key_value(cli, "property", text, key, sizeof key);
        if (!is_ours(key)) {
            client_set(cli, conf, key, value);
        }
    }
}

/* ---- who comes ----------------------------------------------------------- */
/* Tokens are taken as all commands take them: the library may be one that
 * cannot. */
static const struct cli *token_cli[2]; /* by command_config_is_source */

static void give_token(rd_kafka_t *rk, const struct cli *cli)
{
    char why[512] = "";
    const struct bearer *b = bearer_take(cli);
    char text[sizeof b->extensions],
        *rest = memcpy(text, b->extensions, sizeof text);
    const char *words[sizeof text]; /* keys and values in turn */
    size_t n = 0;
    for (; rest != NULL && rest[0] != '\0'; n++) {
        words[n] = strsep(&rest, n % 2 == 0 ? "=" : ",");
    }
    if (rd_kafka_oauthbearer_set_token(rk, b->token, b->expires_ms, b->user,
                                       words, n, why, sizeof why) != 0) {
        (void)rd_kafka_oauthbearer_set_token_failure(rk, why);
    }
}

/* `config` is set only for a link's source. */
static void renew_token(rd_kafka_t *rk, const char *config, void *opaque)
{
    (void)opaque;
    give_token(rk, token_cli[config != NULL]);
}

static bool takes_tokens(const struct cli *cli)
{
    return bearer_is_configured(cli) &&
           client_property(cli, "sasl.oauthbearer.config", NULL) == NULL;
}

static void prepare_login(const struct cli *cli, rd_kafka_conf_t *conf)
{
    if (takes_tokens(cli)) {
        bool source = command_config_is_source(cli);
        token_cli[source] = cli;
        (void)bearer_take(cli);
        if (source) {
            client_set(cli, conf, "sasl.oauthbearer.config", "source");
        }
        rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, renew_token);
    }
    if (strcasecmp(client_mechanism(cli), "GSSAPI") == 0 &&
        client_property(cli, "sasl.kerberos.keytab", NULL) == NULL &&
        client_property(cli, CLIENT_KINIT, NULL) == NULL) {
        /* who has a ticket needs no other */
        client_set(cli, conf, CLIENT_KINIT, "true");
    }
}

/* The library's own choice is Kerberos, which nobody means who does not say so;
 * its complaint is of a key table. */
static void check_mechanism(const struct cli *cli)
{
    if (client_uses_sasl(cli) &&
        client_property(cli, "sasl.mechanism", NULL) == NULL &&
        client_property(cli, "sasl.mechanisms", NULL) == NULL) {
        cli_usage(
            cli,
            "security.protocol=%s also requires -X sasl.mechanism (such as "
            "PLAIN or SCRAM-SHA-512), sasl.username and sasl.password.",
            client_property(cli, "security.protocol", ""));
    }
}

static void check_fips_password(const struct cli *cli)
{
    const char *password = client_property(cli, "sasl.password", NULL);
    /* librdkafka uses the password as an HMAC key, not through PBKDF2. */
    if (password != NULL && strncmp(client_mechanism(cli), "SCRAM-", 6) == 0 &&
        tls_fips_rejects_hmac_key(password)) {
        exit(cli_fail(
            cli, EXIT_FAILED,
            "Cannot authenticate with SCRAM: in FIPS mode, this command needs "
            "a password of at least 14 bytes. Set a longer one with `flotilla "
            "user create %s`, or use sasl.mechanism=PLAIN over TLS.",
            client_property(cli, "sasl.username", "NAME")));
    }
}

void client_check_properties(const struct cli *cli)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    set_properties(cli, conf);
    check_mechanism(cli);
    rd_kafka_conf_destroy(conf);
}

rd_kafka_t *client_new(const struct cli *cli, rd_kafka_type_t type,
                       rd_kafka_conf_t *conf)
{
    char why[512];
    set_properties(cli, conf);
    check_mechanism(cli);
    check_fips_password(cli);
    prepare_login(cli, conf);
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof why);
    if (rk == NULL) {
        rd_kafka_conf_destroy(conf);
        client_explain_keystore(cli);
        cli_fail(cli, EXIT_FAILED, "Cannot create the Kafka client: %s.", why);
    }
    if (rk != NULL && takes_tokens(cli)) {
        give_token(rk, cli); /* nobody may ask for events */
    }
    return rk;
}

static bool given_up;

void client_give_up(void)
{
    given_up = true;
}

bool client_is_given_up(void)
{
    return given_up;
}

void client_free(rd_kafka_t *rk)
{
    if (rk != NULL && !given_up) {
        rd_kafka_destroy(rk);
    }
}

static int status_of(rd_kafka_resp_err_t err)
{
    switch ((int)err) {
        case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
        case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
        case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
        case RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND:
            return EXIT_NOT_FOUND;
        case RD_KAFKA_RESP_ERR__TIMED_OUT:
        case RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE:
        case RD_KAFKA_RESP_ERR__MSG_TIMED_OUT:
        case RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT:
            return EXIT_TIMED_OUT;
        default:
            return EXIT_FAILED;
    }
}

bool client_leader_moved(rd_kafka_resp_err_t err)
{
    return client_is_timeout(err) || err == RD_KAFKA_RESP_ERR__TRANSPORT ||
           err == RD_KAFKA_RESP_ERR__NOENT ||
           err == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE ||
           err == RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION;
}

bool client_is_timeout(rd_kafka_resp_err_t err)
{
    return status_of(err) == EXIT_TIMED_OUT;
}

static int no_quorum_ms; /* how long one was waited for; 0: not in vain */

void client_note_no_quorum(const struct cli *cli, int waited_ms, int left_ms)
{
    no_quorum_ms = waited_ms < 0 ? client_patience_ms(cli) : waited_ms;
    deadline_ms = cli_active_ms() + left_ms;
}

bool client_lacks_quorum(void)
{
    return no_quorum_ms > 0;
}

int client_no_answer(const struct cli *cli, const char *what)
{
    given_up = true;
    if (no_quorum_ms > 0) {
        return cli_fail(cli, EXIT_TIMED_OUT,
                        "%s within %d s, although a broker responds at %s. The "
                        "cluster has no quorum: more than half of the metadata "
                        "voters must be up and connected. Check `flotilla "
                        "cluster health`, or increase the timeout with --wait.",
                        what, no_quorum_ms / 1000, client_addresses(cli));
    }
    const char *advertised = advertised_diagnose(cli);
    if (advertised != NULL) {
        return cli_fail(cli, EXIT_TIMED_OUT, "%s within %d s. %s", what,
                        client_patience_ms(cli) / 1000, advertised);
    }
    return cli_fail(
        cli, EXIT_TIMED_OUT,
        "%s within %d s, although a broker responds at %s. Check with "
        "`flotilla cluster health` that a majority of the brokers are up, that "
        "their disks have free space, and that min.insync.replicas is met, or "
        "increase the timeout with --wait.",
        what, client_patience_ms(cli) / 1000, client_addresses(cli));
}

/* The API that a command which reads or writes records needs, or -1. */
static int16_t records_api(const struct cli *cli)
{
    const char *name = cli_command_name(cli);
    bool writes =
        strstr(name, "produce") != NULL || strstr(name, "latency") != NULL;
    return writes                            ? API_PRODUCE
           : strstr(name, "consume") != NULL ? API_FETCH
                                             : -1;
}

int client_fail(const struct cli *cli, rd_kafka_resp_err_t err,
                const char *what, const char *detail)
{
    if (status_of(err) == EXIT_TIMED_OUT) {
        return client_no_answer(cli, what);
    }
    bool has_advice = detail != NULL && strstr(detail, "acl allow") != NULL;
    if (error_is_denial((int16_t)err) && !has_advice) {
        detail =
            admin_denial(records_api(cli), (int16_t)err, wire_str_of(detail)).p;
    } else if (detail == NULL || detail[0] == '\0') {
        detail = rd_kafka_err2str(err);
    }
    int n = (int)strlen(detail);
    n -= n > 0 && detail[n - 1] == '.'; /* the sentence goes on */
    return cli_fail(cli, status_of(err),
                    "%s: %.*s (%s, %d; bootstrap server %s).", what, n, detail,
                    rd_kafka_err2name(err), (int)err, client_addresses(cli));
}

int client_fail_for(const struct cli *cli, rd_kafka_resp_err_t err,
                    const char *what, const char *name, const char *detail)
{
    char text[400];
    snprintf(text, sizeof text, "%s %.250s", what, name);
    return client_fail(cli, err, text, detail);
}

rd_kafka_resp_err_t client_cause(rd_kafka_t *rk, rd_kafka_resp_err_t err)
{
    char text[512];
    /* a fatal error purges the records that wait */
    bool follows = err == RD_KAFKA_RESP_ERR__FATAL ||
                   err == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
                   err == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;
    rd_kafka_resp_err_t cause =
        follows ? rd_kafka_fatal_error(rk, text, sizeof text) : err;
    return cause != RD_KAFKA_RESP_ERR_NO_ERROR ? cause : err;
}

bool client_reach(const struct cli *cli, rd_kafka_t *rk, int *status)
{
    const struct rd_kafka_metadata *m = NULL;
    if (!client_meet(cli, status)) {
        return false;
    }
    /* Unless it is asked again, the library tries one address a second. */
    rd_kafka_resp_err_t err = RD_KAFKA_RESP_ERR__TRANSPORT;
    while (err == RD_KAFKA_RESP_ERR__TRANSPORT && client_timeout_ms(cli) > 1) {
        err = rd_kafka_metadata(rk, 0, NULL, &m, AGAIN_MS);
    }
    if (err == RD_KAFKA_RESP_ERR__TIMED_OUT) {
        err = rd_kafka_metadata(rk, 0, NULL, &m, client_timeout_ms(cli));
    }
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_metadata_destroy(m);
        return true;
    }
    rd_kafka_poll(rk, 0); /* calls on_error */
    given_up = true;
    *status = client_fail(cli, err, "The metadata request got no response",
                          newest_reason);
    return false;
}

/* A topic that the cluster makes when it is asked for takes a moment. */
#define TOPIC_MS 2000

static bool lacks_leaders(const struct rd_kafka_metadata_topic *topic)
{
    for (int i = 0; i < topic->partition_cnt; i++) {
        if (topic->partitions[i].leader < 0) {
            return true;
        }
    }
    return false;
}

static bool reach_topic(const struct cli *cli, rd_kafka_t *rk,
                        rd_kafka_topic_t *topic, bool *made, int *status)
{
    int64_t end = cli_now_ms() + TOPIC_MS;
    rd_kafka_resp_err_t err = RD_KAFKA_RESP_ERR_NO_ERROR;
    do {
        const struct rd_kafka_metadata *m = NULL;
        if (err != RD_KAFKA_RESP_ERR_NO_ERROR) {
            rd_kafka_poll(rk, AGAIN_MS);
        }
        err = rd_kafka_metadata(rk, 0, topic, &m, client_timeout_ms(cli));
        if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
            err = m->topic_cnt == 1 ? m->topics[0].err : err;
            if (*made && m->topic_cnt == 1 && lacks_leaders(&m->topics[0])) {
                err = RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
            }
            rd_kafka_metadata_destroy(m);
        }
        /* by itself the library asks for leaders again only in a second */
    } while ((err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
              (*made && err == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE)) &&
             cli_now_ms() < end);
    if (err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) {
        *status = client_no_topic(cli, rd_kafka_topic_name(topic));
    } else if (err == RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION) {
        char what[300];
        snprintf(what, sizeof what, "Invalid topic name %.250s",
                 rd_kafka_topic_name(topic));
        *status = client_fail(cli, err, what, NULL);
    }
    *made = *made && (err == RD_KAFKA_RESP_ERR_NO_ERROR ||
                      err == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE);
    return *status == EXIT_DONE; /* the records tell of other errors */
}

rd_kafka_topic_t *client_reach_topic(const struct cli *cli, rd_kafka_t *rk,
                                     const char *name, int *status)
{
    if (!client_reach(cli, rk, status)) {
        return NULL;
    }
    /* before the library hears of it, which has it made */
    bool made = client_topic_is_absent(cli, name);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, name, NULL);
    if (topic == NULL) {
        *status = client_fail_for(cli, rd_kafka_last_error(),
                                  "Invalid topic name", name, NULL);
        return NULL;
    }
    if (!reach_topic(cli, rk, topic, &made, status)) {
        rd_kafka_topic_destroy(topic);
        return NULL;
    }
    if (made) {
        cli_fail(cli, EXIT_DONE,
                 "Topic %s did not exist and was created automatically "
                 "(auto.create.topics.enable).",
                 name);
    }
    return topic;
}

/* What Metadata says of it, without making it; none where nobody answers. */
static int16_t topic_error(const struct cli *cli, const char *name,
                           int timeout_ms)
{
    const struct client_request to = {.cli = cli, .timeout_ms = timeout_ms};
    struct metadata_response out;
    const struct metadata_response_topic *t =
        client_topic(to, name, NULL, &out);
    return t != NULL ? t->error_code : (int16_t)KAFKA_NONE;
}

bool client_topic_is_absent(const struct cli *cli, const char *name)
{
    return topic_error(cli, name, TOPIC_MS) == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Lists leave out what a user may not see; who names it is refused, whether it
 * is there or not. */
static bool is_hidden(const struct cli *cli, const char *name, int timeout_ms)
{
    return topic_error(cli, name, timeout_ms) ==
           KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

bool client_sees_some_topics(const struct cli *cli, int timeout_ms)
{
    return is_hidden(cli, "__consumer_offsets", timeout_ms);
}

void client_tell_hidden(const struct cli *cli, int timeout_ms)
{
    if (client_sees_some_topics(cli, timeout_ms)) {
        fprintf(
            stderr,
            "Only topics that this user may describe were checked. To include "
            "all topics: flotilla acl allow USER describe 'topic:*'\n");
    }
}

int client_no_topic(const struct cli *cli, const char *name)
{
    if (is_hidden(cli, name, SILENCE_MS)) {
        char what[300];
        snprintf(what, sizeof what, "Not authorized to describe topic %.250s",
                 name);
        return client_fail(cli, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                           what, NULL);
    }
    return cli_fail(
        cli, EXIT_NOT_FOUND,
        "Topic %s does not exist at %s (UNKNOWN_TOPIC_OR_PARTITION). Run "
        "`flotilla topic list` to see the topics.",
        name, client_addresses(cli));
}

int client_no_group(const struct cli *cli, const char *name)
{
    return cli_fail(cli, EXIT_NOT_FOUND,
                    "Group %s does not exist at %s (GROUP_ID_NOT_FOUND). Run "
                    "`flotilla group list` to see the groups.",
                    name, client_addresses(cli));
}

/* As in Java, properties that rule idempotence out turn it off. */
static bool allows_idempotence(const struct cli *cli)
{
    const char *acks = client_property(
        cli, "acks", client_property(cli, "request.required.acks", "all"));
    const char *retries = client_property(
        cli, "retries", client_property(cli, "message.send.max.retries", ""));
    return strcmp(acks, "0") != 0 && strcmp(acks, "1") != 0 &&
           strcmp(retries, "0") != 0;
}

void client_set_acks(const struct cli *cli, rd_kafka_conf_t *conf)
{
    const char *acks = cli_value(cli, "acks", "all");
    bool all = strcmp(acks, "all") == 0 || strcmp(acks, "-1") == 0;
    if (!all && strcmp(acks, "0") != 0 && strcmp(acks, "1") != 0) {
        cli_usage(cli, "--acks %s: expected 0, 1 or all.", acks);
    }
    if (client_property(cli, "transactional.id", "")[0] != '\0') {
        exit(cli_fail(cli, EXIT_FAILED,
                      "-X transactional.id: this command does not support "
                      "transactions. Remove the property, or use `kcat -P`."));
    }
    client_set(cli, conf, "acks", acks);
    client_set(cli, conf, "enable.idempotence",
               all && allows_idempotence(cli) ? "true" : "false");
    char text[16]; /* --wait ends it, not the library before */
    int ms = client_patience_ms(cli) + GRACE_MS;
    snprintf(text, sizeof text, "%d", ms < RECORD_MIN_MS ? RECORD_MIN_MS : ms);
    client_set(cli, conf, "message.timeout.ms", text);
}
