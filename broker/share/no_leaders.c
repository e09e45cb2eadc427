/* Fails every call, as long as partition leaders keep no delivery state. */
#include "broker/share/share_calls.h"

static void fail(struct env_deferred *later)
{
    struct share_call *call = later->arg;
    mem_free(later);
    call->error = KAFKA_UNSUPPORTED_VERSION;
    call->cb(call);
}

void share_call_start(void *shard, struct share_call *call)
{
    struct env_deferred *later = mem_alloc(sizeof *later);
    *later = (struct env_deferred){.cb = fail, .arg = call};
    env_defer(((struct broker_shard *)shard)->env, later);
}
