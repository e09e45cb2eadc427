#include "metadata/security/roles.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/security/sorted_array.h"

/* ---- memberships --------------------------------------------------------- */
static bool is_on_role(const struct acl *acl)
{
    return acl->resource == ACL_USER &&
           principal_name(acl->name, PRINCIPAL_ROLE) != NULL;
}

static bool is_one_name(const char *name)
{
    return name != NULL && name[0] != '\0' && strcmp(name, "*") != 0;
}

const char *membership_problem(const struct acl *acl)
{
    if (!is_on_role(acl)) {
        return NULL;
    }
    if (acl->pattern != ACL_LITERAL || acl->operation != ACL_ALL ||
        acl->permission != ACL_ALLOW || strcmp(acl->host, "*") != 0) {
        return "An ACL on a role makes its principal a member. It must allow "
               "the operation All from every host, with a literal role name.";
    }
    if (!is_one_name(principal_name(acl->name, PRINCIPAL_ROLE))) {
        return "The name of a role must not be empty or *.";
    }
    if (!is_one_name(principal_name(acl->principal, PRINCIPAL_USER)) &&
        !is_one_name(principal_name(acl->principal, PRINCIPAL_GROUP))) {
        return "A member of a role is User:NAME or Group:NAME. It cannot be "
               "another role or *.";
    }
    return NULL;
}

bool acl_is_membership(const struct acl *acl)
{
    return is_on_role(acl) && membership_problem(acl) == NULL;
}

struct acl role_membership(const char *role, const char *member,
                           struct arena *arena)
{
    return (struct acl){.resource = ACL_USER,
                        .pattern = ACL_LITERAL,
                        .operation = ACL_ALL,
                        .permission = ACL_ALLOW,
                        .name = arena_printf(arena, PRINCIPAL_ROLE "%s", role),
                        .principal = arena_strdup(arena, member),
                        .host = arena_strdup(arena, "*")};
}

const char *membership_role(const struct acl *acl)
{
    ASSERT(is_on_role(acl));
    return principal_name(acl->name, PRINCIPAL_ROLE);
}

/* ---- the index ----------------------------------------------------------- */
/* The index of the first membership that is not before the member TYPE + NAME
 * in `role`. */
