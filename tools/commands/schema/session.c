#include "tools/commands/schema/session.h"

#include <stdlib.h>

#include "registry/store/subject.h"
#include "tools/commands/schema/text.h"

#define SUBJECTS "/subjects"
enum { NO_VERSION = 40402 };
/* The errors for deleting again. */
enum { SUBJECT_SOFT_DELETED = 40404, VERSION_SOFT_DELETED = 40406 };

int session_run(const struct cli *cli, int (*run)(struct schema_session *s))
{
    int status;
    cli_output(cli);
    struct schema_session s = {.cli = cli,
                               .registry = registry_open(cli, &status)};
    if (s.registry != NULL) {
        status = run(&s);
    }
    session_close(&s);
    return status;
}

void session_close(struct schema_session *s)
{
    registry_close(s->registry);
    arena_free(&s->arena);
}

/* ---- JSON ---------------------------------------------------------------- */
static const char *text_of(struct schema_session *s, struct json_in value)
{
    struct wire_str text = WIRE_STR("");
    json_in_string(value, &s->arena, &text);
    return text.p;
}

const char *session_text(struct schema_session *s, struct json_in object,
                         const char *name)
{
    return text_of(s, json_in_get(object, name));
}

static int32_t number_of(struct json_in value)
{
    int64_t number = 0;
    json_in_int(value, 0, INT32_MAX, &number);
    return (int32_t)number;
}

int32_t session_number(struct json_in object, const char *name)
{
    return number_of(json_in_get(object, name));
}

const char *session_body(struct schema_session *s, struct json_out *out)
{
    json_out_end_all(out);
    return schema_take_text(&s->arena, &out->text);
}

/* ---- requests ------------------------------------------------------------ */
bool session_send(struct schema_session *s, const char *method,
                  const char *prefix, const char *subject, const char *suffix,
                  const char *body)
{
    const char *segment =
        subject == NULL
            ? ""
            : registry_subject_path(&s->arena, wire_str_of(subject)) +
                  strlen(SUBJECTS);
    return registry_request(
        s->registry, method,
        arena_printf(&s->arena, "%s%s%s", prefix, segment, suffix), body,
        &s->arena, &s->response);
}

bool session_check_context(struct schema_session *s, const char *subject)
{
    struct wire_str sent = wire_str_of(subject);
    struct wire_str found =
        wire_str_of(session_text(s, s->response.body, "subject"));
    if (subject_context(sent).n > 0 || subject_context(found).n == 0 ||
        !wire_str_equal(subject_name(sent), subject_name(found))) {
        return true;
    }
    s->response = (struct registry_response){
        .status = NO_VERSION / 100,
        .error = NO_VERSION,
        .why = arena_printf(
            &s->arena, "only subject %s, in another context, has that version",
            found.p)};
    return false;
}

bool session_not_found(const struct schema_session *s)
{
    return s->response.error / 100 == 404;
}

int session_fail(const struct schema_session *s, const char *verb,
                 const char *subject)
{
    return registry_report(s->cli, &s->response, "Cannot %s%s%s", verb,
                           subject != NULL ? " subject " : "",
                           subject != NULL ? subject : "");
}

