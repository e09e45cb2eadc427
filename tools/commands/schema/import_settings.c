#include "tools/commands/schema/import_settings.h"

#include "registry/limits.h"
#include "registry/store/key.h"
#include "registry/store/settings.h"

#define DEFAULT_BODY "{\"compatibility\":\"BACKWARD\"}"

static bool is_global_context(const char *scope)
{
    return scope != NULL && wire_str_is(GLOBAL_CONTEXT, scope);
}

/* ---- reading ------------------------------------------------------------- */
/* Without a configuration of its own, the top level has the inherited one. */
static bool get_config(struct schema_session *s, const char *scope)
{
    return session_send(s, "GET", "/config", scope,
                        scope == NULL ? "?defaultToGlobal=true" : "", NULL);
}

struct reader {
    const struct import_plan *plan;
    struct import_setting **end;
    struct migration_report *report;
    int status;
};

/* A registry without contexts may reject the name of one. */
static void read_config(struct reader *r, const char *scope)
{
    struct schema_session *from = r->plan->from;
    bool is_context = scope != NULL && subject_name(wire_str_of(scope)).n == 0;
    if (r->status != EXIT_DONE) {
        return;
    }
    if (get_config(from, scope)) {
        struct import_setting setting = {scope, from->response.body, NULL};
        *r->end = arena_copy(&from->arena, &setting, sizeof setting);
        r->end = &(*r->end)->next;
    } else if (!session_not_found(from) &&
               !(is_context && (from->response.status == 400 ||
                                from->response.status == 422))) {
        r->status = session_fail(from, "read the source's configuration", NULL);
    }
}

/* The global configuration also governs subjects that the source lacks. */
static void read_global_configs(struct reader *r)
{
    struct schema_session *to = r->plan->to;
    const char **own, **copied = r->plan->subjects;
    if (!session_subjects(to, false, &own)) {
        r->status = session_fail(to, "list the subjects", NULL);
        return;
    }
    for (; *own != NULL; own++) {
        while (*copied != NULL && strcmp(*copied, *own) < 0) {
            copied++;
        }
        if (*copied == NULL || strcmp(*copied, *own) != 0) {
            cli_fail(to->cli, EXIT_DONE,
                     "Warning: The global compatibility level is not copied, "
                     "because this registry has subjects of its own, such as "
                     "%s.",
                     *own);
            return;
        }
    }
    read_config(r, GLOBAL_CONTEXT.p);
    read_config(r, NULL);
}

/* Visits each context before its first subject. The subjects are sorted. */
static void visit_scopes(struct reader *r,
                         void (*visit)(struct reader *r, const char *scope))
{
    const char *previous = "";
    for (const char **subject = r->plan->subjects; *subject != NULL;
         subject++) {
        const char *context =
            schema_subject_in(&r->plan->from->arena, *subject, "");
        if (context[0] != '\0' && strcmp(context, previous) != 0) {
            visit(r, context);
        }
        previous = context;
        visit(r, *subject);
    }
}

int import_settings_read(const struct import_plan *plan,
                         struct import_setting **out)
{
    struct reader r = {.plan = plan, .end = out};
    *out = NULL;
    read_global_configs(&r);
    visit_scopes(&r, read_config);
    return r.status;
}

/* ---- checking ------------------------------------------------------------ */
/* Applies the record that the destination would store: `object` with `more`. */
static void apply(struct registry_state *state, struct record_key key,
                  struct json_in object, const char *more)
{
    struct arena arena = {0};
    const char *value =
        json_in_type(object) == JSON_IN_OBJECT && json_in_count(object) > 0
            ? arena_printf(&arena, "%.*s%s}", (int)object.n - 1, object.p, more)
            : "{}";
    registry_state_apply(
        state, registry_state_stats(state)->last_offset + 1,
        record_key_write(&key, &arena),
        (struct wire_bytes){(const uint8_t *)value, (int32_t)strlen(value)});
    arena_free(&arena);
}

static void check_subject_name(struct migration_report *report,
                               const char *subject, struct arena *arena)
{
    struct registry_error error;
    if (!subject_check(wire_str_of(subject), false, arena, &error)) {
        migration_report_add(
            report, "not-copied", wire_str_of(subject), 0,
            arena_printf(arena, "It is not copied. %s", error.message));
    }
}

