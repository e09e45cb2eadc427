#include "tools/server/config_load.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/config_validate.h"
#include "config/limits.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "config/lone_broker.h"
#include "config/path.h"
#include "auth/settings/peer_listeners.h"
#include "config/properties.h"
#include "auth/settings/security.h"
#include "config/replication_factor.h"
#include "tools/server/java_options.h"
#include "tools/server/key_files.h"
#include "tools/server/loopback_names.h"
#include "tools/server/open_listeners.h"
#include "tools/cli/config_providers.h"

extern char **environ;

/* ---- paths and small files ----------------------------------------------- */

char *path_absolute(const char *path)
{
    char cwd[LIMIT_PATH];
    if (path[0] == '/' || getcwd(cwd, sizeof cwd) == NULL) {
        return mem_strdup(path);
    }
    while (strncmp(path, "./", 2) == 0) {
        path += 2;
    }
    size_t n = strlen(cwd) + 1 + strlen(path) + 1;
    char *out = mem_alloc(n);
    snprintf(out, n, "%s/%s", cwd, path);
    return out;
}

char *path_parent(const char *path)
{
    char *out = mem_strdup(path);
    size_t n = strlen(out);
    while (n > 1 && out[n - 1] == '/') {
        out[--n] = '\0';
    }
    char *slash = strrchr(out, '/');
    if (slash == NULL) {
        snprintf(out, n + 1, ".");
    } else {
        slash[slash == out] = '\0';
    }
    return out;
}

bool path_make_directory(const char *path)
{
    char *copy = mem_strdup(path);
    bool ok = true;
    for (char *p = copy + 1; ok && *p != '\0'; p++) {
        if (*p == '/') {
            *p = '\0';
            ok = mkdir(copy, 0777) == 0 || errno == EEXIST;
            *p = '/';
        }
    }
    ok = ok && (mkdir(copy, 0777) == 0 || errno == EEXIST);
    mem_free(copy);
    return ok;
}

bool path_is_directory(const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        return false;
    }
    errno = S_ISDIR(st.st_mode) ? 0 : ENOTDIR;
    return errno == 0;
}

bool file_has(const char *path, const char *text)
{
    int saved = errno;
    FILE *f = fopen(path, "r");
    bool same = f != NULL;
    for (; same && *text != '\0'; text++) {
        same = fgetc(f) == (unsigned char)*text;
    }
    if (f != NULL) {
        same = same && fgetc(f) == EOF;
        fclose(f);
    }
    errno = saved;
    return same;
}

bool file_write_atomic(const char *path, const char *text)
{
    char temporary[LIMIT_PATH];
    snprintf(temporary, sizeof temporary, "%s.%ld.new", path, (long)getpid());
    FILE *f = fopen(temporary, "w");
    if (f == NULL) {
        return false;
    }
    bool ok = fputs(text, f) >= 0;
    ok = fclose(f) == 0 && ok;
    if (!ok || rename(temporary, path) != 0) {
        int saved = errno;
        unlink(temporary);
        errno = saved;
        return false;
    }
    return true;
}

long pid_file_read(const char *path)
{
    char text[32] = "";
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return 0;
    }
    if (fgets(text, sizeof text, f) == NULL) {
        text[0] = '\0';
    }
    fclose(f);
    long pid = strtol(text, NULL, 10);
    return pid > 1 ? pid : 0;
}

/* ---- configuration ------------------------------------------------------- */

struct load {
    const struct cli *cli;
    struct broker_config *config;
    struct config_problem_fn on_problem;
    struct providers *providers;
    struct config_loaded *out; /* NULL: problems are told, all of them */
    const char *secret_file;   /* the configuration, if secrets are in it */
    bool all, again;
    bool has_open_files; /* readable by others; not counting the JAAS file's */
    int n_problems;
    char why[1024];
};

/* Kept until who loads says it: the log's form and level may be in the file. */
static void keep(const struct load *load, enum log_level level,
                 const char *sentence)
{
    buffer_append(&load->out->told, level == LOG_WARN ? "w" : "i", 1);
    buffer_append(&load->out->told, sentence, strlen(sentence) + 1);
}

