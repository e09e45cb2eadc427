/* SelectBroker. It needs no permission: a direct listener shows the brokers to
 * every client, and each later request is authorized where it is served. */
#include "net/api/api.h"
#include "net/route/router.h"
#include "schema/select_broker.h"

void api_select_broker(struct request *rq)
{
    struct select_broker_request in;
    if (!request_decode(rq, &select_broker_request_message, &in)) {
        return;
    }
    struct select_broker_response out = {
        .error_code = (int16_t)router_select(rq, in.broker_id)};
    request_respond(rq, &select_broker_response_message, &out);
}
