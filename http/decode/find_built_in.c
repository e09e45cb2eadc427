/* Finds a page's schemas in the built-in registry. As in its API, the user must
 * be able to read a subject that has the schema, and a schema is missing only
 * after this broker has caught up. */
#include "broker/shard/shard.h"
#include "http/decode/decoding_impl.h"
#include "http/decode/external.h"
#include "http/registry/request.h"
#include "registry/store/settings.h"

/* The lookups and permission checks of one event loop iteration. */
#define STEPS_PER_ITERATION 256

struct search {
    /* The last version of page.searching that the user may not read. */
    const struct registry_version *denied;
    bool synced;
    const char *sync_error;
    struct registry_call sync;
};

static void use_state(struct decoding *d, const struct registry_state *state)
{
    struct search *s = d->search;
    registry_state_release(d->page.state);
    d->page.state = state != NULL ? registry_state_retain(state) : NULL;
    s->denied = NULL;
}

/* Where the search for an id starts: at the version of the topic's subject that
 * has it, in any context, or else in the subject's own context. */
struct origin {
    const struct registry_version *own;
    struct wire_str context;
    bool is_guess; /* another context may just have got the id */
};

static struct origin origin_of(struct decoding *d, struct arena *scratch)
{
    const struct registry_state *state = d->page.state;
    const struct wanted_schema *wanted = d->page.searching;
    if (state == NULL || wanted->id.number == 0) {
        return (struct origin){0};
    }
    struct wire_str subject =
        registry_resolve_alias(state, d->subjects[wanted->side], scratch);
    const struct registry_version *own =
        registry_find_id(state, subject, wanted->id.number);
    return (struct origin){
        own, subject_context(own != NULL ? own->subject : subject),
        own == NULL && registry_uses_contexts(state)};
}

static const struct registry_version *next_candidate(const struct decoding *d,
                                                     struct wire_str context)
{
    const struct search *s = d->search;
    const struct schema_id *id = &d->page.searching->id;
    if (d->page.state == NULL) {
        return NULL;
    }
    return id->number > 0
               ? registry_next_of_id(d->page.state, context, id->number,
                                     s->denied)
               : registry_next_of_guid(d->page.state, &id->guid, s->denied);
}

static void search(struct rest_call *call);

static void on_synced(struct registry_call *sync)
{
    struct rest_call *call = sync->arg;
    if (!rest_release(call)) {
        return;
    }
    struct decoding *d = decoding_of(call);
    struct search *s = d->search;
    if (sync->error.code == REGISTRY_OK) {
        use_state(d, sync->state);
    } else {
        s->sync_error = sync->error.message;
        lookup_failures_add(&d->failures[SIDE_VALUE], NULL,
                            d->subjects[SIDE_VALUE], s->sync_error,
                            env_now_ms(call->shard->env));
    }
    search(call);
}

/* Catches up once per page, but not while that has just failed. Returns false
 * if it does not. */
static bool catch_up(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    struct search *s = d->search;
    if (s->synced) {
        return false;
    }
    s->synced = true;
    s->sync_error = lookup_failures_find(
        &d->failures[SIDE_VALUE], &d->page.searching->id,
        d->subjects[SIDE_VALUE], env_now_ms(call->shard->env));
    if (s->sync_error != NULL) {
        return false;
    }
    s->sync = (struct registry_call){
        .done = on_synced, .arg = call, .arena = &d->page.arena};
    rest_hold(call);
    registry_sync(call->shard, &s->sync);
    return true;
}

static const char *reason(const struct search *s)
{
    if (s->sync_error != NULL) {
        return s->sync_error;
    }
    return s->denied != NULL
               ? "The user may not read a subject that has this schema. That "
                 "needs the permission `describe` on the subject's topic."
               : "The schema registry does not have this schema. Check that "
                 "the producer uses the same registry.";
}

static void search(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    struct search *s = d->search;
    for (int steps = 0; d->page.searching != NULL; steps++) {
        if (steps == STEPS_PER_ITERATION) {
            rest_after(call, 0, search);
            return;
        }
        struct arena scratch = {0};
        struct origin origin = origin_of(d, &scratch);
        const struct registry_version *v =
            origin.own != NULL &&
                    registry_consumer_may_read(call, origin.own->subject)
                ? origin.own
                : next_candidate(d, origin.context);
        arena_free(&scratch);
        if (origin.is_guess && catch_up(call)) {
            return;
        }
        if (v != NULL && !registry_consumer_may_read(call, v->subject)) {
            s->denied = v;
            continue;
        }
        if (v != NULL) {
            decoding_found(d, (struct found_schema){d->page.state, v, NULL});
        } else if (catch_up(call)) {
            return;
        } else {
            decoding_not_found(d, reason(s));
        }
        s->denied = NULL;
    }
    d->after_search(call);
}

void decoding_find_built_in(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    struct search *s = d->search = arena_zalloc(&d->page.arena, sizeof *s);
    if (registry_is_started(call->shard)) {
        use_state(d, registry_current(call->shard));
    } else {
        s->synced = true;
        s->sync_error =
            "The broker has no schema registry. Set "
            "schema.registry.listener, or " EXTERNAL_REGISTRY_KEY
            " for an external one.";
    }
    search(call);
}
