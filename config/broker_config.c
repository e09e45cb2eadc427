/* The broker's static configuration: which keys were set, by whom, and the
 * rules between them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "config/keys.h"
#include "config/assignors.h"
#include "config/limits.h"
#include "config/listener_keys.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "config/properties.h"
#include "config/sensitive_keys.h"

/* The largest num.partitions that releases before 0.4.0 accepted. */
#define RELEASED_PARTITIONS_MAX 100000

struct setting {
    char *value; /* NULL: not set */
    char *source;
};

#define FAMILIES_BYTES 2048 /* dozens of names; more are not listed */

struct broker_config {
    bool strict;
    struct config_elsewhere elsewhere; /* all NULL: nothing does */
    int n_keys;
    const struct config_key *keys;
    struct setting *settings; /* one per key, in the order of the table */
    struct listener_setting *of_listeners;
    /* values that follow from other keys, "" when they do not */
    char retention_ms[24], roll_ms[24], jitter_ms[24];
    char peer_listener[LIMIT_ADDRESS];
    char seeds[LIMIT_SEEDS * LIMIT_ADDRESS];
    /* names set of families that mean nothing here, each ended by \0, then ""
     */
    char families[FAMILIES_BYTES];
};

static void derive(struct broker_config *c);

struct broker_config *broker_config_new(void)
{
    struct broker_config *c = mem_zalloc(sizeof *c);
    c->n_keys = config_keys(CONFIG_BROKER, &c->keys);
    c->settings = mem_zalloc((size_t)c->n_keys * sizeof *c->settings);
    derive(c);
    return c;
}

void broker_config_free(struct broker_config *c)
{
    if (c == NULL) {
        return;
    }
    for (int i = 0; i < c->n_keys; i++) {
        mem_free(c->settings[i].value);
        mem_free(c->settings[i].source);
    }
    mem_free(c->settings);
    listener_settings_free(c->of_listeners);
    mem_free(c);
}

static void setting_copy(struct setting *to, const struct setting *from)
{
    mem_free(to->value);
    mem_free(to->source);
    to->value = from->value == NULL ? NULL : mem_strdup(from->value);
    to->source = from->source == NULL ? NULL : mem_strdup(from->source);
}

struct broker_config *broker_config_copy(const struct broker_config *c)
{
    struct broker_config *copy = mem_alloc(sizeof *copy);
    *copy = *c;
    copy->elsewhere = (struct config_elsewhere){0};
    copy->settings = mem_zalloc((size_t)c->n_keys * sizeof *copy->settings);
    for (int i = 0; i < c->n_keys; i++) {
        setting_copy(&copy->settings[i], &c->settings[i]);
    }
    copy->of_listeners = listener_settings_copy(c->of_listeners);
    return copy;
}

void broker_config_strict(struct broker_config *c, bool strict)
{
    c->strict = strict;
}

void broker_config_elsewhere(struct broker_config *c,
                             const struct config_elsewhere *elsewhere)
{
    c->elsewhere = *elsewhere;
}

static struct setting *setting_of(const struct broker_config *c,
                                  const char *name)
{
    const struct config_key *key = config_key_find(CONFIG_BROKER, name);
    return key == NULL ? NULL : &c->settings[key - c->keys];
}

/* ---- reading values ------------------------------------------------------ */

/* Keys with several names or units: the one asked for, then those that may
 * answer, the strongest first. */
static const char *const families[][4] = {
    {"node.id", "node.id", "broker.id"},
    {"broker.id", "node.id", "broker.id"},
    {"log.dirs", "log.dirs", "log.dir"},
    {"log.dir", "log.dirs", "log.dir"},
    {"log.retention.ms", "log.retention.ms", "log.retention.minutes",
     "log.retention.hours"},
    {"log.roll.ms", "log.roll.ms", "log.roll.hours"},
    {"log.roll.jitter.ms", "log.roll.jitter.ms", "log.roll.jitter.hours"},
};
enum { N_FAMILIES = sizeof families / sizeof families[0] };

