/* ACLs: who may do what, as Kafka's StandardAuthorizer has it. What the image
 * holds of them, and the decision by them, pure. */
#ifndef METADATA_SECURITY_ACL_H
#define METADATA_SECURITY_ACL_H

#include <netinet/in.h>

#include "base/codec/wire.h"

/* Kafka's numbers, on the wire and in records. */
enum acl_resource {
    ACL_RESOURCE_ANY = 1, /* of filters alone, as the other ANYs */
    ACL_TOPIC = 2,
    ACL_GROUP = 3,
    ACL_CLUSTER = 4,
    ACL_TRANSACTIONAL_ID = 5,
    ACL_DELEGATION_TOKEN = 6,
    ACL_USER = 7
};
enum acl_pattern {
    ACL_PATTERN_ANY = 1,
    ACL_MATCH = 2, /* of filters: all patterns that the name matches */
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

/* Longest name, principal and host that one may have. */
#define ACL_TEXT_MAX 1024
/* The only resource of ACL_CLUSTER. */
#define ACL_CLUSTER_NAME "kafka-cluster"

/* The addresses that a host stands for: those that begin with as many bits. */
struct acl_network {
    struct in6_addr address; /* of IPv4 as IPv6 has it */
    unsigned bits;
};
/* "10.0.0.1", "10.0.0.0/8", "::1", "fd00::/8". False: neither an address nor a
 * network. */
bool acl_network_read(const char *host, struct acl_network *out);

struct acl {
    uint8_t resource, pattern, operation, permission;
    char *name;      /* "*" with LITERAL: all of the kind */
    char *principal; /* "User:alice"; "User:*": everybody */
    char *host;      /* an address or a network; "*": any */
    /* What `host` says, once it is in a set. */
    bool any_host, no_host; /* no_host: what no client's address can be */
    struct acl_network network;
};

/* What people call them, "describe-configs"; ends with a text that is NULL. */
struct acl_word {
    const char *text;
    int8_t number;
};
extern const struct acl_word acl_operations[], acl_resources[];
/* Of a number; "unknown": it has none. */
const char *acl_word(const struct acl_word *words, int number);

/* Its numbers are those of an ACL, not of a filter or of nothing. */
bool acl_is_whole(const struct acl *acl);

/* A set of them, each once, sorted by kind, pattern, name, then the rest. */
struct acls {
    struct acl *list;
    int n, capacity;
};
void acls_clear(struct acls *acls);
/* What is always true of them. */
void acls_check(const struct acls *acls);
/* Copies the texts; false: it was there, or there are too many. */
bool acls_add(struct acls *acls, const struct acl *acl);
/* False: it was not there. */
bool acls_remove(struct acls *acls, const struct acl *acl);
bool acls_have(const struct acls *acls, const struct acl *acl);

/* May somebody do it? */
struct acl_question {
    struct wire_str user; /* without "User:" */
    const char *host;     /* its address */
    enum acl_operation operation;
    enum acl_resource resource;
    struct wire_str name;
    bool allow_without; /* where no ACL is about the resource */
};
struct acl_decision {
    bool allowed;
    const struct acl *by; /* the one that decided; NULL: none did */
    bool about;           /* some ACL is about the resource */
};
/* A link sets a topic aside as NAME.diverged-N, with NAME cut to this length.
 * The ACLs that deny access to NAME also deny access to that topic. */
#define DIVERGED_INFIX ".diverged-"
#define DIVERGED_STEM_MAX 229
struct acl_decision acls_decide(const struct acls *acls,
                                const struct acl_question *q);
/* May somebody do it to any resource of the kind? `name` is not looked at. */
bool acls_allow_any(const struct acls *acls, const struct acl_question *q);

/* As requests have it: 0 or a null name, principal, host is not asked for, ANY
 * neither. */
struct acl_filter {
    int8_t resource, pattern, operation, permission;
    struct wire_str name, principal, host;
};
bool acl_filter_takes(const struct acl_filter *filter, const struct acl *acl);

#endif
