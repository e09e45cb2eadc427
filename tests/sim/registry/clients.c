/* Clients that call the registry on all brokers and shards, and check every
 * result against what the others have seen. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "net/front.h"
#include "registry/service/service_impl.h"
#include "tests/sim/registry/impl.h"

#define SUBJECTS 64
#define PATIENCE_NS (120 * SIM_S)
#define DEFAULT_CONTEXT WIRE_STR("")

/* ---- checks -------------------------------------------------------------- */
static void see(struct trial *t, int32_t id, int schema)
{
    for (int i = t->n_seen; i-- > 0;) {
        if (t->seen[i].id == id) {
            EXPECT(t, t->seen[i].schema == schema,
                   "id %d names the schemas %d and %d", id, t->seen[i].schema,
                   schema);
            return;
        }
    }
    t->seen[t->n_seen++] = (struct sighting){id, schema};
}

/* Returns whether the state has the id, and checks what it names. */
static bool resolves(struct trial *t, const struct registry_state *state,
                     int32_t id)
{
    const struct registry_version *v =
        registry_next_of_id(state, DEFAULT_CONTEXT, id, NULL);
    if (v != NULL) {
        const struct wire_str text = v->schema->text;
        const char *number = memchr(text.p, '#', (size_t)text.n);
        see(t, id, (int)strtol(number + 1, NULL, 10));
    }
    return v != NULL;
}

static bool nothing_was_lost(const struct trial *t, unsigned since_era)
{
    return since_era == t->era && t->era % 2 == 0;
}

/* The state must include all that was acknowledged before `sent_ns`. */
static void check_state(struct trial *t, const struct registry_state *state,
                        uint64_t sent_ns)
{
    EXPECT(t, registry_state_stats(state)->id_conflicts == 0,
           "the log gives one id to two schemas");
    for (int i = 0; i < t->n_schemas; i++) {
        const struct schema *s = &t->schemas[i];
        if (s->fate == UNKNOWN) {
            continue;
        }
        bool found = resolves(t, state, s->id);
        if (s->fate != DELETING && s->since_ns < sent_ns &&
            nothing_was_lost(t, s->era)) {
            EXPECT(t, found == (s->fate != GONE), "schema %d with id %d is %s",
                   i, s->id, found ? "not deleted" : "missing");
        }
    }
}

/* ---- results ------------------------------------------------------------- */
static void on_written(struct client *c)
{
    struct trial *t = c->trial;
    struct schema *s = &t->schemas[c->schema];
    s->since_ns = sim_now_ns(t->sim);
    if (c->write.operation != REGISTRY_REGISTER) {
        s->fate = c->write.permanent || s->fate == GONE ? GONE : SOFT_DELETED;
        t->deleted++;
        return;
    }
    s->fate = LIVE;
    s->era = c->era;
    s->id = c->call.decision.id;
    s->version = c->call.decision.version;
    see(t, s->id, c->schema);
    EXPECT(t, resolves(t, c->call.state, s->id),
           "the state lacks the new id %d", s->id);
    t->registered[c->site->id - 1]++;
}

static void on_done(struct registry_call *call)
{
    struct client *c = call->arg;
    struct trial *t = c->trial;
    if (call->error.code != REGISTRY_OK) {
        EXPECT(t,
               call->error.code >= REGISTRY_STORE_ERROR ||
                   !nothing_was_lost(t, c->era),
               "a valid write of schema %d failed with %d: %s", c->schema,
               call->error.code, call->error.message);
    } else if (c->schema >= 0) {
        on_written(c);
    } else {
        check_state(t, call->state, c->sent_ns);
        t->reads++;
    }
    arena_free(&c->arena);
    c->site = NULL;
}

/* ---- requests ------------------------------------------------------------ */
static void plan_registration(struct client *c)
{
    struct json_in_error error;
    c->schema = c->trial->n_schemas++;
    int size =
        snprintf(c->body, sizeof c->body,
                 "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":"
                 "\\\"R\\\",\\\"doc\\\":\\\"#%d\\\",\\\"fields\\\":[]}\"}",
                 c->schema);
    c->write = (struct registry_write){.operation = REGISTRY_REGISTER};
    EXPECT(c->trial,
           json_in_parse(c->body, (size_t)size, &c->write.body, &error),
           "the body is invalid");
}

static void plan_delete_of(struct client *c, int schema, bool permanent)
{
    struct schema *s = &c->trial->schemas[schema];
    c->schema = schema;
    c->write = (struct registry_write){.operation = REGISTRY_DELETE_VERSION,
                                       .version = s->version,
                                       .permanent = permanent};
    s->fate = DELETING;
}

/* Prefers the newest schemas: compaction must not free the highest id. */
static bool plan_delete(struct client *c)
{
    struct trial *t = c->trial;
    int i = t->n_schemas - 1 - draw(t, 12);
    struct schema *s = &t->schemas[i < 0 ? 0 : i];
    if (i < 0 || (s->fate != LIVE && s->fate != SOFT_DELETED) ||
        !nothing_was_lost(t, s->era)) {
        return false;
    }
    plan_delete_of(c, i, s->fate == SOFT_DELETED);
    return true;
}

static void call_registry(struct env *env, void *arg)
{
    struct client *c = arg;
    struct trial *t = c->trial;
    struct broker_shard *shard = broker_shard(c->site->broker, c->shard);
    const struct registry_state *current = registry_current(shard);
    (void)env;
    if (current != NULL && t->n_seen > 0) {
        (void)resolves(t, current, t->seen[t->n_seen - 1].id + draw(t, 3));
    }
    c->arena = (struct arena){0};
    c->call =
        (struct registry_call){.done = on_done, .arg = c, .arena = &c->arena};
    if (c->schema < 0) {
        registry_sync(shard, &c->call);
        return;
    }
    snprintf(c->subject, sizeof c->subject, "s%d", c->schema % SUBJECTS);
    c->write.subject = wire_str_of(c->subject);
    registry_submit(shard, &c->write, &c->call);
}

