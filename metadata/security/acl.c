#include "metadata/security/acl.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/security/acl_names.h"
#include "metadata/security/roles.h"
#include "metadata/security/sorted_array.h"
#include "config/networks.h"
#include "metadata/limits.h"

/* ---- hosts --------------------------------------------------------------- */
bool acl_network_read(const char *host, struct acl_network *out)
{
    return config_network_read(host, &out->address, &out->bits);
}

static bool network_has(const struct acl_network *network,
                        const struct in6_addr *address)
{
    return config_network_has(&network->address, network->bits, address);
}

/* ---- names --------------------------------------------------------------- */
const struct acl_word acl_operations[] = {
    {"all", ACL_ALL},
    {"read", ACL_READ},
    {"write", ACL_WRITE},
    {"create", ACL_CREATE},
    {"delete", ACL_DELETE},
    {"alter", ACL_ALTER},
    {"describe", ACL_DESCRIBE},
    {"cluster-action", ACL_CLUSTER_ACTION},
    {"describe-configs", ACL_DESCRIBE_CONFIGS},
    {"alter-configs", ACL_ALTER_CONFIGS},
    {"idempotent-write", ACL_IDEMPOTENT_WRITE},
    {"create-tokens", ACL_CREATE_TOKENS},
    {"describe-tokens", ACL_DESCRIBE_TOKENS},
    {"two-phase-commit", ACL_TWO_PHASE_COMMIT},
    {0}};
const struct acl_word acl_resources[] = {
    {"topic", ACL_TOPIC},
    {"group", ACL_GROUP},
    {"cluster", ACL_CLUSTER},
    {"transactional-id", ACL_TRANSACTIONAL_ID},
    {"delegation-token", ACL_DELEGATION_TOKEN},
    {"user", ACL_USER},
    {0}};

const char *acl_word(const struct acl_word *words, int number)
{
    while (words->text != NULL && words->number != number) {
        words++;
    }
    return words->text == NULL ? "unknown" : words->text;
}

bool acl_is_whole(const struct acl *acl)
{
    return acl->resource >= ACL_TOPIC && acl->resource <= ACL_USER &&
           (acl->pattern == ACL_LITERAL || acl->pattern == ACL_PREFIXED) &&
           acl->operation >= ACL_ALL &&
           acl->operation <= ACL_TWO_PHASE_COMMIT &&
           (acl->permission == ACL_DENY || acl->permission == ACL_ALLOW);
}

/* ---- the set ------------------------------------------------------------- */
/* The ACLs with one resource type, pattern type and name. */
struct section {
    uint8_t resource, pattern;
    struct wire_str name;
};

static int name_order(const char *a, struct wire_str b)
{
    size_t n_a = strlen(a), n_b = (size_t)b.n;
    int r = memcmp(a, b.p, n_a < n_b ? n_a : n_b);
    return r != 0 ? r : (n_a > n_b) - (n_a < n_b);
}

int acl_principal_order(const char *principal, const char *type,
                        struct wire_str name)
{
    size_t n = strlen(type);
    int r = strncmp(principal, type, n);
    return r != 0 ? r : name_order(principal + n, name);
}

static int section_order(const struct acl *acl, const struct section *s)
{
    return acl->resource != s->resource ? acl->resource - s->resource
           : acl->pattern != s->pattern ? acl->pattern - s->pattern
                                        : name_order(acl->name, s->name);
}

static int acl_order(const struct acl *a, const struct acl *b)
{
    const struct section s = {b->resource, b->pattern, wire_str_of(b->name)};
    int r = section_order(a, &s);
    r = r != 0 ? r : strcmp(a->principal, b->principal);
    r = r != 0 ? r : strcmp(a->host, b->host);
    r = r != 0 ? r : a->operation - b->operation;
    return r != 0 ? r : a->permission - b->permission;
}

