#include "tools/client/share/share_client.h"

#include <sys/random.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "tools/client/request.h"

#define UNASSIGNED_HEARTBEAT_MS 200
#define EPOCH_LEAVE (-1)

/* ---- membership ---------------------------------------------------------- */

static bool choose_id(struct share_client *c)
{
    struct uuid id;
    if (getrandom(&id, sizeof id, 0) != (ssize_t)sizeof id) {
        return false;
    }
    uuid_format(&id, c->id);
    return true;
}

static int16_t heartbeat(struct share_client *c)
{
    if (c->id[0] == '\0' && !choose_id(c)) {
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    const struct share_group_heartbeat_request in = {
        .group_id = wire_str_of(c->group),
        .member_id = wire_str_of(c->id),
        .member_epoch = c->epoch,
        .rack_id = WIRE_NULL_STR,
        .subscribed_topic_names = c->topics,
        .n_subscribed_topic_names = c->epoch == 0 ? c->n_topics : -1};
    struct share_group_heartbeat_response out;
    struct arena arena = {0};
    struct coordinator_call call = {.name = c->group,
                                    .api = API_SHARE_GROUP_HEARTBEAT,
                                    .version = 1,
                                    .request = &in,
                                    .response = &out,
                                    .arena = &arena};
    client_restart_timeout();
    if (!coordinator_try(c->cli, &call)) {
        /* Rejoin with the next heartbeat, in case an assignment was lost. */
        c->epoch = 0;
        arena_free(&arena);
        return call.error;
    }
    c->epoch = out.member_epoch;
    if (out.assignment != NULL) {
        arena_free(&c->assignment_arena);
        c->assignment_arena = arena;
        c->assignment = out.assignment;
        c->routed = false;
    } else {
        arena_free(&arena);
    }
    bool assigned =
        c->assignment != NULL && c->assignment->n_topic_partitions > 0;
    c->heartbeat_ms = cli_now_ms() + (assigned ? out.heartbeat_interval_ms
                                               : UNASSIGNED_HEARTBEAT_MS);
    return KAFKA_NONE;
}

/* ---- links --------------------------------------------------------------- */
static void close_links(struct share_client *c)
{
    while (c->n_links > 0) {
        share_link_close(&c->links[--c->n_links]);
    }
    arena_free(&c->routes.arena);
    c->routes = (struct routes){
        .cli = c->cli, .topics = c->topics, .n_topics = c->n_topics};
}

/* Finds or adds the link to a broker. Brokers behind a gateway have the same
 * address, and so share one link. */
static struct share_link *link_to(struct share_client *c, const char *address)
{
    struct share_link link = {.cli = c->cli,
                              .group = wire_str_of(c->group),
                              .member = wire_str_of(c->id)};
    const char *at = strchr(address, '@');
    snprintf(link.address, sizeof link.address, "%s",
             at != NULL ? at + 1 : address);
    for (int i = 0; i < c->n_links; i++) {
        if (strcmp(c->links[i].address, link.address) == 0) {
            return &c->links[i];
        }
    }
    c->links = mem_realloc(c->links, ((size_t)c->n_links + 1) * sizeof link);
    c->links[c->n_links] = link;
    return &c->links[c->n_links++];
}

/* Rebuilds the links from fresh metadata. Returns whether every assigned
 * partition has a link. */
static bool route(struct share_client *c)
{
    close_links(c);
    if (!routes_refresh(&c->routes, client_patience_ms(c->cli))) {
        return false;
    }
    bool complete = true;
    for (int i = 0; i < c->assignment->n_topic_partitions; i++) {
        const struct share_group_heartbeat_response_topic_partitions *t =
            &c->assignment->topic_partitions[i];
        for (int k = 0; k < t->n_partitions; k++) {
            const char *leader = routes_address(
                &c->routes,
                routes_leader(&c->routes,
                              routes_topic(&c->routes, &t->topic_id),
                              t->partitions[k]));
            if (leader != NULL) {
                share_link_add(link_to(c, leader), t->topic_id,
                               t->partitions[k]);
            }
            complete = complete && leader != NULL;
        }
    }
    return complete;
}

int16_t share_client_refresh(struct share_client *c)
{
    int16_t error = KAFKA_NONE;
    if (cli_now_ms() >= c->heartbeat_ms) {
        error = heartbeat(c);
    }
    if (c->assignment != NULL && !c->routed) {
        c->routed = route(c);
    }
    if (error == KAFKA_NONE && (!c->routed || c->n_links == 0)) {
        error = KAFKA_LEADER_NOT_AVAILABLE;
    }
    return error;
}

struct wire_str share_client_topic(const struct share_client *c,
                                   const struct uuid *id)
{
    const struct metadata_response_topic *t = routes_topic(&c->routes, id);
    return t != NULL && t->name.n > 0 ? t->name : WIRE_STR("");
}

void share_client_close(struct share_client *c)
{
    close_links(c);
    mem_free(c->links);
    if (c->assignment != NULL) {
        c->epoch = EPOCH_LEAVE;
        (void)heartbeat(c); /* if this fails, the session times out */
    }
    arena_free(&c->assignment_arena);
}
