/* Decides changes of configurations and modes. */
#include <ctype.h>

#include "registry/store/annotations.h"
#include "registry/store/decide/decide_impl.h"
#include "registry/store/settings.h"

/* Returns the one of `choices` that the value names in any case, or null. */
static struct wire_str read_choice(struct json_in value, const char *choices,
                                   struct arena *arena)
{
    struct wire_str text;
    if (!json_in_string(value, arena, &text)) {
        return WIRE_NULL_STR;
    }
    char *upper = arena_copy(arena, text.p, (size_t)text.n + 1);
    for (char *p = upper; *p != '\0'; p++) {
        *p = (char)toupper((uint8_t)*p);
    }
    text.p = upper;
    return choice_index(text, choices) >= 0 ? text : WIRE_NULL_STR;
}

static void begin_value(const struct decider *d, struct json_out *value)
{
    json_out_object(value, NULL);
    if (d->write->subject.n > 0) {
        json_out_str(value, "subject", d->write->subject);
    }
}

static bool check_scope(struct decider *d)
{
    struct wire_str scope = d->write->subject;
    return subject_check(scope, true, d->arena, &d->out->error) &&
           (!wire_str_equal(scope, GLOBAL_CONTEXT) ||
            decide_check_upgraded(d, "A setting of :.__GLOBAL:"));
}

/* ---- configurations ------------------------------------------------------ */
static bool check_annotation(struct decider *d, const char *name,
                             struct json_in value)
{
    struct registry_schema schema = {0};
    *(strstr(name, "Metadata") != NULL ? &schema.metadata : &schema.rule_set) =
        value;
    const char *why = json_in_type(value) == JSON_IN_OBJECT
                          ? annotations_check(&schema)
                          : "it must be an object";
    return why == NULL || DECIDE_FAIL(d, REGISTRY_INVALID_CONFIG,
                                      "Invalid `%s`: %s.", name, why);
}

static bool check_setting(struct decider *d, struct json_in name,
                          struct json_in value)
{
    struct wire_str text = WIRE_STR("");
    (void)json_in_string(name, d->arena, &text);
    if (setting_is_unsupported(name, value)) {
        return DECIDE_FAIL(
            d, REGISTRY_INVALID_CONFIG,
            "The setting `%.100s` is not supported. The settings "
            "are compatibility|%s.",
            text.p, SETTINGS_SUPPORTED);
    }
    enum json_in_type type = json_in_type(value);
    if (type == JSON_IN_NULL) {
        return true;
    }
    if (choice_index(text, SETTINGS_SINCE_0_6) >= 0 &&
        !decide_check_upgraded(
            d, arena_printf(d->arena, "The setting `%s`", text.p))) {
        return false;
    }
    if (choice_index(text, SETTINGS_OF_ANNOTATIONS) >= 0) {
        return check_annotation(d, text.p, value);
    }
    if (choice_index(text, "normalize|validateNewSchemas|validateFields") >=
            0 &&
        type != JSON_IN_BOOL) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_CONFIG,
                           "`%s` must be true or false.", text.p);
    }
    bool is_on = false;
    if (wire_str_is(text, "validateFields") && json_in_bool(value, &is_on) &&
        is_on && d->write->may_have_0_6) {
        return decide_needs_level(d, "The setting `validateFields`", 20);
    }
    if (choice_index(text, "alias|compatibilityGroup") >= 0 &&
        (type != JSON_IN_STRING || value.n > LIMIT_REGISTRY_SUBJECT)) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_CONFIG,
                           "`%s` must be a string of at most %d bytes.", text.p,
                           LIMIT_REGISTRY_SUBJECT);
    }
    return !wire_str_is(text, "alias") ||
           subject_name(d->write->subject).n > 0 ||
           DECIDE_FAIL(d, REGISTRY_INVALID_CONFIG,
                       "Only a subject can have an `alias`.");
}

static bool check_config(struct decider *d, struct wire_str *level)
{
    struct json_in body = d->write->body, name, value = {0};
    if (json_in_type(body) != JSON_IN_OBJECT) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_CONFIG,
                           "The body must be an object, such as "
                           "{\"compatibility\": \"FULL\"}.");
    }
    *level = WIRE_NULL_STR;
    while (json_in_next(body, &name, &value)) {
        if (!check_setting(d, name, value)) {
            return false;
        }
        if (json_in_choice(name, "compatibility|compatibilityLevel") >= 0 &&
            json_in_is_set(value) &&
            (*level = read_choice(value, REGISTRY_LEVELS, d->arena)).n < 0) {
            return DECIDE_FAIL(d, REGISTRY_INVALID_CONFIG,
                               "Invalid compatibility level. Use one of %s.",
                               REGISTRY_LEVELS);
        }
    }
    return true;
}