static void warn(void *arg, const char *sentence)
{
    const struct load *load = arg;
    if (load->all) { /* for people, not for a log */
        fprintf(stderr, "warning: %s\n", sentence);
    } else {
        keep(load, LOG_WARN, sentence);
    }
}

static void refused(void *arg, const char *sentence)
{
    struct load *load = arg;
    load->n_problems++;
    if (load->all) {
        cli_fail(load->cli, EXIT_FAILED, "%s", sentence);
    } else {
        snprintf(load->out->refusal, sizeof load->out->refusal, "%s", sentence);
    }
}

/* Tells `why`; whether to go on. */
static bool refuse(struct load *load)
{
    refused(load, load->why);
    return load->all;
}

/* ---- values that lie elsewhere ------------------------------------------- */
/* Who gives them is known before the first of them is asked for. */
static bool take_provider(void *arg, const char *key, const char *value)
{
    return providers_take(arg, key, value);
}

static bool learn_line(void *arg, const struct properties_line *line)
{
    if (line->problem == NULL) {
        (void)providers_take(arg, line->key, line->value);
    }
    return true;
}

static void learn_environment(struct load *load, const char *prefix)
{
    size_t n = strlen(prefix);
    char name[CONFIG_NAME_MAX], key[CONFIG_NAME_MAX];
    for (char **e = environ; *e != NULL; e++) {
        const char *equals = strchr(*e, '=');
        if (strncmp(*e, prefix, n) != 0 || equals == NULL ||
            (size_t)(equals - *e) >= sizeof name) {
            continue;
        }
        snprintf(name, sizeof name, "%.*s", (int)(equals - *e), *e);
        if (config_key_from_env(name + n, key, sizeof key)) {
            (void)providers_take(load->providers, key, equals + 1);
        }
    }
}

static char *fill(void *arg, const char *value, char *why, size_t why_size)
{
    return providers_fill(arg, value, why, why_size);
}

static void begin_elsewhere(struct load *load)
{
    char key[CONFIG_NAME_MAX];
    const char *text;
    load->providers = providers_new();
    for (int i = 0; (text = cli_value_at(load->cli, "define", i)) != NULL;
         i++) {
        const char *value =
            cli_key_value(load->cli, "define", text, key, sizeof key);
        (void)providers_take(load->providers, key, value);
    }
    learn_environment(load, "FLOTILLA_");
    learn_environment(load, "KAFKA_");
    broker_config_elsewhere(
        load->config,
        &(struct config_elsewhere){take_provider, fill, load->providers});
}

static void end_elsewhere(struct load *load)
{
    if (load->out != NULL) {
        const char *path = cli_value(load->cli, "config", NULL);
        load->out->read_a_stream = providers_read_a_stream(load->providers) ||
                                   (path != NULL && path_is_stream(path));
    }
    broker_config_elsewhere(load->config, &(struct config_elsewhere){0});
    providers_free(load->providers);
    load->providers = NULL;
}

/* ---- reading ------------------------------------------------------------- */
static bool read_file(struct load *load, const char *path)
{
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        snprintf(load->why, sizeof load->why,
                 "Cannot read the configuration file %s: %s.", path,
                 strerror(errno));
        return refuse(load);
    }
    char *text = mem_alloc(LIMIT_CONFIG_FILE + 1);
    size_t n = fread(text, 1, LIMIT_CONFIG_FILE + 1, f);
    bool ok = ferror(f) == 0;
    if (!ok) {
        snprintf(load->why, sizeof load->why,
                 "Cannot read the configuration file %s: %s.", path,
                 strerror(errno));
    }
    fclose(f);
    int told = load->n_problems;
    if (ok && n <= LIMIT_CONFIG_FILE) {
        properties_read(text, n, path, learn_line, load->providers);
        load->secret_file = key_files_in_text(text, n) ? path : NULL;
    }
    ok = ok &&
         broker_config_parse(load->config, text, n, path, &load->on_problem,
                             load->why, sizeof load->why) == ERR_OK;
    mem_free(text);
    return ok || load->n_problems > told || refuse(load);
}

