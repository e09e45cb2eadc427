/* The stage of ACLs: the access that is granted by removing an ACL, by changing
 * a role's members, or by giving records a new topic name. */
#include "base/assert.h"
#include "base/hash.h"
#include "metadata/security/roles.h"
#include "net/api/authorizer.h"
#include "net/api/security/acl_wire.h"
#include "net/preview/preview_impl.h"

#define OPEN_KEY "allow.everyone.if.no.acl.found"
#define SUPER_KEY "super.users"
#define ACLS_PER_STEP 250
#define READS_PER_SEARCH 16
#define ASSESSMENTS_PER_STEP 50

/* The changes that add and remove one ACL. Each may be NULL. */
struct fate {
    struct preview_change *added_by, *removed_by;
};

struct role_entry {
    struct risk_role role;
    UT_hash_handle hh;
};

struct acls_stage {
    bool listed;
    bool open;               /* false if the brokers are known to need an ACL */
    const char *super_users; /* NULL if it is unknown */
    bool hides_settings;     /* the user may not read those two */
    /* The cluster's ACLs and the added ones, and the fate of each. */
    struct acls all;
    struct fate *fates;
    /* They borrow the strings of `all`. */
    struct acls before, remaining;
    struct role_entry *roles;  /* as in `before`, by principal */
    const char *role_with_new; /* the latest that got a member */
    bool adds_denial, has_group_members;
    int resource_at, at;
};

bool preview_renames(const struct preview_change *c)
{
    return (c->operation == PREVIEW_UNDELETE_TOPIC ||
            c->operation == PREVIEW_RESTORE_TOPIC) &&
           c->name[0] != '\0' && c->in->new_name.n > 0 &&
           !wire_str_equal(c->in->name, c->in->new_name);
}

/* Returns false if it is a filter that can match several ACLs. */
static bool to_acl(const struct preview_changes_request_acl *in,
                   struct arena *arena, struct acl *out)
{
    const struct create_acls_request_creation acl = {
        .resource_type = in->resource_type,
        .resource_name = in->resource_name,
        .resource_pattern_type = in->resource_pattern_type,
        .principal = in->principal,
        .host = in->host,
        .operation = in->operation,
        .permission_type = in->permission_type};
    if (in->resource_name.n < 0 || in->principal.n < 0 || in->host.n < 0) {
        return false;
    }
    *out = acl_from_wire(&acl, arena);
    return acl_is_whole(out);
}

bool preview_addition_needs_acls(const struct preview *p,
                                 const struct preview_change *c)
{
    struct arena arena = {0};
    struct acl acl;
    bool adds = c->operation == PREVIEW_ADD_ACL &&
                to_acl(c->in->acl, &arena, &acl) &&
                (risk_role_named_by(&acl) != NULL ||
                 (p->in->include_clients && acl.resource == ACL_TOPIC)) &&
                (acl.permission == ACL_DENY || acl_is_membership(&acl));
    arena_free(&arena);
    return adds;
}

/* `acl` is NULL for a filter. */
static void add_risks(struct preview *p, struct preview_change *c,
                      const struct acl *acl, const struct risks *risks)
{
    if (acl == NULL) {
        preview_add_risks(p, c, "acl", "", risks->first);
    } else if (acl_is_membership(acl)) {
        preview_add_risks(p, c, "role", membership_role(acl), risks->first);
    } else {
        preview_add_risks(
            p, c, "acl",
            arena_printf(risks->arena, "%s %s %s:%s%s", acl->principal,
                         acl_word(acl_operations, acl->operation),
                         acl_word(acl_resources, acl->resource), acl->name,
                         acl->pattern == ACL_PREFIXED ? "*" : ""),
            risks->first);
    }
}

/* The role that one of `all` names, or NULL. */
static struct risk_role *role_of(struct preview *p, const struct acl *acl)
{
    const char *named = p->options.has_roles ? risk_role_named_by(acl) : NULL;
    struct role_entry *entry;
    if (named == NULL) {
        return NULL;
    }
    HASH_FIND_STR(p->acls->roles, named, entry);
    if (entry == NULL) {
        entry = arena_zalloc(&p->arena, sizeof *entry);
        entry->role.principal = named;
        HASH_ADD_KEYPTR(hh, p->acls->roles, named, strlen(named), entry);
    }
    return &entry->role;
}