static void send_to(struct client *c, struct site *site)
{
    struct trial *t = site->trial;
    c->site = site;
    c->starts = sim_node_starts(site->node);
    c->shard = (unsigned)draw(t, SHARDS);
    c->era = t->era;
    c->sent_ns = sim_now_ns(t->sim);
    sim_node_call(site->node, c->shard, call_registry, c);
}

static void step(struct trial *t, struct client *c)
{
    uint64_t now = sim_now_ns(t->sim);
    struct site *site = &t->sites[draw(t, BROKERS)];
    c->trial = t;
    if (c->site != NULL && (c->site->broker == NULL ||
                            c->starts != sim_node_starts(c->site->node))) {
        c->site = NULL;
    }
    EXPECT(t, c->site == NULL || now < c->sent_ns + PATIENCE_NS / 2,
           "a call does not end");
    if (c->site != NULL || now < c->next_ns || !site->ready) {
        return;
    }
    /* The clients act in bursts, so that their writes collide. */
    c->next_ns = now - now % (BURST_MS * SIM_MS) + BURST_MS * SIM_MS;
    int kind = draw(t, 8);
    c->schema = -1;
    if (kind > 0 && (kind > 4 || !plan_delete(c)) &&
        t->n_schemas < SCHEMAS_MAX) {
        plan_registration(c);
    }
    send_to(c, site);
}

void clients_run(struct trial *t, uint64_t ms)
{
    uint64_t end = sim_now_ns(t->sim) + ms * SIM_MS;
    while (sim_now_ns(t->sim) < end) {
        for (int i = 0; i < CLIENTS; i++) {
            step(t, &t->clients[i]);
        }
        sim_run_for(t->sim, (1 + (uint64_t)draw(t, 4)) * SIM_MS);
    }
}

void clients_run_until(struct trial *t, bool (*holds)(struct trial *t),
                       const char *what)
{
    for (uint64_t since = sim_now_ns(t->sim); !holds(t); clients_run(t, 100)) {
        EXPECT(t, sim_now_ns(t->sim) < since + PATIENCE_NS,
               "timed out waiting for %s", what);
    }
}

/* ---- single calls -------------------------------------------------------- */
static bool all_are_idle(void *arg)
{
    const struct trial *t = arg;
    for (int i = 0; i < CLIENTS; i++) {
        if (t->clients[i].site != NULL) {
            return false;
        }
    }
    return true;
}

static void await_calls(struct trial *t)
{
    EXPECT(t, sim_run_while_not(t->sim, all_are_idle, t, PATIENCE_NS),
           "a call does not end");
}

static const struct registry *registry_at(const struct site *site)
{
    return broker_shard(site->broker, 0)->clients->registry;
}

static bool has_sent_batch(void *arg)
{
    const struct registry *r = registry_at(arg);
    return r->writes != NULL && r->writes->sent;
}

static bool is_deciding(void *arg)
{
    return registry_at(arg)->writer.phase == WRITER_DECIDING;
}

void clients_begin_registration(struct trial *t, struct site *site)
{
    await_calls(t);
    plan_registration(&t->clients[0]);
    send_to(&t->clients[0], site);
    EXPECT(t, sim_run_while_not(t->sim, is_deciding, site, PATIENCE_NS),
           "the registration was not decided");
    if (draw(t, 2)) {
        sim_run_for(t->sim, (uint64_t)draw(t, 2000) * SIM_US);
    }
}

void clients_lose_delete_response(struct trial *t)
{
    struct client *first = &t->clients[0], *second = &t->clients[1];
    await_calls(t);
    struct site *site = cluster_site_without_replica(t);
    plan_registration(first);
    send_to(first, site);
    await_calls(t);
    const int schema = first->schema;
    EXPECT(t, t->schemas[schema].fate == LIVE, "the registration failed");

    plan_delete_of(first, schema, false);
    send_to(first, site);
    EXPECT(t, sim_run_while_not(t->sim, has_sent_batch, site, PATIENCE_NS),
           "the delete was not sent");
    for (int i = 1; i < BROKERS; i++) {
        sim_net_cut(t->sim, t->sites[(site->id - 1 + i) % BROKERS].node,
                    site->node);
    }
    sim_run_for(t->sim, 200 * SIM_MS);
    plan_delete_of(second, schema, true);
    send_to(second, &t->sites[site->id % BROKERS]);
    clients_run(t, 4000);
    cluster_heal(t);
    await_calls(t);
}

void clients_check_brokers_agree(struct trial *t)
{
    int64_t versions = -1;
    for (int i = 0; i < BROKERS; i++) {
        struct client *c = &t->clients[0];
        await_calls(t);
        unsigned reads = t->reads;
        c->schema = -1;
        send_to(c, &t->sites[i]);
        (void)sim_run_while_not(t->sim, all_are_idle, t, PATIENCE_NS);
        EXPECT(t, t->reads > reads, "broker %d cannot catch up", i + 1);
        int64_t own =
            registry_status(broker_shard(t->sites[i].broker, 0)).state.versions;
        EXPECT(t, i == 0 || own == versions,
               "broker %d has %lld versions, and broker 1 has %lld", i + 1,
               (long long)own, (long long)versions);
        versions = own;
    }
}