/* Containers are full of variables, so an unknown one only warns. */
static bool read_environment(struct load *load, const char *prefix)
{
    size_t n = strlen(prefix);
    for (char **e = environ; *e != NULL; e++) {
        const char *equals = strchr(*e, '=');
        char name[CONFIG_NAME_MAX], key[CONFIG_NAME_MAX];
        if (strncmp(*e, prefix, n) != 0 || equals == NULL ||
            (size_t)(equals - *e) >= sizeof name) {
            continue;
        }
        snprintf(name, sizeof name, "%.*s", (int)(equals - *e), *e);
        if (!config_key_from_env(name + n, key, sizeof key)) {
            continue;
        }
        if (broker_config_set(load->config, key, equals + 1, name,
                              &load->on_problem, load->why,
                              sizeof load->why) != ERR_OK &&
            !refuse(load)) {
            return false;
        }
    }
    return true;
}

static bool read_defines(struct load *load)
{
    const char *text;
    for (int i = 0; (text = cli_value_at(load->cli, "define", i)) != NULL;
         i++) {
        char key[CONFIG_NAME_MAX];
        const char *value =
            cli_key_value(load->cli, "define", text, key, sizeof key);
        if (broker_config_set(load->config, key, value, "-D", &load->on_problem,
                              load->why, sizeof load->why) != ERR_OK &&
            !refuse(load)) {
            return false;
        }
    }
    return true;
}

static bool read_arguments(struct load *load)
{
    const char *text = cli_value(load->cli, "seeds", NULL);
    if (text != NULL &&
        broker_config_set(load->config, "seeds", text, "--seeds",
                          &load->on_problem, load->why,
                          sizeof load->why) != ERR_OK &&
        !refuse(load)) {
        return false;
    }
    return read_defines(load);
}

/* The name others find this machine by; "localhost" when it has none that
 * resolves. */
static void machine_name(char *out, size_t size)
{
    struct addrinfo *found = NULL;
    if (gethostname(out, size) != 0 || out[0] == '\0' ||
        memchr(out, '\0', size) == NULL ||
        getaddrinfo(out, NULL, NULL, &found) != 0) {
        snprintf(out, size, "localhost");
    }
    if (found != NULL) {
        freeaddrinfo(found);
    }
}

/* Who has set it is still who has set it; `otherwise`: what it follows from. */
static bool fill_in(struct load *load, const char *key, const char *value,
                    const char *otherwise)
{
    const char *source = broker_config_is_set(load->config, key)
                             ? broker_config_source(load->config, key)
                             : otherwise;
    return broker_config_set(load->config, key, value, source, NULL, load->why,
                             sizeof load->why) == ERR_OK ||
           refuse(load);
}

static bool has_remote_seed(const struct broker_config *c)
{
    char seed[LIMIT_ADDRESS], host[LIMIT_ADDRESS];
    int32_t port;
    for (int i = 0; config_seed(c, i, seed); i++) {
        if (config_address_split(seed, host, sizeof host, &port) &&
            !config_is_loopback(host)) {
            return true;
        }
    }
    return false;
}

