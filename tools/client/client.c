#include "tools/client/client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tools/client/address.h"
#include "tools/client/bearer.h"
#include "base/assert.h"
#include "base/arena.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/apis.h"
#include "schema/metadata.h"
#include "tools/client/wire_call.h"
#include "tools/client/channel.h"
#include "tools/client/gateway/gateway.h"

#define DEFAULT_WAIT_S 30
#define GRACE_MS 1000 /* the library tells by itself that time is over */
#define AWAY_MS 1000
#define CONNECT_MAX_MS 30000
#define AGAIN_MS 100
#define RECORD_MIN_MS 300000 /* the library's own time for a record */
/* Of clients; what brokers have by this name means nothing here. */
#define KINIT        \
    "sasl.kerberos." \
    "kinit.cmd"
#define SILENCE_MS 2000 /* people want to know then what is waited for */

/* -X bootstrap.servers=..., as Kafka's users may have it; NULL: not given. */
static const char *property_addresses(const struct cli *cli)
{
    static const char key[] = "bootstrap.servers=";
    const char *text;
    const char *found = NULL;
    for (int i = 0; (text = cli_value_at(cli, "property", i)) != NULL; i++) {
        if (strncmp(text, key, sizeof key - 1) == 0) {
            found = text + sizeof key - 1;
        }
    }
    return found;
}

/* The library would take any number for a port, and what is left of it. */
static const char *checked(const struct cli *cli, const char *addresses)
{
    static char *taken; /* asked for again and again */
    struct address address;
    const char *list = addresses;
    if (taken != NULL) {
        return taken;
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
    taken = address_list(addresses);
    return taken;
}

static char *extended_addresses; /* kept until the process ends */

void client_add_address(const struct cli *cli, const char *address)
{
    const char *given = client_addresses(cli);
    size_t size = strlen(given) + strlen(address) + 2;
    ASSERT(extended_addresses == NULL);
    extended_addresses = mem_alloc(size);
    snprintf(extended_addresses, size, "%s,%s", address, given);
}

const char *client_addresses(const struct cli *cli)
{
    if (extended_addresses != NULL) {
        return extended_addresses;
    }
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
    int64_t now = cli_now_ms();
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

/* The newest reason why a broker cannot be reached. Written by the thread that
 * polls, read by the same one. */
static char newest_reason[256];
static bool somebody_there; /* but no broker, or not for us */
static bool turned_away;    /* by a broker; to ask again changes nothing */

/* What the client library says of a connection, and what it comes from. */
static const struct {
    const char *part, *reason; /* NULL: as it says */
    bool somebody;
} reasons[] = {
    {"Disconnected while requesting ApiVersion",
     "the server closed the connection; check that the port is a client "
     "listener, whether it requires TLS, and the broker's connection limits",
     true},
    {"in state APIVERSION",
     "the server accepted the connection but sent no response; check that the "
     "port is a Kafka listener, and whether it requires TLS",
     true},
    {"in state CONNECT", "the connection attempt timed out", false},
    {"handshake", NULL, true},
    {"authentication", NULL, true},
};

/* "sasl_..://host:port/bootstrap: Connect to ... failed: Connection refused
 * (after 0ms in state CONNECT)": what the connection says is kept. */
static void on_error(rd_kafka_t *rk, int err, const char *reason, void *opaque)
{
    (void)rk;
    (void)opaque;
    if (err == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
        return;
    }
    turned_away = err == RD_KAFKA_RESP_ERR__AUTHENTICATION ||
                  strstr(reason, "certificate") != NULL;
    const char *begin = strstr(reason, ": ");
    begin = begin != NULL ? begin + 2 : reason;
    const char *end = strstr(begin, " (after ");
    int n = (int)(end != NULL ? (size_t)(end - begin) : strlen(begin));
    snprintf(newest_reason, sizeof newest_reason, "%.*s", n, begin);
    somebody_there = false;
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
        if (strstr(newest_reason, reasons[i].part) != NULL) {
            somebody_there = reasons[i].somebody;
            if (reasons[i].reason != NULL) {
                snprintf(newest_reason, sizeof newest_reason, "%s",
                         reasons[i].reason);
            }
            break;
        }
    }
}

/* In time to say why before --wait is over. */
static void set_connect_time(const struct cli *cli, rd_kafka_conf_t *conf)
{
    char text[16];
    int ms = client_patience_ms(cli) - GRACE_MS;
    snprintf(text, sizeof text, "%d",
             ms < 1000             ? 1000
             : ms > CONNECT_MAX_MS ? CONNECT_MAX_MS
                                   : ms);
    client_set(cli, conf, "socket.connection.setup.timeout.ms", text);
}

rd_kafka_conf_t *client_conf(const struct cli *cli)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_conf_set_log_cb(conf, on_log);
    rd_kafka_conf_set_error_cb(conf, on_error);
    client_set(cli, conf, "bootstrap.servers", client_addresses(cli));
    client_set(cli, conf, "client.id", "flotilla");
    set_connect_time(cli, conf);
    return conf;
}

