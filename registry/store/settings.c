#include "registry/store/settings.h"

#include "registry/format/level.h"
#include "registry/store/state_impl.h"

/* ---- inheritance --------------------------------------------------------- */
enum { OWN, CONTEXT, TOP, GLOBAL, N_SCOPES };

/* The values of a scope and of those around it. Each may be absent. */
struct scopes {
    struct json_in at[N_SCOPES];
    bool in_default_context;
};

static struct scopes scopes_of(const struct registry_state *state,
                               enum key_type type, struct wire_str scope)
{
    struct wire_str context = {scope.p, scope.n - subject_name(scope).n};
    struct scopes s = {.in_default_context = context.n == 0};
    s.at[GLOBAL] = state_setting(state, type, GLOBAL_CONTEXT);
    if (!wire_str_equal(scope, GLOBAL_CONTEXT)) {
        s.at[OWN] = state_setting(state, type, scope);
        s.at[CONTEXT] = state_setting(state, type, context);
        s.at[TOP] = state_setting(state, type, WIRE_STR(""));
    }
    return s;
}

static struct json_in nested(const struct scopes *s, const char *name)
{
    struct json_in value = {0};
    for (int i = 0; i < N_SCOPES && !json_in_is_set(value); i++) {
        value = json_in_get(s->at[i], name);
    }
    return json_in_is_set(value) ? value : (struct json_in){0};
}

/* The one value from which Confluent's registry takes most settings. */
static struct json_in first_value(const struct scopes *s)
{
    return s->at[OWN].p != NULL       ? s->at[OWN]
           : s->at[CONTEXT].p != NULL ? s->at[CONTEXT]
                                      : s->at[GLOBAL];
}

static struct json_in of_first(const struct scopes *s, const char *name)
{
    struct json_in value = json_in_get(first_value(s), name);
    return json_in_is_set(value) ? value : (struct json_in){0};
}

/* For the few settings with which the top level completes a scope's own. */
static struct json_in of_first_or_top(const struct scopes *s, const char *name)
{
    struct json_in value = of_first(s, name);
    return value.p == NULL && s->at[OWN].p != NULL
               ? json_in_get(s->at[TOP], name)
               : value;
}

bool setting_is_readable(enum key_type type, struct json_in value)
{
    struct json_in level = json_in_get(value, "compatibilityLevel");
    if (type == KEY_MODE) {
        return json_in_choice(json_in_get(value, "mode"), REGISTRY_MODES) >= 0;
    }
    return json_in_type(value) == JSON_IN_OBJECT &&
           (!json_in_is_set(level) ||
            json_in_choice(level, REGISTRY_LEVELS) >= 0);
}

/* ---- configuration ------------------------------------------------------- */
/* Whether the member belongs to the record, and is not a setting. */
static bool is_bookkeeping(struct json_in name)
{
    return json_in_choice(
               name, "subject|offset|ts|timestamp|" SETTING_CONFIRMED) >= 0;
}

bool setting_is_unsupported(struct json_in name, struct json_in value)
{
    bool flag = true;
    (void)json_in_bool(value, &flag);
    bool is_default =
        !json_in_is_set(value) ||
        (json_in_choice(name, "validateRules|aliasForDeks") >= 0 && !flag) ||
        (json_in_is(name, "compatibilityPolicy") &&
         json_in_is(value, "STRICT"));
    return !is_default && !is_bookkeeping(name) &&
           json_in_choice(
               name, "compatibility|compatibilityLevel|" SETTINGS_SUPPORTED) <
               0;
}

/* Adds the checks of a level, which is BACKWARD if it is absent. */
static void add_level(struct registry_config *c, struct json_in value,
                      struct arena *arena)
{
    struct wire_str name = WIRE_STR("BACKWARD");
    (void)json_in_string(value, arena, &name);
    struct schema_level level = schema_level_of(name.p);
    c->backward |= level.backward;
    c->forward |= level.forward;
    c->transitive |= level.transitive;
    c->level = wire_str_of(schema_level_name(
        (struct schema_level){c->backward, c->forward, c->transitive}));
}