/* The key whose setting decides about `name`: itself or its other name. */
static const char *deciding_key(const struct broker_config *c, const char *name)
{
    for (size_t i = 0; i < N_FAMILIES; i++) {
        if (strcmp(families[i][0], name) != 0) {
            continue;
        }
        for (int j = 1; j < 4 && families[i][j] != NULL; j++) {
            if (setting_of(c, families[i][j])->value != NULL) {
                return families[i][j];
            }
        }
    }
    return name;
}

static const char *default_of(const char *name)
{
    if (strcmp(name, "broker.id") == 0) {
        name = "node.id";
    } else if (strcmp(name, "log.dirs") == 0) {
        name = "log.dir";
    } else if (strcmp(name, "log.retention.ms") == 0) {
        return "604800000"; /* 168 hours */
    } else if (strcmp(name, "log.roll.ms") == 0) {
        return "604800000";
    }
    return config_key_find(CONFIG_BROKER, name)->default_value;
}

const char *broker_config_get(const struct broker_config *c, const char *key)
{
    ASSERT(config_key_find(CONFIG_BROKER, key) != NULL);
    const char *from = deciding_key(c, key);
    const char *value = setting_of(c, from)->value;
    if (value == NULL && strcmp(key, "peer.listener") == 0) {
        return c->peer_listener;
    }
    if (value == NULL && strcmp(key, "seeds") == 0) {
        return c->seeds;
    }
    if (value == NULL) {
        return default_of(key);
    }
    if (strcmp(from, key) != 0 && strcmp(key, "log.retention.ms") == 0) {
        return c->retention_ms;
    }
    if (strcmp(from, key) != 0 && strcmp(key, "log.roll.ms") == 0) {
        return c->roll_ms;
    }
    if (strcmp(from, key) != 0 && strcmp(key, "log.roll.jitter.ms") == 0) {
        return c->jitter_ms;
    }
    return value;
}

bool broker_config_is_set(const struct broker_config *c, const char *key)
{
    const struct setting *s = setting_of(c, key);
    return s != NULL && s->value != NULL;
}

const char *broker_config_of_listener_alone(const struct broker_config *c,
                                            const char *listener,
                                            const char *key)
{
    const struct listener_setting *s = listener_setting_find(
        c->of_listeners, listener, config_key_find(CONFIG_BROKER, key));
    return s != NULL ? s->value : NULL;
}

const char *broker_config_of_listener(const struct broker_config *c,
                                      const char *listener, const char *key)
{
    const char *alone = broker_config_of_listener_alone(c, listener, key);
    return alone != NULL ? alone : broker_config_get(c, key);
}

const char *broker_config_source(const struct broker_config *c, const char *key)
{
    ASSERT(config_key_find(CONFIG_BROKER, key) != NULL);
    const struct setting *s = setting_of(c, deciding_key(c, key));
    return s->value == NULL ? "default" : s->source;
}

int64_t broker_config_int(const struct broker_config *c, const char *key)
{
    const char *value = broker_config_get(c, key);
    ASSERT(value != NULL);
    return strtoll(value, NULL, 10); /* was checked when it was set */
}

bool broker_config_bool(const struct broker_config *c, const char *key)
{
    const char *value = broker_config_get(c, key);
    ASSERT(value != NULL);
    return strcasecmp(value, "true") == 0;
}

void broker_config_unheard(const struct broker_config *c,
                           void (*each)(void *arg, const char *key), void *arg)
{
    listener_settings_unheard(c->of_listeners, c, each, arg);
}

int broker_config_ignored(const struct broker_config *c, char *names,
                          size_t size)
{
    int n = 0;
    size_t used = 0;
    if (size > 0) {
        names[0] = '\0';
    }
    for (int i = 0; i < c->n_keys; i++) {
        if (c->settings[i].value == NULL || !c->keys[i].no_op) {
            continue;
        }
        int w = snprintf(names + used, size - used, "%s%s", n > 0 ? ", " : "",
                         c->keys[i].name);
        used = used + (size_t)w < size ? used + (size_t)w : size - 1;
        n++;
    }
    for (const char *at = c->families; *at != '\0'; at += strlen(at) + 1) {
        int w =
            snprintf(names + used, size - used, "%s%s", n > 0 ? ", " : "", at);
        used = used + (size_t)w < size ? used + (size_t)w : size - 1;
        n++;
    }
    return n;
}

/* ---- setting one key ----------------------------------------------------- */