static int place(const struct acls *acls, const struct acl *acl, bool *found)
{
    int low = 0, high = acls->n;
    *found = false;
    while (low < high && !*found) {
        int mid = low + (high - low) / 2;
        int r = acl_order(&acls->list[mid], acl);
        *found = r == 0;
        low = r < 0 ? mid + 1 : *found ? mid : low;
        high = r > 0 ? mid : high;
    }
    return low;
}

static void texts_free(struct acl *acl)
{
    mem_free(acl->name);
    mem_free(acl->principal);
    mem_free(acl->host);
}

void acls_clear(struct acls *acls)
{
    for (int i = 0; i < acls->n; i++) {
        texts_free(&acls->list[i]);
    }
    mem_free(acls->list);
    memberships_clear(&acls->memberships);
    *acls = (struct acls){.memberships = acls->memberships};
}

bool acls_have(const struct acls *acls, const struct acl *acl)
{
    bool found;
    place(acls, acl, &found);
    return found;
}

int acls_index(const struct acls *acls, const struct acl *acl)
{
    bool found;
    int at = place(acls, acl, &found);
    ASSERT(found);
    return at;
}

static int by_acl(const void *a, const void *b)
{
    return acl_order(a, b);
}

static const struct sorted_type acl_type = {sizeof(struct acl), by_acl};

static void take_ownership(struct acl *acl)
{
    acl->name = mem_strdup(acl->name);
    acl->principal = mem_strdup(acl->principal);
    acl->host = mem_strdup(acl->host);
    acl->any_host = strcmp(acl->host, "*") == 0;
    acl->no_host =
        !acl->any_host && !acl_network_read(acl->host, &acl->network);
}

static void add_within_limit(struct acls *acls, const struct acl *list, int n)
{
    struct acl *added = mem_alloc((size_t)n * sizeof *added);
    int n_added = 0;
    for (const struct acl *acl = list; acl < list + n; acl++) {
        ASSERT(acl->name != NULL && acl->principal != NULL &&
               acl->host != NULL);
        if (!acls_have(acls, acl)) {
            added[n_added++] = *acl;
        }
    }
    n_added = sorted_unique(&acl_type, added, n_added);
    for (int i = 0; i < n_added; i++) {
        take_ownership(&added[i]);
    }
    if (acls->n + n_added > acls->capacity) {
        acls->capacity = MAX(acls->n + n_added, 2 * acls->capacity);
        acls->list = mem_realloc(acls->list,
                                 (size_t)acls->capacity * sizeof *acls->list);
    }
    sorted_insert(&acl_type, acls->list, acls->n, added, n_added);
    acls->n += n_added;
    memberships_add(&acls->memberships, added, n_added);
    mem_free(added);
}

int acls_add_all(struct acls *acls, const struct acl *list, int n)
{
    const int before = acls->n;
    for (int at = 0; at < n && acls->n < LIMIT_ACLS;) {
        int fitting = MIN(n - at, LIMIT_ACLS - acls->n);
        add_within_limit(acls, list + at, fitting);
        at += fitting;
    }
    return acls->n - before;
}

int acls_remove_all(struct acls *acls, const struct acl *list, int n)
{
    struct acl *gone = mem_alloc((size_t)n * sizeof *gone);
    int n_gone = 0;
    for (int i = 0; i < n; i++) {
        bool found;
        int at = place(acls, &list[i], &found);
        if (found) {
            gone[n_gone++] = acls->list[at];
        }
    }
    n_gone = sorted_unique(&acl_type, gone, n_gone);
    memberships_remove(&acls->memberships, gone, n_gone);
    sorted_remove(&acl_type, acls->list, acls->n, gone, n_gone);
    acls->n -= n_gone;
    for (int i = 0; i < n_gone; i++) {
        texts_free(&gone[i]);
    }
    mem_free(gone);
    return n_gone;
}

bool acls_add(struct acls *acls, const struct acl *acl)
{
    return acls_add_all(acls, acl, 1) == 1;
}

bool acls_remove(struct acls *acls, const struct acl *acl)
{
    return acls_remove_all(acls, acl, 1) == 1;
}