static struct registry_config read_as_confluent(const struct scopes *s,
                                                struct arena *arena)
{
    struct registry_config c = {
        .group = WIRE_NULL_STR,
        .validates = true,
        .default_metadata = of_first(s, "defaultMetadata"),
        .override_metadata = of_first(s, "overrideMetadata"),
        .default_rules = of_first(s, "defaultRuleSet"),
        .override_rules = of_first(s, "overrideRuleSet")};
    add_level(&c, of_first(s, "compatibilityLevel"), arena);
    (void)json_in_bool(of_first_or_top(s, "normalize"), &c.normalize);
    (void)json_in_bool(of_first_or_top(s, "validateNewSchemas"), &c.validates);
    (void)json_in_bool(of_first_or_top(s, "validateFields"),
                       &c.validates_fields);
    (void)json_in_string(of_first_or_top(s, "compatibilityGroup"), arena,
                         &c.group);
    return c;
}

struct registry_config confluent_config_of(const struct registry_state *state,
                                           struct wire_str scope,
                                           struct arena *arena)
{
    struct scopes s = scopes_of(state, KEY_CONFIG, scope);
    return read_as_confluent(&s, arena);
}

struct registry_config registry_config_of(const struct registry_state *state,
                                          struct wire_str scope,
                                          struct arena *arena)
{
    struct scopes s = scopes_of(state, KEY_CONFIG, scope);
    struct registry_config c = read_as_confluent(&s, arena);
    (void)json_in_bool(nested(&s, "normalize"), &c.normalize);
    (void)json_in_bool(nested(&s, "validateNewSchemas"), &c.validates);
    (void)json_in_bool(nested(&s, "validateFields"), &c.validates_fields);
    if (json_in_get(s.at[GLOBAL], SETTING_CONFIRMED).p == NULL) {
        s.at[GLOBAL] = (struct json_in){0};
    }
    add_level(&c, nested(&s, "compatibilityLevel"), arena);
    /* A group exempts versions from the check, so both ways must name it. */
    struct wire_str group = WIRE_NULL_STR;
    (void)json_in_string(nested(&s, "compatibilityGroup"), arena, &group);
    c.group =
        group.n > 0 && wire_str_equal(group, c.group) ? group : WIRE_NULL_STR;
    return c;
}

struct wire_str registry_resolve_alias(const struct registry_state *state,
                                       struct wire_str subject,
                                       struct arena *arena)
{
    struct json_in config = state_setting(state, KEY_CONFIG, subject);
    struct wire_str alias;
    if (!json_in_string(json_in_get(config, "alias"), arena, &alias) ||
        alias.n == 0) {
        return subject;
    }
    return subject_qualify(subject_context(subject), alias, arena);
}

/* Whether the scope has settings even if no record sets them. */
static bool has_defaults(struct wire_str scope)
{
    return scope.n == 0 || wire_str_equal(scope, GLOBAL_CONTEXT);
}

#define INHERITED_SETTINGS                                                \
    "compatibilityLevel|normalize|compatibilityGroup|" SETTINGS_SINCE_0_6 \
    "|" SETTINGS_SINCE_0_7

static void write_inherited(const struct registry_config *c,
                            struct json_out *out)
{
    const struct {
        const char *name;
        struct json_in value;
    } annotations[] = {{"defaultMetadata", c->default_metadata},
                       {"overrideMetadata", c->override_metadata},
                       {"defaultRuleSet", c->default_rules},
                       {"overrideRuleSet", c->override_rules}};
    if (c->normalize) {
        json_out_bool(out, "normalize", true);
    }
    if (c->group.n > 0) {
        json_out_str(out, "compatibilityGroup", c->group);
    }
    if (!c->validates) {
        json_out_bool(out, "validateNewSchemas", false);
    }
    if (c->validates_fields) {
        json_out_bool(out, "validateFields", true);
    }
    for (size_t i = 0; i < sizeof annotations / sizeof *annotations; i++) {
        if (annotations[i].value.p != NULL) {
            json_out_value(out, annotations[i].name, annotations[i].value);
        }
    }
}

