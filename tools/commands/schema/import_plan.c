#include "tools/commands/schema/import_plan.h"

#include "auth/oauth/https_get.h"
#include "registry/limits.h"

#define CONFLICTS_SHOWN 20

const char *import_item_id_path(struct arena *arena,
                                const struct import_item *item,
                                const char *rest)
{
    const char *context = schema_subject_in(arena, item->source.subject, "");
    return arena_printf(arena, "%d%s%s%s", (int)item->source.id, rest,
                        context[0] != '\0' ? "&subject=" : "",
                        https_url_escape(arena, wire_str_of(context)));
}

const char *import_item_body(struct schema_session *s,
                             const struct import_item *item, bool ids)
{
    static const char *const members[] = {"schema", "schemaType", "references",
                                          "metadata", "ruleSet"};
    struct json_out body = {0};
    json_out_object(&body, NULL);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        struct json_in value = json_in_get(item->source.body, members[i]);
        if (json_in_is_set(value)) {
            json_out_value(&body, members[i], value);
        }
    }
    if (ids) {
        json_out_int(&body, "id", item->source.id);
        json_out_int(&body, "version", item->source.version);
    }
    return session_body(s, &body);
}

/* ---- the source ---------------------------------------------------------- */
static struct wire_str key_of(struct import_plan *plan, const char *subject,
                              int32_t version)
{
    return wire_str_of(
        arena_printf(&plan->from->arena, "%d %s", (int)version, subject));
}

static bool read_subject(struct import_plan *plan, const char *subject,
                         struct buffer *items)
{
    struct schema_session *from = plan->from;
    int32_t *all, *live;
    bool ok = session_versions(from, subject, true, &all) &&
              session_versions(from, subject, false, &live);
    for (; ok && *all != 0; all++) {
        struct import_item *item = arena_zalloc(&from->arena, sizeof *item);
        item->deleted = !schema_versions_have(live, *all);
        ok = session_version(from, subject, *all, true, &item->source);
        if (ok && name_table_add(&plan->by_name, key_of(plan, subject, *all),
                                 item, &from->arena) == NULL) {
            buffer_append(items, (const void *)&item, sizeof item);
        }
    }
    return ok;
}

/* The destination rejects a reference that this leaves unresolved. */
static void append_in_order(struct import_plan *plan, struct import_item *item,
                            int depth)
{
    if (item->ordered || depth > LIMIT_SCHEMA_REFERENCES) {
        return;
    }
    item->ordered = true;
    for (int i = 0; i < item->source.n_references; i++) {
        const struct schema_reference *r = &item->source.references[i];
        const char *subject = schema_subject_in(
            &plan->from->arena, item->source.subject, r->subject);
        struct import_item *target =
            name_table_get(&plan->by_name, key_of(plan, subject, r->version));
        if (target != NULL) {
            target->referenced = true;
            append_in_order(plan, target, depth + 1);
        }
    }
    plan->items[plan->n_items++] = item;
}

static int read_source(struct import_plan *plan)
{
    struct schema_session *from = plan->from;
    struct buffer items = {0};
    if (!session_subjects(from, true, &plan->subjects)) {
        return session_fail(from, "list the source's subjects", NULL);
    }
    const char **subject = plan->subjects;
    while (*subject != NULL && read_subject(plan, *subject, &items)) {
        subject++;
    }
    struct import_item *const *all = (void *)items.data;
    size_t n = items.size / sizeof *all;
    plan->items =
        (struct import_item **)arena_array(&from->arena, n, sizeof *all);
    for (size_t i = 0; i < n; i++) {
        append_in_order(plan, all[i], 0);
    }
    buffer_free(&items);
    return *subject == NULL ? EXIT_DONE
                            : session_fail(from, "read the source's", *subject);
}

/* ---- the destination ----------------------------------------------------- */
static bool have_same_text(const struct schema_version *a,
                           const struct schema_version *b)
{
    return strcmp(a->type, b->type) == 0 && strcmp(a->text, b->text) == 0;
}

/* Registries print schemas differently, so the destination decides whether the
 * version that has an id there is the item's schema. */
static bool is_same_schema(struct schema_session *to,
                           const struct import_item *item,
                           const struct schema_version *there)
{
    return there->id == item->source.id &&
           (have_same_text(there, &item->source) ||
            (session_send(to, "POST", "/subjects", there->subject,
                          "?deleted=true", import_item_body(to, item, false)) &&
             session_check_context(to, there->subject) &&
             session_number(to->response.body, "id") == there->id));
}

/* Reads a version that has the item's id, in the item's context. `out->id` is 0
 * if there is none. */
static bool find_id_owner(struct schema_session *to,
                          const struct import_item *item,
                          struct schema_version *out)
{
    struct arena *arena = &to->arena;
    const char *context = schema_subject_in(arena, item->source.subject, "");
    const char *query =
        import_item_id_path(arena, item, "/versions?deleted=true");
    struct json_in first = {0};
    out->id = 0;
    if (!session_send(to, "GET", "/schemas/ids/", NULL, query, NULL) ||
        !json_in_next(to->response.body, NULL, &first)) {
        return to->response.why == NULL || session_not_found(to);
    }
    const char *subject = session_text(to, first, "subject");
    /* A registry may also search other contexts for an id. */
    return strcmp(schema_subject_in(arena, subject, ""), context) != 0 ||
           session_version(to, subject, session_number(first, "version"), true,
                           out);
}

/* Sets `*conflict` to the destination's version that is in the item's way. */
static bool compare_item(struct schema_session *to, struct import_item *item,
                         struct schema_version *conflict)
{
    const struct schema_version *v = &item->source;
    struct schema_version there, live;
    item->needs_copy =
        !session_version(to, v->subject, v->version, true, &there);
    if (item->needs_copy &&
        (!session_not_found(to) || !find_id_owner(to, item, &there))) {
        return false;
    }
    if (there.id != 0 && !is_same_schema(to, item, &there)) {
        *conflict = there;
    }
    item->needs_delete =
        item->deleted &&
        (item->needs_copy ||
         session_version(to, v->subject, v->version, false, &live));
    return !item->deleted || item->needs_delete || session_not_found(to);
}

static int compare_all(struct import_plan *plan)
{
    const struct cli *cli = plan->to->cli;
    size_t n_conflicts = 0;
    for (size_t i = 0; i < plan->n_items; i++) {
        struct import_item *item = plan->items[i];
        const struct schema_version *v = &item->source;
        struct schema_version conflict = {0};
        if (!compare_item(plan->to, item, &conflict)) {
            return session_fail(plan->to, "read", v->subject);
        }
        plan->n_copies += item->needs_copy;
        plan->n_deletes += item->needs_delete;
        if (conflict.id != 0 && n_conflicts++ < CONFLICTS_SHOWN) {
            cli_fail(cli, EXIT_DONE,
                     "The source's version %d of %s (id %d) conflicts with "
                     "version %d of %s (id %d).",
                     (int)v->version, v->subject, (int)v->id,
                     (int)conflict.version, conflict.subject, (int)conflict.id);
        }
    }
    return n_conflicts == 0
               ? EXIT_DONE
               : cli_fail(cli, EXIT_REFUSED,
                          "Nothing was imported: this registry uses the id or "
                          "the version of %zu schema%s for another one. Import "
                          "into a registry that has no schemas of its own.",
                          n_conflicts, n_conflicts == 1 ? "" : "s");
}

int import_plan_make(struct import_plan *plan)
{
    int status = read_source(plan);
    return status == EXIT_DONE ? compare_all(plan) : status;
}
