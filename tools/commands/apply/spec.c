#include "tools/commands/apply/spec.h"

#include <stdlib.h>

#include "base/assert.h"
#include "metadata/security/roles.h"

const struct spec_section spec_sections[SPEC_KINDS] = {
    [SPEC_TOPIC] = {"topics", "topic", CONFIG_TOPIC},
    [SPEC_GROUP] = {"groups", "group", CONFIG_GROUP},
    [SPEC_QUOTA] = {"quotas", "quota", CONFIG_CLIENT},
    [SPEC_ACL] = {.key = "acls", .noun = "acl"},
    [SPEC_ROLE] = {.key = "roles", .noun = "member"},
    [SPEC_USER] = {"users", "user", CONFIG_USER},
    [SPEC_SCHEMA] = {.key = "schemas", .noun = "schema"}};

const char *const spec_quota_keys[SPEC_QUOTA_PARTS] = {"user", "client-id",
                                                       "ip"};

void spec_free(struct spec *s)
{
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        buffer_free(&s->items[kind]);
    }
    buffer_free(&s->roles);
    arena_free(&s->arena);
}

bool spec_is_acl(const struct spec_item *item)
{
    return item->kind == SPEC_ACL || item->kind == SPEC_ROLE;
}

const char *spec_role(const struct spec_item *item)
{
    ASSERT(spec_is_acl(item));
    return item->kind == SPEC_ROLE
               ? membership_role(&item->acl)
               : principal_name(item->acl.principal, PRINCIPAL_ROLE);
}

/* Memberships sort by role. ACLs on the cluster sort first, and denials before
 * grants; the last character is the operation. The lengths make a name unique.
 */
const char *spec_acl_name(const struct acl *acl, struct arena *a)
{
    if (acl_is_membership(acl)) {
        return arena_printf(a, "%s\t%s\t%zu", acl->name, acl->principal,
                            strlen(acl->name));
    }
    return arena_printf(a, "%s %d %s %s %s %d %zu %zu %c",
                        acl_word(acl_resources, acl->resource), acl->permission,
                        acl->name, acl->principal, acl->host, acl->pattern,
                        strlen(acl->name), strlen(acl->principal),
                        'a' + acl->operation);
}

void spec_add(struct spec *s, struct spec_item item)
{
    if (spec_is_acl(&item)) {
        ASSERT(acl_is_membership(&item.acl) == (item.kind == SPEC_ROLE));
        item.name = spec_acl_name(&item.acl, &s->arena);
    }
    buffer_append(&s->items[item.kind], &item, sizeof item);
}

size_t spec_count(const struct spec *s, enum spec_kind kind)
{
    return s->items[kind].size / sizeof(struct spec_item);
}

struct spec_item *spec_at(const struct spec *s, enum spec_kind kind, size_t i)
{
    struct spec_item *items = (void *)s->items[kind].data;
    ASSERT(i < spec_count(s, kind));
    return &items[i];
}

static int by_name(const void *a, const void *b)
{
    const struct spec_item *x = a, *y = b;
    return strcmp(x->name, y->name);
}

static int by_key(const void *a, const void *b)
{
    const struct spec_setting *x = a, *y = b;
    return strcmp(x->key, y->key);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void spec_sort(struct spec *s)
{
    if (s->roles.size > 0) {
        qsort(s->roles.data, s->roles.size / sizeof(char *), sizeof(char *),
              by_text);
    }
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        size_t n = spec_count(s, kind);
        if (n > 1) {
            qsort(s->items[kind].data, n, sizeof(struct spec_item), by_name);
        }
        for (size_t i = 0; i < n; i++) {
            struct spec_item *item = spec_at(s, kind, i);
            if (item->n_settings > 1) {
                qsort(item->settings, (size_t)item->n_settings,
                      sizeof *item->settings, by_key);
            }
        }
    }
}

struct spec_item *spec_find(const struct spec *s, enum spec_kind kind,
                            const char *name)
{
    const struct spec_item key = {.name = name};
    size_t n = spec_count(s, kind);
    return n == 0 ? NULL
                  : bsearch(&key, s->items[kind].data, n, sizeof key, by_name);
}

bool spec_lists_role(const struct spec *s, const char *role)
{
    size_t n = s->roles.size / sizeof role;
    return n > 0 && bsearch((const void *)&role, s->roles.data, n, sizeof role,
                            by_text) != NULL;
}

const struct spec_setting *spec_setting(const struct spec_item *item,
                                        const char *key)
{
    for (int i = 0; item != NULL && i < item->n_settings; i++) {
        if (strcmp(item->settings[i].key, key) == 0) {
            return &item->settings[i];
        }
    }
    return NULL;
}

const char *spec_resource_key(int resource)
{
    return resource == ACL_USER ? "token-owner"
                                : acl_word(acl_resources, resource);
}

void spec_quota_names(const struct spec_item *item, struct arena *a,
                      const char *names[SPEC_QUOTA_PARTS])
{
    struct quota_entity e = {0};
    bool valid = quota_entity_read(item->name, &e, arena_strdup(a, item->name));
    const bool present[] = {e.has_user, e.has_client, e.has_address};
    const struct wire_str parts[] = {e.user, e.client, e.address};
    for (int i = 0; i < SPEC_QUOTA_PARTS; i++) {
        names[i] = !valid || !present[i] ? NULL
                   : parts[i].n <= 0
                       ? ""
                       : arena_printf(a, "%.*s", (int)parts[i].n, parts[i].p);
    }
}

static const char *quota_label(const struct spec_item *item, struct arena *a)
{
    const char *names[SPEC_QUOTA_PARTS], *label = "";
    spec_quota_names(item, a, names);
    for (int i = 0; i < SPEC_QUOTA_PARTS; i++) {
        if (names[i] != NULL) {
            label = arena_printf(
                a, "%s%s%s=%s", label, label[0] != '\0' ? "," : "",
                spec_quota_keys[i],
                names[i][0] != '\0' ? names[i] : SPEC_QUOTA_DEFAULT);
        }
    }
    return label;
}

const char *spec_label(const struct spec_item *item, struct arena *a)
{
    const struct acl *acl = &item->acl;
    if (item->kind == SPEC_ROLE) {
        return arena_printf(a, "%s of role %s", acl->principal,
                            spec_role(item));
    }
    if (item->kind != SPEC_ACL) {
        return item->kind == SPEC_QUOTA ? quota_label(item, a) : item->name;
    }
    bool any_host = strcmp(acl->host, "*") == 0;
    return arena_printf(a, "%s %s %s %s:%s%s%s%s",
                        acl->permission == ACL_DENY ? "deny" : "allow",
                        acl->principal,
                        acl_word(acl_operations, acl->operation),
                        acl_word(acl_resources, acl->resource), acl->name,
                        acl->pattern == ACL_PREFIXED ? "*" : "",
                        any_host ? "" : " from ", any_host ? "" : acl->host);
}
