/* Orders the steps for ACLs and memberships, so that no state between two
 * requests allows what both the first and the last state deny. Pure.
 *
 * Creations run before deletions. That alone would give a new member the old
 * ACLs of its role, and an old member the new ones, so some steps move to
 * DIFF_DELETE_ACL_FIRST and DIFF_CREATE_ACL_LAST. */
#ifndef TOOLS_COMMANDS_APPLY_ACCESS_ORDER_H
#define TOOLS_COMMANDS_APPLY_ACCESS_ORDER_H

#include "tools/commands/apply/diff.h"

/* Changes nothing unless a membership changes. */
void access_order_steps(struct diff *d);
/* Returns a step whose resource has an ACL at the start and at the end, but
 * none in between, or NULL. With allow.everyone.if.no.acl.found, everyone would
 * have access to it meanwhile. */
struct diff_step *access_order_uncovered(const struct diff *d);

#endif
