#include "metadata/member/level_report.h"

#include "base/assert.h"
#include "metadata/metadata_impl.h"

#define REPORT_FORMAT 1
#define REPORT_TIMEOUT_MS 1000

/* ---- sending ------------------------------------------------------------- */
static void on_response(struct rpc_call *rpc, enum err status,
                        const uint8_t *body, size_t size)
{
    struct metadata *m = rpc->arg;
    ASSERT(m->level_report.state == LEVEL_REPORT_IN_FLIGHT);
    (void)body, (void)size;
    m->level_report.state = LEVEL_REPORT_DUE;
    if (status == ERR_OK || status == ERR_UNSUPPORTED) {
        /* Do not retry after ERR_UNSUPPORTED either: the controller is too old
         * for the report. */
        m->level_report.state = LEVEL_REPORT_DONE;
    }
}

void level_report_send(struct metadata *m)
{
    struct buffer b = {0};
    ASSERT(m->role.leader >= 0 && heartbeat_registration(&m->heartbeat).v != 0);
    if (m->level_report.state != LEVEL_REPORT_DUE ||
        m->levels.newest < LEVEL_FEATURES) {
        return;
    }
    codec_put_u8(&b, REPORT_FORMAT);
    codec_put_i32(&b, m->options.node);
    codec_put_uuid(&b, &m->options.directory);
    codec_put_u64(&b, heartbeat_registration(&m->heartbeat).v);
    codec_put_u16(&b, m->levels.oldest);
    codec_put_u16(&b, m->levels.newest);
    codec_put_u64(&b, env_now_ms(m->env) - heartbeat_started_ms(&m->heartbeat));
    m->level_report.state = LEVEL_REPORT_IN_FLIGHT;
    m->level_report.rpc.cb = on_response;
    m->level_report.rpc.arg = m;
    transport_call(m->options.transport, m->role.leader, RPC_BROKER_LEVELS,
                   b.data, b.size, REPORT_TIMEOUT_MS, &m->level_report.rpc);
    buffer_free(&b);
}

void level_report_reset(struct metadata *m)
{
    if (m->level_report.state == LEVEL_REPORT_IN_FLIGHT) {
        transport_cancel(m->options.transport, &m->level_report.rpc);
    }
    m->level_report.state = LEVEL_REPORT_DUE;
}

void level_report_check(const struct metadata *m)
{
    ASSERT(IMPLIES(
        m->level_report.state == LEVEL_REPORT_IN_FLIGHT && m->group != NULL,
        m->role.leader >= 0));
}

/* ---- receiving, on the controller ---------------------------------------- */
void level_report_serve(void *arg, struct rpc_request *request, node_id from,
                        const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct reader r = codec_reader(body, size);
    uint8_t format = codec_get_u8(&r);
    node_id node = codec_get_i32(&r);
    struct uuid directory = codec_get_uuid(&r);
    uint64_t epoch = codec_get_u64(&r);
    struct levels levels = {.oldest = codec_get_u16(&r)};
    levels.newest = codec_get_u16(&r);
    uint64_t running_ms = codec_get_u64(&r);
    const struct image_broker *broker = image_broker(m->image, node);
    enum err e = ERR_OK;
    if (m->levels.newest < LEVEL_FEATURES) {
        e = ERR_UNSUPPORTED;
    } else if (!controller_is_active(&m->controller)) {
        e = ERR_NOT_LEADER;
    } else if (!codec_done(&r) || format != REPORT_FORMAT || node != from ||
               levels.oldest > levels.newest) {
        e = ERR_INVALID;
    } else if (broker == NULL || broker->epoch != epoch ||
               !uuid_equal(&broker->directory, &directory)) {
        /* The broker's newest registration is not applied here yet. */
        e = ERR_NOT_READY;
    } else {
        sessions_note_levels(m, broker, levels, running_ms);
    }
    rpc_respond(request, e, NULL, 0);
}

/* ---- a new cluster ------------------------------------------------------- */
/* A new cluster starts at the highest feature level that all its founders
 * announce in their hello messages. */
unsigned levels_at_formation(const struct metadata *m)
{
    unsigned level = m->levels.newest;
    ASSERT(m->identity.n_members > 0);
    for (int i = 0; i < m->identity.n_members; i++) {
        unsigned theirs = transport_peer_level(m->options.transport,
                                               m->identity.members[i].node);
        level = theirs < level ? theirs : level;
    }
    return level;
}
