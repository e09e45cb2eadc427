/* The handlers of the console's routes. */
#ifndef HTTP_CONSOLE_CONSOLE_IMPL_H
#define HTTP_CONSOLE_CONSOLE_IMPL_H

#include "http/console/console.h"
#include "metadata/risk/risk.h"
#include "metadata/security/acl.h"

/* With its field names, JSON is about this much larger than the structs. */
#define CONSOLE_JSON_EXPANSION 4

/* assets.c */
void console_get_index(struct rest_call *call);
void console_get_asset(struct rest_call *call);
void console_get_openapi(struct rest_call *call);

/* admin_apis.c */
void console_post_admin(struct rest_call *call);

/* acls.c */
void console_get_acls(struct rest_call *call);
void console_post_acls(struct rest_call *call);
void console_post_roles(struct rest_call *call);

/* redrive.c */
void console_post_redrive(struct rest_call *call);

/* risks.c. Writes the member `risks`, and leaves its array open. */
void console_write_risks(struct json_out *o, const struct risks *risks);
void console_post_risks(struct rest_call *call);
void console_post_acl_risks(struct rest_call *call);

/* permissions.c. Without a resource name, permission on any one resource of the
 * type is enough. */
bool console_is_allowed(struct rest_call *call, struct acl_question q);
void console_get_permission(struct rest_call *call);

/* registry.c */
void console_get_schema(struct rest_call *call);
void console_get_subject_version(struct rest_call *call);

#endif
