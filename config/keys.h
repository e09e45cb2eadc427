/* Every configuration key Flotilla knows, in one table: Kafka's names, types,
 * defaults and documentation for topics and brokers, and our own keys. Used to
 * read server.properties and the environment, to validate topic overrides, and
 * to answer DescribeConfigs. */
#ifndef CONFIG_KEYS_H
#define CONFIG_KEYS_H

#include "base/err.h"
#include "base/types.h"

/* What a configuration is of. */
enum config_scope {
    CONFIG_TOPIC,
    CONFIG_BROKER,
    CONFIG_GROUP,
    CONFIG_CLIENT,
    CONFIG_USER /* its credentials, by mechanism */
};
/* The one key in CONFIG_USER of the user "", who is nobody: random bytes in
 * base64, made with the first credential and never changed. */
#define CONFIG_SECRET "secret"

enum config_type { /* numbers of DescribeConfigs */
                   CONFIG_BOOLEAN = 1,
                   CONFIG_STRING = 2,
                   CONFIG_INT = 3,
                   CONFIG_SHORT = 4,
                   CONFIG_LONG = 5,
                   CONFIG_DOUBLE = 6,
                   CONFIG_LIST = 7,
                   CONFIG_CLASS = 8,
                   CONFIG_PASSWORD = 9
};

struct config_key {
    const char *name;
    enum config_scope scope;
    enum config_type type;
    const char *default_value; /* NULL: null */
    const char *synonym; /* of topics, groups: the broker key that gives its
                          * default */
    bool no_op;          /* accepted, means nothing here */
    bool read_only;      /* broker keys that need a restart */
    int64_t min, max;    /* of numbers */
    const char *values;  /* "a|b|c*" allowed, NULL: any */
    const char *doc;
};
/* Longest name of a key and longest value that is taken, with NUL: Kafka's own
 * longest name has 57 bytes; values are lists of addresses at most. */
#define CONFIG_NAME_MAX 128
#define CONFIG_VALUE_MAX 16384
const struct config_key *config_key_find(enum config_scope scope,
                                         const char *name);
int config_keys(enum config_scope scope,
                const struct config_key **out); /* sorted by name */
/* What people call something of this scope: "topic", "broker", ... */
const char *config_scope_name(enum config_scope scope);
/* A topic key that Kafka 4 knows no more: taken from older tools, told of only
 * where it is set. */
bool config_key_is_gone(const struct config_key *key);
/* The nearest known name, for "did you mean"; NULL when nothing is near. */
const char *config_key_nearest(enum config_scope scope, const char *name);
/* A broker's key that has an effect, but for a letter or two. */
bool config_key_is_slip(const char *name);
/* A value as Kafka tells it back, however it was written: "False" is "false",
 * "compact, delete" is "compact,delete", " +5 " is "5", ".5" is "0.5". One that
 * the key cannot have loses the blanks at its ends only. mem_free is the
 * caller's. */
char *config_value_spell(const struct config_key *key, const char *value);
/* The same of a key that may be unknown, whose value is copied, and of no value
 * (NULL). */
char *config_spell(enum config_scope scope, const char *name,
                   const char *value);
/* ERR_OK, or ERR_INVALID with a sentence: what is wrong and what is allowed.
 * However the value is spelled. */
MUST_USE enum err config_value_check(const struct config_key *key,
                                     const char *value, char *why,
                                     size_t why_size);

/* The key of an environment variable after its prefix, as Kafka's image maps
 * it: lower case, `_` is `.`, `__` is `_`, `___` is `-`. False: too long, empty
 * or not a configuration key (the image's own HEAP_OPTS, LOG4J_… and such). */
bool config_key_from_env(const char *rest, char *key, size_t key_size);

/* The broker's static configuration: server.properties, environment, -D. */
struct broker_config;
struct broker_config *broker_config_new(void);
void broker_config_free(struct broker_config *c);
/* The caller frees it. */
struct broker_config *broker_config_copy(const struct broker_config *c);
/* Sets what can be changed while a broker runs as `fresh` has it, and leaves
 * the rest. Tells each key that has another value there, and whether it was
 * taken; not those that mean nothing here. `differs` may be NULL. */
void broker_config_take(struct broker_config *c,
                        const struct broker_config *fresh,
                        void (*differs)(void *arg, const char *key, bool taken),
                        void *arg);
struct config_problem_fn {
    void (*warn)(void *arg, const char *sentence);
    void *arg;
    /* Of a file: told of everything in it that is refused. NULL: the first ends
     * it. */
    void (*refused)(void *arg, const char *sentence);
};
/* Gives values that lie elsewhere, where one has a "${". */
struct config_elsewhere {
    /* Whether the key is of those who give them, which has no other effect. */
    bool (*takes)(void *arg, const char *key, const char *value);
    /* The whole value, mem_free is the caller's; NULL: `why`, a sentence. Else
     * `why` is "" or a warning. */
    char *(*fill)(void *arg, const char *value, char *why, size_t why_size);
    void *arg;
};
/* For what is set from then on; a copy has none. */
void broker_config_elsewhere(struct broker_config *c,
                             const struct config_elsewhere *elsewhere);
/* A properties file, however it was saved (config/properties.h). */
MUST_USE enum err broker_config_parse(struct broker_config *c, const char *text,
                                      size_t size, const char *source,
                                      const struct config_problem_fn *warn,
                                      char *why, size_t why_size);
/* One key (source "-D", "environment"); last wins. */
MUST_USE enum err broker_config_set(struct broker_config *c, const char *key,
                                    const char *value, const char *source,
                                    const struct config_problem_fn *warn,
                                    char *why, size_t why_size);
void broker_config_strict(struct broker_config *c,
                          bool strict); /* unknown keys refuse */
/* Effective value: set or default; NULL: null. `node.id` and `log.dirs` answer
 * for `broker.id` and `log.dir` as well, `log.retention.ms` and `log.roll.ms`
 * for the coarser keys beside them, and `peer.listener` follows `listeners`
 * until it is set. ASSERTs that the key is in the table. */
const char *broker_config_get(const struct broker_config *c, const char *key);
bool broker_config_is_set(const struct broker_config *c, const char *key);
/* The value for one listener: `listener.name.NAME.key`, or else `key`. */
const char *broker_config_of_listener(const struct broker_config *c,
                                      const char *listener, const char *key);
/* What is set for it alone; NULL: nothing. */
const char *broker_config_of_listener_alone(const struct broker_config *c,
                                            const char *listener,
                                            const char *key);
/* What the effective value came from: "default", or the source given to parse
 * or set. */
const char *broker_config_source(const struct broker_config *c,
                                 const char *key);
typedef enum err (*config_rule_fn)(const struct broker_config *c, char *why,
                                   size_t why_size);
/* Rules between keys, once all of them are set: ERR_INVALID with a sentence.
 * `problems` as for a file; may be NULL. `extra` is the rule of a higher layer
 * (broker/config_validate.h). */
MUST_USE enum err broker_config_check_rules(
    const struct broker_config *c, config_rule_fn extra,
    const struct config_problem_fn *problems, char *why, size_t why_size);
/* Tells each key of TLS or SASL that is set for a listener which is not there,
 * or does not speak that. */
void broker_config_unheard(const struct broker_config *c,
                           void (*each)(void *arg, const char *key), void *arg);
/* Names that were set and mean nothing here, separated by ", ", cut at `size`;
 * returns how many. */
int broker_config_ignored(const struct broker_config *c, char *names,
                          size_t size);
int64_t broker_config_int(const struct broker_config *c, const char *key);
bool broker_config_bool(const struct broker_config *c, const char *key);

#endif
