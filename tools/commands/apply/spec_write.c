/* Writes a spec as YAML. Equal specs give equal bytes. */
#include <ctype.h>
#include <strings.h>
#include <yaml.h>

#include "base/assert.h"
#include "base/utf8.h"
#include "metadata/security/acl_input.h"
#include "metadata/security/roles.h"
#include "tools/commands/apply/spec.h"

/* Integers in this file are libyaml's node ids. */
struct writer {
    yaml_document_t yaml;
    struct arena arena;
    const struct spec_item *last_acl;
    int operations; /* the list in the entry of last_acl */
    const char *last_role;
    int members; /* the list in the entry of last_role */
};

static bool is_text(const char *text)
{
    return utf8_is_valid(text, strlen(text));
}

bool spec_is_writable(const struct spec_item *item, struct arena *a)
{
    const char *names[SPEC_QUOTA_PARTS] = {0};
    bool ok = is_text(item->name) &&
              (item->kind != SPEC_ACL || item->acl.host[0] != '\0');
    if (item->kind == SPEC_ROLE) {
        struct acl again;
        ok = ok && acl_input_member(item->acl.name, item->acl.principal, &again,
                                    a) == NULL;
    }
    if (item->kind == SPEC_QUOTA) {
        spec_quota_names(item, a, names);
        ok = strstr(item->name, "%00") == NULL;
    }
    for (int i = 0; ok && i < SPEC_QUOTA_PARTS; i++) {
        ok = names[i] == NULL ||
             (is_text(names[i]) && strcmp(names[i], SPEC_QUOTA_DEFAULT) != 0);
    }
    for (int i = 0; ok && i < item->n_settings; i++) {
        ok = is_text(item->settings[i].value);
    }
    return ok;
}

/* With valid UTF-8, libyaml fails only if it runs out of memory. */
static int checked(int result)
{
    ASSERT(result != 0);
    return result;
}

static int styled(struct writer *w, const char *text, yaml_scalar_style_t style)
{
    return checked(yaml_document_add_scalar(
        &w->yaml, NULL, (yaml_char_t *)arena_strdup(&w->arena, text), -1,
        style));
}

static int scalar(struct writer *w, const char *text, bool quoted)
{
    return styled(
        w, text,
        quoted ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE);
}

/* Quotes text that other YAML tools might read as a number, a boolean or null.
 */
static int string(struct writer *w, const char *text)
{
    static const char *const reserved[] = {"y",   "n",    "yes",   "no",  "on",
                                           "off", "true", "false", "null"};
    bool quoted = !isalpha((unsigned char)text[0]);
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++) {
        quoted = quoted || strcasecmp(text, reserved[i]) == 0;
    }
    return scalar(w, text, quoted);
}

static int new_map(struct writer *w)
{
    return checked(
        yaml_document_add_mapping(&w->yaml, NULL, YAML_BLOCK_MAPPING_STYLE));
}

static int new_list(struct writer *w, yaml_sequence_style_t style)
{
    return checked(yaml_document_add_sequence(&w->yaml, NULL, style));
}

static int put(struct writer *w, int map, const char *key, int value)
{
    checked(yaml_document_append_mapping_pair(&w->yaml, map, string(w, key),
                                              value));
    return value;
}

static int push(struct writer *w, int list, int value)
{
    checked(yaml_document_append_sequence_item(&w->yaml, list, value));
    return value;
}

static void put_count(struct writer *w, int map, const char *key, int n)
{
    if (n > 0) {
        put(w, map, key, scalar(w, arena_printf(&w->arena, "%d", n), false));
    }
}

static void put_settings(struct writer *w, int map,
                         const struct spec_item *item)
{
    int config = 0;
    for (int i = 0; i < item->n_settings; i++) {
        const struct spec_setting *s = &item->settings[i];
        const struct config_key *key =
            config_key_find(spec_sections[item->kind].scope, s->key);
        bool textual = key == NULL || key->type == CONFIG_STRING ||
                       key->type == CONFIG_LIST;
        if (!s->inherited) {
            config = config != 0 ? config : put(w, map, "config", new_map(w));
            put(w, config, s->key,
                textual ? string(w, s->value) : scalar(w, s->value, false));
        }
    }
}

/* A name with a colon keeps its prefix, so that no part of it reads as one. */
static int role_name(struct writer *w, const char *principal)
{
    const char *name = acl_input_role(principal);
    return string(w, strchr(name, ':') != NULL ? principal : name);
}

/* Uses the short form with `user` or `role` if reading that gives the same ACL
 * again. */
static void put_acl(struct writer *w, int map, const struct acl *acl)
{
    bool prefixed = acl->pattern == ACL_PREFIXED,
         cluster = acl->resource == ACL_CLUSTER;
    char *name = arena_printf(&w->arena, "%s%s", acl->name,
                              prefixed && !cluster ? "*" : "");
    struct acl again = *acl;
    again.name = name;
    again.pattern = ACL_LITERAL;
    again.principal = arena_strdup(&w->arena, acl_user(acl));
    bool is_short = acl_input_read(&again, &w->arena) == NULL &&
                    again.pattern == acl->pattern &&
                    strcmp(again.principal, acl->principal) == 0;
    if (is_short && principal_name(acl->principal, PRINCIPAL_ROLE) != NULL) {
        put(w, map, "role", role_name(w, acl->principal));
    } else {
        put(w, map, is_short ? "user" : "principal",
            string(w, is_short ? acl_user(acl) : acl->principal));
    }
    put(w, map, spec_resource_key(acl->resource),
        cluster ? scalar(w, "true", false)
                : string(w, is_short ? name : acl->name));
    if (!is_short) {
        put(w, map, "pattern", string(w, prefixed ? "prefixed" : "literal"));
    }
    if (acl->permission == ACL_DENY) {
        put(w, map, "permission", string(w, "deny"));
    }
    if (strcmp(acl->host, "*") != 0) {
        put(w, map, "host", string(w, acl->host));
    }
    w->operations =
        put(w, map, "operations", new_list(w, YAML_FLOW_SEQUENCE_STYLE));
}