void acls_check(const struct acls *acls)
{
    ASSERT(acls->n >= 0 && acls->n <= acls->capacity);
    for (int i = 0; i < acls->n; i++) {
        const struct acl *acl = &acls->list[i];
        ASSERT(i == 0 || acl_order(&acl[-1], acl) < 0);
        ASSERT(acl_is_whole(acl));
        ASSERT(!acl->any_host || !acl->no_host);
        ASSERT(acl->any_host == (strcmp(acl->host, "*") == 0));
    }
    memberships_check(acls);
}

/* ---- the decision -------------------------------------------------------- */
/* The state of one authorization check. */
struct asking {
    const struct acls *acls;
    const struct acl_question *q;
    struct in6_addr address;
    bool has_address;
    struct acl_decision out;
    bool denied;
};

static struct asking check_begin(const struct acls *acls,
                                 const struct acl_question *q)
{
    struct acl_network own;
    struct asking a = {.acls = acls, .q = q};
    a.has_address = acl_network_read(q->host, &own);
    if (a.has_address) {
        a.address = own.address;
    }
    return a;
}

static bool is_of_caller(const struct acl *acl, const struct acl_question *q)
{
    const char *user = principal_name(acl->principal, PRINCIPAL_USER);
    const char *role = principal_name(acl->principal, PRINCIPAL_ROLE);
    return user != NULL ? strcmp(user, "*") == 0 || wire_str_is(q->user, user)
                        : role != NULL && name_list_has(q->roles, role);
}

static bool is_of_host(const struct asking *a, const struct acl *acl)
{
    return acl->any_host || (!acl->no_host && a->has_address &&
                             network_has(&acl->network, &a->address));
}

static bool is_of_client(const struct asking *a, const struct acl *acl)
{
    return is_of_host(a, acl) && is_of_caller(acl, a->q);
}

/* Whether the ACL covers `operation`. Allowing some operations also allows
 * Describe or DescribeConfigs; a deny ACL has no such effect. */
static bool is_of_operation(const struct acl *acl, enum acl_operation operation)
{
    uint8_t of = acl->operation;
    if (of == ACL_ALL || of == operation) {
        return true;
    }
    if (acl->permission != ACL_ALLOW) {
        return false;
    }
    return operation == ACL_DESCRIBE
               ? of == ACL_READ || of == ACL_WRITE || of == ACL_DELETE ||
                     of == ACL_ALTER
               : operation == ACL_DESCRIBE_CONFIGS && of == ACL_ALTER_CONFIGS;
}

/* Applies one ACL to the decision. The ACL must be for the user, one of its
 * roles, or all users. */
static void weigh(struct asking *a, const struct acl *acl)
{
    ASSERT(acl->resource == a->q->resource);
    if (a->denied || !is_of_operation(acl, a->q->operation) ||
        !is_of_host(a, acl)) {
        return;
    }
    a->denied = acl->permission == ACL_DENY;
    if (a->denied || a->out.by == NULL) {
        a->out.by = acl;
    }
}

