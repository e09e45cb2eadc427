#include "metadata/security/acl_input.h"

#include <ctype.h>
#include <strings.h>

#include "metadata/image/image.h"
#include "metadata/security/roles.h"

#define TYPE PRINCIPAL_USER
#define TYPE_SIZE (sizeof TYPE - 1)
#define OP(name) (1U << ACL_##name)
#define CONFIGS (OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS))
#define MANAGE (OP(CREATE) | OP(DELETE) | OP(ALTER) | OP(DESCRIBE) | CONFIGS)

/* The operations that brokers check on each type of resource. */
static const unsigned checked[] = {
    [ACL_TOPIC] = MANAGE | OP(READ) | OP(WRITE),
    [ACL_GROUP] = OP(READ) | OP(DELETE) | OP(DESCRIBE) | CONFIGS,
    [ACL_CLUSTER] = MANAGE | OP(CLUSTER_ACTION) | OP(IDEMPOTENT_WRITE),
    [ACL_TRANSACTIONAL_ID] = OP(WRITE) | OP(DESCRIBE) | OP(TWO_PHASE_COMMIT),
    [ACL_DELEGATION_TOKEN] = OP(DESCRIBE),
    [ACL_USER] = OP(CREATE_TOKENS) | OP(DESCRIBE_TOKENS)};

static bool has_type(const char *principal)
{
    return strncmp(principal, TYPE, TYPE_SIZE) == 0;
}

/* Whether the text begins with a principal's type, in any case. */
static bool resembles(const char *text, const char *type)
{
    return strncasecmp(text, type, strlen(type)) == 0;
}

static bool resembles_principal(const char *text)
{
    return resembles(text, PRINCIPAL_USER) ||
           resembles(text, PRINCIPAL_GROUP) || resembles(text, PRINCIPAL_ROLE);
}

const char *acl_user(const struct acl *acl)
{
    return acl->principal + (has_type(acl->principal) ? TYPE_SIZE : 0);
}

static bool is_padded(const char *name)
{
    return name[0] != '\0' && (isspace((unsigned char)name[0]) ||
                               isspace((unsigned char)name[strlen(name) - 1]));
}

static bool is_wildcard(const struct acl *acl)
{
    return acl->pattern == ACL_LITERAL && strcmp(acl->name, "*") == 0;
}

#define USE_A_ROLE                                                            \
    "To give a group access, add it to a role (flotilla role add), and name " \
    "Role:NAME in the ACL."

static const char *why_nobody(const char *principal, struct arena *a)
{
    const char *role = principal_name(principal, PRINCIPAL_ROLE);
    if (role != NULL) {
        return role[0] == '\0' || strcmp(role, "*") == 0
                   ? arena_printf(a,
                                  "No user can match \"%s\": the name of a "
                                  "role must not be empty or *.",
                                  principal)
                   : NULL;
    }
    if (has_type(principal) && principal[TYPE_SIZE] != '\0') {
        return NULL;
    }
    return arena_printf(
        a,
        "No user can match \"%s\": a principal is User:NAME or Role:NAME, and "
        "the name must not be empty.%s",
        principal, resembles(principal, PRINCIPAL_GROUP) ? " " USE_A_ROLE : "");
}

static const char *why_unmatchable(const struct acl *acl, struct arena *a)
{
    struct acl_network unused;
    size_t n = strlen(acl->name);
    bool dots = acl->pattern == ACL_PREFIXED && strspn(acl->name, ".") == n;
    const char *why = why_nobody(acl->principal, a);
    if (why != NULL) {
        return why;
    }
    if (strcmp(acl->host, "*") != 0 && !acl_network_read(acl->host, &unused)) {
        return arena_printf(a,
                            "No client can match the host \"%s\": expected an "
                            "IP address, or a network such as 10.0.0.0/8.",
                            acl->host);
    }
    if (acl->resource == ACL_TOPIC && !is_wildcard(acl) && !dots &&
        !topic_name_is_valid(acl->name, n)) {
        return arena_printf(
            a,
            "No topic can match the %s \"%s\": topic names contain only a-z, "
            "A-Z, 0-9, '.', '_' and '-'.",
            acl->pattern == ACL_PREFIXED ? "prefix" : "literal name",
            acl->name);
    }
    return NULL;
}

/* Returns a warning for a valid name that looks like a list, a pattern or a
 * typo, or else NULL. Commas are normal in a name with "=", a certificate
 * subject. */
static const char *why_misleading(const char *name, bool user, struct arena *a)
{
    bool typed = resembles_principal(name);
    const char *part =
        strchr(name, '\r') != NULL ? "carriage return"
        : is_padded(name)          ? "leading or trailing space"
        : user && typed            ? "colon"
        : strchr(name, ',') != NULL && strchr(name, '=') == NULL  ? "comma"
        : strchr(name, '*') != NULL && !(user && name[1] == '\0') ? "*"
                                                                  : NULL;
    return part == NULL ? NULL
                        : arena_printf(a,
                                       "\"%.*s\" is treated as one literal "
                                       "name, including its %s.",
                                       (int)strcspn(name, "\r"), name, part);
}

/* The same for the name in a principal User:NAME or Role:NAME. */
static const char *why_misleading_principal(const char *principal,
                                            struct arena *a)
{
    const char *name = strchr(principal, ':') + 1;
    const char *why = why_misleading(name, true, a);
    if (has_type(principal) && resembles(name, PRINCIPAL_GROUP)) {
        return arena_printf(a, "%s " USE_A_ROLE, why);
    }
    if (has_type(principal) && resembles(name, PRINCIPAL_ROLE)) {
        return arena_printf(a, "%s It names a user, not a role.", why);
    }
    return why;
}

