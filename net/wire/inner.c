#include "net/wire/inner.h"

#include "base/mem.h"
#include "net/wire/connection_impl.h"
#include "schema/apis.h"

struct connection *inner_open(struct connections *all,
                              const struct request_client *client,
                              const struct inner_ops *ops, void *arg)
{
    struct connection *c = connection_new(all, NULL);
    if (c == NULL) {
        return NULL;
    }
    c->inner.ops = ops;
    c->inner.arg = arg;
    c->inner.listener = mem_strdup(client->listener);
    c->principal = mem_zalloc((size_t)client->principal.n + 1);
    memcpy(c->principal, client->principal.p, (size_t)client->principal.n);
    c->taken_bytes = LIMIT_TAKER_BYTES;

    uint64_t number = c->client.connection;
    c->client = *client;
    c->client.principal.p = c->principal;
    c->client.listener = c->inner.listener;
    c->client.connection = number;
    c->client.roles = &c->roles;
    c->client.groups = (struct name_list){0};
    connection_set_groups(c, client->groups);
    /* Treat the connection as old: the client may have sent the first request
     * long before this connection was opened (end_guard.h). */
    c->client.opened_ms = 0;
    return c;
}

void inner_submit(struct connection *c, uint8_t *frame, size_t size,
                  node_id target)
{
    if (c->doomed) {
        /* The connection is closing, so drop the request. The `ended` callback
         * will notify the caller. */
        mem_free(frame);
        return;
    }
    connections_take_memory(c->all, size);
    connection_add_request(c, frame, size, size);
    c->slots->prev->rq.target = target;
    connection_turn_soon(c);
}

void inner_hurry(struct connection *c)
{
    for (struct slot *s = c->slots; s != NULL; s = s->next) {
        if (s->rq.api_key != API_FETCH || s->hurried) {
            continue;
        }
        s->hurried = true;
        if (s->state == SLOT_BEGUN && s->rq.abandoned != NULL) {
            s->rq.abandoned(&s->rq);
        }
    }
}

void inner_close(struct connection *c)
{
    c->inner.ops = NULL;
    connection_end(c);
}

void inner_report_end(struct connection *c)
{
    const struct inner_ops *ops = c->inner.ops;
    c->inner.ops = NULL;
    if (ops != NULL) {
        ops->ended(c->inner.arg, c->inner.why);
    }
}