/* Properties that the library has not, or not always. */
static bool is_ours(const char *key)
{
    return strcmp(key, "bootstrap.servers") == 0 ||
           strcmp(key, "https.ca.location") == 0 ||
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
static const struct cli *token_cli;

static void give_token(rd_kafka_t *rk, const char *config, void *opaque)
{
    char why[512] = "";
    const struct bearer *b = bearer_take(token_cli, why, sizeof why);
    (void)config;
    (void)opaque;
    if (b == NULL ||
        rd_kafka_oauthbearer_set_token(rk, b->token, b->expires_ms, b->user,
                                       NULL, 0, why, sizeof why) != 0) {
        (void)rd_kafka_oauthbearer_set_token_failure(rk, why);
    }
}

static bool takes_tokens(const struct cli *cli)
{
    return bearer_is_asked_for(cli) &&
           channel_property(cli, "sasl.oauthbearer.config", NULL) == NULL;
}

static void prepare_login(const struct cli *cli, rd_kafka_conf_t *conf)
{
    char why[512];
    const char *mechanism = channel_property(
        cli, "sasl.mechanism", channel_property(cli, "sasl.mechanisms", ""));
    if (takes_tokens(cli)) {
        token_cli = cli;
        if (bearer_take(cli, why, sizeof why) == NULL) {
            exit(cli_fail(cli, EXIT_FAILED, "Cannot get an OAuth token: %s.",
                          why));
        }
        rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, give_token);
    }
    if (strcasecmp(mechanism, "GSSAPI") == 0 &&
        channel_property(cli, "sasl.kerberos.keytab", NULL) == NULL &&
        channel_property(cli, KINIT, NULL) == NULL) {
        /* who has a ticket needs no other */
        client_set(cli, conf, KINIT, "true");
    }
}

/* The library's own choice is Kerberos, which nobody means who does not say so;
 * its complaint is of a key table. */
static void check_mechanism(const struct cli *cli)
{
    if (channel_logs_in(cli) &&
        channel_property(cli, "sasl.mechanism", NULL) == NULL &&
        channel_property(cli, "sasl.mechanisms", NULL) == NULL) {
        cli_usage(
            cli,
            "security.protocol=%s also requires -X sasl.mechanism (such as "
            "PLAIN or SCRAM-SHA-512), sasl.username and sasl.password.",
            channel_property(cli, "security.protocol", ""));
    }
}

rd_kafka_t *client_new(const struct cli *cli, rd_kafka_type_t type,
                       rd_kafka_conf_t *conf)
{
    char why[512];
    set_properties(cli, conf);
    check_mechanism(cli);
    prepare_login(cli, conf);
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof why);
    if (rk == NULL) {
        rd_kafka_conf_destroy(conf);
        cli_fail(cli, EXIT_FAILED, "Cannot create the Kafka client: %s.", why);
    }
    if (takes_tokens(cli)) {
        give_token(rk, NULL, NULL); /* nobody may ask for events */
    }
    return rk;
}

rd_kafka_t *client_admin(const struct cli *cli)
{
    rd_kafka_conf_t *conf = client_conf(cli);
    /* else a partition would seem to end where an open transaction begins */
    client_set(cli, conf, "isolation.level", "read_uncommitted");
    /* a consumer: a producer's requests for metadata create topics */
    return client_new(cli, RD_KAFKA_CONSUMER, conf);
}

/* Of this process: a broker has answered, so it is there, and the way to it;
 * something was not answered in time. */
static bool answered, given_up;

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

bool client_is_timeout(rd_kafka_resp_err_t err)
{
    return status_of(err) == EXIT_TIMED_OUT;
}

static int no_quorum_ms; /* how long one was waited for; 0: not in vain */

