#include "metadata/security/acl_input.h"

#include <ctype.h>
#include <strings.h>

#include "metadata/image/image.h"

#define TYPE "User:"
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

static const char *why_unmatchable(const struct acl *acl, struct arena *a)
{
    struct acl_network unused;
    size_t n = strlen(acl->name);
    bool dots = acl->pattern == ACL_PREFIXED && strspn(acl->name, ".") == n;
    if (!has_type(acl->principal) || acl->principal[TYPE_SIZE] == '\0') {
        return arena_printf(a,
                            "No user can match \"%s\": a principal is "
                            "User:NAME, and the name must not be empty.",
                            acl->principal);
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
    bool typed = strncasecmp(name, TYPE, TYPE_SIZE) == 0 ||
                 strstr(name, "Group:") == name;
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

const char *acl_warning(const struct acl *acl, struct arena *a)
{
    const char *why = why_unmatchable(acl, a);
    if (why != NULL || !acl_is_whole(acl)) {
        return why;
    }
    if (((checked[acl->resource] | OP(ALL)) >> acl->operation & 1) == 0) {
        return arena_printf(a, "No request needs the operation %s on a %s.",
                            acl_word(acl_operations, acl->operation),
                            acl_word(acl_resources, acl->resource));
    }
    why = why_misleading(acl_user(acl), true, a);
    return why != NULL || is_wildcard(acl)
               ? why
               : why_misleading(acl->name, false, a);
}

char *acl_input_principal(const char *user, struct arena *a)
{
    return arena_printf(a, "%s%s", has_type(user) ? "" : TYPE, user);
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
    const char *user = acl_user(acl);
    if (strlen(acl->principal) > ACL_TEXT_MAX) {
        return arena_printf(a,
                            "The user name is too long: it has %zu bytes, and "
                            "the limit is %zu.",
                            strlen(user), ACL_TEXT_MAX - TYPE_SIZE);
    }
    if (miscased || is_padded(user)) {
        return arena_printf(a, "%s Specify exactly NAME or User:NAME.",
                            why_misleading(user, true, a));
    }
    return why_unmatchable(acl, a);
}
