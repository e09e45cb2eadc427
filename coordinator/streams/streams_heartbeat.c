/* StreamsGroupHeartbeat. A single write stores all effects of the request: the
 * member's metadata, the topology, the group epoch, the target assignment, and
 * the member's next step towards it. */
#include "base/log/log.h"
#include "coordinator/streams/streams_impl.h"

/* The first version with topology descriptions and Kafka 4.4's interval for
 * task offsets. Only warm-up tasks need those offsets, so they are ignored. */
#define FIRST_WITH_DESCRIPTIONS 1
#define TASK_OFFSET_INTERVAL_MS 60000

static void add_status(struct streams_decision *d, enum streams_status status,
                       const char *detail)
{
    struct streams_group_heartbeat_response *out = &d->beat->out;
    if (out->status == NULL) {
        out->status = arena_array(&d->draft.scratch, STREAMS_STATUS_COUNT,
                                  sizeof *out->status);
    }
    out->status[out->n_status].status_code = (int8_t)status;
    out->status[out->n_status++].status_detail = wire_str_of(detail);
}

/* ---- the member ---------------------------------------------------------- */
static void load_member(struct streams_decision *d)
{
    const struct streams_group_heartbeat_request *in = &d->beat->in;
    struct arena *a = &d->draft.scratch;
    d->metadata.instance_id = d->metadata.rack_id = WIRE_NULL_STR;
    if (d->member != NULL) {
        d->metadata = *(const streams_member_metadata *)roster_member_value(
            d->member, ROSTER_MEMBER);
    }
    d->current = streams_current_read(a, d->member);
    streams_target_read(a, d->member, d->target);
    d->reports = in->n_active_tasks >= 0;
    TASK_SET_READ(a, &d->owned[TASK_ACTIVE], in, active_tasks);
    TASK_SET_READ(a, &d->owned[TASK_STANDBY], in, standby_tasks);
    task_set_sort(&d->owned[TASK_ACTIVE]);
    task_set_sort(&d->owned[TASK_STANDBY]);
}

/* Validates the member epoch. The previous epoch is accepted, as after a lost
 * response, if all tasks that the member reports are still assigned to it. */
static enum kafka_error check_epoch(struct streams_decision *d)
{
    const struct streams_current *c = &d->current;
    int32_t sent = d->beat->in.member_epoch;
    if (sent == ROSTER_JOINS || sent == c->epoch) {
        return KAFKA_NONE;
    }
    bool missed = sent == c->previous_epoch && d->reports;
    for (int role = 0; missed && role < TASK_ROLES; role++) {
        missed = task_set_overlap(&d->owned[role], &c->assigned[role]) ==
                 d->owned[role].n;
    }
    return missed ? KAFKA_NONE
                  : roster_fence(&d->beat->request, sent, c->epoch);
}

/* Updates the member's metadata from the request, in which null means
 * unchanged. Returns true if anything has changed. */
static bool update_metadata(struct streams_decision *d)
{
    const struct streams_group_heartbeat_request *in = &d->beat->in;
    streams_member_metadata *v = &d->metadata;
    struct arena *a = &d->draft.scratch;
    v->client_id = d->beat->request.client_id;
    v->client_host = d->beat->request.client_host;
    v->rack_id = in->rack_id.n >= 0 ? in->rack_id : v->rack_id;
    v->process_id = in->process_id.n >= 0 ? in->process_id : v->process_id;
    if (in->rebalance_timeout_ms >= 0) {
        v->rebalance_timeout_ms = in->rebalance_timeout_ms;
    }
    if (in->topology != NULL) {
        v->topology_epoch = in->topology->epoch;
    }
    if (in->user_endpoint != NULL) {
        v->user_endpoint = arena_alloc(a, sizeof *v->user_endpoint);
        v->user_endpoint->host = in->user_endpoint->host;
        v->user_endpoint->port = in->user_endpoint->port;
    }
    if (in->n_client_tags >= 0) {
        v->n_client_tags = in->n_client_tags;
        v->client_tags =
            arena_array(a, (size_t)in->n_client_tags, sizeof *v->client_tags);
        for (int i = 0; i < in->n_client_tags; i++) {
            v->client_tags[i].key = in->client_tags[i].key;
            v->client_tags[i].value = in->client_tags[i].value;
        }
    }
    return roster_update(&d->draft, ROSTER_MEMBER, in->member_id, v);
}

