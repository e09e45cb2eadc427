/* The list of formats, and the findings of a comparison. */
#include "registry/format/format.h"

#include "base/assert.h"
#include "registry/avro/avro.h"
#include "registry/json/json_schema.h"
#include "registry/protobuf/protobuf.h"

const struct schema_format *const schema_formats[] = {
    &avro_format,
    &json_schema_format,
    &protobuf_format,
    NULL,
};

const struct schema_format *schema_format_find(struct wire_str name)
{
    if (name.n <= 0) {
        name = WIRE_STR("AVRO");
    }
    for (int i = 0; schema_formats[i] != NULL; i++) {
        if (wire_str_is(name, schema_formats[i]->name)) {
            return schema_formats[i];
        }
    }
    return NULL;
}

const struct parsed_schema *schema_parse_new(const struct schema_format *format,
                                             struct schema_source source,
                                             bool validates,
                                             struct arena *arena,
                                             const char **why)
{
    const char *broken = NULL;
    source.strict = true;
    source.lax = false;
    const struct parsed_schema *parsed = format->parse(&source, arena, &broken);
    ASSERT(parsed != NULL ? parsed->format == format : broken != NULL);
    *why = NULL;
    if (parsed != NULL) {
        /* cppcheck-suppress returnDanglingLifetime ; it is in the arena */
        return parsed;
    }
    source.lax = true;
    parsed = format->parse(&source, arena, why);
    if (parsed == NULL) {
        return NULL;
    }
    if (validates && !format->always_lax) {
        *why = arena_printf(arena,
                            "%s To accept it anyway, set validateNewSchemas to "
                            "false for the subject.",
                            broken);
        return NULL;
    }
    *why = arena_printf(arena, "Some tools will reject the schema. %s", broken);
    return parsed;
}

void schema_findings_add(struct schema_findings *findings,
                         struct schema_finding finding)
{
    bool first_error = !finding.warning && !findings->incompatible;
    findings->incompatible |= !finding.warning;
    if (findings->n < SCHEMA_FINDINGS_MAX) {
        findings->items[findings->n++] = finding;
    } else if (first_error) {
        findings->items[findings->n - 1] = finding;
    }
}