static bool is_super_role(const struct acls_stage *s, const char *role)
{
    return s->super_users != NULL &&
           authorizer_is_super(s->super_users, WIRE_NULL_STR,
                               (struct name_list){role, strlen(role) + 1});
}

/* `acl` is NULL for a filter. */
static void assess_unread(struct preview *p, struct preview_change *c,
                          const struct acl *acl)
{
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    bool is_membership = acl != NULL && acl_is_membership(acl);
    if (!is_membership) {
        risk_of_unread_acl_removal(
            &risks, c->in->acl->permission_type != ACL_ALLOW, p->acls->open);
    }
    c->out->incomplete |= acl == NULL || is_membership;
    add_risks(p, c, acl, &risks);
    arena_free(&arena);
}

static void assess_removal(struct preview *p, struct preview_change *c,
                           const struct acl *acl)
{
    struct acls_stage *s = p->acls;
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    risk_of_acl_removal(&risks, acl, role_of(p, acl),
                        s->open ? &s->remaining : NULL);
    add_risks(p, c, acl, &risks);
    arena_free(&arena);
}

/* The members of a role are adjacent in `all`. */
static void assess_new_member(struct preview *p, struct preview_change *c,
                              const struct acl *acl)
{
    struct acls_stage *s = p->acls;
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    const struct risk_role *role = s->listed ? role_of(p, acl) : NULL;
    if (s->super_users == NULL) {
        c->out->incomplete |= !s->hides_settings;
        preview_add_gap(p,
                        SUPER_KEY
                        " could not be read, so a new member of a role may "
                        "become a super user",
                        KAFKA_NONE);
    } else if (is_super_role(s, membership_role(acl))) {
        risk_of_super_member(&risks, acl);
    }
    if (role != NULL && (s->role_with_new == NULL ||
                         strcmp(s->role_with_new, acl->name) != 0)) {
        risk_of_first_member(&risks, acl, role);
    }
    s->role_with_new = acl->name;
    s->adds_denial |= role != NULL && role->denies.n > 0;
    c->out->incomplete |= role == NULL;
    add_risks(p, c, acl, &risks);
    arena_free(&arena);
}

/* ---- from the last step to the first ------------------------------------- */
static void assess_new_name(struct preview *p)
{
    struct acls_stage *s = p->acls;
    while (p->at < p->in->n_changes && !preview_renames(&p->changes[p->at])) {
        p->at++;
    }
    if (p->at == p->in->n_changes) {
        preview_end_stage(p);
        return;
    }
    struct preview_change *c = &p->changes[p->at++];
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    const char *to = preview_text(&arena, c->in->new_name);
    risk_of_new_name(&risks, s->listed ? &s->remaining : NULL, s->open, c->name,
                     to);
    preview_add_risks(p, c, "topic", to, risks.first);
    arena_free(&arena);
}

static void assess_acls(struct preview *p)
{
    struct acls_stage *s = p->acls;
    for (int n = 0; s->at < s->all.n && n < ASSESSMENTS_PER_STEP; s->at++) {
        const struct acl *acl = &s->all.list[s->at];
        const struct fate *fate = &s->fates[s->at];
        if (fate->added_by != NULL && acl_is_membership(acl)) {
            assess_new_member(p, fate->added_by, acl);
            n++;
        }
        if (fate->removed_by != NULL) {
            assess_removal(p, fate->removed_by, acl);
            n++;
        }
    }
    if (s->at == s->all.n) {
        p->at = 0;
        p->next = assess_new_name;
    }
}

static void index_members(struct acls *acls, int first)
{
    memberships_add(&acls->memberships, acls->list + first, acls->n - first);
}

static void split_by_fate(struct preview *p)
{
    struct acls_stage *s = p->acls;
    const int n_before = s->before.n, n_remaining = s->remaining.n;
    for (int n = 0; n < ACLS_PER_STEP && s->at < s->all.n; n++, s->at++) {
        const struct acl *acl = &s->all.list[s->at];
        if (s->fates[s->at].added_by == NULL) {
            struct risk_role *role = role_of(p, acl);
            s->before.list[s->before.n++] = *acl;
            if (role != NULL) {
                risk_role_count(role, acl);
            }
        } else if (acl->permission == ACL_DENY) {
            s->adds_denial |= acl->resource == ACL_TOPIC;
        }
        if (s->fates[s->at].removed_by == NULL) {
            s->remaining.list[s->remaining.n++] = *acl;
        }
        s->has_group_members |=
            acl_is_membership(acl) &&
            principal_name(acl->principal, PRINCIPAL_GROUP) != NULL;
    }
    index_members(&s->before, n_before);
    index_members(&s->remaining, n_remaining);
    if (s->at == s->all.n) {
        s->at = 0;
        p->next = assess_acls;
    }
}