static void warn_sentence(const struct config_problem_fn *warn,
                          const char *sentence)
{
    if (warn != NULL && warn->warn != NULL) {
        warn->warn(warn->arg, sentence);
    }
}

/* Families of Kafka's keys with names of their own making: of one listener,
 * of parts that do not exist here. */
static bool is_ignored_family(const char *name)
{
    static const char *const prefixes[] = {
        "confluent.", "group.share.", "group.streams.", "listener.name.",
        "log4j.",     "remote.log.",  "rlmm.",          "rsm.",
        "sasl.",      "share.",       "zookeeper.",
    };
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* Keeps the name, to be listed; those beyond what there is room for are not. */
static void note_family(struct broker_config *c, const char *name)
{
    char *at = c->families;
    size_t n = strlen(name);
    while (*at != '\0' && strcmp(at, name) != 0) {
        at += strlen(at) + 1;
    }
    size_t left = sizeof c->families - (size_t)(at - c->families);
    if (*at == '\0' && n + 2 <= left) {
        memcpy(at, name, n + 1);
        at[n + 1] = '\0'; /* the list's end */
    }
}

static enum err unknown_key(const struct broker_config *c, const char *name,
                            const char *source,
                            const struct config_problem_fn *warn, char *why,
                            size_t why_size)
{
    char sentence[512];
    const struct config_key *topic = config_key_find(CONFIG_TOPIC, name);
    const char *near = topic != NULL && topic->synonym != NULL
                           ? topic->synonym
                           : config_key_nearest(CONFIG_BROKER, name);
    snprintf(sentence, sizeof sentence,
             "Unknown key \"%.128s\" in %.128s%s%s%s", name, source,
             near != NULL ? ": did you mean " : "", near != NULL ? near : "",
             near != NULL ? "?" : ".");
    /* nobody shall believe in a lock that is not there */
    if (c->strict || config_is_security_key(name)) {
        snprintf(why, why_size, "%s", sentence);
        return ERR_INVALID;
    }
    warn_sentence(warn, sentence);
    return ERR_OK;
}

/* Writes the milliseconds of a coarser key, saturating; negative: no limit. */
static void scale(char out[24], const char *value, int64_t factor)
{
    int64_t v = strtoll(value, NULL, 10);
    v = v < 0 ? -1 : v > INT64_MAX / factor ? INT64_MAX : v * factor;
    snprintf(out, 24, "%" PRId64, v);
}

static void derive(struct broker_config *c)
{
    const struct setting *hours = setting_of(c, "log.retention.hours");
    const struct setting *minutes = setting_of(c, "log.retention.minutes");
    const struct setting *roll = setting_of(c, "log.roll.hours");
    const struct setting *jitter = setting_of(c, "log.roll.jitter.hours");
    if (minutes->value != NULL) {
        scale(c->retention_ms, minutes->value, 60000);
    } else if (hours->value != NULL) {
        scale(c->retention_ms, hours->value, 3600000);
    }
    if (roll->value != NULL) {
        scale(c->roll_ms, roll->value, 3600000);
    }
    if (jitter->value != NULL) {
        scale(c->jitter_ms, jitter->value, 3600000);
    }
    struct config_listeners l;
    char why[256]; /* told by broker_config_validate, when all is set */
    config_quorum_seeds(c, c->seeds, sizeof c->seeds);
    c->peer_listener[0] = '\0';
    if (config_listeners_read(c, &l, why, sizeof why) == ERR_OK) {
        memcpy(c->peer_listener, l.peer_listen, sizeof c->peer_listener);
    }
}

/* Releases took any size of message.max.bytes, though none beyond the bound
 * worked: a file with one keeps starting its broker. */
static void bound_messages(const struct config_key *key, char *text,
                           const char *source,
                           const struct config_problem_fn *warn)
{
    char *end = text, sentence[256];
    long long v = strtoll(text, &end, 10);
    if (strcmp(key->name, "message.max.bytes") != 0 || end == text ||
        *end != '\0' || v <= LIMIT_ENTRY_BYTES || v > INT32_MAX) {
        return;
    }
    snprintf(sentence, sizeof sentence,
             "message.max.bytes=%lld in %.128s exceeds the maximum record "
             "batch size: %" PRId64 " is used.",
             v, source, (int64_t)LIMIT_ENTRY_BYTES);
    snprintf(text, strlen(text) + 1, "%" PRId64,
             (int64_t)LIMIT_ENTRY_BYTES); /* no longer */
    warn_sentence(warn, sentence);
}

/* Earlier releases started with more partitions than a topic can have, so such
 * a value is lowered instead of rejected. */
static void bound_partitions(const struct config_key *key, char *text,
                             const char *source,
                             const struct config_problem_fn *warn)
{
    char *end = text, sentence[320];
    long long v = strtoll(text, &end, 10);
    if (strstr(key->name, "num.partitions") == NULL || *end != '\0' ||
        v <= key->max || v > RELEASED_PARTITIONS_MAX) {
        return;
    }
    snprintf(sentence, sizeof sentence,
             "%s=%lld in %.128s exceeds the maximum partitions of a topic: "
             "%" PRId64 " is used.",
             key->name, v, source, key->max);
    snprintf(text, strlen(text) + 1, "%" PRId64, key->max);
    warn_sentence(warn, sentence);
}

/* Old files list TLS versions that Java itself has disabled. They are dropped,
 * unless no supported version would be left. */
static void drop_obsolete_tls(const struct config_key *key, char *text,
                              const char *source,
                              const struct config_problem_fn *warn)
{
    static const char obsolete[] = ",SSLv2,SSLv2Hello,SSLv3,TLSv1,TLSv1.1,";
    char kept[128] = "", item[32], sentence[512];
    if (strcmp(key->name, "ssl.enabled.protocols") != 0 ||
        strlen(text) >= sizeof kept) {
        return;
    }
    for (const char *at = text; *at != '\0'; at += *at == ',') {
        int n = (int)strcspn(at, ",");
        size_t used = strlen(kept);
        snprintf(item, sizeof item, ",%.*s,", n, at);
        if (strstr(obsolete, item) == NULL) {
            snprintf(kept + used, sizeof kept - used, "%s%.*s",
                     used > 0 ? "," : "", n, at);
        }
        at += n;
    }
    if (kept[0] == '\0' || strcmp(kept, text) == 0) {
        return;
    }
    snprintf(sentence, sizeof sentence,
             "ssl.enabled.protocols in %.128s lists versions before TLS 1.2, "
             "which are "
             "not supported. Only %s is used.",
             source, kept);
    memcpy(text, kept, strlen(kept) + 1);
    warn_sentence(warn, sentence);
}

/* Earlier releases ignored these keys, and so started with any value. */
static bool tolerates_invalid(const struct config_key *key)
{
    return strncmp(key->name, "group.share.", strlen("group.share.")) == 0 ||
           strncmp(key->name, "errors.", strlen("errors.")) == 0 ||
           strncmp(key->name, "http.", strlen("http.")) == 0 ||
           strncmp(key->name, "group.streams.", strlen("group.streams.")) == 0;
}

/* Reads a value of a key; *out NULL: as if it were not set, as `key=` says of
 * one without default. */
static enum err value_read(const struct config_key *key, const char *value,
                           const char *source,
                           const struct config_problem_fn *warn, char **out,
                           char *why, size_t why_size)
{
    char *text = config_value_spell(key, value);
    bound_messages(key, text, source, warn);
    bound_partitions(key, text, source, warn);
    drop_obsolete_tls(key, text, source, warn);
    bool unset = text[0] == '\0' && key->default_value == NULL;
    char problem[384];
    enum err e =
        unset ? ERR_OK : config_value_check(key, text, problem, sizeof problem);
    if (e != ERR_OK && tolerates_invalid(key)) {
        char sentence[640];
        snprintf(sentence, sizeof sentence,
                 "%s (In %.128s.) The default is used.", problem, source);
        warn_sentence(warn, sentence);
        unset = true;
        e = ERR_OK;
    }
    if (e != ERR_OK) {
        snprintf(why, why_size, "%s (In %.128s.)", problem, source);
    }
    if (e != ERR_OK || unset) {
        mem_free(text);
        text = NULL;
    }
    *out = text;
    return e;
}

static enum err set_value(struct broker_config *c, const char *key,
                          const char *value, const char *source,
                          const struct config_problem_fn *warn, char *why,
                          size_t why_size)
{
    char listener[CONFIG_NAME_MAX], *text;
    const struct config_key *of_one = listener_key_parse(key, listener);
    const struct config_key *known =
        of_one != NULL ? of_one : config_key_find(CONFIG_BROKER, key);
    if (known == NULL && is_ignored_family(key) &&
        !config_is_security_key(key)) {
        note_family(c, key);
        return ERR_OK;
    }
    if (known == NULL) {
        return unknown_key(c, key, source, warn, why, why_size);
    }
    enum err e = value_read(known, value, source, warn, &text, why, why_size);
    if (e != ERR_OK) {
        return e;
    }
    if (of_one != NULL) {
        listener_setting_put(&c->of_listeners, listener, known, text, source);
        return ERR_OK;
    }
    struct setting *s = &c->settings[known - c->keys];
    char *from = text == NULL ? NULL : mem_strdup(source); /* may be its own */
    mem_free(s->value);
    mem_free(s->source);
    s->value = text;
    s->source = from;
    derive(c);
    return ERR_OK;
}

/* Earlier releases ignored these keys, and so started even if a value referred
 * to something unreadable. No such value turns a protection off. */
static bool was_ignored(const struct config_key *key)
{
    static const char *const names[] = {"group.consumer.assignors",
                                        "log.local.retention.bytes",
                                        "log.local.retention.ms",
                                        "sasl.mechanism.controller.protocol",
                                        "sasl.mechanism.inter.broker.protocol",
                                        "scram-sha-256.sasl.jaas.config",
                                        "scram-sha-512.sasl.jaas.config",
                                        "ssl.endpoint.identification.algorithm",
                                        "zookeeper.connect"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(key->name, names[i]) == 0) {
            return true;
        }
    }
    return tolerates_invalid(key);
}