/* ---- the group ----------------------------------------------------------- */
/* Replaces the empty classic group with the same id. The streams group inherits
 * its offsets. */
static void replace_classic_group(struct roster_draft *draft)
{
    if (draft->group != NULL && draft->group->log == GROUP_LOG_RECORD) {
        struct group_record classic = {.group_id = draft->group_id};
        records_add_group(replicated_records(draft->write),
                          env_wall_ms(draft->c->options.env), &classic, true);
    }
}

/* Stores or checks the request's topology. Only a group without members may
 * replace its topology, because no task of the old topology is running then.
 * The description is dropped even if the topology is the same, because the
 * processors may have changed. */
static enum kafka_error update_topology(struct streams_decision *d)
{
    const struct roster *r = d->draft.roster;
    d->topology = r == NULL ? NULL : r->records[ROSTER_TOPICS].value;
    if (r != NULL && d->beat->in.topology == NULL) {
        return KAFKA_NONE;
    }
    streams_topology *sent =
        topology_from_request(&d->draft.scratch, d->beat->in.topology);
    if (r == NULL || r->members == NULL) {
        replace_classic_group(&d->draft);
        roster_update(&d->draft, ROSTER_TOPICS, WIRE_NULL_STR, sent);
        d->topology = sent;
        return KAFKA_NONE;
    }
    sent->description = d->topology->description;
    if (sent->epoch >= d->topology->epoch &&
        !roster_is_stored(&d->draft, ROSTER_TOPICS, WIRE_NULL_STR, sent)) {
        return roster_fail(
            &d->beat->request, KAFKA_INVALID_REQUEST,
            "The topology differs from that of the group's members. "
            "Stop all instances and wait until the group is empty, "
            "or use another application.id.");
    }
    return KAFKA_NONE;
}

/* Rejects a heartbeat that reports a task outside the topology, unless the task
 * is still assigned to the member or being revoked. */
static enum kafka_error check_owned(struct streams_decision *d)
{
    for (int role = 0; role < TASK_ROLES; role++) {
        for (int i = 0; i < d->owned[role].n; i++) {
            const struct task *t = &d->owned[role].list[i];
            if (layout_task_number(&d->layout, t->subtopology, t->partition) <
                    0 &&
                task_set_find(&d->current.assigned[role], t) == NULL &&
                task_set_find(&d->current.revoking[role], t) == NULL) {
                return roster_fail(
                    &d->beat->request, KAFKA_INVALID_REQUEST,
                    "Task %.*s_%d is not in the group's topology. Check that "
                    "all instances run the same topology.",
                    (int)t->subtopology.n, t->subtopology.p, (int)t->partition);
            }
        }
    }
    return KAFKA_NONE;
}

static void update_epoch(struct streams_decision *d, bool member_changed)
{
    struct roster_draft *draft = &d->draft;
    struct streams_group_metadata_value_last_assignment_config standbys = {
        .key = WIRE_STR("num.standby.replicas"),
        .value = wire_str_of(arena_printf(
            &draft->scratch, "%d", (int)draft->settings.standby_replicas))};
    struct streams_group_metadata_value v;
    streams_group_metadata_value_init(&v);
    v.epoch = draft->epoch;
    v.metadata_hash = d->layout.hash;
    v.validated_topology_epoch =
        d->layout.status == STREAMS_READY ? d->topology->epoch : -1;
    v.last_assignment_configs = &standbys;
    v.n_last_assignment_configs = 1;
    if (member_changed ||
        !roster_is_stored(draft, ROSTER_EPOCH, WIRE_NULL_STR, &v)) {
        v.epoch = ++draft->epoch;
        roster_put(draft, ROSTER_EPOCH, WIRE_NULL_STR, &v);
    }
}