/* Writes out what follows from other keys, so that nobody guesses twice. */
static bool complete_listeners(struct load *load)
{
    struct config_listeners l;
    if (config_listeners_read(load->config, &l, load->why, sizeof load->why) !=
        ERR_OK) {
        return refuse(load);
    }
    if (l.peer_is_elsewhere) {
        char sentence[2 * LIMIT_ADDRESS + 256];
        snprintf(sentence, sizeof sentence,
                 "controller.quorum.voters lists this broker at %s, but it "
                 "listens on %s. Other brokers cannot reach it unless that "
                 "address is forwarded to the listener.",
                 l.peer_advertised, l.peer_listen);
        warn(load, sentence);
    }
    static const char machine[] = "the machine's name";
    char name[256] = "", text[CONFIG_LISTENERS_MAX * 400] = "";
    bool unnamed_peer = l.peer_advertised[0] == ':', unnamed = false;
    for (int i = 0; i < l.n; i++) {
        unnamed = unnamed || l.advertised[i].host[0] == '\0';
    }
    if (unnamed || unnamed_peer) { /* else nobody waits for name servers */
        machine_name(name, sizeof name);
    }
    if (unnamed_peer && config_is_loopback(name) &&
        has_remote_seed(load->config)) {
        warn(load,
             "Other brokers cannot connect to this one: it advertises "
             "localhost to them, because this machine has no other name "
             "that resolves. Set advertised.peer.listener.");
    }
    for (int i = 0; i < l.n; i++) {
        const struct config_listener *a = &l.advertised[i];
        const char *host = a->host[0] != '\0' ? a->host : name;
        bool v6 = strchr(host, ':') != NULL;
        size_t used = strlen(text);
        snprintf(text + used, sizeof text - used, "%s%s://%s%s%s:%d",
                 i > 0 ? "," : "", a->name, v6 ? "[" : "", host, v6 ? "]" : "",
                 (int)a->port);
    }
    char peer[2 * LIMIT_ADDRESS];
    snprintf(peer, sizeof peer, "%s%s", unnamed_peer ? name : "",
             l.peer_advertised);
    return fill_in(load, "advertised.listeners", text,
                   unnamed ? machine : "listeners") &&
           fill_in(load, "peer.listener", l.peer_listen, "listeners") &&
           fill_in(load, "advertised.peer.listener", peer,
                   unnamed_peer ? machine : "peer.listener");
}

/* Adds the addresses of a host to the overrides; false: it has none. */
static bool add_addresses(const struct config_override *o, char *text,
                          size_t size)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    char host[LIMIT_ADDRESS];
    bool any = false;
    if (getaddrinfo(o->host, NULL, &hints, &found) != 0) {
        return false;
    }
    for (const struct addrinfo *a = found; a != NULL; a = a->ai_next) {
        size_t n = strlen(text);
        if (getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof host, NULL, 0,
                        NI_NUMERICHOST) == 0) {
            snprintf(text + n, size - n, "%s%s:%lld", n > 0 ? "," : "", host,
                     (long long)o->most);
            any = true;
        }
    }
    freeaddrinfo(found);
    return any;
}

/* Connections come from addresses, so names are looked up now. */
static bool complete_overrides(struct load *load)
{
    static const char key[] = "max.connections.per.ip.overrides";
    const char *list = broker_config_get(load->config, key);
    if (!broker_config_is_set(load->config, key)) {
        return true;
    }
    struct config_override o;
    char *text = mem_zalloc(CONFIG_VALUE_MAX);
    bool ok = true;
    while (ok && config_override_next(&list, &o)) {
        ok = add_addresses(&o, text, CONFIG_VALUE_MAX);
    }
    if (!ok) {
        snprintf(load->why, sizeof load->why,
                 "Cannot resolve the host %.200s in %s.", o.host, key);
        ok = refuse(load);
    } else {
        ok = broker_config_set(load->config, key, text,
                               broker_config_source(load->config, key), NULL,
                               load->why, sizeof load->why) == ERR_OK ||
             refuse(load);
    }
    mem_free(text);
    return ok;
}

static void add_asking(char *list, size_t size, const char *key)
{
    size_t used = strlen(list);
    snprintf(list + used, size - used, "%s%s", used > 0 ? ", " : "", key);
}

#define ASKING_MAX (LIMIT_LOG_LINE / 4)

static void add_unheard(void *asking, const char *key)
{
    add_asking(asking, ASKING_MAX, key);
}

/* Does any listener speak TLS, or SASL, or ask for certificates by the key that
 * is for all? */
