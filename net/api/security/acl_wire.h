/* Converts between `struct acl` and the ACLs in Kafka's messages. Pure. */
#ifndef NET_API_SECURITY_ACL_WIRE_H
#define NET_API_SECURITY_ACL_WIRE_H

#include "metadata/security/acl.h"
#include "schema/create_acls.h"
#include "schema/delete_acls.h"
#include "schema/describe_acls.h"

/* Returns why `in` is not a valid ACL, or NULL if it is valid. */
const char *acl_wire_error(const struct create_acls_request_creation *in);
struct acl acl_from_wire(const struct create_acls_request_creation *in,
                         struct arena *a);
struct create_acls_request_creation acl_to_wire(const struct acl *acl);
/* The filter that deletes only this ACL. */
struct delete_acls_request_filter acl_exact_filter(const struct acl *acl);
/* Requests all ACLs of a principal, or of everyone if it is NULL. */
struct describe_acls_request acl_describe_request(const char *principal);
void acl_each_described(const struct describe_acls_response *r, struct arena *a,
                        void (*visit)(void *arg, const struct acl *acl),
                        void *arg);

#endif
