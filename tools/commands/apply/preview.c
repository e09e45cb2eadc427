#include "tools/commands/apply/preview.h"

#include "schema/list_deleted_topics.h"
#include "tools/client/request.h"
#include "tools/query/risks.h"

static const struct {
    enum diff_action action;
    enum preview_operation operation;
} previewed[] = {
    {DIFF_CONFIGURE_TOPIC, PREVIEW_ALTER_TOPIC_CONFIG},
    {DIFF_SET_REPLICAS, PREVIEW_SET_REPLICATION_FACTOR},
    {DIFF_ADD_PARTITIONS, PREVIEW_ADD_PARTITIONS},
    {DIFF_CONFIGURE_GROUP, PREVIEW_ALTER_GROUP_CONFIG},
    {DIFF_DELETE_TOPIC, PREVIEW_DELETE_TOPIC},
    {DIFF_DELETE_ACL_FIRST, PREVIEW_REMOVE_ACL},
    {DIFF_CREATE_ACL, PREVIEW_ADD_ACL},
    {DIFF_DELETE_ACL, PREVIEW_REMOVE_ACL},
    {DIFF_CREATE_ACL_LAST, PREVIEW_ADD_ACL},
    {DIFF_SET_USER, PREVIEW_DELETE_USER},
};
#define N_PREVIEWED (sizeof previewed / sizeof *previewed)

/* Of the steps for users, only a deletion has a preview. */
static bool has_preview(const struct diff_step *step)
{
    return step->item->kind != SPEC_USER || step->wanted == NULL;
}

static void add_change(struct risk_preview *p, enum preview_operation operation,
                       const struct diff_step *step)
{
    const struct spec_item *item = step->item;
    if (spec_is_acl(item)) {
        risks_add_acl(p, operation, &item->acl);
        return;
    }
    struct preview_changes_request_change *c =
        risks_add(p, operation, item->name);
    if (operation == PREVIEW_SET_REPLICATION_FACTOR) {
        c->count = item->replicas;
    } else if (operation == PREVIEW_ADD_PARTITIONS) {
        c->count = item->partitions;
    } else if (operation != PREVIEW_DELETE_USER) {
        c->n_configs = step->n_edits;
        c->configs =
            arena_array(&p->arena, (size_t)c->n_configs, sizeof *c->configs);
        for (int i = 0; i < c->n_configs; i++) {
            c->configs[i].name = wire_str_of(step->edits[i].key);
            c->configs[i].value = wire_str_of(step->edits[i].to);
        }
    }
}

static void add_risks(struct diff *d, struct diff_step *step,
                      const struct preview_changes_response_result *result)
{
    step->preview = result;
    for (int i = 0; i < result->n_risks; i++) {
        const struct preview_changes_response_risk *r = &result->risks[i];
        risk_add(&step->risks, risk_kind_find(r->kind),
                 r->key.n >= 0 ? client_text(&d->arena, r->key) : NULL,
                 client_text(&d->arena, r->message));
    }
    if (result->incomplete && step->risks.first == NULL) {
        risk_add(&step->risks,
                 spec_is_acl(step->item) ? RISK_ACCESS : RISK_RECORDS, NULL,
                 "This change could not be checked completely, so it may "
                 "delete or expose data.");
    }
}

static bool list_deleted(const struct cli *cli, struct arena *arena,
                         struct list_deleted_topics_response *out)
{
    const struct list_deleted_topics_request in = {WIRE_NULL_STR};
    const struct client_request call = {
        .cli = cli, .api = API_LIST_DELETED_TOPICS, .patient = true};
    do {
        if (client_request(&call, &in, arena, out) &&
            out->error_code == KAFKA_NONE) {
            return true;
        }
    } while (client_pause(cli));
    return false;
}

/* A topic that was deleted by mistake is usually still in the file. */
static void preview_creations(const struct cli *cli, struct diff *d)
{
    struct list_deleted_topics_response deleted;
    size_t n = diff_count(d, DIFF_CREATE_TOPIC);
    bool listed = n > 0 && list_deleted(cli, &d->arena, &deleted);
    for (size_t i = 0; i < n; i++) {
        struct diff_step *step = diff_at(d, DIFF_CREATE_TOPIC, i);
        const char *name = step->item->name;
        bool found = false;
        for (int k = 0; listed && !found && k < deleted.n_topics; k++) {
            found = wire_str_is(deleted.topics[k].name, name);
        }
        if (found) {
            risk_add(&step->risks, RISK_RECORDS, NULL,
                     arena_printf(&d->arena,
                                  "The topic was deleted, and an empty one "
                                  "would take its name. To get its records "
                                  "back, run `flotilla topic undelete %s`.",
                                  name));
        } else if (!listed) {
            risk_add(&step->risks, RISK_RECORDS, NULL,
                     "The deleted topics could not be listed, so this topic "
                     "may take the name of one that can be undeleted.");
        }
    }
}

void diff_preview(const struct cli *cli, struct diff *d)
{
    struct risk_preview preview = {0};
    for (size_t k = 0; k < N_PREVIEWED; k++) {
        for (size_t i = 0; i < diff_count(d, previewed[k].action); i++) {
            const struct diff_step *step = diff_at(d, previewed[k].action, i);
            if (has_preview(step)) {
                add_change(&preview, previewed[k].operation, step);
            }
        }
    }
    risks_preview(cli, &preview);
    const struct preview_changes_response_result *result = preview.results;
    for (size_t k = 0; k < N_PREVIEWED; k++) {
        for (size_t i = 0; i < diff_count(d, previewed[k].action); i++) {
            struct diff_step *step = diff_at(d, previewed[k].action, i);
            if (has_preview(step)) {
                add_risks(d, step, result++);
            }
        }
    }
    arena_move(&d->arena, &preview.arena);
    risks_free(&preview);
    if (cli_has(cli, "protect-deleted")) {
        client_restart_timeout();
        preview_creations(cli, d);
    }
}
