/* Connects registry/decode to the command line's client of a registry. */
#include "tools/commands/records/record_schemas.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "registry/decode/failures.h"
#include "registry/decode/fetched.h"
#include "tools/client/registry/registry_client.h"

#define DECODED_MAX ((size_t)256 << 20)
#define WARNINGS_MAX 10
#define ADVICE_WAIT_MS 1000

/* The options of `produce` for one side. */
static const struct {
    const char *subject, *version, *message;
} options[RECORD_SIDES] = {
    [SIDE_KEY] = {"key-subject", "key-schema-version", "key-message"},
    [SIDE_VALUE] = {"subject", "schema-version", "message"},
};

struct side {
    struct buffer bytes; /* the last result */
    struct arena arena;  /* of the last record */
    /* Separate, so that binary keys do not stop the lookups of values. */
    struct lookup_failures failures;
    char decoded_topic[256];
    /* For encoding: */
    struct found_schema schema; /* its state is retained */
    int32_t id;
    const char *message;
};

struct record_schemas {
    const struct cli *cli;
    struct registry_client *registry;
    struct fetched_schemas *fetched;
    struct record_decoder *decoder;
    struct side sides[RECORD_SIDES];
    int64_t n_warnings;
};

static struct record_schemas *open_registry(const struct cli *cli, int *status)
{
    struct registry_client *registry = registry_open(cli, status);
    if (registry == NULL) {
        return NULL;
    }
    struct record_schemas *s = mem_zalloc(sizeof *s);
    s->cli = cli;
    s->registry = registry;
    s->fetched = fetched_schemas_new();
    s->decoder = record_decoder_new();
    return s;
}

void record_schemas_close(struct record_schemas *s)
{
    if (s == NULL) {
        return;
    }
    if (s->n_warnings > WARNINGS_MAX) {
        cli_fail(s->cli, EXIT_DONE, "%lld more keys and values had warnings.",
                 (long long)s->n_warnings - WARNINGS_MAX);
    }
    for (struct side *side = s->sides; side < s->sides + RECORD_SIDES; side++) {
        buffer_free(&side->bytes);
        arena_free(&side->arena);
        lookup_failures_free(&side->failures);
        registry_state_release(side->schema.state);
    }
    record_decoder_free(s->decoder);
    fetched_schemas_free(s->fetched);
    registry_close(s->registry);
    mem_free(s);
}

/* Sends the lookup's requests until it has a result, or one of them fails. */
static bool fetch(struct record_schemas *s, struct schema_lookup *lookup,
                  struct registry_response *response)
{
    do {
        if (!registry_request(s->registry, "GET", lookup->path, NULL,
                              lookup->arena, response)) {
            return false;
        }
    } while (!fetched_schemas_add(s->fetched, lookup, response->body));
    return true;
}

/* ---- decoding ------------------------------------------------------------ */
struct record_schemas *record_schemas_for_consume(const struct cli *cli,
                                                  int *status)
{
    return cli_has(cli, "decode") || cli_has(cli, "registry")
               ? open_registry(cli, status)
               : NULL;
}

static struct found_schema find_id(struct record_schemas *s, struct side *side,
                                   const struct schema_id *id,
                                   struct wire_str subject)
{
    struct schema_lookup lookup = {
        .id = *id, .reader = subject, .arena = &side->arena};
    struct registry_response response;
    uint64_t now_ms = (uint64_t)cli_now_ms();
    if (fetched_schemas_find(s->fetched, &lookup, now_ms)) {
        return lookup.found;
    }
    const char *why =
        lookup_failures_find(&side->failures, id, subject, now_ms);
    if (why != NULL) {
        return (struct found_schema){.error = why};
    }
    bool outage = false;
    if (!fetch(s, &lookup, &response)) {
        outage = response.status == 0 || response.status >= 500;
        lookup.found.error = arena_printf(
            &side->arena, "Cannot fetch the schema: %s.", response.why);
    }
    if (lookup.found.error != NULL) {
        lookup_failures_add(&side->failures, outage ? NULL : id, subject,
                            lookup.found.error, (uint64_t)cli_now_ms());
    }
    return lookup.found;
}

