/* A version keeps its id and its subject where it can:
 * - If the destination has other versions in the subject, the copy goes to the
 *   subject SUBJECT.idN. It must not become the latest version there. That name
 *   has the ACLs of the same topic.
 * - If its id is taken, it also gets a new id, so that its GUID and the schemas
 *   that refer to it still resolve. */
#include "tools/commands/schema/import_topic.h"

#include <sys/random.h>

#include "registry/copy/id_comparison.h"
#include "registry/store/decide.h"
#include "registry/store/limits.h"
#include "tools/client/request.h"
#include "tools/commands/link/source_config.h"
#include "tools/query/schemas_topic.h"

#define CONFLICTS_SHOWN 20

/* Where the destination has a version of the source, after the import. */
struct place {
    const char *suffix; /* of the subject */
    int32_t version;
    struct import_item *item; /* NULL: it is already there */
};

struct planner {
    struct import_plan *plan;
    struct arena *arena;
    struct registry_state *source, *target;
    struct id_comparison *comparison;
    struct name_table places; /* by the address of the source's version */
    struct name_table diverged;
    int32_t last_new_id;
    size_t n_conflicts;
};

static const struct registry_version *next_version(
    const struct registry_state *state, const struct registry_version *after)
{
    return after == NULL
               ? registry_next(state, WIRE_STR(""), 0, true)
               : registry_next(state, after->subject, after->version, true);
}

/* Finds the subjects in which the destination has a version of its own. */
static void find_diverged(struct planner *p)
{
    const struct registry_version *v = NULL;
    while ((v = next_version(p->target, v)) != NULL) {
        const struct registry_version *same =
            registry_find(p->source, v->subject, v->version, true);
        if (same == NULL || same->id != v->id ||
            id_compare_version(p->comparison, same).verdict != ID_SAME) {
            (void)name_table_add(&p->diverged, v->subject, p, p->arena);
        }
    }
}

/* Like the registry, this skips a random range: the ids that follow the highest
 * one may be those of lost schemas, or the source's next ones. */
static int32_t new_id(struct planner *p)
{
    if (p->last_new_id == 0) {
        const struct registry_state *both[] = {p->source, p->target};
        int32_t highest = 0;
        uint32_t random = 0;
        for (int i = 0; i < 2; i++) {
            const struct registry_version *v = NULL;
            while ((v = next_version(both[i], v)) != NULL) {
                int32_t id =
                    registry_highest_id(both[i], subject_context(v->subject));
                highest = id > highest ? id : highest;
            }
        }
        (void)!getrandom(&random, sizeof random, 0);
        p->last_new_id = registry_skip_ids(highest, random);
    }
    return p->last_new_id += p->last_new_id < INT32_MAX;
}

static bool has_guid(const struct planner *p, const struct registry_version *v)
{
    return registry_next_of_guid(p->target, &v->schema->guid, NULL) != NULL;
}

/* The destination's version that has this id in the same subject, or NULL. */
static const struct registry_version *find_copy(
    const struct planner *p, const struct registry_version *v)
{
    const struct registry_version *copy = NULL;
    do {
        copy = registry_next_of_id(p->target, subject_context(v->subject),
                                   v->id, copy);
    } while (copy != NULL && !wire_str_equal(copy->subject, v->subject));
    return copy;
}

static const struct place *place_version(struct planner *p,
                                         const struct registry_version *v,
                                         int depth);

/* Places the schemas that `v` refers to, and returns its schema with references
 * to those places. The destination rejects one that stays unresolved. */
static struct registry_schema place_references(struct planner *p,
                                               const struct registry_version *v,
                                               int depth)
{
    struct registry_schema schema = *v->schema;
    struct registry_reference *all =
        arena_array(p->arena, (size_t)schema.n_references, sizeof *all);
    for (int32_t i = 0; i < schema.n_references; i++) {
        all[i] = schema.references[i];
        const struct registry_version *target = registry_referenced(
            p->source, subject_context(v->subject), &all[i], p->arena);
        if (target == NULL || depth > LIMIT_SCHEMA_DEPTH) {
            continue;
        }
        const struct place *place = place_version(p, target, depth + 1);
        if (place->item != NULL) {
            place->item->referenced = true;
        }
        all[i].subject = wire_str_of(arena_printf(
            p->arena, "%.*s%s", REGISTRY_STR(all[i].subject), place->suffix));
        all[i].version = place->version;
    }
    schema.references = all;
    return schema;
}

static struct import_item *add_item(struct planner *p,
                                    const struct registry_version *copy)
{
    struct import_item *item = arena_zalloc(p->arena, sizeof *item);
    struct json_out out = {0};
    json_out_object(&out, NULL);
    registry_schema_write(&out, copy->schema);
    const char *body = session_body(p->plan->to, &out);
    (void)json_in_parse(body, strlen(body), &item->source.body, NULL);
    item->source.subject = copy->subject.p;
    item->source.version = copy->version;
    item->source.id = copy->id;
    item->needs_copy = true;
    item->raises_ids =
        copy->id >
        registry_highest_id(p->target, subject_context(copy->subject));
    item->deleted = item->needs_delete = copy->deleted;
    p->plan->items[p->plan->n_copies++] = item;
    return item;
}

