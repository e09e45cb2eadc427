/* DescribeGroups, for classic groups. */
#include "coordinator/impl.h"
#include "coordinator/roster/roster.h"

static void describe_fire(struct answer *a)
{
    struct coordinator_describe *req = a->req;
    req->cb(req);
}

static void describe_group(const struct classic_group *g,
                           struct coordinator_describe *req)
{
    size_t n = HASH_COUNT(g->members);
    struct coordinator_member *members = mem_zalloc(n * sizeof *members + 1);
    bool stable = g->state == GROUP_STABLE;
    int i = 0;
    for (struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        struct wire_str sub =
            stable ? group_member_subscription(m, &g->protocol) : TEXT("");
        members[i++] = (struct coordinator_member){
            .member_id = bytes_text(&m->id),
            .instance_id = bytes_text(&m->instance_id),
            .metadata = {.p = (const uint8_t *)sub.p, .n = sub.n},
            .assignment = bytes_blob(&m->assignment),
            .client_id = bytes_text(&m->client_id),
            .client_host = bytes_text(&m->client_host),
        };
    }
    const char *state = classic_group_state(g);
    struct wire_str protocol = bytes_text(&g->protocol);
    req->view = (struct coordinator_group_view){
        .error = KAFKA_NONE,
        .group_id = bytes_text(&g->id),
        .state = {.p = state, .n = (int32_t)strlen(state)},
        .protocol_type = bytes_text(&g->protocol_type),
        .protocol = stable && protocol.n >= 0 ? protocol : TEXT(""),
        .n_members = i,
        .members = members,
    };
    req->cb(req);
    mem_free(members);
}

static void describe_confirmed(struct replicated_read *read, const void *state)
{
    struct coordinator_describe *req = read->arg;
    const struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->view.error = read->error;
    if (req->view.error == KAFKA_NONE &&
        (g == NULL || g->consumer != NULL || roster_of(g) != NULL)) {
        req->view.error = KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (req->view.error != KAFKA_NONE) {
        req->cb(req);
        return;
    }
    describe_group(g, req);
}

void coordinator_describe(struct coordinator *c,
                          struct coordinator_describe *req)
{
    memset(&req->view, 0, sizeof req->view);
    if (req->group_id.n < 0) {
        /* Reject only a null id. "" is valid, because clients without a group
         * id commit their offsets under "". */
        req->view.error = KAFKA_INVALID_GROUP_ID;
        answer_send(c, answer_new(c, req, describe_fire));
        return;
    }
    req->read = (struct replicated_read){.cb = describe_confirmed,
                                         .arg = req,
                                         .confirmation = req->confirmation};
    replicated_read(c->log, req->index, &req->read);
}