bool record_schemas_decode(struct record_schemas *s, const char *topic,
                           enum record_side which, struct wire_bytes data,
                           struct wire_bytes header, struct decoded_side *out)
{
    struct side *side = &s->sides[which];
    struct framed_payload framed;
    *out = (struct decoded_side){0};
    if (!framing_read(data, header, &out->id, &framed)) {
        return false;
    }
    arena_free(&side->arena);
    buffer_clear(&side->bytes);
    struct wire_bytes payload = framing_join(framed, &side->arena);
    struct found_schema schema =
        find_id(s, side, &out->id,
                side_subject(wire_str_of(topic), which, &side->arena));
    const char *error =
        record_decode(s->decoder, &schema, payload, DECODED_MAX, &side->bytes);
    out->type = found_schema_type(&schema);
    if (error != NULL) {
        out->error = arena_strdup(&side->arena, error);
    } else {
        out->json =
            (struct json_in){(const char *)side->bytes.data, side->bytes.size};
        out->notes = record_notes_of(s->decoder, &schema, payload);
        snprintf(side->decoded_topic, sizeof side->decoded_topic, "%s", topic);
    }
    return true;
}

bool record_schemas_expected(const struct record_schemas *s, const char *topic,
                             enum record_side side)
{
    return s != NULL && strcmp(s->sides[side].decoded_topic, topic) == 0;
}

void record_schemas_warn(struct record_schemas *s, const char *format, ...)
{
    char text[2048];
    va_list arguments;
    if (s->n_warnings++ < WARNINGS_MAX) {
        va_start(arguments, format);
        vsnprintf(text, sizeof text, format, arguments);
        va_end(arguments);
        cli_fail(s->cli, EXIT_DONE, "%s", text);
    }
}

/* ---- encoding ------------------------------------------------------------ */
static int32_t version_option(const struct cli *cli, enum record_side side)
{
    return (int32_t)cli_number(cli, options[side].version, REGISTRY_LATEST, 1,
                               INT32_MAX);
}

/* Returns whether the side has a subject. */
static bool check_options(const struct cli *cli, enum record_side side)
{
    const char *subject = cli_value(cli, options[side].subject, NULL);
    const char *needy[] = {options[side].version, options[side].message};
    cli_once(cli, options[side].subject);
    if (subject != NULL && subject[0] == '\0') {
        cli_usage(cli, "--%s: expected the name of a subject.",
                  options[side].subject);
    }
    for (size_t i = 0; i < sizeof needy / sizeof *needy; i++) {
        cli_once(cli, needy[i]);
        if (subject == NULL && cli_has(cli, needy[i])) {
            cli_usage(cli, "--%s requires --%s.", needy[i],
                      options[side].subject);
        }
    }
    (void)version_option(cli, side);
    return subject != NULL;
}

/* Sets the side's id, and the subject and version of the lookup. */
static bool resolve_subject(struct record_schemas *s, enum record_side which,
                            struct schema_lookup *lookup,
                            struct registry_response *response)
{
    struct wire_str subject =
        wire_str_of(cli_value(s->cli, options[which].subject, NULL));
    const char *path =
        arena_printf(lookup->arena, "%s/versions/%s",
                     registry_subject_path(lookup->arena, subject),
                     cli_value(s->cli, options[which].version, "latest"));
    int64_t id, version;
    if (!registry_request(s->registry, "GET", path, NULL, lookup->arena,
                          response)) {
        return false;
    }
    if (!json_in_int(json_in_get(response->body, "id"), 1, INT32_MAX, &id) ||
        !json_in_int(json_in_get(response->body, "version"), 1, INT32_MAX,
                     &version)) {
        response->why = "the registry's response has no id and version";
        return false;
    }
    s->sides[which].id = (int32_t)id;
    /* The registry may have found the subject in another context. */
    (void)json_in_string(json_in_get(response->body, "subject"), lookup->arena,
                         &subject);
    lookup->subject = subject_qualify(WIRE_STR(""), subject, lookup->arena);
    lookup->version = (int32_t)version;
    return true;
}

/* A record has only the id, which consumers look up by the topic's subject.
 * That can lead to another context than the one of `subject`. */
static void warn_if_misread(struct record_schemas *s, enum record_side which,
                            struct wire_str subject)
{
    struct side *side = &s->sides[which];
    struct wire_str reader =
        side_subject(wire_str_of(cli_argument(s->cli, 0)), which, &side->arena);
    if (wire_str_equal(subject, reader)) {
        return;
    }
    const struct registry_version *read =
        find_id(s, side, &(struct schema_id){.number = side->id}, reader)
            .version;
    if (read != NULL && !wire_str_equal(read->schema->text,
                                        side->schema.version->schema->text)) {
        cli_fail(
            s->cli, EXIT_DONE,
            "Warning: These %ss will be misread. They have schema id %d of "
            "%.*s, but a lookup by %.*s finds another schema with that id "
            "in another context. Set the context in the consumers' "
            "registry URL, or give each context its own topic and subject.",
            record_side_names[which], (int)side->id, REGISTRY_STR(subject),
            REGISTRY_STR(reader));
    }
}