/* Returns about how many ACLs it has read. */
static int mark_matches(struct preview *p, struct preview_change *c)
{
    struct acls_stage *s = p->acls;
    const struct preview_changes_request_acl *in = c->in->acl;
    const struct acl_filter filter = {
        .resource = in->resource_type,
        .pattern = in->resource_pattern_type,
        .operation = in->operation,
        .permission = in->permission_type,
        .name = in->resource_name,
        .principal = in->principal,
        .host = in->host,
        .skips_memberships = p->options.skips_memberships};
    struct buffer found = {0};
    int n_read = acls_select(&s->all, &filter, &found);
    const int *indexes = (void *)found.data;
    for (size_t i = 0; i < found.size / sizeof *indexes; i++) {
        s->fates[indexes[i]].removed_by = c;
    }
    buffer_free(&found);
    return n_read;
}

static void mark_removed(struct preview *p)
{
    struct acls_stage *s = p->acls;
    struct arena arena = {0};
    for (int n = 0; n < ACLS_PER_STEP; n++) {
        struct preview_change *c = preview_next_change(p, PREVIEW_REMOVE_ACL);
        if (c == NULL) {
            p->next = split_by_fate;
            break;
        }
        struct acl acl;
        bool whole = to_acl(c->in->acl, &arena, &acl);
        if (!s->listed) {
            assess_unread(p, c, whole ? &acl : NULL);
        } else if (!whole) {
            n += mark_matches(p, c) / READS_PER_SEARCH;
        } else if (acls_have(&s->all, &acl)) {
            s->fates[acls_index(&s->all, &acl)].removed_by = c;
        } else {
            /* The ACL does not exist, or the broker is behind. */
            c->out->incomplete = s->open || acl.permission == ACL_DENY ||
                                 acl_is_membership(&acl);
        }
    }
    arena_free(&arena);
}

static void mark_added(struct preview *p)
{
    struct acls_stage *s = p->acls;
    struct arena arena = {0};
    for (int n = 0; n < ACLS_PER_STEP; n++) {
        struct preview_change *c = preview_next_change(p, PREVIEW_ADD_ACL);
        if (c == NULL) {
            p->at = 0;
            p->next = mark_removed;
            break;
        }
        struct acl acl;
        if (!c->is_new || !to_acl(c->in->acl, &arena, &acl)) {
            continue;
        }
        if (!acls_have(&s->all, &acl)) {
            c->out->incomplete |= c->needs_acls; /* the set is full */
            continue;
        }
        struct fate *fate = &s->fates[acls_index(&s->all, &acl)];
        fate->added_by = fate->added_by != NULL ? fate->added_by : c;
    }
    arena_free(&arena);
}

static struct acls space_for(struct preview *p, int n)
{
    return (struct acls){
        .list = arena_array(&p->arena, (size_t)n, sizeof(struct acl)),
        .capacity = n};
}

static void add_new(struct preview *p)
{
    struct acls_stage *s = p->acls;
    struct preview_change *c = NULL;
    struct arena arena = {0};
    struct acl batch[ACLS_PER_STEP];
    int n_batch = 0;
    for (int n = 0; n < ACLS_PER_STEP &&
                    (c = preview_next_change(p, PREVIEW_ADD_ACL)) != NULL;
         n++) {
        c->is_new = to_acl(c->in->acl, &arena, &batch[n_batch]) &&
                    !acls_have(&s->all, &batch[n_batch]);
        n_batch += c->is_new;
    }
    (void)acls_add_all(&s->all, batch, n_batch);
    arena_free(&arena);
    if (c == NULL) {
        s->fates = arena_array(&p->arena, (size_t)s->all.n, sizeof *s->fates);
        s->before = space_for(p, s->all.n);
        s->remaining = space_for(p, s->all.n);
        p->at = 0;
        p->next = mark_added;
    }
}