static int lower_bound(const struct memberships *all, const char *type,
                       struct wire_str name, const char *role)
{
    int low = 0, high = all->n;
    while (low < high) {
        int mid = low + (high - low) / 2;
        int r = acl_principal_order(all->list[mid].member, type, name);
        if ((r != 0 ? r : strcmp(all->list[mid].role, role)) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

static int place(const struct memberships *all, const struct acl *acl)
{
    ASSERT(acl_is_membership(acl));
    return lower_bound(all, "", wire_str_of(acl->principal),
                       membership_role(acl));
}

static int by_member(const void *a, const void *b)
{
    const struct role_member *x = a, *y = b;
    int r = strcmp(x->member, y->member);
    return r != 0 ? r : strcmp(x->role, y->role);
}

static const struct sorted_type member_type = {sizeof(struct role_member),
                                               by_member};

/* Puts the memberships among the ACLs in `out`, sorted. Returns how many. */
static int sort_members(const struct acl *list, int n, struct buffer *out)
{
    for (int i = 0; i < n; i++) {
        if (acl_is_membership(&list[i])) {
            const struct role_member m = {list[i].principal,
                                          membership_role(&list[i])};
            buffer_append(out, &m, sizeof m);
        }
    }
    return sorted_unique(&member_type, out->data,
                         (int)(out->size / member_type.size));
}

void memberships_add(struct memberships *all, const struct acl *list, int n)
{
    struct buffer added = {0};
    int n_added = sort_members(list, n, &added);
    if (all->n + n_added > all->capacity) {
        all->capacity = MAX(all->n + n_added, 2 * all->capacity);
        all->list =
            mem_realloc(all->list, (size_t)all->capacity * sizeof *all->list);
    }
    sorted_insert(&member_type, all->list, all->n, added.data, n_added);
    all->n += n_added;
    all->version += n_added > 0;
    buffer_free(&added);
}

void memberships_remove(struct memberships *all, const struct acl *list, int n)
{
    struct buffer gone = {0};
    int n_gone = sort_members(list, n, &gone);
    sorted_remove(&member_type, all->list, all->n, gone.data, n_gone);
    all->n -= n_gone;
    all->version += n_gone > 0;
    buffer_free(&gone);
}

void memberships_clear(struct memberships *all)
{
    mem_free(all->list);
    *all = (struct memberships){.version = all->version + 1};
}

void memberships_check(const struct acls *acls)
{
    const struct memberships *all = &acls->memberships;
    int n = 0;
    for (int i = 0; i < acls->n; i++) {
        const struct acl *acl = &acls->list[i];
        if (acl_is_membership(acl)) {
            int at = place(all, acl);
            ASSERT(at < all->n && all->list[at].member == acl->principal);
            n++;
        }
    }
    ASSERT(n == all->n && n <= all->capacity);
}

/* ---- a caller's roles ---------------------------------------------------- */
static bool is_member_at(const struct memberships *all, int at,
                         const char *type, struct wire_str name)
{
    return at < all->n &&
           acl_principal_order(all->list[at].member, type, name) == 0;
}

/* Appends a pointer to each role of one member. */
static void find_roles(const struct memberships *all, const char *type,
                       struct wire_str name, struct buffer *found)
{
    for (int at = lower_bound(all, type, name, "");
         is_member_at(all, at, type, name); at++) {
        buffer_append(found, &all->list[at].role, sizeof(const char *));
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void resolve(const struct memberships *all, struct wire_str user,
                    struct name_list groups, struct buffer *out)
{
    struct buffer found = {0};
    if (user.n > 0) {
        find_roles(all, PRINCIPAL_USER, user, &found);
    }
    for (const char *g = NULL; (g = name_list_next(groups, g)) != NULL;) {
        find_roles(all, PRINCIPAL_GROUP, wire_str_of(g), &found);
    }
    const char **roles = (void *)found.data;
    size_t n = found.size / sizeof *roles;
    if (n > 1) {
        qsort((void *)roles, n, sizeof *roles, by_name);
    }
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || strcmp(roles[i - 1], roles[i]) != 0) {
            name_list_append(out, roles[i]);
        }
    }
    buffer_free(&found);
}

static struct name_list move_to(struct arena *arena, struct buffer *names)
{
    struct name_list list = name_list_copy(arena, name_list_of(names));
    buffer_free(names);
    return list;
}

struct name_list roles_resolve(const struct acls *acls, struct wire_str user,
                               struct name_list groups, struct arena *arena)
{
    struct buffer roles = {0};
    resolve(&acls->memberships, user, groups, &roles);
    return move_to(arena, &roles);
}

struct name_list roles_named_groups(const struct acls *acls,
                                    struct name_list groups,
                                    struct arena *arena)
{
    const struct memberships *all = &acls->memberships;
    struct buffer named = {0};
    for (const char *g = NULL; (g = name_list_next(groups, g)) != NULL;) {
        int at = lower_bound(all, PRINCIPAL_GROUP, wire_str_of(g), "");
        if (is_member_at(all, at, PRINCIPAL_GROUP, wire_str_of(g))) {
            name_list_append(&named, g);
        }
    }
    return move_to(arena, &named);
}

struct name_list role_cache_get(struct role_cache *cache,
                                const struct acls *acls, struct wire_str user,
                                struct name_list groups)
{
    if (cache->acls != acls || cache->version != acls->memberships.version) {
        role_cache_clear(cache);
        resolve(&acls->memberships, user, groups, &cache->roles);
        cache->acls = acls;
        cache->version = acls->memberships.version;
    }
    return name_list_of(&cache->roles);
}

void role_cache_clear(struct role_cache *cache)
{
    buffer_free(&cache->roles);
    cache->acls = NULL;
}