/* The index after the section's last ACL. */
static int section_end(const struct acls *acls, const struct section *s)
{
    int low = 0, high = acls->n;
    while (low < high) {
        int mid = low + (high - low) / 2;
        if (section_order(&acls->list[mid], s) <= 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

/* Compares with the section's ACLs for the principal `type` + `name`. */
static int principal_order(const struct acl *acl, const struct section *s,
                           const char *type, struct wire_str name)
{
    int r = section_order(acl, s);
    return r != 0 ? r : acl_principal_order(acl->principal, type, name);
}

/* Applies those ACLs, last to first. They are before `end`. */
static void weigh_principal(struct asking *a, const struct section *s,
                            const char *type, struct wire_str name, int end)
{
    const struct acl *list = a->acls->list;
    int at = 0;
    while (at < end) {
        int mid = at + (end - at) / 2;
        if (principal_order(&list[mid], s, type, name) <= 0) {
            at = mid + 1;
        } else {
            end = mid;
        }
    }
    while (at > 0 && principal_order(&list[at - 1], s, type, name) == 0) {
        weigh(a, &list[--at]);
    }
}

/* Applies the ACLs of the section that ends at `end`: those of the user, last
 * to first, and then those of its roles. A binary search skips the others. */
static void weigh_section(struct asking *a, const struct section *s, int end)
{
    const struct wire_str all = WIRE_STR("*");
    const struct wire_str user = a->q->user.n >= 0 ? a->q->user : all;
    if (end == 0 || section_order(&a->acls->list[end - 1], s) != 0) {
        return;
    }
    a->out.about = true;
    bool all_is_later = name_order("*", user) > 0;
    weigh_principal(a, s, PRINCIPAL_USER, all_is_later ? all : user, end);
    weigh_principal(a, s, PRINCIPAL_USER, all_is_later ? user : all, end);
    for (const char *r = NULL; (r = name_list_next(a->q->roles, r)) != NULL;) {
        weigh_principal(a, s, PRINCIPAL_ROLE, wire_str_of(r), end);
    }
}

static void weigh_literal(struct asking *a, struct wire_str name)
{
    const struct section s = {(uint8_t)a->q->resource, ACL_LITERAL, name};
    weigh_section(a, &s, section_end(a->acls, &s));
}

static int32_t common(const char *a, struct wire_str b)
{
    int32_t n = 0;
    while (n < b.n && a[n] != '\0' && a[n] == b.p[n]) {
        n++;
    }
    return n;
}

/* Applies the prefixed ACLs that match the name. The last ACL that sorts at or
 * before the name either is a prefix of the name, or bounds the length of any
 * other matching prefix. */
static void weigh_prefixed(struct asking *a)
{
    struct section s = {(uint8_t)a->q->resource, ACL_PREFIXED, a->q->name};
    while (s.name.n > 0) {
        int end = section_end(a->acls, &s);
        const struct acl *last = end == 0 ? NULL : &a->acls->list[end - 1];
        if (last == NULL || last->resource != s.resource ||
            last->pattern != s.pattern) {
            return;
        }
        s.name.n = common(last->name, s.name);
        if (last->name[s.name.n] == '\0') {
            weigh_section(a, &s, end);
            s.name.n--;
        }
    }
}

/* Turns NAME.diverged-N into NAME. Returns false for any other name. */
static bool strip_diverged(struct wire_str *name)
{
    const int32_t infix = sizeof DIVERGED_INFIX - 1;
    int32_t n = name->n;
    while (n > 0 && name->p[n - 1] >= '0' && name->p[n - 1] <= '9') {
        n--;
    }
    if (n == name->n || n <= infix || n - infix > DIVERGED_STEM_MAX ||
        memcmp(name->p + n - infix, DIVERGED_INFIX, (size_t)infix) != 0) {
        return false;
    }
    name->n = n - infix;
    return true;
}

/* Applies the ACLs of every name that begins with `stem`, because the topic's
 * original name may have been truncated to `stem`. */
static void weigh_longer_names(struct asking *a, enum acl_pattern pattern,
                               struct wire_str stem)
{
    struct section s = {ACL_TOPIC, (uint8_t)pattern, stem};
    for (int at = section_end(a->acls, &s); at < a->acls->n;) {
        const struct acl *next = &a->acls->list[at];
        if (next->resource != ACL_TOPIC || next->pattern != pattern ||
            common(next->name, stem) < stem.n) {
            return;
        }
        s.name = wire_str_of(next->name);
        at = section_end(a->acls, &s);
        weigh_section(a, &s, at);
    }
}

/* For a topic called NAME.diverged-N, also applies the ACLs of NAME. Those ACLs
 * can only restrict access: their denials apply, and they take the place of
 * allow.everyone.if.no.acl.found. */
static void weigh_former_names(struct asking *a)
{
    struct wire_str name = a->q->name;
    while (!a->denied && strip_diverged(&name)) {
        struct asking former = check_begin(a->acls, a->q);
        weigh_literal(&former, name);
        if (name.n == DIVERGED_STEM_MAX) {
            weigh_longer_names(&former, ACL_LITERAL, name);
            weigh_longer_names(&former, ACL_PREFIXED, name);
        }
        if (former.denied || (!a->out.about && a->q->allow_without)) {
            *a = former;
        }
    }
}

struct acl_decision acls_decide(const struct acls *acls,
                                const struct acl_question *q)
{
    struct asking a = check_begin(acls, q);
    if (acls->n > 0 && q->name.n >= 0) {
        weigh_literal(&a, q->name);
        weigh_prefixed(&a);
        if (!wire_str_is(q->name, "*")) {
            weigh_literal(&a, WIRE_STR("*"));
        }
        if (q->resource == ACL_TOPIC) {
            weigh_former_names(&a);
        }
    }
    ASSERT(IMPLIES(a.denied, a.out.by != NULL && a.out.about));
    ASSERT(a.out.by == NULL || a.denied == (a.out.by->permission == ACL_DENY));
    a.out.allowed =
        a.out.by != NULL ? !a.denied : !a.out.about && q->allow_without;
    return a.out;
}

bool acls_name_resource(const struct acls *acls, const struct acl_question *q)
{
    struct asking a = check_begin(acls, q);
    ASSERT(q->name.n > 0);
    if (acls->n > 0) {
        weigh_literal(&a, q->name);
        weigh_prefixed(&a);
    }
    return a.out.about;
}

/* ---- any resource of a type ---------------------------------------------- */
/* Whether the ACL has `permission` and applies to the client and the operation.
 * As in Kafka, implied operations do not count here. */
static bool counts(const struct asking *a, const struct acl *acl,
                   enum acl_permission permission)
{
    return acl->resource == a->q->resource && acl->permission == permission &&
           (acl->operation == ACL_ALL || acl->operation == a->q->operation) &&
           is_of_client(a, acl);
}

static bool is_all(const struct acl *acl)
{
    return acl->pattern == ACL_LITERAL && strcmp(acl->name, "*") == 0;
}

/* Whether deny ACLs cover everything that `allow` covers. */
static bool is_overruled(const struct asking *a, const struct acl *allow)
{
    ASSERT(allow->permission == ACL_ALLOW && !a->denied);
    struct acl_question q = *a->q;
    q.name = wire_str_of(allow->name);
    struct asking own = *a;
    own.q = &q;
    if (allow->pattern == ACL_LITERAL) {
        weigh_literal(&own, q.name);
    }
    weigh_prefixed(&own);
    return own.denied;
}

bool acls_allow_any(const struct acls *acls, const struct acl_question *q)
{
    const struct asking a = check_begin(acls, q);
    bool all = false;
    for (int i = 0; i < acls->n; i++) {
        if (is_all(&acls->list[i]) && counts(&a, &acls->list[i], ACL_DENY)) {
            return false;
        }
        all = all ||
              (is_all(&acls->list[i]) && counts(&a, &acls->list[i], ACL_ALLOW));
    }
    for (int i = 0; !all && i < acls->n; i++) {
        all = counts(&a, &acls->list[i], ACL_ALLOW) &&
              !is_overruled(&a, &acls->list[i]);
    }
    return all;
}

/* ---- filters ------------------------------------------------------------- */
static bool matches_text(struct wire_str wanted, const char *text)
{
    return wanted.n < 0 || wire_str_is(wanted, text);
}

static bool matches_name(const struct acl_filter *f, const struct acl *acl)
{
    bool covers =
        is_all(acl) || (acl->pattern == ACL_PREFIXED &&
                        acl->name[common(acl->name, f->name)] == '\0');
    return matches_text(f->name, acl->name) ||
           (f->pattern == ACL_MATCH && covers);
}

static bool matches_types(const struct acl_filter *f, int resource, int pattern)
{
    return (f->resource == ACL_RESOURCE_ANY || f->resource == resource) &&
           (f->pattern == ACL_PATTERN_ANY || f->pattern == ACL_MATCH ||
            f->pattern == pattern);
}

bool acl_filter_takes(const struct acl_filter *f, const struct acl *acl)
{
    return matches_types(f, acl->resource, acl->pattern) &&
           (f->operation == ACL_OPERATION_ANY ||
            f->operation == acl->operation) &&
           (f->permission == ACL_PERMISSION_ANY ||
            f->permission == acl->permission) &&
           matches_text(f->principal, acl->principal) &&
           matches_text(f->host, acl->host) && matches_name(f, acl) &&
           !(f->skips_memberships && acl_is_membership(acl));
}

/* The state of acls_select. */
struct selection {
    const struct acls *acls;
    const struct acl_filter *filter;
    struct buffer *found;
    int n_read;
};

/* Compares an ACL with the range that a search covers. The range is narrowed by
 * the name, the principal and the host, up to the first that is null. */
static int range_order(const struct acl *acl, const struct section *s,
                       const struct acl_filter *f)
{
    if (s->name.n < 0) {
        return acl->resource != s->resource ? acl->resource - s->resource
                                            : acl->pattern - s->pattern;
    }
    int r = section_order(acl, s);
    if (r != 0 || f->principal.n < 0) {
        return r;
    }
    r = name_order(acl->principal, f->principal);
    return r != 0 || f->host.n < 0 ? r : name_order(acl->host, f->host);
}

/* Returns the index after the range. */
static int select_range(struct selection *x, const struct section *s)
{
    const struct acl *list = x->acls->list;
    int at = 0;
    for (int high = x->acls->n; at < high; x->n_read++) {
        int mid = at + (high - at) / 2;
        if (range_order(&list[mid], s, x->filter) < 0) {
            at = mid + 1;
        } else {
            high = mid;
        }
    }
    for (; at < x->acls->n && range_order(&list[at], s, x->filter) == 0; at++) {
        if (acl_filter_takes(x->filter, &list[at])) {
            buffer_append(x->found, &at, sizeof at);
        }
        x->n_read++;
    }
    return at;
}

/* Tries the prefixes of the name from the shortest, until the next ACL shows
 * that there is no longer one. */
static void select_prefixes(struct selection *x, struct section s)
{
    const struct wire_str name = s.name;
    for (s.name.n = 0; s.name.n <= name.n; s.name.n++) {
        int next = select_range(x, &s);
        if (next == x->acls->n ||
            common(x->acls->list[next].name, name) < s.name.n) {
            return;
        }
    }
}

static void select_pattern(struct selection *x, struct section s)
{
    if (x->filter->pattern != ACL_MATCH || s.name.n < 0) {
        (void)select_range(x, &s);
    } else if (s.pattern == ACL_PREFIXED) {
        select_prefixes(x, s);
    } else {
        const struct section all = {s.resource, s.pattern, WIRE_STR("*")};
        int order = name_order("*", s.name);
        (void)select_range(x, order < 0 ? &all : &s);
        if (order != 0) {
            (void)select_range(x, order < 0 ? &s : &all);
        }
    }
}

int acls_select(const struct acls *acls, const struct acl_filter *filter,
                struct buffer *found)
{
    struct selection x = {acls, filter, found, 0};
    for (int resource = ACL_TOPIC; resource <= ACL_USER; resource++) {
        for (int pattern = ACL_LITERAL; pattern <= ACL_PREFIXED; pattern++) {
            if (matches_types(filter, resource, pattern)) {
                select_pattern(
                    &x, (struct section){(uint8_t)resource, (uint8_t)pattern,
                                         filter->name});
            }
        }
    }
    return x.n_read;
}

enum acl_deletion_rank acl_deletion_rank(const struct acl *acl)
{
    return acl->permission == ACL_DENY ? ACL_DELETE_DENIES
           : acl_is_membership(acl)    ? ACL_DELETE_MEMBERS
                                       : ACL_DELETE_ALLOWS;
}