void client_note_no_quorum(const struct cli *cli, int waited_ms, int left_ms)
{
    no_quorum_ms = waited_ms < 0 ? client_patience_ms(cli) : waited_ms;
    deadline_ms = cli_now_ms() + left_ms;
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
    return cli_fail(
        cli, EXIT_TIMED_OUT,
        "%s within %d s, although a broker responds at %s. Check with "
        "`flotilla cluster health` that a majority of the brokers are up, that "
        "their disks have free space, and that min.insync.replicas is met, or "
        "increase the timeout with --wait.",
        what, client_patience_ms(cli) / 1000, client_addresses(cli));
}

int client_fail(const struct cli *cli, rd_kafka_resp_err_t err,
                const char *what, const char *detail)
{
    if (answered && status_of(err) == EXIT_TIMED_OUT) {
        return client_no_answer(cli, what);
    }
    if (detail == NULL || detail[0] == '\0') {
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

static int unreachable(const struct cli *cli, int status, const char *why)
{
    given_up = true;
    if (turned_away) {
        return cli_fail(
            cli, EXIT_FAILED,
            "Authentication or the TLS handshake failed at %s: %s. Check the "
            "client's security.protocol, sasl.mechanism, sasl.username, "
            "sasl.password and ssl.ca.location (-X or --command-config).",
            client_addresses(cli), why);
    }
    return cli_fail(cli, status,
                    "No broker responds at %s (%s). %sTo use another address, "
                    "set -b or FLOTILLA_BOOTSTRAP_SERVER.",
                    client_addresses(cli), why,
                    somebody_there ? "" : "Check that the broker is running. ");
}

/* Why nobody answers: what the connection says. It is silent only while a name
 * is looked up, or when little time has passed. */
static const char *reason_of(const struct cli *cli, rd_kafka_t *rk)
{
    bool early =
        client_timeout_ms(cli) > 1 || client_patience_ms(cli) < SILENCE_MS;
    rd_kafka_poll(rk, 0); /* calls on_error */
    return newest_reason[0] != '\0' ? newest_reason
           : early                  ? "no response"
                                    : "the DNS lookup timed out";
}

/* The library looks only once a second whether a broker takes connections now,
 * unless it is asked again: a cluster that just starts is there much sooner. */
static rd_kafka_resp_err_t ask_first(rd_kafka_t *rk, int all_topics, int ms,
                                     const struct rd_kafka_metadata **metadata)
{
    int64_t end = cli_now_ms() + ms;
    rd_kafka_resp_err_t err;
    do {
        int left = (int)(end - cli_now_ms());
        err = rd_kafka_metadata(rk, all_topics, NULL, metadata,
                                left < AGAIN_MS ? left : AGAIN_MS);
    } while (err == RD_KAFKA_RESP_ERR__TRANSPORT && cli_now_ms() < end);
    int left = (int)(end - cli_now_ms());
    return err == RD_KAFKA_RESP_ERR__TIMED_OUT && left > 0
               ? rd_kafka_metadata(rk, all_topics, NULL, metadata, left)
               : err; /* it was asked, and may need longer */
}

/* The library's question may stand behind one that waits for a majority, as a
 * producer's first does: a connection of our own tells whether a broker is
 * there. */
static bool answers_us(const struct cli *cli)
{
    char why[256];
    void *frame = NULL;
    struct arena arena;
    struct metadata_request in;
    struct metadata_response out;
    const struct wire_call call = {.cli = cli,
                                   .addresses = client_addresses(cli),
                                   .timeout_ms = 300,
                                   .api = API_METADATA,
                                   .version = 4};
    metadata_request_init(&in);
    in.n_topics = 0;
    arena_init(&arena, 1 << 20);
    bool there = wire_call(&call, &in, &arena, &out, &frame, why, sizeof why);
    mem_free(frame);
    arena_free(&arena);
    return there;
}

static void tell_waiting(const struct cli *cli, const char *why, int left_ms)
{
    int seconds = (left_ms + 999) / 1000;
    if (newest_reason[0] == '\0' && answers_us(cli)) {
        cli_fail(cli, EXIT_DONE,
                 "A broker responds at %s, but the request is still pending; "
                 "the cluster may have no quorum. Waiting %d s more (--wait).",
                 client_addresses(cli), seconds);
        return;
    }
    cli_fail(
        cli, EXIT_DONE,
        "No broker responds at %s yet (%s). Retrying for %d s more (--wait).",
        client_addresses(cli), why, seconds);
}

static const struct rd_kafka_metadata *ask(const struct cli *cli,
                                           rd_kafka_t *rk, int all_topics,
                                           int *status)
{
    const struct rd_kafka_metadata *metadata = NULL;
    int left = client_timeout_ms(cli);
    int first = left < SILENCE_MS ? left : SILENCE_MS;
    rd_kafka_resp_err_t err = ask_first(rk, all_topics, first, &metadata);
    left -= first;
    const char *why =
        err == RD_KAFKA_RESP_ERR_NO_ERROR ? "" : reason_of(cli, rk);
    if (left > 0 && !turned_away &&
        (err == RD_KAFKA_RESP_ERR__TRANSPORT ||
         err == RD_KAFKA_RESP_ERR__TIMED_OUT)) {
        tell_waiting(cli, why, left);
        err = rd_kafka_metadata(rk, all_topics, NULL, &metadata,
                                client_timeout_ms(cli));
    }
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR && all_topics) {
        err = gateway_real_metadata(cli, &metadata);
    }
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        answered = true;
        *status = EXIT_DONE;
        return metadata;
    }
    rd_kafka_poll(rk, 0); /* calls on_error */
    answered = answered || (newest_reason[0] == '\0' && answers_us(cli));
    *status =
        answered ? client_no_answer(cli, "The metadata request got no response")
                 : unreachable(cli, status_of(err), reason_of(cli, rk));
    return NULL;
}