static bool in_initial_delay(const struct roster_draft *draft)
{
    const struct roster *r = draft->roster;
    uint64_t delay = (uint64_t)draft->settings.initial_delay_ms;
    if (r == NULL || r->members == NULL) {
        return delay > 0;
    }
    return r->first_join_ms != 0 &&
           env_now_ms(draft->c->options.env) - r->first_join_ms < delay;
}

static void update_target(struct streams_decision *d)
{
    if (d->draft.epoch == d->draft.target_epoch) {
        return;
    }
    if (in_initial_delay(&d->draft)) {
        add_status(d, STREAMS_ASSIGNMENT_DELAYED,
                   "The group waits for more members "
                   "(streams.initial.rebalance.delay.ms).");
    } else if (roster_assignment_waits(&d->draft, d->member)) {
        add_status(d, STREAMS_ASSIGNMENT_DELAYED,
                   "The last assignment is too recent "
                   "(streams.assignment.interval.ms).");
    } else {
        streams_assign(d);
    }
}

static enum kafka_error update_group(struct streams_decision *d)
{
    struct roster_draft *draft = &d->draft;
    struct roster_request *req = &d->beat->request;
    uint64_t version = image_content_version(draft->c->options.image).v;
    bool member_changed = update_metadata(d);
    if (d->metadata.topology_epoch < d->topology->epoch) {
        add_status(d, STREAMS_STALE_TOPOLOGY,
                   "The member's topology is older than the group's.");
    }
    if (!member_changed && !d->reports && draft->roster != NULL &&
        draft->roster->checked == version &&
        draft->epoch == draft->target_epoch) {
        return KAFKA_NONE;
    }
    d->layout =
        topology_layout(&draft->scratch, d->topology, draft->c->options.image);
    if (d->layout.defect != NULL) {
        return roster_fail(req, KAFKA_STREAMS_INVALID_TOPOLOGY, "%s",
                           d->layout.defect);
    }
    update_epoch(d, member_changed);
    update_target(d);
    if (d->layout.status == STREAMS_READY) {
        req->checked = (struct roster_checked){version, draft->epoch};
        return check_owned(d);
    }
    add_status(d, d->layout.status, d->layout.detail);
    d->beat->n_missing =
        layout_missing_topics(&d->layout, req->arena, &d->beat->missing);
    return KAFKA_NONE;
}

/* ---- the response -------------------------------------------------------- */
/* A client waits two intervals for missing source topics before it fails, so
 * the interval is shortened only once the topics are ready. */
static int32_t heartbeat_ms(const struct streams_decision *d)
{
    int32_t ms = d->draft.settings.heartbeat_ms;
    bool pending = d->layout.status == STREAMS_READY &&
                   (d->draft.epoch != d->draft.target_epoch ||
                    d->current.phase == STREAMS_WAITING);
    return pending && ms > STREAMS_PENDING_HEARTBEAT_MS
               ? STREAMS_PENDING_HEARTBEAT_MS
               : ms;
}

static void report_shutdown(struct streams_decision *d)
{
    const struct roster *r = d->draft.roster;
    struct wire_str by =
        r == NULL ? WIRE_NULL_STR : bytes_text(&r->shutdown_by);
    if (by.n < 0 && d->beat->in.shutdown_application) {
        by = d->beat->in.member_id;
    }
    if (by.n >= 0) {
        add_status(
            d, STREAMS_SHUTDOWN_APPLICATION,
            arena_printf(
                &d->draft.scratch,
                "Member %.*s has requested a shutdown of the application.",
                (int)by.n, by.p));
    }
}

/* Fills in the response. Tasks are included if the member is joining, if they
 * have changed, or if the member reports different tasks. */