static void look_at_listeners(const struct load *load, bool *tls, bool *sasl,
                              bool *asks)
{
    struct config_listeners l;
    char why[512]; /* was told */
    *tls = config_peer_tls(load->config) != PEER_TLS_OFF;
    *sasl = config_controller_listener(load->config).sasl;
    *asks = strcmp(broker_config_get(load->config, "ssl.client.auth"),
                   "none") == 0; /* there is nothing to ask for */
    if (config_listeners_read(load->config, &l, why, sizeof why) != ERR_OK) {
        return;
    }
    for (int i = 0; i < l.n; i++) {
        *tls = *tls || l.listen[i].tls;
        *sasl = *sasl || l.listen[i].sasl;
        *asks = *asks || (l.listen[i].tls && !l.listen[i].sasl);
    }
}

/* Nobody shall believe in a lock that is not there: --strict-config refuses.
 * (What could not be honoured in any case is refused by the configuration.) */
static bool check_security(struct load *load)
{
    static const struct {
        const char *key;
        enum { TLS, CERTIFICATES, SASL, ACLS } of;
    } known[] = {
        {"delegation.token.secret.key", SASL},
        {"plain.sasl.jaas.config", SASL},
        {"sasl.enabled.mechanisms", SASL},
        {"ssl.client.auth", CERTIFICATES},
        {"ssl.keystore.key", TLS},
        {"ssl.keystore.location", TLS},
        {"ssl.truststore.location", TLS},
        {"super.users", ACLS},
    };
    bool tls, sasl, asks;
    bool acls =
        broker_config_get(load->config, "authorizer.class.name")[0] != '\0';
    char asking[ASKING_MAX] = "";
    look_at_listeners(load, &tls, &sasl, &asks);
    broker_config_unheard(load->config, add_unheard, asking);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        bool guards = (known[i].of == TLS && tls) ||
                      (known[i].of == SASL && sasl) ||
                      (known[i].of == CERTIFICATES && asks) ||
                      (known[i].of == ACLS && acls);
        if (!guards && broker_config_is_set(load->config, known[i].key) &&
            broker_config_get(load->config, known[i].key)[0] != '\0') {
            add_asking(asking, sizeof asking, known[i].key);
        }
    }
    if (asking[0] == '\0') {
        return true;
    }
    snprintf(load->why, sizeof load->why,
             "These security settings have no effect without an SSL, SASL_SSL "
             "or SASL_PLAINTEXT listener that uses them, or without "
             "authorizer.class.name: %.700s",
             asking);
    if (cli_has(load->cli, "strict-config")) {
        return refuse(load);
    }
    warn(load, load->why);
    return true;
}

/* Releases started with these, so only --strict-config refuses. */
static bool check_policies(struct load *load)
{
    static const char *const keys[] = {
        "alter.config.policy.class.name", "client.quota.callback.class",
        "create.topic.policy.class.name", "security.providers"};
    char asking[ASKING_MAX] = "";
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (broker_config_is_set(load->config, keys[i])) {
            add_asking(asking, sizeof asking, keys[i]);
        }
    }
    if (asking[0] == '\0') {
        return true;
    }
    snprintf(load->why, sizeof load->why,
             "Java plug-ins are not supported, so the policies in these "
             "settings are not enforced: %.700s",
             asking);
    if (cli_has(load->cli, "strict-config")) {
        return refuse(load);
    }
    warn(load, load->why);
    return true;
}

/* --strict-config refuses, except for a keytab of the JAAS file, which earlier
 * releases ignored. */
static bool check_key_files(struct load *load)
{
    char names[LIMIT_LOG_LINE / 2];
    int n =
        key_files_open(load->config, load->secret_file, names, sizeof names);
    if (n == 0) {
        return true;
    }
    snprintf(load->why, sizeof load->why,
             "These files contain secrets but are readable by all users "
             "(restrict them with chmod o= FILE): %.700s",
             names);
    if (cli_has(load->cli, "strict-config") && load->has_open_files) {
        return refuse(load);
    }
    warn(load, load->why);
    return true;
}

