/* This broker as seen by the metadata leader: it registers once after every
 * start (and when it was unregistered), then heartbeats: regularly, and at once
 * when it has applied something that others may wait for or has leaderships to
 * report. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "metadata/member/leadership.h"
#include "metadata/member/quorum_recovery.h"
#include "metadata/member/replica_reports.h"
#include "metadata/metadata_impl.h"

#define REGISTER_TIMEOUT_MS 5000
#define BEAT_TIMEOUT_MS 1000
/* A moment's patience with refusals. */
#define OUTCAST_MS 1000
/* How long a start waits to hear whether its seeds are of its cluster. */
#define SEEDS_MS 500

static void registered(struct call *call);

/* Earlier releases would take a dedicated controller for a broker. */
static bool awaits_level(struct metadata *m)
{
    if (m->options.advertised_host[0] != '\0') {
        return false;
    }
    bool waits = image_level(m->image) < LEVEL_ROLES;
    snprintf(m->waiting_for, sizeof m->waiting_for, "%s",
             waits && m->role.leader >= 0
                 ? "a dedicated controller needs a newer feature level: "
                   "upgrade all brokers and run `flotilla cluster finalize`"
                 : "");
    return waits;
}

static void register_begin(struct metadata *m)
{
    if (m->heartbeat.registered.v != 0 || m->heartbeat.registering != NULL ||
        m->refused || awaits_level(m)) {
        return;
    }
    struct change change = {.kind = CHANGE_REGISTER};
    union { /* encoding does not change them */
        const char *in;
        char *out;
    } host = {.in = m->options.advertised_host},
      peer = {.in = m->options.peer_address}, rack = {.in = m->options.rack},
      listeners = {.in = m->options.listeners},
      dirs = {.in = image_level(m->image) < LEVEL_DIRECTORIES
                        ? NULL
                        : m->options.dirs};
    change.u.broker = (struct image_broker){.node = m->options.node,
                                            .directory = m->options.directory,
                                            .host = host.out,
                                            .port = m->options.advertised_port,
                                            .peer_address = peer.out,
                                            .rack = rack.out,
                                            .listeners = listeners.out,
                                            .dirs = dirs.out};
    m->heartbeat.registering =
        call_new(m, &change, &m->heartbeat.registration, REGISTER_TIMEOUT_MS);
    m->heartbeat.registering->done = registered;
}

static void registered(struct call *call)
{
    struct metadata *m = call->m;
    ASSERT(m->heartbeat.registering == call);
    m->heartbeat.registering = NULL;
    if (call->answer.error == KAFKA_REQUEST_TIMED_OUT) {
        log_info("metadata",
                 "retrying this broker's registration with the controller "
                 "after a timeout leader=%d",
                 m->role.leader);
        register_begin(m);
    } else if (call->answer.error != KAFKA_NONE) {
        metadata_refuse(
            m, "%s",
            call->answer.sentence[0] != '\0'
                ? call->answer.sentence
                : "the controller rejected this broker's registration");
    } else {
        m->heartbeat.registered = call->answer.index;
        heartbeat_applied(m);
        heartbeat_soon(m);
    }
}

/* Another request than those before: what came of them is remembered. */
static void registration_begin_anew(struct metadata *m)
{
    uint64_t r[2] = {env_random(m->env), env_random(m->env)};
    memcpy(m->heartbeat.registration.b, r, sizeof m->heartbeat.registration.b);
    m->heartbeat.registered.v = 0;
    level_report_reset(m);
    register_begin(m);
}

/* False: not known yet, or refused. With a directory of another cluster this
 * broker would serve what that has, while whoever started it takes it for one
 * of the cluster that the seeds name. A single address that went over to
 * another cluster is no reason to stay away. */
static bool seeds_are_ours(struct metadata *m)
{
    struct seeds_heard heard;
    formation_hear_seeds(m, &heard);
    if (heard.n_ours == 0 && heard.n_foreign * 2 > heard.n) {
        char cluster[UUID_TEXT_SIZE];
        uuid_format(&m->identity.cluster, cluster);
        metadata_refuse(m,
                        "the data directory %s belongs to cluster %s, but the "
                        "seed %s belongs to another cluster: start the broker "
                        "with that cluster's directory, or correct `seeds`",
                        m->options.dir, cluster, heard.foreign);
        return false;
    }
    return heard.n_silent == 0 ||
           env_now_ms(m->env) - m->heartbeat.begun_ms >= SEEDS_MS;
}

