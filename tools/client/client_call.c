#include "tools/client/change_call.h"
#include "tools/client/client_call.h"
#include "tools/client/quorum_check.h"

#define GRACE_MS 1000 /* lets librdkafka report the timeout itself */
#define NEWS_MS 250   /* between checks for a new controller */
#define AGAIN_MS 200

bool client_call_moved(rd_kafka_resp_err_t err)
{
    switch ((int)err) {
        case RD_KAFKA_RESP_ERR__TRANSPORT:
        case RD_KAFKA_RESP_ERR__TIMED_OUT:
        case RD_KAFKA_RESP_ERR__NOENT: /* no leader at all */
        case RD_KAFKA_RESP_ERR__NOOP:  /* no leader for this one */
        case RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE:
        case RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION:
        case RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT:
        case RD_KAFKA_RESP_ERR_NOT_COORDINATOR:
        case RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE:
        case RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS:
            return true;
        default:
            return false;
    }
}

static bool changes_metadata(rd_kafka_admin_op_t op)
{
    return op == RD_KAFKA_ADMIN_OP_CREATETOPICS ||
           op == RD_KAFKA_ADMIN_OP_DELETETOPICS ||
           op == RD_KAFKA_ADMIN_OP_CREATEPARTITIONS;
}

bool client_call_changes(rd_kafka_admin_op_t op)
{
    return changes_metadata(op) || op == RD_KAFKA_ADMIN_OP_DELETEGROUPS ||
           op == RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS ||
           op == RD_KAFKA_ADMIN_OP_DELETECONSUMERGROUPOFFSETS;
}

static bool goes_to_controller(rd_kafka_admin_op_t op)
{
    return changes_metadata(op) || op == RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS;
}

/* A Metadata request makes librdkafka learn the current controller. It also
 * names the handle's cached topics and may auto-create them, so call this only
 * on a handle that has none. */
static void find_controller(rd_kafka_t *rk)
{
    const struct rd_kafka_metadata *m = NULL;
    if (rd_kafka_metadata(rk, 0, NULL, &m, NEWS_MS) ==
        RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_metadata_destroy(m);
    }
}

rd_kafka_resp_err_t client_call_once(const struct cli *cli, rd_kafka_t *rk,
                                     rd_kafka_admin_op_t op,
                                     client_call_send send, const void *wanted,
                                     struct client_call *call)
{
    char why[256];
    int left = client_timeout_ms(cli);
    int64_t end = cli_now_ms() + left + GRACE_MS;
    call->queue = rd_kafka_queue_new(rk);
    call->options = rd_kafka_AdminOptions_new(rk, op);
    /* fails for calls that have no operation timeout */
    (void)rd_kafka_AdminOptions_set_operation_timeout(call->options, left, why,
                                                      sizeof why);
    (void)rd_kafka_AdminOptions_set_request_timeout(call->options, left, why,
                                                    sizeof why);
    send(cli, rk, wanted, call);
    call->event = rd_kafka_queue_poll(call->queue, NEWS_MS);
    while (call->event == NULL && cli_now_ms() < end) {
        if (goes_to_controller(op)) {
            find_controller(rk);
        }
        call->event = rd_kafka_queue_poll(call->queue, NEWS_MS);
    }
    return call->event != NULL ? rd_kafka_event_error(call->event)
                               : RD_KAFKA_RESP_ERR__TIMED_OUT;
}

rd_kafka_event_t *client_call(const struct cli *cli, rd_kafka_t *rk,
                              rd_kafka_admin_op_t op, client_call_send send,
                              const void *wanted, struct client_call *call,
                              int *status)
{
    *call = (struct client_call){0};
    if (changes_metadata(op) && !quorum_require(cli, status)) {
        return NULL;
    }
    rd_kafka_resp_err_t err = client_call_once(cli, rk, op, send, wanted, call);
    while (err == RD_KAFKA_RESP_ERR__TRANSPORT &&
           client_timeout_ms(cli) > AGAIN_MS) {
        client_call_end(call);
        rd_kafka_poll(rk, AGAIN_MS);
        call->again = true;
        err = client_call_once(cli, rk, op, send, wanted, call);
    }
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        *status = EXIT_DONE;
    } else if (client_is_timeout(err) || err == RD_KAFKA_RESP_ERR__TRANSPORT) {
        *status = client_call_changes(op)
                      ? change_timed_out(cli, NULL)
                      : client_no_answer(cli, "The request got no response");
    } else {
        *status = client_fail(cli, err, "The request failed",
                              rd_kafka_event_error_string(call->event));
    }
    return err == RD_KAFKA_RESP_ERR_NO_ERROR ? call->event : NULL;
}

void client_call_end(struct client_call *call)
{
    if (call->event != NULL) {
        rd_kafka_event_destroy(call->event);
    }
    if (call->queue != NULL) { /* else nothing was sent */
        rd_kafka_AdminOptions_destroy(call->options);
        rd_kafka_queue_destroy(call->queue);
    }
}