/* ACLs are made by who may: at first that is nobody else. */
static void check_super_users(struct load *load)
{
    const struct broker_config *c = load->config;
    const char *users = broker_config_get(c, "super.users");
    if (broker_config_get(c, "authorizer.class.name")[0] != '\0' &&
        (users == NULL || users[0] == '\0') &&
        !broker_config_bool(c, "allow.everyone.if.no.acl.found")) {
        warn(load,
             "The authorizer is enabled but super.users is empty. Unless ACLs "
             "already exist, every request is denied, including requests to "
             "create ACLs. Add an administrator to super.users.");
    }
    for (const char *at = users; at != NULL && *at != '\0';
         at += strcspn(at, ";")) {
        at += strspn(at, "; \t");
        if (strncmp(at, "Group:", strlen("Group:")) == 0) {
            warn(load,
                 "A Group: entry in super.users matches nobody. Add the group "
                 "to a role (flotilla role add), and list Role:NAME instead.");
            return;
        }
    }
}

static void check_lone_broker(struct load *load)
{
    const struct broker_config *c = load->config;
    const char *warning = lone_broker_warning(
        broker_config_is_set(c, "zookeeper.connect"),
        strcmp(broker_config_get(c, "process.roles"), "broker") == 0);
    if (warning != NULL && broker_config_get(c, "seeds")[0] == '\0') {
        warn(load, warning);
    }
}

/* Releases ran such a node as a broker. */
static void check_roles(struct load *load)
{
    struct config_listeners l;
    if (strcmp(broker_config_get(load->config, "process.roles"),
               "controller") == 0 &&
        config_listeners_read(load->config, &l, load->why, sizeof load->why) ==
            ERR_OK &&
        l.n > 0) {
        warn(load,
             "process.roles=controller is set, but `listeners` has a client "
             "listener, so "
             "this node is also a broker. For a dedicated controller, keep "
             "only the listener "
             "of controller.listener.names.");
    }
}

static void check_kafka_tier(struct load *load, const char *ignored_keys)
{
    if (!broker_config_is_set(load->config, "tier.url") &&
        strstr(ignored_keys, "remote.log.storage.") != NULL) {
        warn(load,
             "Kafka's remote.log.* keys have no effect, and tier.url is not "
             "set, so no topic can be tiered. To use tiered storage, set "
             "tier.url=s3://BUCKET/PREFIX.");
    }
}

static bool report_ignored(struct load *load)
{
    char names[LIMIT_LOG_LINE / 2] = "", sentence[LIMIT_LOG_LINE];
    if (broker_config_ignored(load->config, names, sizeof names) > 0) {
        snprintf(sentence, sizeof sentence,
                 "configuration keys that are accepted but have no effect: %s",
                 names);
        if (load->all) {
            fprintf(stderr, "%s\n", sentence);
        } else {
            keep(load, LOG_INFO, sentence);
        }
    }
    check_kafka_tier(load, names);
    check_super_users(load);
    check_lone_broker(load);
    check_roles(load);
    open_listeners_warn(load->config, warn, load);
    loopback_names_warn(load->config, warn, load);
    config_warn_two_replicas(load->config, warn, load);
    return check_key_files(load) && check_security(load) &&
           check_policies(load);
}

/* A directory named ~ would be made for who means another one; where an earlier
 * release has made it, it has his data. */
static bool check_paths(struct load *load)
{
    char path[LIMIT_PATH], sentence[LIMIT_PATH + 128];
    bool go_on = true;
    for (int i = 0; go_on && config_log_dir(load->config, i, path); i++) {
        if (!config_path_is_for_shell(path)) {
            continue;
        }
        if (access(path, F_OK) == 0) {
            snprintf(
                sentence, sizeof sentence,
                "log.dirs=%s: using the existing directory with this literal "
                "name. ~, $, quotes and # are not interpreted as in a shell.",
                path);
            warn(load, sentence);
            continue;
        }
        snprintf(load->why, sizeof load->why, "log.dirs=%.300s: %s.", path,
                 CONFIG_PATH_FOR_SHELL);
        go_on = refuse(load);
    }
    return go_on;
}