/* Not one that is only accepted, as those of other parts of a Kafka. */
static bool needs_value(const char *key)
{
    char listener[CONFIG_NAME_MAX];
    const struct config_key *of_one = listener_key_parse(key, listener);
    const struct config_key *known =
        of_one != NULL ? of_one : config_key_find(CONFIG_BROKER, key);
    return known != NULL && !known->no_op && !was_ignored(known);
}

enum err broker_config_set(struct broker_config *c, const char *key,
                           const char *value, const char *source,
                           const struct config_problem_fn *warn, char *why,
                           size_t why_size)
{
    const struct config_elsewhere *e = &c->elsewhere;
    char problem[512], sentence[1024];
    if (e->takes != NULL && e->takes(e->arg, key, value)) {
        return ERR_OK;
    }
    if (e->fill == NULL || strstr(value, "${") == NULL) {
        return set_value(c, key, value, source, warn, why, why_size);
    }
    char *filled = e->fill(e->arg, value, problem, sizeof problem);
    snprintf(sentence, sizeof sentence, "%.128s in %.128s: %s", key, source,
             problem);
    if (filled == NULL && needs_value(key)) {
        snprintf(why, why_size, "%s", sentence);
        return ERR_INVALID;
    }
    if (problem[0] != '\0') {
        warn_sentence(warn, sentence);
    }
    enum err status = set_value(c, key, filled != NULL ? filled : value, source,
                                warn, why, why_size);
    mem_free(filled);
    return status;
}