static int load_subject(struct record_schemas *s, enum record_side which)
{
    struct side *side = &s->sides[which];
    const char *subject = cli_value(s->cli, options[which].subject, NULL);
    struct schema_lookup lookup = {.arena = &side->arena};
    struct registry_response response;
    if (!resolve_subject(s, which, &lookup, &response) ||
        (!fetched_schemas_find(s->fetched, &lookup, (uint64_t)cli_now_ms()) &&
         !fetch(s, &lookup, &response))) {
        return registry_report(s->cli, &response,
                               "Cannot fetch the schema of subject %s",
                               subject);
    }
    if (lookup.found.error != NULL) {
        return cli_fail(s->cli, EXIT_FAILED,
                        "Cannot use the schema of subject %s. %s", subject,
                        lookup.found.error);
    }
    side->schema = lookup.found;
    side->message = cli_value(s->cli, options[which].message, NULL);
    (void)registry_state_retain(side->schema.state);
    if (side->message != NULL &&
        !wire_str_is(side->schema.version->schema->type, "PROTOBUF")) {
        return cli_fail(s->cli, EXIT_USAGE,
                        "--%s names a Protobuf message, but subject %s has "
                        "another type of schema.",
                        options[which].message, subject);
    }
    warn_if_misread(s, which, lookup.subject);
    return EXIT_DONE;
}

struct record_schemas *record_schemas_for_produce(const struct cli *cli,
                                                  int *status)
{
    const bool wanted[RECORD_SIDES] = {check_options(cli, SIDE_KEY),
                                       check_options(cli, SIDE_VALUE)};
    if (!wanted[SIDE_KEY] && !wanted[SIDE_VALUE]) {
        if (cli_has(cli, "registry")) {
            cli_usage(cli, "--registry requires --subject or --key-subject.");
        }
        return NULL;
    }
    struct record_schemas *s = open_registry(cli, status);
    for (enum record_side side = 0; s != NULL && side < RECORD_SIDES; side++) {
        *status = wanted[side] ? load_subject(s, side) : EXIT_DONE;
        if (*status != EXIT_DONE) {
            record_schemas_close(s);
            s = NULL;
        }
    }
    return s;
}

void record_schemas_warn_of_subject(const struct cli *cli, const char *topic)
{
    struct registry_absence absence;
    struct registry_client *registry = registry_discover(cli, &absence);
    if (registry == NULL) {
        return;
    }
    struct arena arena = {0};
    struct registry_response response;
    struct wire_str subject =
        side_subject(wire_str_of(topic), SIDE_VALUE, &arena);
    registry_limit_wait(registry, ADVICE_WAIT_MS);
    if (registry_request(registry, "GET",
                         arena_printf(&arena, "%s/versions/latest",
                                      registry_subject_path(&arena, subject)),
                         NULL, &arena, &response)) {
        cli_fail(cli, EXIT_DONE,
                 "Topic %s has a schema, but these values are written without "
                 "it, and its consumers may fail on them. To encode JSON, add "
                 "--subject %s.",
                 topic, subject.p);
    }
    arena_free(&arena);
    registry_close(registry);
}

bool record_schemas_encodes(const struct record_schemas *s,
                            enum record_side side)
{
    return s != NULL && s->sides[side].schema.version != NULL;
}

const char *record_schemas_encode(struct record_schemas *s,
                                  enum record_side which, const void **data,
                                  size_t *size)
{
    struct side *side = &s->sides[which];
    size_t mark = json_in_bom_size(*data, *size);
    struct json_in value;
    struct json_in_error invalid;
    arena_free(&side->arena);
    if (!json_in_parse((const char *)*data + mark, *size - mark, &value,
                       &invalid)) {
        return arena_printf(&side->arena, "the %s is not JSON: %s, at byte %zu",
                            record_side_names[which], invalid.why,
                            invalid.at + 1);
    }
    buffer_clear(&side->bytes);
    framing_write(side->id, &side->bytes);
    const char *error = record_encode(s->decoder, &side->schema, side->message,
                                      value, &side->bytes);
    if (error != NULL) {
        int n = (int)strlen(error);
        return arena_printf(&side->arena,
                            "the %s does not fit its schema. %.*s",
                            record_side_names[which],
                            n - (n > 0 && error[n - 1] == '.'), error);
    }
    *data = side->bytes.data;
    *size = side->bytes.size;
    return NULL;
}