void heartbeat_applied(struct metadata *m)
{
    if (m->heartbeat.ready_told || m->heartbeat.registered.v == 0 ||
        m->applied.v < m->heartbeat.registered.v || m->refused ||
        !seeds_are_ours(m)) {
        return;
    }
    m->heartbeat.ready_told = true;
    log_info("metadata", "registered with the controller node=%d leader=%d",
             m->options.node, m->role.leader);
    m->ops->ready(m->arg);
}

static void beat_answered(struct rpc_call *rpc, enum err status,
                          const uint8_t *body, size_t size)
{
    struct metadata *m = rpc->arg;
    ASSERT(m->heartbeat.in_flight);
    struct reader r = codec_reader(body, size);
    m->heartbeat.in_flight = false;
    if (status == ERR_OK && codec_get_u8(&r) == BEAT_FORMAT) {
        uint8_t code = codec_get_u8(&r);
        struct text why = codec_get_text(&r);
        m->heartbeat.heard = codec_done(&r) && code != HEARTBEAT_REFUSED &&
                             code != HEARTBEAT_UNKNOWN;
        m->heartbeat.heard_ms = env_now_ms(m->env);
        if (codec_done(&r) && code == HEARTBEAT_REFUSED) {
            metadata_refuse(m, "%.*s", (int)why.size, why.s);
        } else if (codec_done(&r) && code == HEARTBEAT_UNKNOWN &&
                   m->heartbeat.registered.v != 0) {
            log_warn("metadata",
                     "this broker was unregistered while it was unreachable; "
                     "registering again");
            registration_begin_anew(m);
        }
    } else {
        leadership_repeat(m->heartbeat.leadership);
        replica_reports_repeat(m->heartbeat.replica_reports);
    }
    if (m->heartbeat.again && status == ERR_OK) {
        m->heartbeat.again = false;
        heartbeat_soon(m);
    }
}

bool metadata_is_heard(const struct metadata *m)
{
    return m->heartbeat.heard &&
           env_now_ms(m->env) - m->heartbeat.heard_ms < m->options.session_ms;
}

static void heartbeat_now(struct metadata *m)
{
    struct buffer b = {0};
    if (m->heartbeat.registered.v == 0 || m->role.leader < 0 || m->refused) {
        return;
    }
    ASSERT(m->group != NULL); /* else it knows no leader */
    level_report_send(m);
    if (m->heartbeat.in_flight) {
        m->heartbeat.again = true;
        return;
    }
    codec_put_u8(&b, BEAT_FORMAT);
    codec_put_i32(&b, m->options.node);
    codec_put_uuid(&b, &m->options.directory);
    codec_put_u64(&b, m->applied.v);
    leadership_write(m->heartbeat.leadership, m->image, env_now_ms(m->env), &b);
    if (image_level(m->image) >= LEVEL_MEMBERS) {
        replica_reports_write(m->heartbeat.replica_reports, m->image,
                              env_now_ms(m->env), &b);
    }
    m->heartbeat.in_flight = true;
    m->heartbeat.sent_to = m->role.leader;
    m->heartbeat.again = false;
    transport_call(m->options.transport, m->role.leader, RPC_BROKER_HEARTBEAT,
                   b.data, b.size, BEAT_TIMEOUT_MS, &m->heartbeat.rpc);
    buffer_free(&b);
}

/* Most seeds do not even listen to this broker, and it has no leader: it was
 * taken out of the cluster, and nothing here is of use any more. */
static void heed_refusals(struct metadata *m)
{
    struct seeds_heard heard = {0};
    uint64_t now = env_now_ms(m->env);
    if (m->role.leader < 0) {
        formation_hear_seeds(m, &heard);
    }
    if (heard.n_refusing * 2 <= heard.n) {
        m->heartbeat.outcast_ms = 0;
    } else if (m->heartbeat.outcast_ms == 0) {
        m->heartbeat.outcast_ms = now;
    } else if (now - m->heartbeat.outcast_ms >= OUTCAST_MS) {
        metadata_refuse(m, "the seeds rejected this broker: %s", heard.refusal);
    }
}