/* ---- while a broker runs ------------------------------------------------- */

/* Itself, or a key that it gives a value to (log.retention.hours). */
static bool can_be_taken(const struct config_key *key)
{
    bool can = !key->read_only;
    for (size_t i = 0; i < N_FAMILIES; i++) {
        for (int j = 1; j < 4 && families[i][j] != NULL; j++) {
            can = can ||
                  (strcmp(families[i][j], key->name) == 0 &&
                   !config_key_find(CONFIG_BROKER, families[i][0])->read_only);
        }
    }
    return can;
}

static bool same_text(const char *a, const char *b)
{
    return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

void broker_config_take(struct broker_config *c,
                        const struct broker_config *fresh,
                        void (*differs)(void *arg, const char *key, bool taken),
                        void *arg)
{
    for (int i = 0; i < c->n_keys; i++) {
        const struct config_key *key = &c->keys[i];
        bool taken = can_be_taken(key);
        if (differs != NULL && !key->no_op &&
            !same_text(c->settings[i].value, fresh->settings[i].value) &&
            !same_text(broker_config_get(c, key->name),
                       broker_config_get(fresh, key->name))) {
            differs(arg, key->name, taken);
        }
    }
    if (differs != NULL) {
        listener_settings_differ(c->of_listeners, fresh->of_listeners, differs,
                                 arg);
    }
    for (int i = 0; i < c->n_keys; i++) {
        if (can_be_taken(&c->keys[i])) {
            setting_copy(&c->settings[i], &fresh->settings[i]);
        }
    }
    derive(c);
}

/* ---- a file -------------------------------------------------------------- */

struct parse {
    struct broker_config *config;
    const struct config_problem_fn *warn;
    bool any;       /* line with a setting */
    bool in_secret; /* the last setting was one */
    enum err status;
    char *why;
    size_t why_size;
};

/* Goes on behind what was refused where all of it is asked for. */
static bool parse_refused(struct parse *p)
{
    p->status = ERR_INVALID;
    if (p->warn == NULL || p->warn->refused == NULL) {
        return false;
    }
    p->warn->refused(p->warn->arg, p->why);
    return true;
}

/* It would be named as an unknown key. */
static bool parse_rest_of_secret(struct parse *p, const char *where)
{
    char sentence[512];
    snprintf(sentence, sizeof sentence,
             "%.200s is not a valid setting. It is not shown, because it "
             "follows a secret. To continue a value on the next line, end its "
             "line with a backslash.",
             where);
    if (!p->config->strict) {
        warn_sentence(p->warn, sentence);
        return true;
    }
    snprintf(p->why, p->why_size, "%s", sentence);
    return parse_refused(p);
}

static bool parse_line(void *arg, const struct properties_line *line)
{
    struct parse *p = arg;
    p->any = true;
    if (line->problem != NULL) {
        snprintf(p->why, p->why_size, "%s: %s", line->where, line->problem);
        return parse_refused(p);
    }
    if (line->doubt != NULL) {
        char sentence[512];
        snprintf(sentence, sizeof sentence, "%s: %s", line->where, line->doubt);
        warn_sentence(p->warn, sentence);
    }
    if (p->in_secret && strchr(line->key, '.') == NULL &&
        config_key_find(CONFIG_BROKER, line->key) == NULL) {
        return parse_rest_of_secret(p, line->where);
    }
    p->in_secret = config_is_secret_key(line->key);
    return broker_config_set(p->config, line->key, line->value, line->where,
                             p->warn, p->why, p->why_size) == ERR_OK ||
           parse_refused(p);
}

enum err broker_config_parse(struct broker_config *c, const char *text,
                             size_t size, const char *source,
                             const struct config_problem_fn *warn, char *why,
                             size_t why_size)
{
    struct parse p = {
        .config = c, .warn = warn, .why = why, .why_size = why_size};
    if (size > LIMIT_CONFIG_FILE) {
        snprintf(why, why_size, "%s is larger than %d bytes.", source,
                 LIMIT_CONFIG_FILE);
        return ERR_TOO_LARGE;
    }
    properties_read(text, size, source, parse_line, &p);
    if (!p.any) {
        char sentence[256];
        snprintf(
            sentence, sizeof sentence,
            "%.200s contains no settings: every key has its default value.",
            source);
        warn_sentence(warn, sentence);
    }
    return p.status;
}

/* ---- rules between keys -------------------------------------------------- */

static bool differs(const struct broker_config *c, const char *a, const char *b)
{
    const char *x = setting_of(c, a)->value, *y = setting_of(c, b)->value;
    return x != NULL && y != NULL && strcmp(x, y) != 0;
}

static enum err smaller(const struct broker_config *c, const char *small,
                        const char *large, int64_t times, char *why,
                        size_t why_size)
{
    if (broker_config_int(c, small) <= broker_config_int(c, large) / times) {
        return ERR_OK;
    }
    if (times == 1) {
        snprintf(why, why_size, "%s=%s must not be greater than %s=%s.", small,
                 broker_config_get(c, small), large,
                 broker_config_get(c, large));
    } else {
        snprintf(why, why_size,
                 "%s=%s must be at least %" PRId64 " times %s=%s.", large,
                 broker_config_get(c, large), times, small,
                 broker_config_get(c, small));
    }
    return ERR_INVALID;
}

static const struct {
    const char *small, *large;
    int64_t times;
} orders[] = {
    {"raft.tick.interval.ms", "raft.heartbeat.interval.ms", 2},
    {"raft.heartbeat.interval.ms", "raft.election.timeout.ms", 2},
    {"peer.ping.interval.ms", "peer.silence.ms", 2},
    {"group.min.session.timeout.ms", "group.max.session.timeout.ms", 1},
    {"wal.file.bytes", "wal.bytes.max", 2},
    {"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms",
     1},
    /* a batch must fit into a request, the log buffer and the log */
    {"message.max.bytes", "socket.request.max.bytes", 1},
    {"message.max.bytes", "log.buffer.bytes", 2},
};

/* What was asked for must also fit into the write-ahead log (raft/log/wal.c);
 * the default does, in logs of any size that are used. Only said: releases
 * started with it. */
static void warn_of_large_batches(const struct broker_config *c,
                                  const struct config_problem_fn *problems)
{
    static const struct {
        const char *key;
        int64_t times;
    } parts[] = {{"wal.file.bytes", 2}, {"wal.bytes.max", 8}};
    char sentence[256];
    bool asked = broker_config_is_set(c, "message.max.bytes");
    for (size_t i = 0; asked && i < sizeof parts / sizeof *parts; i++) {
        if (smaller(c, "message.max.bytes", parts[i].key, parts[i].times,
                    sentence, sizeof sentence) != ERR_OK) {
            warn_sentence(problems, sentence);
        }
    }
}

static enum err ids_agree(const struct broker_config *c, char *why,
                          size_t why_size)
{
    if (!differs(c, "node.id", "broker.id")) {
        return ERR_OK;
    }
    snprintf(why, why_size,
             "node.id=%s and broker.id=%s conflict, because they are two names "
             "for the same setting: set only one of them.",
             setting_of(c, "node.id")->value,
             setting_of(c, "broker.id")->value);
    return ERR_INVALID;
}

static enum err seeds_have_ids(const struct broker_config *c, char *why,
                               size_t why_size)
{
    if (!broker_config_is_set(c, "seeds") ||
        broker_config_is_set(c, "node.id") ||
        broker_config_is_set(c, "broker.id")) {
        return ERR_OK;
    }
    snprintf(why, why_size,
             "node.id is not set: when seeds is set, every broker needs a "
             "unique node.id.");
    return ERR_INVALID;
}

static enum err listeners_fit(const struct broker_config *c, char *why,
                              size_t why_size)
{
    struct config_listeners listeners;
    return config_listeners_read(c, &listeners, why, why_size);
}

/* The `i`th rule; false: there are fewer. */
static bool rule_check(const struct broker_config *c, config_rule_fn extra,
                       size_t i, enum err *e, char *why, size_t why_size)
{
    const config_rule_fn rules[] = {ids_agree, config_log_dirs_check,
                                    seeds_have_ids, listeners_fit, extra};
    const size_t n_rules = sizeof rules / sizeof rules[0];
    if (i < n_rules) {
        *e = rules[i](c, why, why_size);
        return true;
    }
    i -= n_rules;
    if (i < sizeof orders / sizeof orders[0]) {
        *e = smaller(c, orders[i].small, orders[i].large, orders[i].times, why,
                     why_size);
        return true;
    }
    return false;
}

enum err broker_config_check_rules(const struct broker_config *c,
                                   config_rule_fn extra,
                                   const struct config_problem_fn *problems,
                                   char *why, size_t why_size)
{
    enum err all = ERR_OK, e;
    warn_of_large_batches(c, problems);
    config_assignors_warn(c, problems);
    for (size_t i = 0; rule_check(c, extra, i, &e, why, why_size); i++) {
        if (e != ERR_OK && (problems == NULL || problems->refused == NULL)) {
            return e;
        }
        if (e != ERR_OK) {
            problems->refused(problems->arg, why);
            all = e;
        }
    }
    return all;
}