/* ACLs that differ only in their operation share one entry. */
static void push_acl(struct writer *w, int list, const struct spec_item *item)
{
    size_t n = strlen(item->name);
    if (w->last_acl == NULL || strlen(w->last_acl->name) != n ||
        memcmp(w->last_acl->name, item->name, n - 1) != 0) {
        put_acl(w, push(w, list, new_map(w)), &item->acl);
    }
    w->last_acl = item;
    push(w, w->operations,
         string(w, acl_word(acl_operations, item->acl.operation)));
}

static void push_member(struct writer *w, int list,
                        const struct spec_item *item)
{
    if (w->last_role == NULL || strcmp(w->last_role, item->acl.name) != 0) {
        int map = push(w, list, new_map(w));
        put(w, map, "name", role_name(w, item->acl.name));
        w->members =
            put(w, map, "members", new_list(w, YAML_BLOCK_SEQUENCE_STYLE));
    }
    w->last_role = item->acl.name;
    push(w, w->members, string(w, item->acl.principal));
}

static void put_entity(struct writer *w, int map, const struct spec_item *item)
{
    const char *names[SPEC_QUOTA_PARTS];
    spec_quota_names(item, &w->arena, names);
    for (int i = 0; i < SPEC_QUOTA_PARTS; i++) {
        if (names[i] != NULL) {
            put(w, map, spec_quota_keys[i],
                string(w, names[i][0] != '\0' ? names[i] : SPEC_QUOTA_DEFAULT));
        }
    }
}

static void put_references(struct writer *w, int map,
                           const struct schema_draft *draft)
{
    int list =
        draft->n_references > 0
            ? put(w, map, "references", new_list(w, YAML_BLOCK_SEQUENCE_STYLE))
            : 0;
    for (int i = 0; i < draft->n_references; i++) {
        const struct schema_reference *r = &draft->references[i];
        int entry = push(w, list, new_map(w));
        put(w, entry, "name", string(w, r->name));
        put(w, entry, "subject", string(w, r->subject));
        put_count(w, entry, "version", r->version);
    }
}

static void put_schema(struct writer *w, int map, const struct spec_item *item)
{
    const struct schema_draft *draft = item->draft;
    put(w, map, "subject", string(w, item->name));
    if (draft->type != NULL) {
        put(w, map, "type", string(w, draft->type));
    }
    if (item->n_settings > 0 && !item->settings->inherited) {
        put(w, map, SPEC_COMPATIBILITY, string(w, item->settings->value));
    }
    put_references(w, map, draft);
    if (draft->text != NULL) {
        put(w, map, "schema",
            styled(w, draft->text, YAML_LITERAL_SCALAR_STYLE));
    } else {
        put(w, map, "file", string(w, draft->file));
    }
}

static void push_item(struct writer *w, int list, const struct spec_item *item)
{
    if (spec_is_acl(item)) {
        (item->kind == SPEC_ACL ? push_acl : push_member)(w, list, item);
        return;
    }
    int map = push(w, list, new_map(w));
    if (item->kind == SPEC_SCHEMA) {
        put_schema(w, map, item);
        return;
    }
    if (item->kind == SPEC_QUOTA) {
        put_entity(w, map, item);
    } else {
        put(w, map, "name", string(w, item->name));
    }
    if (item->kind == SPEC_USER) {
        int mechanisms =
            put(w, map, "mechanisms", new_list(w, YAML_FLOW_SEQUENCE_STYLE));
        for (int i = 0; i < item->n_settings; i++) {
            push(w, mechanisms, string(w, item->settings[i].key));
        }
    } else {
        put_count(w, map, "partitions", item->partitions);
        put_count(w, map, "replication-factor", item->replicas);
        put_settings(w, map, item);
    }
}

static int on_output(void *out, unsigned char *bytes, size_t size)
{
    buffer_append(out, bytes, size);
    return 1;
}

void spec_write(const struct spec *s, struct buffer *out)
{
    struct writer w = {0};
    yaml_emitter_t emitter;
    checked(yaml_document_initialize(&w.yaml, NULL, NULL, NULL, 1, 1));
    int root = new_map(&w);
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        if (!s->has_section[kind]) {
            continue;
        }
        int list = put(&w, root, spec_sections[kind].key,
                       new_list(&w, YAML_BLOCK_SEQUENCE_STYLE));
        for (size_t i = 0; i < spec_count(s, kind); i++) {
            const struct spec_item *item = spec_at(s, kind, i);
            if (item->unmanaged == NULL && spec_is_writable(item, &w.arena)) {
                push_item(&w, list, item);
            }
        }
    }
    checked(yaml_emitter_initialize(&emitter));
    yaml_emitter_set_output(&emitter, on_output, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    checked(yaml_emitter_dump(&emitter, &w.yaml)); /* frees the document */
    yaml_emitter_delete(&emitter);
    arena_free(&w.arena);
}