const struct rd_kafka_metadata *client_metadata(const struct cli *cli,
                                                rd_kafka_t *rk, int *status)
{
    return ask(cli, rk, 1, status);
}

bool client_reach(const struct cli *cli, rd_kafka_t *rk, int *status)
{
    const struct rd_kafka_metadata *metadata = ask(cli, rk, 0, status);
    if (metadata != NULL) {
        rd_kafka_metadata_destroy(metadata);
    }
    return metadata != NULL;
}

bool client_meet(const struct cli *cli, int *status)
{
    if (answered) {
        return true;
    }
    *status = EXIT_FAILED;
    rd_kafka_t *rk = client_admin(cli);
    bool there = rk != NULL && client_reach(cli, rk, status);
    client_free(rk);
    return there;
}

/* A topic that the cluster makes when it is asked for takes a moment. */
#define TOPIC_MS 2000

static int16_t topic_error(const struct cli *cli, const char *name,
                           int timeout_ms);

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
    bool made =
        topic_error(cli, name, TOPIC_MS) == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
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

int client_delete(struct cli *cli, const char *kind, client_deleting dry,
                  client_deleting really)
{
    int status = EXIT_FAILED;
    rd_kafka_t *rk = client_admin(cli);
    if (rk != NULL && client_reach(cli, rk, &status)) {
        json_t *rows = json_array();
        status = (cli_has(cli, "dry-run") ? dry : really)(cli, rk, rows);
        output_deletions(cli, rows, kind);
        json_decref(rows);
    }
    client_free(rk);
    return status;
}

const struct rd_kafka_metadata_topic *client_find_topic(
    const struct rd_kafka_metadata *metadata, const char *name)
{
    for (int i = 0; i < metadata->topic_cnt; i++) {
        if (strcmp(metadata->topics[i].topic, name) == 0) {
            return &metadata->topics[i];
        }
    }
    return NULL;
}

/* What Metadata says of it, without making it; none where nobody answers. */
static int16_t topic_error(const struct cli *cli, const char *name,
                           int timeout_ms)
{
    char why[256];
    void *frame = NULL;
    struct arena arena;
    struct metadata_request in;
    struct metadata_response out;
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    const struct wire_call call = {.cli = cli,
                                   .addresses = client_addresses(cli),
                                   .timeout_ms = timeout_ms,
                                   .api = API_METADATA,
                                   .version = 4};
    if (strlen(name) > INT16_MAX) {
        return KAFKA_NONE; /* no request holds it */
    }
    metadata_request_init(&in);
    in.topics = &topic;
    in.n_topics = 1;
    in.allow_auto_topic_creation = false;
    arena_init(&arena, 1 << 20);
    int16_t error = KAFKA_NONE;
    if (wire_call(&call, &in, &arena, &out, &frame, why, sizeof why) &&
        out.n_topics == 1) {
        error = out.topics[0].error_code;
    }
    mem_free(frame);
    arena_free(&arena);
    return error;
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
                           what,
                           "check the user's permissions with `flotilla acl "
                           "test`, and grant them with `flotilla acl allow`");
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
    const char *acks = channel_property(
        cli, "acks", channel_property(cli, "request.required.acks", "all"));
    const char *retries = channel_property(
        cli, "retries", channel_property(cli, "message.send.max.retries", ""));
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
    if (channel_property(cli, "transactional.id", "")[0] != '\0') {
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