/* Copies the old settings that the request leaves alone, even unknown ones. A
 * null removes a setting. Returns their number. */
static int keep_others(struct decider *d, struct json_out *to)
{
    struct json_in old = state_setting(d->state, KEY_CONFIG, d->write->subject);
    struct json_in body = d->write->body, name, value = {0};
    struct wire_str text;
    int n = 0;
    while (json_in_next(old, &name, &value) &&
           json_in_string(name, d->arena, &text)) {
        bool is_level =
            choice_index(text, "compatibilityLevel|" SETTING_CONFIRMED) >= 0;
        bool replaced =
            is_level ? json_in_get(body, "compatibility").p != NULL ||
                           json_in_get(body, "compatibilityLevel").p != NULL
                     : wire_str_is(text, "subject") ||
                           json_in_get(body, text.p).p != NULL;
        if (!replaced) {
            json_out_name(to, text);
            json_out_value(to, NULL, value);
            n++;
        }
    }
    return n;
}

bool decide_set_config(struct decider *d)
{
    static const char *const names[] = {
        "normalize",          "alias",           "compatibilityGroup",
        "validateNewSchemas", "defaultMetadata", "overrideMetadata",
        "defaultRuleSet",     "overrideRuleSet", "validateFields"};
    struct wire_str scope = d->write->subject, level = WIRE_NULL_STR;
    if (!check_scope(d) || !check_config(d, &level) || !decide_check_mode(d)) {
        return false;
    }
    struct json_out value = {0};
    int n = level.n > 0;
    begin_value(d, &value);
    json_out_object(&d->response, NULL);
    if (level.n > 0) {
        json_out_str(&value, "compatibilityLevel", level);
        json_out_str(&d->response, "compatibility", level);
    }
    if (level.n > 0 && wire_str_equal(scope, GLOBAL_CONTEXT)) {
        json_out_bool(&value, SETTING_CONFIRMED, true);
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct json_in setting = json_in_get(d->write->body, names[i]);
        if (json_in_is_set(setting)) {
            json_out_value(&value, names[i], setting);
            json_out_value(&d->response, names[i], setting);
            n++;
        }
    }
    if (n + keep_others(d, &value) > 0) {
        batch_put(d, KEY_CONFIG, scope, &value);
        return true;
    }
    /* An empty configuration would still end the inheritance of a level. */
    json_out_reset(&value);
    if (state_setting(d->state, KEY_CONFIG, scope).p != NULL) {
        batch_delete(d, KEY_CONFIG, scope, 0);
    }
    return true;
}

/* ---- modes --------------------------------------------------------------- */
bool decide_set_mode(struct decider *d)
{
    const struct registry_write *w = d->write;
    struct wire_str mode =
        read_choice(json_in_get(w->body, "mode"), REGISTRY_MODES, d->arena);
    if (!check_scope(d)) {
        return false;
    }
    if (mode.n < 0) {
        return DECIDE_FAIL(d, REGISTRY_INVALID_MODE,
                           "Invalid mode. Use one of %s.", REGISTRY_MODES);
    }
    if (wire_str_is(mode, "IMPORT") && !w->force &&
        registry_mode_of(d->state, w->subject) != REGISTRY_IMPORT &&
        registry_scope_has_versions(
            d->state, w->subject.n > 0 ? w->subject : GLOBAL_CONTEXT, false)) {
        return DECIDE_FAIL(d, REGISTRY_NOT_PERMITTED,
                           "Cannot enter IMPORT mode, because versions exist. "
                           "To import beside them, set force=true.");
    }
    struct json_out value = {0};
    begin_value(d, &value);
    json_out_str(&value, "mode", mode);
    batch_put(d, KEY_MODE, w->subject, &value);
    json_out_object(&d->response, NULL);
    json_out_str(&d->response, "mode", mode);
    return true;
}

/* The response has the settings from before the delete. */
bool decide_delete_setting(struct decider *d, enum key_type type)
{
    struct wire_str scope = d->write->subject;
    bool exists = state_setting(d->state, type, scope).p != NULL;
    if (!exists && scope.n > 0) {
        return DECIDE_FAIL(
            d, REGISTRY_NO_SUBJECT, "Subject '%.*s' has no %s of its own.",
            REGISTRY_STR(scope), type == KEY_CONFIG ? "configuration" : "mode");
    }
    if (type == KEY_CONFIG && !decide_check_mode(d)) {
        return false;
    }
    if (exists) {
        batch_delete(d, type, scope, 0);
    }
    return (type == KEY_CONFIG ? registry_config_write : registry_mode_write)(
        d->state, scope, false, &d->response, d->arena, &d->out->error);
}
