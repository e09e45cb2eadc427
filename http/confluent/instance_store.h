/* Loads and saves a consumer instance, so that any broker can serve it. Up to
 * three brokers, chosen by a hash of its name, hold a copy in memory. Loading
 * and saving each need a majority of them. Runs on the call's shard.
 *
 * Invariants:
 * - A save fails if another request has saved since the load. The route then
 *   starts again from the newer state. Holders are written in a fixed order, so
 *   the first one decides between two requests.
 * - Records count as delivered only if the broker that served the poll has a
 *   receipt, which it writes last and loses in a crash. So a failed poll may
 *   repeat records, but skips none. */
#ifndef HTTP_CONFLUENT_INSTANCE_STORE_H
#define HTTP_CONFLUENT_INSTANCE_STORE_H

#include "http/confluent/instance.h"

/* call->state of the routes under /consumers. */
struct consumer {
    struct wire_str group, name;
    struct instance instance;
    bool exists;        /* a route may change this flag before saving */
    struct arena arena; /* freed by each load */
    void *route;        /* the route's private state */
    struct membership *membership;
    struct store *store;
};

/* Sets call->state and runs `loaded`, perhaps several times. Fails the call
 * with 40403 if the instance in the path does not exist. */
void consumer_load(struct rest_call *call, void *route, rest_step loaded);
/* Like consumer_load, but the named instance need not exist. */
void consumer_load_named(struct rest_call *call, struct wire_str name,
                         void *route, rest_step loaded);
/* Discards unsaved changes and call->out, and runs `loaded` again. */
void consumer_reload(struct rest_call *call);
/* Saves the instance, unless all brokers with a copy already have this state.
 * After a poll that returns records (instance.witness is set), `saved` must
 * send the HTTP response immediately. */
void consumer_save(struct rest_call *call, rest_step saved);
/* Saves the consumer instance, and responds with status 204. */
void consumer_save_and_respond(struct rest_call *call);

#endif
