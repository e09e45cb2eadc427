#include "registry/format/level.h"

struct schema_level schema_level_of(const char *name)
{
    bool full = strstr(name, "FULL") != NULL;
    return (struct schema_level){
        .backward = full || strstr(name, "BACKWARD") != NULL,
        .forward = full || strstr(name, "FORWARD") != NULL,
        .transitive = strstr(name, "TRANSITIVE") != NULL};
}

const char *schema_level_name(struct schema_level level)
{
    static const char *const names[2][2][2] = {
        {{"NONE", "NONE"}, {"FORWARD", "FORWARD_TRANSITIVE"}},
        {{"BACKWARD", "BACKWARD_TRANSITIVE"}, {"FULL", "FULL_TRANSITIVE"}}};
    return names[level.backward][level.forward][level.transitive];
}

const struct schema_finding schema_type_changed = {
    .rule = "SCHEMA_TYPE_CHANGED",
    .message = "The schema type differs.",
    .remedy = "Use another subject, or set the compatibility level to NONE."};

const char *schema_finding_text(const struct schema_finding *f, int32_t version,
                                struct arena *arena)
{
    bool has_path = f->path != NULL && f->path[0] != '\0';
    return arena_printf(arena, "%s%s%s%s%s (%s, compared with version %d)",
                        has_path ? f->path : "", has_path ? ": " : "",
                        f->message, f->remedy != NULL ? " " : "",
                        f->remedy != NULL ? f->remedy : "", f->rule,
                        (int)version);
}