/* Whether a user's name begins with something like a principal's type, such as
 * Groups:. A prefix in lower case, such as oidc:, is normal. */
static bool has_unknown_type(const char *name)
{
    size_t n = 0;
    while (isalpha((unsigned char)name[n])) {
        n++;
    }
    return name[n] == ':' && !resembles_principal(name) &&
           (isupper((unsigned char)name[0]) || resembles(name, "group") ||
            resembles(name, "user"));
}

const char *acl_warning(const struct acl *acl, struct arena *a)
{
    if (acl_is_membership(acl) && has_type(acl->principal) &&
        has_unknown_type(acl_user(acl))) {
        return arena_printf(
            a,
            "\"%s\" is treated as the name of a user, including "
            "its colon. For a group, specify Group:%s.",
            acl_user(acl), strchr(acl_user(acl), ':') + 1);
    }
    if (acl_is_membership(acl)) {
        /* A provider's group can have any name, but it is never a pattern. */
        return has_type(acl->principal) || strchr(acl->principal, '*') != NULL
                   ? why_misleading(strchr(acl->principal, ':') + 1, true, a)
                   : NULL;
    }
    const char *why = why_unmatchable(acl, a);
    if (why != NULL || !acl_is_whole(acl)) {
        return why;
    }
    if (((checked[acl->resource] | OP(ALL)) >> acl->operation & 1) == 0) {
        return arena_printf(a, "No request needs the operation %s on a %s.",
                            acl_word(acl_operations, acl->operation),
                            acl_word(acl_resources, acl->resource));
    }
    why = why_misleading_principal(acl->principal, a);
    return why != NULL || is_wildcard(acl)
               ? why
               : why_misleading(acl->name, false, a);
}

char *acl_input_principal(const char *user, struct arena *a)
{
    bool typed = has_type(user) || principal_name(user, PRINCIPAL_ROLE) != NULL;
    return arena_printf(a, "%s%s", typed ? "" : TYPE, user);
}

const char *acl_input_read(struct acl *acl, struct arena *a)
{
    size_t n = strlen(acl->name);
    bool miscased = !has_type(acl->principal) &&
                    strncasecmp(acl->principal, TYPE, TYPE_SIZE) == 0;
    acl->principal = acl_input_principal(acl->principal, a);
    if (n > 1 && acl->name[n - 1] == '*') {
        acl->pattern = ACL_PREFIXED;
        acl->name = arena_printf(a, "%.*s", (int)n - 1, acl->name);
    } else if (strcmp(acl->name, "*") == 0) {
        acl->pattern = ACL_LITERAL;
    }
    const char *user = strchr(acl->principal, ':') + 1;
    const char *noun = has_type(acl->principal) ? "user" : "role";
    if (acl->resource == ACL_USER &&
        principal_name(acl->name, PRINCIPAL_ROLE) != NULL) {
        return "A role cannot be the resource of an ACL. To add a member to "
               "it, use `flotilla role add`, or the roles of a file.";
    }
    if (strlen(acl->principal) > ACL_TEXT_MAX) {
        return arena_printf(a,
                            "The %s name is too long: it has %zu bytes, and "
                            "the limit is %zu.",
                            noun, strlen(user), ACL_TEXT_MAX - TYPE_SIZE);
    }
    if (miscased || is_padded(user)) {
        return arena_printf(
            a, "%s Specify exactly %s.", why_misleading(user, true, a),
            has_type(acl->principal) ? "NAME or User:NAME" : "Role:NAME");
    }
    return why_unmatchable(acl, a);
}

const char *acl_input_role(const char *role)
{
    const char *name = principal_name(role, PRINCIPAL_ROLE);
    return name != NULL ? name : role;
}

const char *acl_input_member(const char *role, const char *member,
                             struct acl *out, struct arena *a)
{
    bool typed =
        has_type(member) || principal_name(member, PRINCIPAL_GROUP) != NULL;
    *out =
        role_membership(acl_input_role(role),
                        arena_printf(a, "%s%s", typed ? "" : TYPE, member), a);
    const char *name = strchr(out->principal, ':') + 1;
    if (strlen(out->name) > ACL_TEXT_MAX ||
        strlen(out->principal) > ACL_TEXT_MAX) {
        return arena_printf(a,
                            "The name of the role or of a member is too long: "
                            "the limit is %d bytes, with its prefix.",
                            ACL_TEXT_MAX);
    }
    if (acl_input_role(role) == role && resembles_principal(role)) {
        return arena_printf(
            a, "Invalid role \"%s\": specify exactly NAME or Role:NAME.", role);
    }
    if (!typed && resembles_principal(member)) {
        return arena_printf(
            a,
            "Invalid member \"%s\": %sspecify exactly NAME, User:NAME or "
            "Group:NAME.",
            member,
            resembles(member, PRINCIPAL_ROLE)
                ? "a role cannot be a member of a role, so "
                : "");
    }
    if (is_padded(acl_input_role(role)) || is_padded(name)) {
        return arena_printf(
            a, "Invalid name \"%s\": it begins or ends with white space.",
            is_padded(name) ? name : acl_input_role(role));
    }
    return membership_problem(out);
}
