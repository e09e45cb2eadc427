#include "tools/commands/schema/publish.h"

#include "registry/protobuf/protobuf.h"
#include "tools/commands/schema/local_check.h"

enum { INCOMPATIBLE_STATUS = 409, INVALID_SCHEMA = 42201 };

static const char *label_of(const struct schema_draft *d)
{
    return d->file != NULL ? d->file : d->subject;
}

static const char *body_of(struct schema_session *s,
                           const struct schema_draft *d)
{
    struct json_out body = {0};
    json_out_object(&body, NULL);
    json_out_text(&body, "schemaType", d->type);
    json_out_text(&body, "schema", d->plain_text);
    json_out_array(&body, "references");
    for (int i = 0; i < d->n_references; i++) {
        const struct schema_reference *r = &d->references[i];
        json_out_object(&body, NULL);
        json_out_text(&body, "name", r->name);
        json_out_text(&body, "subject", r->subject);
        json_out_int(&body, "version",
                     r->draft != NULL ? r->draft->version : r->version);
        json_out_end(&body);
    }
    return session_body(s, &body);
}

static bool post(struct schema_session *s, const struct schema_draft *d,
                 const char *prefix, const char *suffix)
{
    if (cli_has(s->cli, "normalize")) {
        suffix = arena_printf(&s->arena, "%s%cnormalize=true", suffix,
                              strchr(suffix, '?') != NULL ? '&' : '?');
    }
    return session_send(s, "POST", prefix, d->subject, suffix, body_of(s, d));
}

/* The registry has seen a text without the file's line breaks, so for an
 * invalid schema, our own parser has the better message. */
static int fail(struct schema_session *s, struct schema_draft *d,
                const char *verb)
{
    const struct registry_response response = s->response;
    if (response.error == INVALID_SCHEMA) {
        int status = local_parse(s, d);
        if (status != EXIT_DONE) {
            return status;
        }
    }
    int status =
        registry_report(s->cli, &response, "Cannot %s %s for subject %s", verb,
                        label_of(d), d->subject);
    return response.error == INVALID_SCHEMA         ? EXIT_USAGE
           : response.status == INCOMPATIBLE_STATUS ? EXIT_REFUSED
                                                    : status;
}

static bool look_up(struct schema_session *s, struct schema_draft *d)
{
    if (!post(s, d, "/subjects", "") || !session_check_context(s, d->subject)) {
        return false;
    }
    d->version = session_number(s->response.body, "version");
    d->id = session_number(s->response.body, "id");
    return true;
}

/* ---- checking ------------------------------------------------------------ */
static bool pin_reference(struct schema_session *s,
                          const struct schema_draft *d,
                          struct schema_reference *r)
{
    struct schema_version found;
    if (!session_version(s,
                         schema_subject_in(&s->arena, d->subject, r->subject),
                         r->version, false, &found)) {
        return false;
    }
    r->version = found.version;
    return true;
}

/* An import that only defines options needs no reference. */
static int check_without(struct schema_session *s, struct schema_draft *d,
                         const char *import)
{
    bool needed = !local_is_valid(s, d);
    return cli_fail(s->cli, needed ? EXIT_NOT_FOUND : EXIT_DONE,
                    "%s imports \"%s\", which is neither a file nor a subject. "
                    "%s",
                    label_of(d), import,
                    needed ? "Add its directory as an import path."
                           : "No type needs it, so it gets no reference.");
}

static int pin_references(struct schema_session *s, struct schema_draft *d)
{
    const char *missing = NULL;
    int kept = 0;
    for (int i = 0; i < d->n_references; i++) {
        struct schema_reference r = d->references[i];
        if (r.draft != NULL || pin_reference(s, d, &r)) {
            d->references[kept++] = r;
        } else if (session_not_found(s) && strcmp(r.name, r.subject) == 0 &&
                   strcmp(d->type, "PROTOBUF") == 0 &&
                   r.version == SCHEMA_LATEST) {
            missing = missing != NULL ? missing : r.name;
        } else {
            return registry_report(s->cli, &s->response,
                                   "Cannot read the reference %s of %s", r.name,
                                   label_of(d));
        }
    }
    d->n_references = kept;
    return missing != NULL ? check_without(s, d, missing) : EXIT_DONE;
}

static bool refers_to_new(const struct schema_draft *d)
{
    for (int i = 0; i < d->n_references; i++) {
        if (d->references[i].draft != NULL &&
            d->references[i].draft->version == 0) {
            return true;
        }
    }
    return false;
}

static void read_verdict(struct schema_session *s, struct schema_draft *d)
{
    const struct json_in messages = json_in_get(s->response.body, "messages");
    bool compatible = false;
    json_in_bool(json_in_get(s->response.body, "is_compatible"), &compatible);
    for (struct json_in item = {0};
         !compatible && json_in_next(messages, NULL, &item);) {
        struct wire_str text = WIRE_STR("");
        json_in_string(item, &s->arena, &text);
        draft_add_problem(&s->arena, d, text.p);
    }
    if (!compatible && d->n_problems == 0) {
        draft_add_problem(&s->arena, d, "The registry gives no reason.");
    }
    d->state = compatible ? DRAFT_COMPATIBLE : DRAFT_INCOMPATIBLE;
}

int draft_check(struct schema_session *s, struct schema_draft *d)
{
    int status = pin_references(s, d);
    d->n_problems = 0;
    if (status != EXIT_DONE || refers_to_new(d)) {
        return status != EXIT_DONE ? status : local_check(s, d);
    }
    if (look_up(s, d)) {
        d->state = DRAFT_REGISTERED;
        return EXIT_DONE;
    }
    if (!session_not_found(s)) {
        return fail(s, d, "look up");
    }
    if (d->new_level != NULL) {
        return local_check(s, d);
    }
    if (post(s, d, "/compatibility/subjects", "/versions?verbose=true")) {
        read_verdict(s, d);
        return EXIT_DONE;
    }
    /* Some registries check only against one version. */
    return s->response.status == 404 || s->response.status == 405
               ? local_check(s, d)
               : fail(s, d, "check");
}

/* ---- registering --------------------------------------------------------- */
static void warn_of_ambiguity(struct schema_session *s,
                              const struct schema_draft *d)
{
    struct protobuf_ambiguity found = {0};
    if (strcmp(d->type, "PROTOBUF") == 0 &&
        protobuf_find_ambiguous(wire_str_of(d->plain_text), &s->arena,
                                &found) == NULL &&
        found.n > 0) {
        cli_fail(s->cli, EXIT_DONE,
                 "In %s, clients disagree about the index of the nested "
                 "message %s. If that is the type of any record, see `flotilla "
                 "schema audit --help`.",
                 label_of(d), found.messages[0]);
    }
}

int draft_register(struct schema_session *s, struct schema_draft *d)
{
    if (d->state == DRAFT_REGISTERED || d->state == DRAFT_ADDED) {
        return EXIT_DONE;
    }
    if (!post(s, d, "/subjects", "/versions")) {
        return fail(s, d, "register");
    }
    warn_of_ambiguity(s, d);
    d->state = DRAFT_ADDED;
    d->id = session_number(s->response.body, "id");
    d->version = session_number(s->response.body, "version");
    /* Older registries respond with only the id. */
    return d->version > 0 || look_up(s, d) ? EXIT_DONE : fail(s, d, "look up");
}
