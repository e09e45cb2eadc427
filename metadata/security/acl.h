/* ACLs, with the semantics of Kafka's StandardAuthorizer: the set in the image,
 * and authorization decisions. Pure. */
#ifndef METADATA_SECURITY_ACL_H
#define METADATA_SECURITY_ACL_H

#include <netinet/in.h>

#include "base/buffer.h"
#include "base/codec/wire.h"
#include "base/name_list.h"

/* These enums have Kafka's values, on the wire and in records. */
enum acl_resource {
    ACL_RESOURCE_ANY = 1, /* only in filters, like the other ANY values */
    ACL_TOPIC = 2,
    ACL_GROUP = 3,
    ACL_CLUSTER = 4,
    ACL_TRANSACTIONAL_ID = 5,
    ACL_DELEGATION_TOKEN = 6,
    ACL_USER = 7
};
enum acl_pattern {
    ACL_PATTERN_ANY = 1,
    ACL_MATCH = 2, /* in filters: all patterns that match the name */
    ACL_LITERAL = 3,
    ACL_PREFIXED = 4
};
enum acl_operation {
    ACL_OPERATION_ANY = 1,
    ACL_ALL = 2,
    ACL_READ = 3,
    ACL_WRITE = 4,
    ACL_CREATE = 5,
    ACL_DELETE = 6,
    ACL_ALTER = 7,
    ACL_DESCRIBE = 8,
    ACL_CLUSTER_ACTION = 9,
    ACL_DESCRIBE_CONFIGS = 10,
    ACL_ALTER_CONFIGS = 11,
    ACL_IDEMPOTENT_WRITE = 12,
    ACL_CREATE_TOKENS = 13,
    ACL_DESCRIBE_TOKENS = 14,
    ACL_TWO_PHASE_COMMIT = 15
};
enum acl_permission { ACL_PERMISSION_ANY = 1, ACL_DENY = 2, ACL_ALLOW = 3 };

/* Maximum length of an ACL's name, principal and host. */
#define ACL_TEXT_MAX 1024
/* The only resource of ACL_CLUSTER. */
#define ACL_CLUSTER_NAME "kafka-cluster"

/* The addresses that an ACL's host matches: those with the same first `bits`
 * bits. */
struct acl_network {
    struct in6_addr address; /* IPv4 is mapped to IPv6 */
    unsigned bits;
};
/* Parses an address or a network, such as "10.0.0.1", "10.0.0.0/8", "::1" or
 * "fd00::/8". Returns false for any other text. */
bool acl_network_read(const char *host, struct acl_network *out);

struct acl {
    uint8_t resource, pattern, operation, permission;
    char *name;      /* a literal "*" matches every resource of the type */
    char *principal; /* "User:alice", "Role:billing"; "User:*": everybody */
    char *host;      /* an address or a network; "*": any */
    /* Parsed from `host` when the ACL is added to a set. */
    bool any_host, no_host; /* no_host: matches no client address */
    struct acl_network network;
};

/* The human-readable name of an enum value, such as "describe-configs". A NULL
 * text ends a table. */
struct acl_word {
    const char *text;
    int8_t number;
};
extern const struct acl_word acl_operations[], acl_resources[];
/* Returns the name that `words` has for `number`, or "unknown". */
const char *acl_word(const struct acl_word *words, int number);

/* Whether the ACL's enum values are all valid, and none is a filter-only value
 * such as ANY. */
bool acl_is_whole(const struct acl *acl);

/* Compares `principal` with the concatenation of `type` and `name`, as strcmp
 * would. */
int acl_principal_order(const char *principal, const char *type,
                        struct wire_str name);

/* An index of the ACLs that are role memberships (roles.h), sorted by member
 * and then role. The strings belong to those ACLs. */
struct role_member {
    const char *member, *role; /* "Group:finance", "billing" */
};
struct memberships {
    struct role_member *list;
    int n, capacity;
    uint64_t version; /* rises with every change */
};

/* A set of unique ACLs, sorted by resource type, pattern type, name, then the
 * rest. */
struct acls {
    struct acl *list;
    int n, capacity;
    struct memberships memberships;
};
void acls_clear(struct acls *acls);
/* Asserts the set's invariants. */
void acls_check(const struct acls *acls);
/* Copies the ACL's strings. False: the set already has the ACL, or is full. */
bool acls_add(struct acls *acls, const struct acl *acl);
/* Returns false if the set does not have the ACL. */
bool acls_remove(struct acls *acls, const struct acl *acl);
/* The same as those calls for each of `list` in turn, but much faster for many
 * ACLs. They return how many were added or removed. */
int acls_add_all(struct acls *acls, const struct acl *list, int n);
int acls_remove_all(struct acls *acls, const struct acl *list, int n);
bool acls_have(const struct acls *acls, const struct acl *acl);
/* The position in `list` of an ACL that the set has. */
int acls_index(const struct acls *acls, const struct acl *acl);

/* An authorization request. */
struct acl_question {
    struct wire_str user;   /* without "User:" */
    struct name_list roles; /* all roles of the caller, from roles_resolve */
    const char *host;       /* the client's address */
    enum acl_operation operation;
    enum acl_resource resource;
    struct wire_str name;
    bool allow_without; /* the result if the resource has no ACL */
};
struct acl_decision {
    bool allowed;
    const struct acl *by; /* the deciding ACL, or NULL */
    bool about;           /* the resource has at least one ACL */
};
/* A link renames a diverged topic to NAME.diverged-N, with NAME cut to
 * DIVERGED_STEM_MAX bytes. ACLs that deny access to NAME also apply to the
 * renamed topic. */
#define DIVERGED_INFIX ".diverged-"
#define DIVERGED_STEM_MAX 229
struct acl_decision acls_decide(const struct acls *acls,
                                const struct acl_question *q);
/* Whether the operation is allowed on at least one resource of the type.
 * Ignores `name`. */
bool acls_allow_any(const struct acls *acls, const struct acl_question *q);

/* A filter from a request. 0, ANY and null strings leave a field
 * unspecified. */
struct acl_filter {
    int8_t resource, pattern, operation, permission;
    struct wire_str name, principal, host;
    bool skips_memberships; /* of roles (roles.h) */
};
/* The version of the ACL requests that added the resource type USER. Earlier
 * versions neither list nor delete memberships, because their clients may fail
 * on an unknown type. */
#define ACL_USER_VERSION 3
bool acl_filter_takes(const struct acl_filter *filter, const struct acl *acl);
/* Appends the index of each ACL that the filter matches to `found`, as an int,
 * in ascending order. A filter with a name needs only binary searches. Returns
 * about how many ACLs it has read. */
int acls_select(const struct acls *acls, const struct acl_filter *filter,
                struct buffer *found);

/* The order in which to delete ACLs that are not deleted at once, so that
 * access is taken away before any restriction is lifted. */
enum acl_deletion_rank {
    ACL_DELETE_ALLOWS,
    ACL_DELETE_MEMBERS,
    ACL_DELETE_DENIES,
    ACL_DELETION_RANKS
};
enum acl_deletion_rank acl_deletion_rank(const struct acl *acl);

#endif