static void read_jaas_file(struct load *load)
{
    char names[LIMIT_LOG_LINE / 2];
    load->has_open_files = key_files_open(load->config, load->secret_file,
                                          names, sizeof names) > 0;
    java_options_apply(load->config, &load->on_problem);
}

/* False: a problem was told, and nothing more is asked for. */
static bool load_all(struct load *load)
{
    const char *path = cli_value(load->cli, "config", NULL);
    bool strict = cli_has(load->cli, "strict-config");
    begin_elsewhere(load);
    broker_config_strict(load->config, strict);
    bool ok = path == NULL || read_file(load, path);
    broker_config_strict(load->config, false);
    ok = ok && read_environment(load, "KAFKA_") &&
         read_environment(load, "FLOTILLA_");
    broker_config_strict(load->config, strict);
    ok = ok && read_arguments(load);
    end_elsewhere(load);
    read_jaas_file(load);
    int told = load->n_problems;
    if (ok && broker_config_validate(load->config, &load->on_problem, load->why,
                                     sizeof load->why) != ERR_OK) {
        return load->n_problems > told || refuse(load);
    }
    if (ok && load->out != NULL) {
        load->out->asked = broker_config_copy(load->config);
    }
    return ok && check_paths(load) &&
           (load->again || complete_listeners(load)) &&
           complete_overrides(load) && report_ignored(load);
}

/* Those that the image's start script looks for, then that of the package. */
static const char *usual_file(void)
{
    const char *const files[] = {"/mnt/shared/config/server.properties",
                                 "/bitnami/kafka/config/server.properties",
                                 "/opt/bitnami/kafka/config/server.properties",
                                 CONFIG_INSTALLED};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        if (access(files[i], R_OK) == 0) {
            return files[i];
        }
    }
    return NULL;
}

char *config_load_data(const struct cli *cli)
{
    struct load load = {.cli = cli, .config = broker_config_new(), .all = true};
    const char *file = cli_value(cli, "config", usual_file());
    begin_elsewhere(&load);
    if (file != NULL) {
        read_file(&load, file);
    }
    read_environment(&load, "KAFKA_CFG_"); /* of Bitnami's image */
    read_environment(&load, "KAFKA_");
    read_environment(&load, "FLOTILLA_");
    read_defines(&load);
    end_elsewhere(&load);
    char *data = NULL;
    if (broker_config_is_set(load.config, "log.dirs") ||
        broker_config_is_set(load.config, "log.dir")) {
        char first[LIMIT_PATH] = "";
        (void)config_log_dir(load.config, 0, first);
        data = mem_strdup(first);
    }
    broker_config_free(load.config);
    return data;
}

struct broker_config *config_check(const struct cli *cli, int *n_problems)
{
    struct load load = {.cli = cli, .config = broker_config_new(), .all = true};
    load.on_problem = (struct config_problem_fn){
        .warn = warn, .refused = refused, .arg = &load};
    (void)load_all(&load);
    *n_problems = load.n_problems;
    return load.config;
}

void config_load(const struct cli *cli, bool again, struct config_loaded *out)
{
    struct load load = {
        .cli = cli, .config = broker_config_new(), .again = again, .out = out};
    load.on_problem = (struct config_problem_fn){.warn = warn, .arg = &load};
    memset(out, 0, sizeof *out);
    buffer_init(&out->told);
    if (load_all(&load)) {
        out->config = load.config;
    } else if (out->asked == NULL) {
        out->asked = load.config;
    } else {
        broker_config_free(load.config);
    }
}

void config_loaded_tell(const struct config_loaded *l)
{
    const char *at = (const char *)l->told.data;
    const char *end = at + l->told.size;
    for (; at < end; at += strlen(at) + 1) {
        log_write(at[0] == 'w' ? LOG_WARN : LOG_INFO, "config", "%s", at + 1);
    }
}

void config_loaded_free(struct config_loaded *l)
{
    broker_config_free(l->config);
    broker_config_free(l->asked);
    buffer_free(&l->told);
}