static void respond(struct streams_decision *d,
                    const struct streams_current *before)
{
    struct streams_group_heartbeat_response *out = &d->beat->out;
    const struct task_set *tasks = d->current.assigned;
    bool sends = d->beat->in.member_epoch == ROSTER_JOINS;
    for (int role = 0; role < TASK_ROLES; role++) {
        sends |= !task_set_equal(&tasks[role], &before->assigned[role]) ||
                 (d->reports && !task_set_equal(&tasks[role], &d->owned[role]));
    }
    if (sends) {
        TASK_SET_WRITE(&d->draft.scratch, &tasks[TASK_ACTIVE], out,
                       active_tasks);
        TASK_SET_WRITE(&d->draft.scratch, &tasks[TASK_STANDBY], out,
                       standby_tasks);
        out->n_warmup_tasks = 0;
    }
    out->member_epoch = d->current.epoch;
    out->heartbeat_interval_ms = heartbeat_ms(d);
    report_shutdown(d);
    roster_keep(&d->beat->request, &streams_group_heartbeat_response_message,
                out);
}

static enum kafka_error stay(struct streams_decision *d)
{
    load_member(d);
    enum kafka_error e = check_epoch(d);
    if (e == KAFKA_NONE) {
        e = update_topology(d);
    }
    if (e == KAFKA_NONE) {
        e = update_group(d);
    }
    if (e == KAFKA_NONE) {
        struct streams_current before = d->current;
        streams_reconcile(d);
        respond(d, &before);
    }
    return e;
}

static enum kafka_error decide(struct replicated_write *w, const void *state)
{
    struct streams_group_heartbeat *beat = w->arg;
    struct roster_request *req = &beat->request;
    struct streams_decision d = {.beat = beat, .layout.status = STREAMS_READY};
    roster_draft_begin(&d.draft, &streams_group_type, w, state, req->group_id);
    d.member = roster_member(d.draft.roster, req->member_id);
    enum kafka_error e = roster_admit(&d.draft, req, beat->in.member_epoch);
    if (e == KAFKA_NONE && beat->in.member_epoch == ROSTER_LEAVES) {
        roster_put_removal(&d.draft, req->member_id);
        beat->out.member_epoch = ROSTER_LEAVES;
    } else if (e == KAFKA_NONE) {
        e = stay(&d);
    }
    roster_draft_end(&d.draft);
    return e;
}

static void done(struct replicated_write *w, void *state)
{
    struct streams_group_heartbeat *beat = w->arg;
    struct roster_request *req = &beat->request;
    struct roster *r = roster_heartbeat_end(state, &streams_group_type, req);
    if (r != NULL && r->members != NULL && r->shutdown_by.p == NULL &&
        beat->in.shutdown_application) {
        bytes_set(&r->shutdown_by, req->member_id.p, req->member_id.n);
        log_info("coordinator",
                 "a streams group member requested a shutdown of its "
                 "application group=%s member=%s",
                 LOG_VALUE(r->group->id.p), LOG_VALUE(r->shutdown_by.p));
    }
    if (r != NULL && beat->in.member_epoch != ROSTER_LEAVES) {
        streams_fill_endpoints(r, beat);
        if (beat->api_version >= FIRST_WITH_DESCRIPTIONS) {
            beat->out.task_offset_interval_ms = TASK_OFFSET_INTERVAL_MS;
            beat->out.topology_description_required =
                streams_description_ask(r, req->member_id);
        }
    }
    req->cb(req);
}

void streams_group_heartbeat(struct coordinator *c,
                             struct streams_group_heartbeat *beat)
{
    struct roster_request *req = &beat->request;
    streams_group_heartbeat_response_init(&beat->out);
    beat->out.member_id = req->member_id = beat->in.member_id;
    req->error = streams_check_request(beat);
    req->write =
        (struct replicated_write){.decide = decide, .done = done, .arg = beat};
    roster_heartbeat_begin(c, &streams_group_type, req);
}