bool registry_config_write(const struct registry_state *state,
                           struct wire_str scope, bool inherit,
                           struct json_out *out, struct arena *arena,
                           struct registry_error *error)
{
    struct json_in own = state_setting(state, KEY_CONFIG, scope);
    if (own.p == NULL && !inherit && !has_defaults(scope)) {
        return registry_fail(error, arena, REGISTRY_NO_CONFIG,
                             "Subject '%.*s' has no configuration of its own.",
                             REGISTRY_STR(scope));
    }
    struct registry_config c = registry_config_of(state, scope, arena);
    const char *written = inherit ? INHERITED_SETTINGS : "compatibilityLevel";
    json_out_object(out, NULL);
    json_out_str(out, "compatibilityLevel", c.level);
    if (inherit) {
        write_inherited(&c, out);
    }
    struct json_in name, value = {0};
    struct wire_str text;
    while (json_in_next(own, &name, &value)) {
        if (json_in_is_set(value) && !is_bookkeeping(name) &&
            json_in_choice(name, written) < 0 &&
            json_in_string(name, arena, &text)) {
            json_out_name(out, text);
            json_out_value(out, NULL, value);
        }
    }
    json_out_end(out);
    return true;
}

/* ---- modes --------------------------------------------------------------- */
const char *const registry_mode_names[] = {"READWRITE", "READONLY",
                                           "READONLY_OVERRIDE", "IMPORT"};

/* Unlike in Confluent's registry, a top level that restricts writes covers the
 * named contexts too. An import relies on that. */
static struct json_in mode_in(const struct registry_state *state,
                              struct wire_str scope)
{
    struct scopes s = scopes_of(state, KEY_MODE, scope);
    for (int i = CONTEXT; i < N_SCOPES; i++) {
        struct json_in mode = json_in_get(s.at[i], "mode");
        if (json_in_is(mode, "READONLY_OVERRIDE")) {
            return mode;
        }
    }
    if (!s.in_default_context &&
        json_in_is(json_in_get(s.at[TOP], "mode"), "READWRITE")) {
        s.at[TOP] = (struct json_in){0};
    }
    return nested(&s, "mode");
}

static enum registry_mode mode_named(struct json_in name)
{
    int mode = json_in_choice(name, REGISTRY_MODES);
    return mode < 0 ? REGISTRY_READWRITE : (enum registry_mode)mode;
}

enum registry_mode registry_mode_of(const struct registry_state *state,
                                    struct wire_str scope)
{
    return mode_named(mode_in(state, scope));
}

enum registry_mode confluent_mode_of(const struct registry_state *state,
                                     struct wire_str scope)
{
    struct scopes s = scopes_of(state, KEY_MODE, scope);
    return mode_named(of_first(&s, "mode"));
}

bool registry_mode_write(const struct registry_state *state,
                         struct wire_str scope, bool inherit,
                         struct json_out *out, struct arena *arena,
                         struct registry_error *error)
{
    bool effective = inherit || has_defaults(scope);
    struct json_in mode =
        effective ? mode_in(state, scope)
                  : json_in_get(state_setting(state, KEY_MODE, scope), "mode");
    if (mode.p == NULL && !effective) {
        return registry_fail(error, arena, REGISTRY_NO_MODE,
                             "Subject '%.*s' has no mode of its own.",
                             REGISTRY_STR(scope));
    }
    struct wire_str name = WIRE_STR("READWRITE");
    (void)json_in_string(mode, arena, &name);
    json_out_object(out, NULL);
    json_out_str(out, "mode", name);
    json_out_end(out);
    return true;
}