static void add_listed(struct preview *p)
{
    struct acls_stage *s = p->acls;
    const struct describe_acls_response *r = p->response;
    struct arena arena = {0};
    struct acl batch[ACLS_PER_STEP];
    int n_batch = 0;
    for (int n = 0; n < ACLS_PER_STEP && s->resource_at < r->n_resources; n++) {
        const struct describe_acls_response_resource *of =
            &r->resources[s->resource_at];
        if (s->at == of->n_acls) {
            s->resource_at++;
            s->at = 0;
            continue;
        }
        const struct describe_acls_response_acl *one = &of->acls[s->at++];
        const struct preview_changes_request_acl in = {
            .resource_type = of->resource_type,
            .resource_name = of->resource_name,
            .resource_pattern_type = of->pattern_type,
            .principal = one->principal,
            .host = one->host,
            .operation = one->operation,
            .permission_type = one->permission_type};
        n_batch += to_acl(&in, &arena, &batch[n_batch]);
    }
    (void)acls_add_all(&s->all, batch, n_batch);
    arena_free(&arena);
    if (s->resource_at == r->n_resources) {
        p->next = add_new;
    }
}

static void read_list(struct preview *p)
{
    const struct describe_acls_response *r = p->response;
    enum kafka_error error =
        r != NULL ? (enum kafka_error)r->error_code : p->error;
    ASSERT(p->at == 0);
    if (error == KAFKA_SECURITY_DISABLED) {
        preview_end_stage(p);
        return;
    }
    p->acls->listed = error == KAFKA_NONE;
    p->next = p->acls->listed ? add_listed : add_new;
    if (!p->acls->listed && (preview_has(p, PREVIEW_REMOVE_ACL) ||
                             preview_has(p, PREVIEW_ADD_ACL))) {
        preview_add_gap(p,
                        "The ACLs could not be read, so this change may grant "
                        "more access than is reported",
                        error);
    }
}

static void ask_for_acls(struct preview *p)
{
    const struct describe_acls_request in = acl_describe_request(NULL);
    /* Without roles, a stored membership has no meaning, and is not listed. */
    int16_t version =
        p->options.has_roles ? ACL_USER_VERSION : ACL_USER_VERSION - 1;
    preview_ask(
        p,
        (struct preview_query){
            .api = API_DESCRIBE_ACLS, .version = version, .request = &in},
        read_list);
}

static void ask_if_open(struct preview *p);

static void read_if_open(struct preview *p)
{
    const struct describe_configs_response *r = p->response;
    const struct describe_configs_response_result *result =
        r != NULL && r->n_results == 1 ? r->results : NULL;
    struct wire_str value = preview_config_value(result, OPEN_KEY);
    p->acls->hides_settings |=
        result != NULL &&
        result->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    p->acls->open = !wire_str_is(value, "false");
    p->next = ask_if_open;
    if (value.n >= 0) {
        p->acls->super_users =
            preview_text(&p->arena, preview_config_value(result, SUPER_KEY));
        p->acls->at = p->cluster.n_brokers;
    }
}

/* Asks the brokers in turn, until one tells. */
static void ask_if_open(struct preview *p)
{
    static const char *const keys[] = {OPEN_KEY, SUPER_KEY, NULL};
    struct acls_stage *s = p->acls;
    if (s->at == p->cluster.n_brokers) {
        s->at = 0;
        p->next = ask_for_acls;
        return;
    }
    const struct metadata_response_broker *b = &p->cluster.brokers[s->at++];
    const struct wire_str name =
        wire_str_of(arena_printf(&p->query_arena, "%d", (int)b->node_id));
    preview_ask_configs(p, b, PREVIEW_BROKER, &name, 1, keys, read_if_open);
}

void preview_check_acls(struct preview *p)
{
    bool needed = preview_has(p, PREVIEW_REMOVE_ACL);
    for (int i = 0; !needed && i < p->in->n_changes; i++) {
        needed = preview_renames(&p->changes[i]) || p->changes[i].needs_acls;
    }
    if (!needed) {
        preview_end_stage(p);
        return;
    }
    p->acls = arena_zalloc(&p->arena, sizeof *p->acls);
    p->acls->open = true;
    p->next = ask_if_open;
}

/* ---- the clients that lose access ---------------------------------------- */
bool preview_adds_denial(const struct preview *p)
{
    return p->acls != NULL && p->acls->listed && p->acls->adds_denial;
}

