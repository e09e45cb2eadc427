#include "metadata/disks/disk_poll.h"

#include <string.h>

#include "base/assert.h"
#include "metadata/metadata_impl.h"

#define POLL_MS 1000
#define TIMEOUT_MS 1000

static void start(struct metadata *m);

static void finish(struct metadata *m)
{
    struct disk_poll *poll = &m->controller.disk_poll;
    if (poll->for_planning) {
        poll->for_planning = false;
        poll->has_sizes = true;
        m->controller.maintenance.due = true;
        controller_wake(m);
    }
}

/* A broker that does not respond keeps its previous report. */
static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    struct metadata *m = call->arg;
    struct disk_poll *poll = &m->controller.disk_poll;
    ptrdiff_t at = call - poll->calls;
    struct disk_report report = {0};
    ASSERT(poll->in_flight[at] && poll->n_in_flight > 0);
    poll->in_flight[at] = false;
    if (status == ERR_UNSUPPORTED ||
        (status == ERR_OK &&
         disk_report_decode(body, size, &report) == ERR_OK)) {
        broker_disks_set_report(&poll->disks.brokers[at], &report,
                                status == ERR_OK && poll->lists_replicas);
    }
    if (--poll->n_in_flight > 0) {
        return;
    }
    finish(m);
    if (poll->wants_sizes) {
        start(m);
    }
}

/* Makes `disks` list the registered brokers. */
static void update_brokers(struct cluster_disks *disks,
                           const struct image *image)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(image, &brokers);
    for (int i = disks->n - 1; i >= 0; i--) {
        if (image_broker(image, disks->brokers[i].node) == NULL) {
            disk_report_free(&disks->brokers[i].report);
            disks->brokers[i] = disks->brokers[--disks->n];
        }
    }
    for (int i = 0; i < n && disks->n < LIMIT_BROKERS; i++) {
        if (cluster_disks_find(disks, brokers[i]->node) == NULL) {
            disks->brokers[disks->n++] =
                (struct broker_disks){.node = brokers[i]->node};
        }
    }
}

static void start(struct metadata *m)
{
    struct disk_poll *poll = &m->controller.disk_poll;
    const struct image_move *const *moves;
    const uint8_t request[] = {
        DISK_REPORT_FORMAT,
        poll->wants_sizes || image_moves(m->image, &moves) > 0};
    ASSERT(poll->n_in_flight == 0);
    poll->started_ms = env_now_ms(m->env);
    poll->lists_replicas = request[1] != 0;
    poll->for_planning = poll->wants_sizes;
    poll->wants_sizes = poll->has_sizes = false;
    update_brokers(&poll->disks, m->image);
    /* A single broker leaves nothing to choose. */
    for (int i = 0; i < poll->disks.n && poll->disks.n > 1; i++) {
        node_id node = poll->disks.brokers[i].node;
        if (!sessions_broker_serves(m, image_broker(m->image, node))) {
            continue;
        }
        poll->calls[i] = (struct rpc_call){.cb = on_response, .arg = m};
        poll->in_flight[i] = true;
        poll->n_in_flight++;
        transport_call(m->options.transport, node, RPC_DISKS, request,
                       sizeof request, TIMEOUT_MS, &poll->calls[i]);
    }
    if (poll->n_in_flight == 0) {
        finish(m);
    }
}

void disk_poll_tick(struct metadata *m)
{
    const struct disk_poll *poll = &m->controller.disk_poll;
    /* Sizes that a maintenance round has yet to use are not replaced. */
    if (poll->n_in_flight == 0 && !poll->has_sizes &&
        env_now_ms(m->env) - poll->started_ms >= POLL_MS) {
        start(m);
    }
}

void disk_poll_request_sizes(struct metadata *m)
{
    struct disk_poll *poll = &m->controller.disk_poll;
    poll->wants_sizes = !poll->for_planning;
    if (poll->n_in_flight == 0) {
        start(m);
    }
}

bool disk_poll_take_sizes(struct disk_poll *poll)
{
    bool has = poll->has_sizes;
    poll->has_sizes = false;
    return has;
}

void disk_poll_stop(struct metadata *m)
{
    struct disk_poll *poll = &m->controller.disk_poll;
    for (int i = 0; i < poll->disks.n; i++) {
        if (poll->in_flight[i]) {
            transport_cancel(m->options.transport, &poll->calls[i]);
        }
        disk_report_free(&poll->disks.brokers[i].report);
    }
    memset(poll, 0, sizeof *poll);
}