/* What came with a level is told once the broker knows that the cluster has it,
 * which is after its first registration. */
static void tell_dirs(struct metadata *m)
{
    const struct image_broker *own = image_broker(m->image, m->options.node);
    if (m->options.dirs != NULL && m->heartbeat.ready_told &&
        m->heartbeat.registered.v != 0 &&
        m->applied.v >= m->heartbeat.registered.v && own != NULL &&
        image_level(m->image) >= LEVEL_DIRECTORIES &&
        (own->dirs == NULL || strcmp(own->dirs, m->options.dirs) != 0)) {
        registration_begin_anew(m);
    }
}

static void heartbeat_timer(struct env_timer *timer)
{
    struct metadata *m = timer->arg;
    env_timer_start(timer, m->options.heartbeat_ms);
    quorum_check_behind(m);
    calls_tick(m);
    heed_refusals(m);
    quorum_recovery_step(m);
    if (!m->heartbeat.ready_told && !m->refused && seeds_are_ours(m)) {
        heartbeat_applied(m);
    }
    tell_dirs(m);
    register_begin(m);
    heartbeat_now(m);
}

void heartbeat_soon(struct metadata *m)
{
    m->heartbeat.wanted = true;
    metadata_turn_later(m);
}

void heartbeat_run(struct metadata *m)
{
    if (m->heartbeat.wanted) {
        m->heartbeat.wanted = false;
        heartbeat_now(m);
    }
}

void heartbeat_init(struct metadata *m)
{
    m->heartbeat.leadership = leadership_new();
    m->heartbeat.replica_reports = replica_reports_new();
    env_timer_init(m->env, &m->heartbeat.timer, heartbeat_timer, m);
}

void heartbeat_free(struct heartbeat *h)
{
    leadership_free(h->leadership);
    replica_reports_free(h->replica_reports);
}

void heartbeat_start(struct metadata *m)
{
    ASSERT(m->group != NULL && !m->heartbeat.in_flight);
    m->heartbeat.rpc.cb = beat_answered;
    m->heartbeat.rpc.arg = m;
    m->heartbeat.begun_ms = env_now_ms(m->env);
    env_timer_start(&m->heartbeat.timer, m->options.heartbeat_ms);
    registration_begin_anew(m);
}

void heartbeat_stop(struct metadata *m)
{
    env_timer_stop(&m->heartbeat.timer);
    if (m->heartbeat.in_flight) {
        transport_cancel(m->options.transport, &m->heartbeat.rpc);
        m->heartbeat.in_flight = false;
    }
    level_report_reset(m);
}

void heartbeat_role_changed(struct metadata *m)
{
    if (m->heartbeat.in_flight && m->heartbeat.sent_to != m->role.leader) {
        transport_cancel(m->options.transport, &m->heartbeat.rpc);
        m->heartbeat.in_flight = false;
    }
    level_report_reset(m);
    leadership_repeat(m->heartbeat.leadership);
    replica_reports_repeat(m->heartbeat.replica_reports);
    heartbeat_soon(m);
}

void metadata_report_leader(struct metadata *m,
                            const struct partition_id *group, node_id leader,
                            int32_t epoch)
{
    const struct leadership_report report = {*group, leader, epoch};
    if (leadership_add(m->heartbeat.leadership, m->image, &report)) {
        heartbeat_soon(m);
    }
}

void metadata_report_members(struct metadata *m,
                             const struct replica_report *report)
{
    if (replica_reports_add(m->heartbeat.replica_reports, m->image, report)) {
        heartbeat_soon(m);
    }
}

void heartbeat_check(const struct metadata *m)
{
    ASSERT(IMPLIES(m->heartbeat.wanted, m->turn_queued));
    ASSERT(IMPLIES(m->heartbeat.registering != NULL,
                   m->heartbeat.registered.v == 0));
    ASSERT(IMPLIES(m->heartbeat.registering != NULL,
                   m->heartbeat.registering->m == m));
    ASSERT(IMPLIES(m->heartbeat.in_flight, m->heartbeat.sent_to >= 0));
    /* one may be under way when the group closes */
    ASSERT(IMPLIES(m->heartbeat.in_flight && m->group != NULL,
                   m->heartbeat.sent_to == m->role.leader));
    ASSERT(IMPLIES(m->heartbeat.heard, m->heartbeat.heard_ms > 0));
}
