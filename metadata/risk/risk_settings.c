/* The changes of settings that delete data. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/risk/risk.h"

enum key {
    POLICY,
    RETENTION_MS,
    RETENTION_BYTES,
    TOMBSTONE_MS,
    COMPACTION_LAG_MS,
    TIERED,
    CONDITIONS,
    DEAD_LETTER_TOPIC,
    DEAD_LETTER_COPY,
    DELIVERY_LIMIT,
    TIER_ADOPT,
    TIER_DISCARD,
    DISK_REPLACE,
    N_KEYS
};
_Static_assert(N_KEYS == RISK_KEYS, "RISK_KEYS is the number of keys");

/* One key whose effective value changes. A NULL value is unknown. */
struct edit {
    struct risks *out;
    const struct config_key *key;
    const char *from, *to;
    const struct risk_settings *after;
};

static const char *effective(const struct risk_settings *s, enum key index)
{
    for (enum risk_source source = 0; source < RISK_SOURCES; source++) {
        if (s->values[index][source] != NULL) {
            return s->values[index][source];
        }
    }
    const struct config_key *key = risk_key((int)index);
    return s->unknown_defaults && key->scope == CONFIG_TOPIC &&
                   key->synonym != NULL
               ? NULL
               : key->default_value;
}

/* A negative limit is unlimited, and so converts to the largest values. */
static bool lowers(const struct edit *e)
{
    return e->from == NULL || e->to == NULL ||
           (uint64_t)strtoll(e->to, NULL, 10) <
               (uint64_t)strtoll(e->from, NULL, 10);
}

static bool adds_policy(const struct edit *e, const char *policy)
{
    return (e->to == NULL || strstr(e->to, policy) != NULL) &&
           (e->from == NULL || strstr(e->from, policy) == NULL);
}

static bool may_have_policy(const struct edit *e, const char *policy)
{
    const char *value = effective(e->after, POLICY);
    return e->after->any_topic || value == NULL ||
           strstr(value, policy) != NULL;
}

static bool turns_off(const struct edit *e)
{
    return strcmp(e->from, "true") == 0;
}

/* The new duration, in the largest unit that divides it. */
static const char *duration(const struct edit *e)
{
    static const struct {
        long long ms;
        const char *name;
    } units[] = {{86400000, "day"},
                 {3600000, "hour"},
                 {60000, "minute"},
                 {1000, "second"}};
    if (e->to == NULL) {
        return "the brokers' default";
    }
    long long ms = strtoll(e->to, NULL, 10);
    for (size_t i = 0; ms > 0 && i < sizeof units / sizeof *units; i++) {
        if (ms % units[i].ms == 0) {
            return arena_printf(e->out->arena, "%lld %s%s", ms / units[i].ms,
                                units[i].name, ms == units[i].ms ? "" : "s");
        }
    }
    return arena_printf(e->out->arena, "%lld ms", ms);
}

static const char *shown(const char *value)
{
    return value == NULL ? "default" : value[0] == '\0' ? "none" : value;
}

static void report(const struct edit *e, enum risk_kind kind, const char *what)
{
    bool inherited = e->after->any_topic && e->key->synonym != NULL;
    risk_add(e->out, kind, e->key->name,
             arena_printf(e->out->arena, "%s%s (%s: %s -> %s).", what,
                          inherited ? " in topics that use the default" : "",
                          e->key->name, shown(e->from), shown(e->to)));
}

/* Reports a deletion that does not wait for pending jobs. */
static void report_with_jobs(const struct edit *e, enum risk_kind kind,
                             const char *what)
{
    report(e, kind, what);
    e->out->jobs_key = e->key->name;
}

static void check_policy(const struct edit *e)
{
    if (adds_policy(e, "compact")) {
        report_with_jobs(e, RISK_RECORDS,
                         e->to == NULL
                             ? "The default policy may compact the topic"
                             : "All records but the latest of each key will be "
                               "deleted");
    }
    if (adds_policy(e, "delete")) {
        report_with_jobs(e, RISK_RECORDS,
                         "Records beyond the retention limits will be deleted");
    }
}

static void check_retention_ms(const struct edit *e)
{
    if (lowers(e) && may_have_policy(e, "delete")) {
        report_with_jobs(
            e, RISK_RECORDS,
            arena_printf(e->out->arena, "Records older than %s will be deleted",
                         duration(e)));
    }
}

static void check_retention_bytes(const struct edit *e)
{
    if (lowers(e) && may_have_policy(e, "delete")) {
        report_with_jobs(e, RISK_RECORDS,
                         "The oldest records beyond the size limit of each "
                         "partition will be deleted");
    }
}

static void check_tombstones(const struct edit *e)
{
    if (lowers(e) && may_have_policy(e, "compact")) {
        report(e, RISK_RECORDS,
               arena_printf(e->out->arena,
                            "Tombstones older than %s will be deleted",
                            duration(e)));
    }
}

static void check_compaction_lag(const struct edit *e)
{
    if (lowers(e) && may_have_policy(e, "compact")) {
        report_with_jobs(
            e, RISK_RECORDS,
            arena_printf(e->out->arena,
                         "Superseded records older than %s will be deleted",
                         duration(e)));
    }
}

static void check_tiered(const struct edit *e)
{
    if (turns_off(e)) {
        report_with_jobs(e, RISK_HISTORY,
                         "All records that are only in the object store will "
                         "be deleted");
        /* A tiered topic ignores a default that compacts. */
        const char *policy = effective(e->after, POLICY);
        if (policy != NULL && strstr(policy, "compact") != NULL) {
            report(e, RISK_RECORDS,
                   "All local records but the latest of each key will be "
                   "deleted");
        }
    }
}

