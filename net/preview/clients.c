/* The stage of clients: the recent clients that a deletion or a Deny would
 * break. They only inform, and so are no risks. */
#include <sys/param.h>

#include "net/preview/preview_impl.h"
#include "schema/describe_topic_usage.h"

#define RECENT_MS 3600000
#define BROKERS_WAIT_MS 1000
#define CLIENTS_PER_CHANGE 100
#define CLIENTS_MAX 5000
#define COMPARISONS_PER_STEP 2000

static struct wire_str copy(struct preview *p, struct wire_str text)
{
    return text.n > 0 ? (struct wire_str){arena_copy(p->results, text.p,
                                                     (size_t)text.n),
                                          text.n}
                      : WIRE_STR("");
}

static void add_client(struct preview *p, struct preview_change *c,
                       const struct describe_topic_usage_response_client *row)
{
    struct preview_changes_response_result *out = c->out;
    if (out->n_clients == CLIENTS_PER_CHANGE || p->n_clients == CLIENTS_MAX) {
        out->more_clients++;
        return;
    }
    p->n_clients++;
    out->clients =
        preview_grown(p, out->clients, out->n_clients, sizeof *out->clients);
    out->clients[out->n_clients++] = (struct preview_changes_response_client){
        .topic = copy(p, row->topic),
        .role = copy(p, row->role),
        .user = copy(p, row->user),
        .client_id = copy(p, row->client_id),
        .host = copy(p, row->host),
        .library = copy(p, row->library),
        .idle_ms = row->idle_ms};
}

/* Whether each client must be compared with each change. */
static bool deletes_by_name(const struct preview *p)
{
    return preview_has(p, PREVIEW_DELETE_TOPIC) ||
           preview_has(p, PREVIEW_DELETE_USER);
}

static void assess(struct preview *p,
                   const struct describe_topic_usage_response_client *row)
{
    struct arena arena = {0};
    const struct acl_question question = {
        .user = row->user,
        .host = preview_text(&arena, row->host),
        .operation = wire_str_is(row->role, "writes") ? ACL_WRITE : ACL_READ,
        .resource = ACL_TOPIC,
        .name = row->topic};
    struct buffer groups = {0};
    for (int i = 0; i < row->n_groups; i++) {
        name_list_append(&groups, preview_text(&arena, row->groups[i]));
    }
    const struct preview_change *revoking = preview_revoking_change(
        p, question, name_list_of(&groups), row->super_user);
    buffer_free(&groups);
    arena_free(&arena);
    if (!deletes_by_name(p)) {
        if (revoking != NULL) {
            add_client(p, &p->changes[revoking - p->changes], row);
        }
        return;
    }
    for (int i = 0; i < p->in->n_changes; i++) {
        struct preview_change *c = &p->changes[i];
        if (c == revoking ||
            (c->operation == PREVIEW_DELETE_TOPIC &&
             wire_str_equal(c->in->name, row->topic)) ||
            (c->operation == PREVIEW_DELETE_USER &&
             wire_str_equal(c->in->name, row->user))) {
            add_client(p, c, row);
        }
    }
}

static void assess_next(struct preview *p)
{
    const struct describe_topic_usage_response *r = p->response;
    int per_client = deletes_by_name(p) ? p->in->n_changes : 1;
    int n = MAX(1, MIN(PREVIEW_BATCH, COMPARISONS_PER_STEP / per_client));
    for (; n > 0 && p->at < r->n_clients; n--, p->at++) {
        if (!wire_str_is(r->clients[p->at].role, "denied")) {
            assess(p, &r->clients[p->at]);
        }
    }
    if (p->at == r->n_clients) {
        preview_end_stage(p);
    }
}

static void add_gap(struct preview *p, const char *sentence)
{
    const char *gap = preview_text(p->results, p->out->clients_gap);
    p->out->clients_gap = wire_str_of(arena_printf(
        p->results, "%s%s%s", gap, gap[0] != '\0' ? " " : "", sentence));
}

static bool knows_all_groups(const struct describe_topic_usage_response *r)
{
    bool knows = true;
    for (int i = 0; knows && i < r->n_clients; i++) {
        knows = r->clients[i].groups_are_known;
    }
    return knows;
}

static bool hides_topics(const struct describe_topic_usage_response *r)
{
    bool hides = r->hides_topics;
    for (int i = 0; !hides && i < r->n_topics; i++) {
        hides = r->topics[i].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    return hides;
}

static void read_clients(struct preview *p)
{
    const struct describe_topic_usage_response *r = p->response;
    enum kafka_error error =
        r != NULL ? (enum kafka_error)r->error_code : p->error;
    if (r == NULL || error != KAFKA_NONE) {
        p->out->clients_gap = wire_str_of(
            arena_printf(p->results, "The clients could not be listed (%s).",
                         kafka_error_name((int16_t)error)));
        preview_end_stage(p);
        return;
    }
    struct wire_str reason = r->clients_coverage.reason;
    if (r->clients_coverage.complete_ms < RECENT_MS) {
        p->out->clients_gap = wire_str_of(arena_printf(
            p->results, "Clients may be missing, because %.*s%s.",
            (int)reason.n, reason.p,
            r->clients_coverage.complete_ms > 0 ? " within the last hour"
                                                : ""));
    }
    if (hides_topics(r)) {
        add_gap(p, "The clients of some topics are hidden from this user.");
    }
    if (preview_has_group_members(p) && !knows_all_groups(r)) {
        add_gap(p,
                "The groups of some clients are unknown, so the roles that "
                "they have through a group were not considered.");
    }
    p->next = assess_next;
}

void preview_check_clients(struct preview *p)
{
    bool any_topic = preview_has(p, PREVIEW_DELETE_USER) ||
                     preview_has(p, PREVIEW_REMOVE_ACL) ||
                     preview_adds_denial(p);
    if (!p->in->include_clients ||
        (!any_topic && !preview_has(p, PREVIEW_DELETE_TOPIC))) {
        preview_end_stage(p);
        return;
    }
    struct describe_topic_usage_request in = {
        .timeout_ms = MIN(BROKERS_WAIT_MS, p->in->timeout_ms / 4),
        .n_topics = any_topic ? -1 : 0,
        .include_clients = true,
        .user = WIRE_NULL_STR,
        .max_idle_ms = RECENT_MS,
        .include_groups = preview_has_group_members(p)};
    if (in.include_groups) {
        in.n_more_groups = preview_new_groups(p, &in.more_groups);
    }
    in.topics = arena_array(&p->query_arena, (size_t)p->in->n_changes,
                            sizeof *in.topics);
    for (int i = 0; !any_topic && i < p->in->n_changes; i++) {
        if (p->changes[i].operation == PREVIEW_DELETE_TOPIC) {
            in.topics[in.n_topics++] = wire_str_of(p->changes[i].name);
        }
    }
    preview_ask(
        p,
        (struct preview_query){.api = API_DESCRIBE_TOPIC_USAGE, .request = &in},
        read_clients);
}