/* Returns room for the items of the response, and a final zero. */
static void *allocate_list(struct schema_session *s, size_t size)
{
    return arena_array(&s->arena, (size_t)json_in_count(s->response.body) + 1,
                       size);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int by_number(const void *a, const void *b)
{
    int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;
    return (x > y) - (x < y);
}

bool session_subjects(struct schema_session *s, bool deleted,
                      const char ***subjects)
{
    size_t n = 0;
    if (!session_send(s, "GET", SUBJECTS, NULL, deleted ? "?deleted=true" : "",
                      NULL)) {
        return false;
    }
    *subjects = (const char **)allocate_list(s, sizeof **subjects);
    for (struct json_in item = {0};
         json_in_next(s->response.body, NULL, &item);) {
        (*subjects)[n++] = text_of(s, item);
    }
    qsort((void *)*subjects, n, sizeof **subjects, by_text);
    return true;
}

bool session_versions(struct schema_session *s, const char *subject,
                      bool deleted, int32_t **versions)
{
    size_t n = 0;
    bool found =
        session_send(s, "GET", SUBJECTS, subject,
                     deleted ? "/versions?deleted=true" : "/versions", NULL);
    *versions = allocate_list(s, sizeof **versions);
    for (struct json_in item = {0};
         found && json_in_next(s->response.body, NULL, &item);) {
        (*versions)[n] = number_of(item);
        n += (*versions)[n] > 0;
    }
    qsort(*versions, n, sizeof **versions, by_number);
    return found || session_not_found(s);
}

struct schema_version session_read_version(struct schema_session *s)
{
    const struct json_in body = s->response.body;
    const struct json_in list = json_in_get(body, "references");
    const char *type = session_text(s, body, "schemaType");
    struct schema_version v = {
        .subject = session_text(s, body, "subject"),
        .type = type[0] != '\0' ? type : "AVRO",
        .text = session_text(s, body, "schema"),
        .version = session_number(body, "version"),
        .id = session_number(body, "id"),
        .references = arena_array(&s->arena, (size_t)json_in_count(list),
                                  sizeof *v.references),
        .body = body};
    for (struct json_in item = {0}; json_in_next(list, NULL, &item);) {
        v.references[v.n_references++] = (struct schema_reference){
            .name = session_text(s, item, "name"),
            .subject = session_text(s, item, "subject"),
            .version = session_number(item, "version")};
    }
    return v;
}

bool schema_versions_have(const int32_t *versions, int32_t version)
{
    while (*versions != 0 && *versions != version) {
        versions++;
    }
    return *versions != 0;
}

bool session_version(struct schema_session *s, const char *subject,
                     int32_t version, bool deleted, struct schema_version *out)
{
    const char *suffix = arena_printf(
        &s->arena, "/versions/%s%s",
        version == SCHEMA_LATEST ? "latest"
                                 : arena_printf(&s->arena, "%d", (int)version),
        deleted ? "?deleted=true" : "");
    if (!session_send(s, "GET", SUBJECTS, subject, suffix, NULL) ||
        !session_check_context(s, subject)) {
        return false;
    }
    *out = session_read_version(s);
    out->subject = subject;
    return true;
}

bool session_referrer(struct schema_session *s, const char *subject,
                      int32_t version, int32_t *id)
{
    struct json_in first = {0};
    bool ok = session_send(
        s, "GET", SUBJECTS, subject,
        arena_printf(&s->arena, "/versions/%d/referencedby", (int)version),
        NULL);
    *id = ok && json_in_next(s->response.body, NULL, &first) ? number_of(first)
                                                             : 0;
    return ok || session_not_found(s);
}

/* Registries differ in how they say that a subject has no setting. */
static bool read_setting(struct schema_session *s, const char *prefix,
                         const char *member, const char *subject,
                         const char **value, bool *own)
{
    const char *const subjects[] = {subject, subject, NULL};
    const char *const queries[] = {"", "?defaultToGlobal=true", ""};
    for (int i = 0; i < 3; i++) {
        bool found =
            session_send(s, "GET", prefix, subjects[i], queries[i], NULL);
        *value = session_text(s, s->response.body, member);
        *own = i == 0;
        if ((*value)[0] != '\0' || subjects[i] == NULL ||
            (!found && !session_not_found(s))) {
            return found;
        }
    }
    return false;
}

static bool write_setting(struct schema_session *s, const char *prefix,
                          const char *member, const char *subject,
                          const char *value, const char *query)
{
    if (value == NULL) {
        return session_send(s, "DELETE", prefix, subject, "", NULL) ||
               session_not_found(s);
    }
    struct json_out body = {0};
    json_out_object(&body, NULL);
    json_out_text(&body, member, value);
    return session_send(s, "PUT", prefix, subject, query,
                        session_body(s, &body));
}

bool session_level(struct schema_session *s, const char *subject,
                   const char **level, bool *own)
{
    return read_setting(s, "/config", "compatibilityLevel", subject, level,
                        own);
}

bool session_set_level(struct schema_session *s, const char *subject,
                       const char *level)
{
    return write_setting(s, "/config", "compatibility", subject, level, "");
}

bool session_mode(struct schema_session *s, const char *subject,
                  const char **mode, bool *own)
{
    return read_setting(s, "/mode", "mode", subject, mode, own);
}

bool session_set_mode(struct schema_session *s, const char *subject,
                      const char *mode, bool force)
{
    return write_setting(s, "/mode", "mode", subject, mode,
                         force ? "?force=true" : "");
}

bool session_delete(struct schema_session *s, const char *subject,
                    int32_t version, bool permanent)
{
    const char *path =
        version == SCHEMA_LATEST
            ? ""
            : arena_printf(&s->arena, "/versions/%d", (int)version);
    bool deleted = session_send(s, "DELETE", SUBJECTS, subject, path, NULL) ||
                   s->response.error == SUBJECT_SOFT_DELETED ||
                   s->response.error == VERSION_SOFT_DELETED ||
                   (s->response.resent && session_not_found(s));
    if (!deleted || !permanent) {
        return deleted;
    }
    return session_send(s, "DELETE", SUBJECTS, subject,
                        arena_printf(&s->arena, "%s?permanent=true", path),
                        NULL) ||
           (s->response.resent && session_not_found(s));
}

const char *schema_subject_in(struct arena *arena, const char *parent,
                              const char *name)
{
    const char *end =
        strncmp(parent, ":.", 2) == 0 ? strchr(parent + 1, ':') : NULL;
    return end == NULL || strncmp(name, ":.", 2) == 0
               ? name
               : arena_printf(arena, "%.*s%s", (int)(end + 1 - parent), parent,
                              name);
}

const char *schema_optional_subject(const struct cli *cli)
{
    if (cli_n_arguments(cli) > 1) {
        cli_usage(cli, "Specify at most one subject.");
    }
    return cli_n_arguments(cli) == 1 ? cli_argument(cli, 0) : NULL;
}
