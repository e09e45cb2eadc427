#include "tools/commands/group/group_dry_run.h"

#include <string.h>

#include "base/codec/be.h"
#include "base/kafka_error.h"
#include "schema/consumer_group_describe.h"
#include "schema/describe_groups.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"
#include "tools/commands/group/membership.h"
#include "tools/query/permissions.h"

#define CLASSIC_VERSION 3 /* the first version with authorized operations */

/* The facts that decide whether a group may be changed. A group that does not
 * exist counts as having no members. */
struct standing {
    int32_t operations;
    bool members;
    bool unknown; /* the members' subscriptions are unknown */
    /* Partitions to mark if a member subscribes to their topic; or NULL. */
    struct offset_list *list;
};

static void mark_read(struct standing *s, struct wire_str topic)
{
    if (s->list != NULL) {
        group_set_error(s->list, topic, -1, KAFKA_GROUP_SUBSCRIBED_TO_TOPIC);
    }
}

/* Marks the topics in a consumer's subscription, which begins with a version
 * and the topic list. False if the subscription is malformed. */
static bool mark_subscribed(struct standing *s, const uint8_t *at, int32_t left)
{
    if (left < 6) {
        return false;
    }
    int32_t topics = get_i32(at + 2);
    at += 6;
    left -= 6;
    for (; topics > 0; topics--) {
        int32_t n = left < 2 ? -1 : get_i16(at);
        if (n < 0 || n > left - 2) {
            return false;
        }
        mark_read(s, (struct wire_str){(const char *)at + 2, n});
        at += 2 + n;
        left -= 2 + n;
    }
    return true;
}

/* Returns false if the group is classic or does not exist. */
static bool describe_consumer_group(const struct cli *cli, const char *group,
                                    struct standing *s)
{
    struct wire_str name = wire_str_of(group);
    const struct consumer_group_describe_request in = {
        .group_ids = &name,
        .n_group_ids = 1,
        .include_authorized_operations = true};
    struct consumer_group_describe_response out;
    struct coordinator_call call = {.kind = KAFKA_KEY_GROUP,
                                    .name = group,
                                    .api = API_CONSUMER_GROUP_DESCRIBE,
                                    .request = &in,
                                    .response = &out};
    if (!coordinator_send(cli, &call)) {
        return false;
    }
    s->operations = out.groups->authorized_operations;
    s->members = out.groups->n_members > 0;
    for (int i = 0; i < out.groups->n_members; i++) {
        const struct consumer_group_describe_response_member *m =
            &out.groups->members[i];
        for (int t = 0; t < m->n_subscribed_topic_names; t++) {
            mark_read(s, m->subscribed_topic_names[t]);
        }
        for (int t = 0; t < m->target_assignment.n_topic_partitions; t++) {
            mark_read(s, m->target_assignment.topic_partitions[t].topic_name);
        }
    }
    return true;
}

/* Returns false if the coordinator is unavailable. */
static bool describe_classic_group(const struct cli *cli, const char *group,
                                   struct standing *s)
{
    struct wire_str name = wire_str_of(group);
    const struct describe_groups_request in = {
        .groups = &name, .n_groups = 1, .include_authorized_operations = true};
    struct describe_groups_response out;
    struct coordinator_call call = {.kind = KAFKA_KEY_GROUP,
                                    .name = group,
                                    .api = API_DESCRIBE_GROUPS,
                                    .version = CLASSIC_VERSION,
                                    .request = &in,
                                    .response = &out};
    if (!coordinator_send(cli, &call)) {
        s->operations =
            call.error == KAFKA_GROUP_AUTHORIZATION_FAILED ? 0 : INT32_MIN;
        return !coordinator_error_passes(call.error);
    }
    s->operations = out.groups->authorized_operations;
    s->members = out.groups->n_members > 0;
    for (int i = 0; i < out.groups->n_members && !s->unknown; i++) {
        const struct describe_groups_response_member *m =
            &out.groups->members[i];
        s->unknown =
            !wire_str_is(out.groups->protocol_type, "consumer") ||
            !mark_subscribed(s, m->member_metadata.p, m->member_metadata.n);
    }
    return true;
}

/* Overrides `s` for a share group or a streams group. Returns an exit status.
 */
static int check_other_types(const struct cli *cli, const char *group,
                             struct standing *s)
{
    struct membership m;
    int status = membership_describe(cli, group, &m);
    if (m.group == NULL) {
        return status;
    }
    const json_t *topics = json_object_get(m.group, "topics");
    s->operations = m.operations;
    s->members = json_array_size(json_object_get(m.group, "members")) > 0;
    /* A share group must be empty, whatever its members subscribe to. */
    s->unknown = group_has_type(m.group, "share");
    for (size_t i = 0; s->members && i < json_array_size(topics); i++) {
        mark_read(s, wire_str_of(json_string_value(json_array_get(topics, i))));
    }
    json_decref(m.group);
    return EXIT_DONE;
}

/* Returns the exit status that the change would have. If s->list is NULL, the
 * group must have no members. */
static int dry_run_check(const struct cli *cli, const char *group,
                         enum acl_operation operation, const char *done,
                         struct standing *s)
{
    if (!describe_consumer_group(cli, group, s) &&
        !describe_classic_group(cli, group, s)) {
        char what[300];
        snprintf(what, sizeof what, "Group %.250s could not be described",
                 group);
        return client_no_answer(cli, what);
    }
    int status = s->members ? EXIT_DONE : check_other_types(cli, group, s);
    if (status != EXIT_DONE) {
        return status;
    }
    if (!permissions_allow(s->operations, operation)) {
        return permissions_lacking(cli, EXIT_FAILED, operation, ACL_GROUP,
                                   group);
    }
    if (s->members && (s->list == NULL || s->unknown ||
                       s->list->items->error != KAFKA_NONE)) {
        return cli_fail(cli, EXIT_FAILED,
                        "Group %s would not be %s: it has active members. Stop "
                        "them first; `flotilla group describe %s` lists them.",
                        group, done, group);
    }
    return EXIT_DONE;
}

int group_dry_run_delete(const struct cli *cli, const char *group)
{
    struct standing s = {0};
    return dry_run_check(cli, group, ACL_DELETE, "deleted", &s);
}

int group_dry_run_offsets(const struct cli *cli, const char *group, bool set,
                          struct offset_list *list)
{
    struct standing s = {.list = set || list->n == 0 ? NULL : list};
    int status =
        dry_run_check(cli, group, set ? ACL_READ : ACL_DELETE, "changed", &s);
    bool reads = true;
    for (int i = 0; status == EXIT_DONE && i < list->n; i++) {
        struct partition_offset *p = &list->items[i];
        if (i == 0 || strcmp(p->topic, p[-1].topic) != 0) {
            reads = permissions_on_topic(cli, p->topic, ACL_READ);
        }
        p->error = reads ? p->error : KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    return status;
}
