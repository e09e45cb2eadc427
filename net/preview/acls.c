/* The stage of ACLs: the access that removing an ACL, or giving records a new
 * topic name, grants. */
#include "base/assert.h"
#include "net/api/security/acl_wire.h"
#include "net/preview/preview_impl.h"

#define DESCRIBE_ACLS_VERSION 2
#define OPEN_KEY "allow.everyone.if.no.acl.found"
#define ACLS_PER_STEP 250

struct acls_stage {
    bool listed;
    bool open; /* false if the brokers are known to need an ACL */
    /* The cluster's ACLs and the added ones. */
    struct acls all;
    /* For each of `all`: the change that removes it, or NULL. */
    struct preview_change **removed_by;
    struct acls remaining; /* it borrows the strings of `all` */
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

static const char *label_of(const struct acl *acl, struct arena *arena)
{
    return arena_printf(arena, "%s %s %s:%s%s", acl->principal,
                        acl_word(acl_operations, acl->operation),
                        acl_word(acl_resources, acl->resource), acl->name,
                        acl->pattern == ACL_PREFIXED ? "*" : "");
}

/* `acl` is NULL for a filter. */
static void assess_unread(struct preview *p, struct preview_change *c,
                          const struct acl *acl)
{
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    risk_of_unread_acl_removal(&risks, c->in->acl->permission_type != ACL_ALLOW,
                               p->acls->open);
    preview_add_risks(p, c, "acl", acl != NULL ? label_of(acl, &arena) : "",
                      risks.first);
    arena_free(&arena);
}

static void assess_removal(struct preview *p, struct preview_change *c,
                           const struct acl *acl, const struct acls *remaining)
{
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    risk_of_acl_removal(&risks, acl, remaining);
    preview_add_risks(p, c, "acl", label_of(acl, &arena), risks.first);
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

static void assess_removals(struct preview *p)
{
    struct acls_stage *s = p->acls;
    for (int n = 0; s->at < s->all.n && n < ACLS_PER_STEP / 10; s->at++) {
        if (s->removed_by[s->at] != NULL) {
            assess_removal(p, s->removed_by[s->at], &s->all.list[s->at],
                           s->open ? &s->remaining : NULL);
            n++;
        }
    }
    if (s->at == s->all.n) {
        p->at = 0;
        p->next = assess_new_name;
    }
}

static void collect_remaining(struct preview *p)
{
    struct acls_stage *s = p->acls;
    s->remaining.capacity = s->all.n;
    s->remaining.list =
        arena_array(&p->arena, (size_t)s->all.n, sizeof *s->all.list);
    for (int i = 0; i < s->all.n; i++) {
        if (s->removed_by[i] == NULL) {
            s->remaining.list[s->remaining.n++] = s->all.list[i];
        }
    }
    s->at = 0;
    p->next = assess_removals;
}

static void mark_matches(struct acls_stage *s, struct preview_change *c)
{
    const struct preview_changes_request_acl *in = c->in->acl;
    const struct acl_filter filter = {.resource = in->resource_type,
                                      .pattern = in->resource_pattern_type,
                                      .operation = in->operation,
                                      .permission = in->permission_type,
                                      .name = in->resource_name,
                                      .principal = in->principal,
                                      .host = in->host};
    for (int i = 0; i < s->all.n; i++) {
        if (acl_filter_takes(&filter, &s->all.list[i])) {
            s->removed_by[i] = c;
        }
    }
}

static void mark_removed(struct preview *p)
{
    struct acls_stage *s = p->acls;
    struct preview_change *c = preview_next_change(p, PREVIEW_REMOVE_ACL);
    struct arena arena = {0};
    struct acl acl;
    bool whole = c != NULL && to_acl(c->in->acl, &arena, &acl);
    if (c == NULL) {
        p->next = collect_remaining;
    } else if (!s->listed) {
        assess_unread(p, c, whole ? &acl : NULL);
    } else if (!whole) {
        mark_matches(s, c);
    } else if (acls_have(&s->all, &acl)) {
        s->removed_by[acls_index(&s->all, &acl)] = c;
    } else {
        /* The ACL does not exist, or the broker is behind. */
        c->out->incomplete = s->open || acl.permission == ACL_DENY;
    }
    arena_free(&arena);
}

static void add_new(struct preview *p)
{
    struct acls_stage *s = p->acls;
    const struct preview_change *c = preview_next_change(p, PREVIEW_ADD_ACL);
    struct arena arena = {0};
    struct acl acl;
    if (c == NULL) {
        s->removed_by = arena_array(&p->arena, (size_t)s->all.n,
                                    sizeof(struct preview_change *));
        p->at = 0;
        p->next = mark_removed;
    } else if (to_acl(c->in->acl, &arena, &acl)) {
        (void)acls_add(&s->all, &acl);
    }
    arena_free(&arena);
}

static void add_listed(struct preview *p)
{
    struct acls_stage *s = p->acls;
    const struct describe_acls_response *r = p->response;
    struct arena arena = {0};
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
        struct acl acl;
        if (to_acl(&in, &arena, &acl)) {
            (void)acls_add(&s->all, &acl);
        }
    }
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
    if (!p->acls->listed && preview_has(p, PREVIEW_REMOVE_ACL)) {
        preview_add_gap(p,
                        "The ACLs could not be read, so this change may grant "
                        "more access than is reported",
                        error);
    }
}

static void ask_for_acls(struct preview *p)
{
    const struct describe_acls_request in = acl_describe_request(NULL);
    preview_ask(p,
                (struct preview_query){.api = API_DESCRIBE_ACLS,
                                       .version = DESCRIBE_ACLS_VERSION,
                                       .request = &in},
                read_list);
}

static void ask_if_open(struct preview *p);

static void read_if_open(struct preview *p)
{
    const struct describe_configs_response *r = p->response;
    struct wire_str value = preview_config_value(
        r != NULL && r->n_results == 1 ? r->results : NULL, OPEN_KEY);
    p->acls->open = !wire_str_is(value, "false");
    p->next = ask_if_open;
    if (value.n >= 0) {
        p->acls->at = p->cluster.n_brokers;
    }
}

/* Asks the brokers in turn, until one tells. */
static void ask_if_open(struct preview *p)
{
    static const char *const keys[] = {OPEN_KEY, NULL};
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
        needed = preview_renames(&p->changes[i]);
    }
    if (!needed) {
        preview_end_stage(p);
        return;
    }
    p->acls = arena_zalloc(&p->arena, sizeof *p->acls);
    p->acls->open = true;
    p->next = ask_if_open;
}

const struct preview_change *preview_revoking_change(
    const struct preview *p, struct acl_question question)
{
    const struct acls_stage *s = p->acls;
    if (s == NULL || !s->listed) {
        return NULL;
    }
    question.allow_without = s->open;
    struct acl_decision before = acls_decide(&s->all, &question);
    return before.allowed && before.by != NULL &&
                   !acls_decide(&s->remaining, &question).allowed
               ? s->removed_by[before.by - s->all.list]
               : NULL;
}

void preview_free_acls(struct preview *p)
{
    if (p->acls != NULL) {
        acls_clear(&p->acls->all);
    }
}
