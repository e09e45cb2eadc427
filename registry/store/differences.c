#include "registry/store/differences.h"

#include <inttypes.h>

#include "registry/store/parsed.h"
#include "registry/store/settings.h"
#include "registry/store/state_impl.h"

struct finder {
    const struct registry_state *state;
    bool with_settings;
    struct registry_cache *cache;
    struct arena arena; /* for one setting or version */
    void (*report)(void *arg, const struct registry_difference *difference);
    void *arg;
};

#define REPORT(f, kind, scope, version, ...)             \
    (f)->report((f)->arg, &(struct registry_difference){ \
                              kind, scope, version,      \
                              arena_printf(&(f)->arena, __VA_ARGS__)})

static void check_records(struct finder *f)
{
    const struct registry_stats *stats = &f->state->stats;
    if (stats->unreadable > 0) {
        REPORT(f, DIFFERENCE_RECORDS, WIRE_STR(""), 0,
               "%" PRId64 " record(s) from offset %" PRId64
               " on are unreadable. They block all writes until you run "
               "`flotilla schema skip-unreadable`.",
               stats->unreadable, stats->first_unreadable_offset);
    }
    if (stats->id_conflicts > 0) {
        REPORT(f, DIFFERENCE_RECORDS, WIRE_STR(""), 0,
               "%" PRId64
               " version(s) are not served, because an earlier schema has "
               "their id.",
               stats->id_conflicts);
    }
    if (stats->unknown_records > 0) {
        REPORT(f, DIFFERENCE_RECORDS, WIRE_STR(""), 0,
               "%" PRId64
               " record(s) of an unknown type, such as associations, are "
               "ignored.",
               stats->unknown_records);
    }
}

/* ---- settings ------------------------------------------------------------ */
static void check_configuration(struct finder *f, const struct stored_text *t)
{
    struct json_in config = {t->text.p, (size_t)t->text.n}, name, value = {0};
    while (json_in_next(config, &name, &value)) {
        if (setting_is_unsupported(name, value)) {
            REPORT(f, DIFFERENCE_IGNORED, t->key.subject, 0,
                   "The setting %.*s is not supported, and is ignored.",
                   (int)name.n, name.p);
        }
    }
}

static void check_configurations(struct finder *f)
{
    const struct tree *index = &f->state->indexes[INDEX_SETTINGS];
    const struct stored_text first = {
        .key = {.type = KEY_SCHEMA, .subject = WIRE_STR("")},
        .text = WIRE_STR("")};
    for (const struct stored_text *t = tree_after(index, &first); t != NULL;
         t = tree_after(index, t)) {
        if (t->key.type == KEY_CONFIG) {
            check_configuration(f, t);
        }
        arena_free(&f->arena);
    }
}

static void compare_value(struct finder *f, struct wire_str subject,
                          const char *name, const char *ours,
                          const char *theirs)
{
    if (strcmp(ours, theirs) != 0) {
        REPORT(f, DIFFERENCE_INHERITED, subject, 0,
               "The inherited %s is %s here, but %s in Confluent's registry. "
               "To choose, set it for the subject.",
               name, ours, theirs);
    }
}

static const char *flag_text(bool flag)
{
    return flag ? "true" : "false";
}

static void check_inheritance(struct finder *f, struct wire_str subject)
{
    struct registry_config ours =
        registry_config_of(f->state, subject, &f->arena);
    struct registry_config theirs =
        confluent_config_of(f->state, subject, &f->arena);
    compare_value(f, subject, "compatibility level", ours.level.p,
                  theirs.level.p);
    compare_value(f, subject, "compatibilityGroup",
                  ours.group.n > 0 ? ours.group.p : "unset",
                  theirs.group.n > 0 ? theirs.group.p : "unset");
    compare_value(f, subject, "normalize", flag_text(ours.normalize),
                  flag_text(theirs.normalize));
    compare_value(f, subject, "validateNewSchemas", flag_text(ours.validates),
                  flag_text(theirs.validates));
    compare_value(f, subject, "validateFields",
                  flag_text(ours.validates_fields),
                  flag_text(theirs.validates_fields));
    compare_value(f, subject, "mode",
                  registry_mode_names[registry_mode_of(f->state, subject)],
                  registry_mode_names[confluent_mode_of(f->state, subject)]);
}

/* ---- versions ------------------------------------------------------------ */
static void check_as_new(struct finder *f, const struct registry_version *v,
                         const struct schema_format *format)
{
    struct schema_source source;
    const char *why;
    bool validates =
        registry_config_of(f->state, v->subject, &f->arena).validates;
    if (!registry_cache_source(f->cache, f->state, subject_context(v->subject),
                               v->schema, &f->arena, &source, &why) ||
        schema_parse_new(format, source, validates, &f->arena, &why) == NULL) {
        REPORT(f, DIFFERENCE_NOT_EVOLVING, v->subject, v->version,
               "A new version like this one is rejected. %s", why);
    }
}

static void check_version(struct finder *f, const struct registry_version *v)
{
    const char *why;
    const struct parsed_schema *parsed =
        registry_cache_parse(f->cache, f->state, v, &f->arena, &why);
    bool is_latest =
        f->with_settings &&
        v == registry_find(f->state, v->subject, REGISTRY_LATEST, false);
    if (parsed == NULL) {
        REPORT(f, DIFFERENCE_UNPARSABLE, v->subject, v->version,
               "Clients get its text, but Flotilla cannot decode its records "
               "or compare a new version with it. %s",
               why);
    } else if (is_latest) {
        check_as_new(f, v, parsed->format);
    }
    if (is_latest) {
        check_inheritance(f, v->subject);
    }
}

void registry_find_differences(
    const struct registry_state *state, bool with_settings,
    void (*report)(void *arg, const struct registry_difference *difference),
    void *arg)
{
    struct finder f = {.state = state,
                       .with_settings = with_settings,
                       .cache = registry_cache_new(LIMIT_REGISTRY_CACHE),
                       .report = report,
                       .arg = arg};
    if (with_settings) {
        check_records(&f);
        check_configurations(&f);
    }
    for (const struct registry_version *v =
             registry_next(state, WIRE_STR(""), 0, true);
         v != NULL; v = registry_next(state, v->subject, v->version, true)) {
        check_version(&f, v);
        registry_cache_unpin(f.cache);
        arena_free(&f.arena);
    }
    arena_free(&f.arena);
    registry_cache_free(f.cache);
}