static void check_conditions(const struct edit *e)
{
    if (strcmp(e->to, "off") == 0) {
        report(e, RISK_RECORDS,
               "Conditions will be ignored, so writers can overwrite changes "
               "that they have not read");
    }
}

static void check_dead_letter_topic(const struct edit *e)
{
    if (e->to[0] == '\0') {
        report(e, RISK_RECORDS, "Failed records will be discarded");
    }
}

static void check_dead_letter_copy(const struct edit *e)
{
    if (turns_off(e)) {
        report(e, RISK_RECORDS,
               "New dead letters will have no copy of the key and value");
    }
}

/* Without a dead-letter topic, a record that waits for a retry is discarded
 * when it has reached the limit. */
static void check_delivery_limit(const struct edit *e)
{
    if (lowers(e) && effective(e->after, DEAD_LETTER_TOPIC)[0] == '\0') {
        e->out->jobs_key = e->key->name;
    }
}

static void check_adoption(const struct edit *e)
{
    if (e->to[0] != '\0') {
        report(e, RISK_HISTORY,
               "Expired objects of this generation will be deleted, even if "
               "another cluster needs them");
    }
}

static void check_discard(const struct edit *e)
{
    if (e->to[0] != '\0') {
        report(e, RISK_HISTORY,
               "Objects of this generation that no partition uses will be "
               "deleted, even if they have the only copy of records");
    }
}

static void check_disk_replacement(const struct edit *e)
{
    if (strcmp(e->to, "once") == 0) {
        report(e, RISK_RECORDS,
               "A broker can rejoin with an empty disk even if partitions need "
               "the old one, which loses their records. `flotilla node "
               "replace-disk` checks that first");
    }
}

static const struct {
    enum config_scope scope;
    const char *name;
    void (*check)(const struct edit *e);
} rules[N_KEYS] = {
    [POLICY] = {CONFIG_TOPIC, "cleanup.policy", check_policy},
    [RETENTION_MS] = {CONFIG_TOPIC, "retention.ms", check_retention_ms},
    [RETENTION_BYTES] = {CONFIG_TOPIC, "retention.bytes",
                         check_retention_bytes},
    [TOMBSTONE_MS] = {CONFIG_TOPIC, "delete.retention.ms", check_tombstones},
    [COMPACTION_LAG_MS] = {CONFIG_TOPIC, "min.compaction.lag.ms",
                           check_compaction_lag},
    [TIERED] = {CONFIG_TOPIC, "remote.storage.enable", check_tiered},
    [CONDITIONS] = {CONFIG_TOPIC, "append.conditions", check_conditions},
    [DEAD_LETTER_TOPIC] = {CONFIG_GROUP, "errors.deadletterqueue.topic.name",
                           check_dead_letter_topic},
    [DEAD_LETTER_COPY] = {CONFIG_GROUP,
                          "errors.deadletterqueue.copy.record.enable",
                          check_dead_letter_copy},
    [DELIVERY_LIMIT] = {CONFIG_GROUP, "share.delivery.count.limit",
                        check_delivery_limit},
    [TIER_ADOPT] = {CONFIG_BROKER, "tier.adopt", check_adoption},
    [TIER_DISCARD] = {CONFIG_BROKER, "tier.adopt.discard", check_discard},
    [DISK_REPLACE] = {CONFIG_BROKER, "broker.disk.replace",
                      check_disk_replacement},
};

const struct config_key *risk_key(int index)
{
    ASSERT(index >= 0 && index < N_KEYS);
    const struct config_key *key =
        config_key_find(rules[index].scope, rules[index].name);
    ASSERT(key != NULL && key->default_value != NULL);
    return key;
}

int risk_key_find(struct wire_str name)
{
    for (int i = 0; i < N_KEYS; i++) {
        const struct config_key *key = risk_key(i);
        if (wire_str_is(name, key->name) ||
            (key->synonym != NULL && wire_str_is(name, key->synonym))) {
            return i;
        }
    }
    return -1;
}

int risk_key_index(const char *name)
{
    return risk_key_find(wire_str_of(name));
}

enum risk_source risk_source_of(int config_source)
{
    switch (config_source) {
        case 1:
        case 8:
            return RISK_OWN;
        case 2:
            return RISK_BROKER;
        case 3:
            return RISK_CLUSTER;
        case 4:
            return RISK_FILE;
        default:
            return RISK_SOURCES;
    }
}

void risk_settings_set(struct risk_settings *s, enum risk_source source,
                       const char *name, const char *value, struct arena *arena)
{
    char why[256];
    int index = risk_key_index(name);
    ASSERT(source < RISK_SOURCES);
    if (index < 0) {
        return;
    }
    const struct config_key *key = risk_key(index);
    if (value == NULL) {
        s->values[index][source] = NULL;
    } else if (config_value_check(key, value, why, sizeof why) == ERR_OK) {
        char *spelled = config_value_spell(key, value);
        s->values[index][source] = arena_strdup(arena, spelled);
        mem_free(spelled);
    }
}

void risk_of_settings(struct risks *out, const struct risk_settings *before,
                      const struct risk_settings *after)
{
    for (enum key i = 0; i < N_KEYS; i++) {
        const struct edit e = {out, risk_key((int)i), effective(before, i),
                               effective(after, i), after};
        if (e.from == NULL || e.to == NULL ? e.from != e.to
                                           : strcmp(e.from, e.to) != 0) {
            rules[i].check(&e);
        }
    }
}