static void check_mode(struct reader *r, const char *scope)
{
    struct schema_session *from = r->plan->from;
    if (!session_send(from, "GET", "/mode", scope, "", NULL)) {
        return;
    }
    const char *mode = session_text(from, from->response.body, "mode");
    if (mode[0] != '\0' && strcmp(mode, "READWRITE") != 0) {
        migration_report_add(
            r->report, "not-copied", wire_str_of(scope), 0,
            arena_printf(&from->arena,
                         "Its mode %s is not copied. Set it after the import "
                         "with `flotilla schema mode`.",
                         mode));
    }
}

void import_check(const struct import_plan *plan,
                  const struct import_setting *settings,
                  struct migration_report *report)
{
    struct registry_state *state = registry_state_new();
    for (size_t i = 0; i < plan->n_items; i++) {
        const struct import_item *item = plan->items[i];
        const struct schema_version *v = &item->source;
        apply(state,
              (struct record_key){KEY_SCHEMA, wire_str_of(v->subject),
                                  v->version, -1},
              v->body, item->deleted ? ",\"deleted\":true" : "");
        if (strlen(v->text) > LIMIT_SCHEMA_BYTES) {
            migration_report_add(report, "not-copied", wire_str_of(v->subject),
                                 v->version,
                                 "It is not copied, because it is too large.");
        }
    }
    for (const struct import_setting *s = settings; s != NULL; s = s->next) {
        apply(state,
              (struct record_key){KEY_CONFIG,
                                  wire_str_of(s->scope != NULL ? s->scope : ""),
                                  0, -1},
              s->config,
              is_global_context(s->scope) ? ",\"" SETTING_CONFIRMED "\":true"
                                          : "");
    }
    migration_report_check(report, state, true);
    registry_state_release(state);
    for (const char **subject = plan->subjects; *subject != NULL; subject++) {
        check_subject_name(report, *subject, &plan->from->arena);
    }
    visit_scopes(&(struct reader){.plan = plan, .report = report}, check_mode);
}

/* ---- copying ------------------------------------------------------------- */
/* The supported settings as the body of a PUT, or NULL if there are none. */
static const char *config_body(struct schema_session *to, struct json_in config)
{
    struct json_out body = {0};
    bool any = false;
    json_out_object(&body, NULL);
    for (struct json_in name, value = {0};
         json_in_type(config) == JSON_IN_OBJECT &&
         json_in_next(config, &name, &value);) {
        struct wire_str text = WIRE_STR("compatibility");
        if (!json_in_is(name, "compatibilityLevel")) {
            json_in_string(name, &to->arena, &text);
        }
        if (json_in_is_set(value) && !setting_is_unsupported(name, value)) {
            json_out_name(&body, text);
            json_out_value(&body, NULL, value);
            any = true;
        }
    }
    const char *text = session_body(to, &body);
    return any ? text : NULL;
}

/* If the registry rejects a setting, the level alone is copied. */
static int write_config(struct schema_session *to,
                        const struct import_setting *setting, const char *body)
{
    if (session_send(to, "PUT", "/config", setting->scope, "", body)) {
        return EXIT_DONE;
    }
    const char *level = session_text(to, setting->config, "compatibilityLevel");
    bool invalid = to->response.status == 422;
    bool rejected = to->response.status / 100 == 4;
    int status = registry_report(
        to->cli, &to->response, "Cannot copy the whole configuration of %s",
        setting->scope != NULL ? setting->scope : "the registry");
    return rejected && (level[0] == '\0' ||
                        session_set_level(to, setting->scope, level) || invalid)
               ? EXIT_PARTLY
               : status;
}

int import_settings_copy(const struct import_plan *plan,
                         const struct import_setting *settings,
                         size_t *n_copied)
{
    struct schema_session *to = plan->to;
    int result = EXIT_DONE;
    for (const struct import_setting *s = settings; s != NULL; s = s->next) {
        const char *body = config_body(to, s->config);
        const char *current = get_config(to, s->scope)
                                  ? config_body(to, to->response.body)
                              : is_global_context(s->scope) ? DEFAULT_BODY
                                                            : NULL;
        if (body == NULL || (current != NULL && strcmp(current, body) == 0)) {
            continue;
        }
        ++*n_copied;
        int status =
            cli_has(to->cli, "dry-run") ? EXIT_DONE : write_config(to, s, body);
        if (status != EXIT_DONE && status != EXIT_PARTLY) {
            return status;
        }
        result = status == EXIT_PARTLY ? status : result;
    }
    return result;
}