bool preview_has_group_members(const struct preview *p)
{
    return p->acls != NULL && p->acls->has_group_members;
}

static const struct fate *fate_of(const struct acls_stage *s,
                                  const struct acl *acl)
{
    return &s->fates[acls_index(&s->all, acl)];
}

int preview_new_groups(struct preview *p, struct wire_str **out)
{
    int n = 0;
    *out = arena_array(&p->query_arena, (size_t)p->in->n_changes, sizeof **out);
    for (int i = 0; i < p->in->n_changes; i++) {
        const struct preview_change *c = &p->changes[i];
        const char *group =
            c->operation == PREVIEW_ADD_ACL && c->is_new
                ? principal_name(
                      preview_text(&p->query_arena, c->in->acl->principal),
                      PRINCIPAL_GROUP)
                : NULL;
        if (group != NULL) {
            (*out)[n++] = wire_str_of(group);
        }
    }
    return n;
}

static const struct preview_change *change_of_acl(const struct acls_stage *s,
                                                  const struct acl *acl,
                                                  bool adds)
{
    if (!acls_have(&s->all, acl)) {
        return NULL;
    }
    return adds ? fate_of(s, acl)->added_by : fate_of(s, acl)->removed_by;
}

/* A client with its groups, and the memory for one question about it. */
struct caller {
    struct wire_str user;
    struct name_list groups;
    struct arena arena;
};

/* The change that adds, or else removes, one of the caller's memberships. */
static const struct preview_change *change_of_member(const struct acls_stage *s,
                                                     const char *role,
                                                     struct caller *c,
                                                     bool adds)
{
    const char *member = arena_printf(&c->arena, PRINCIPAL_USER "%.*s",
                                      (int)c->user.n, c->user.p);
    for (const char *g = NULL;;) {
        const struct acl acl = role_membership(role, member, &c->arena);
        const struct preview_change *change = change_of_acl(s, &acl, adds);
        g = name_list_next(c->groups, g);
        if (change != NULL || g == NULL) {
            return change;
        }
        member = arena_printf(&c->arena, PRINCIPAL_GROUP "%s", g);
    }
}

/* The change that makes an ACL begin, or else cease, to apply to the caller. */
static const struct preview_change *change_of(const struct acls_stage *s,
                                              const struct acl *acl,
                                              struct caller *c, bool begins)
{
    const char *role = principal_name(acl->principal, PRINCIPAL_ROLE);
    const struct preview_change *change = change_of_acl(s, acl, begins);
    return change == NULL && role != NULL ? change_of_member(s, role, c, begins)
                                          : change;
}

static const struct preview_change *find_revoking(const struct acls_stage *s,
                                                  struct acl_question q,
                                                  bool is_super,
                                                  struct caller *c)
{
    q.allow_without = s->open;
    q.roles = roles_resolve(&s->remaining, q.user, c->groups, &c->arena);
    struct acl_decision after = acls_decide(&s->remaining, &q);
    if (after.allowed ||
        (s->super_users != NULL &&
         authorizer_is_super(s->super_users, q.user, q.roles))) {
        return NULL;
    }
    q.roles = roles_resolve(&s->before, q.user, c->groups, &c->arena);
    for (const char *r = NULL; (r = name_list_next(q.roles, r)) != NULL;) {
        if (is_super_role(s, r)) {
            return change_of_member(s, r, c, false);
        }
    }
    struct acl_decision before = acls_decide(&s->before, &q);
    if (is_super || !before.allowed) {
        return NULL;
    }
    return after.by != NULL    ? change_of(s, after.by, c, true)
           : before.by != NULL ? change_of(s, before.by, c, false)
                               : NULL;
}

const struct preview_change *preview_revoking_change(
    const struct preview *p, struct acl_question question,
    struct name_list groups, bool is_super)
{
    if (p->acls == NULL || !p->acls->listed) {
        return NULL;
    }
    struct caller caller = {question.user, groups, {0}};
    const struct preview_change *c =
        find_revoking(p->acls, question, is_super, &caller);
    arena_free(&caller.arena);
    return c;
}

void preview_free_acls(struct preview *p)
{
    if (p->acls != NULL) {
        HASH_CLEAR(hh, p->acls->roles);
        memberships_clear(&p->acls->before.memberships);
        memberships_clear(&p->acls->remaining.memberships);
        acls_clear(&p->acls->all);
    }
}
