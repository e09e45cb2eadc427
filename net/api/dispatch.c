/* Which handler serves which API. What has no handler is not offered. */
#include "net/api/api.h"
#include "net/api/preview/audit_warnings.h"
#include "net/wire/request.h"
#include "net/quota/throttle.h"
#include "schema/apis.h"

#define ROW(key, handler) {key, handler},
static const struct {
    int16_t key;
    void (*handle)(struct request *rq);
} handlers[] = {API_HANDLERS(ROW)};

#define N_HANDLERS (sizeof handlers / sizeof handlers[0])

bool request_has_handler(int16_t api_key)
{
    for (size_t i = 0; i < N_HANDLERS; i++) {
        if (handlers[i].key == api_key) {
            return true;
        }
    }
    return false;
}

void request_dispatch(struct request *rq)
{
    for (size_t i = 0; i < N_HANDLERS; i++) {
        if (handlers[i].key == rq->api_key) {
            throttle_begin(rq);
            audit_warnings_handle(rq, handlers[i].handle);
            throttle_end(rq);
            return;
        }
    }
    request_close(rq, "unsupported API");
}