static const struct place *place_version(struct planner *p,
                                         const struct registry_version *v,
                                         int depth)
{
    const struct wire_str key = {
        arena_copy(p->arena, (const void *)&v, sizeof(void *)), sizeof(void *)};
    struct place *place = arena_zalloc(p->arena, sizeof *place);
    const struct place *known =
        name_table_add(&p->places, key, place, p->arena);
    if (known != NULL) {
        return known;
    }
    enum id_verdict verdict = id_compare_version(p->comparison, v).verdict;
    bool keeps_id =
        verdict == ID_MISSING || (verdict == ID_SAME && has_guid(p, v));
    const struct registry_version *copy = keeps_id ? find_copy(p, v) : NULL;
    *place =
        (struct place){"", copy != NULL ? copy->version : v->version, NULL};
    if (copy != NULL) {
        return place;
    }
    if (!keeps_id || name_table_get(&p->diverged, v->subject) != NULL) {
        *place = (struct place){arena_printf(p->arena, ".id%d", (int)v->id), 1,
                                NULL};
    }
    const struct wire_str subject = wire_str_of(arena_printf(
        p->arena, "%.*s%s", REGISTRY_STR(v->subject), place->suffix));
    if (place->suffix[0] == '\0' ||
        registry_find(p->target, subject, place->version, true) == NULL) {
        const struct registry_schema schema = place_references(p, v, depth);
        place->item = add_item(
            p, &(struct registry_version){.subject = subject,
                                          .version = place->version,
                                          .id = keeps_id ? v->id : new_id(p),
                                          .deleted = v->deleted,
                                          .schema = &schema});
    }
    return place;
}

static int plan_versions(struct planner *p)
{
    const struct cli *cli = p->plan->to->cli;
    const struct registry_version *v = NULL;
    p->plan->n_items = (size_t)registry_state_stats(p->source)->versions;
    p->plan->items = (struct import_item **)arena_array(
        p->arena, p->plan->n_items, sizeof(struct import_item *));
    find_diverged(p);
    while ((v = next_version(p->source, v)) != NULL) {
        struct id_finding f = id_compare_version(p->comparison, v);
        if (f.verdict == ID_DIFFERENT && p->n_conflicts++ < CONFLICTS_SHOWN) {
            cli_fail(cli, EXIT_DONE, "The %s.", id_finding_text(&f, p->arena));
        }
        if (f.verdict != ID_DIFFERENT || !has_guid(p, v)) {
            (void)place_version(p, v, 0);
        }
    }
    p->plan->skipped_id = new_id(p);
    /* The versions that the destination has already. */
    struct import_item *none = arena_zalloc(p->arena, sizeof *none);
    for (size_t i = p->plan->n_copies; i < p->plan->n_items; i++) {
        p->plan->items[i] = none;
    }
    return p->n_conflicts == 0
               ? EXIT_DONE
               : cli_fail(cli, EXIT_PARTLY,
                          "%zu version(s) cannot keep their id, so records "
                          "with those ids must not be copied to this cluster.",
                          p->n_conflicts);
}

static int read_topics(struct planner *p, const char *topic)
{
    const struct cli *cli = p->plan->to->cli;
    const char *own = registry_client_topic(p->plan->to->registry);
    if (own == NULL) {
        cli_usage(cli,
                  "--from-topic imports into the built-in registry of the "
                  "cluster at -b. Leave out --registry and "
                  "schema.registry.url.");
    }
    bool is_remote = cli_has(cli, "from") || cli_has(cli, "source-config");
    const struct cli *source = is_remote ? source_config_login(cli, NULL) : cli;
    if (is_remote && cli_value(source, "bootstrap-server", "")[0] == '\0') {
        cli_usage(cli,
                  "Name the topic's cluster with --from HOST:PORT, or with "
                  "bootstrap.servers in --source-config.");
    }
    int16_t error = schemas_topic_read(source, wire_str_of(topic), p->source);
    if (error != KAFKA_NONE) {
        return cli_fail(cli,
                        error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                            ? EXIT_NOT_FOUND
                            : EXIT_FAILED,
                        "Cannot read topic %s (%s). Check its name, your "
                        "permission to read it, and the brokers in --from.",
                        topic, kafka_error_name(error));
    }
    const struct registry_stats *stats = registry_state_stats(p->source);
    if (stats->versions == 0 && stats->unreadable > 0) {
        return cli_fail(cli, EXIT_FAILED,
                        "Topic %s holds no schemas. Name a copy of a "
                        "registry's topic.",
                        topic);
    }
    error = schemas_topic_read(cli, wire_str_of(own), p->target);
    return error == KAFKA_NONE || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
               ? EXIT_DONE
               : cli_fail(cli, EXIT_FAILED,
                          "Cannot read this registry's topic %s (%s). That "
                          "needs Read on the topic, and a leader.",
                          own, kafka_error_name(error));
}

int import_plan_from_topic(struct import_plan *plan, const char *topic,
                           struct migration_report *report)
{
    struct planner p = {.plan = plan,
                        .arena = &plan->to->arena,
                        .source = registry_state_new(),
                        .target = registry_state_new()};
    int status = read_topics(&p, topic);
    if (status == EXIT_DONE) {
        migration_report_check(report, p.source, false);
        p.comparison = id_comparison_new(p.source, p.target);
        status = plan_versions(&p);
        id_comparison_free(p.comparison);
    }
    registry_state_release(p.source);
    registry_state_release(p.target);
    return status;
}
