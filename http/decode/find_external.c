/* Finds a page's schemas in the shard's copy of the external registry, and
 * fetches the missing ones. Work on the copy alternates with requests. */
#include "broker/shard/shard.h"
#include "http/decode/decoding_impl.h"
#include "http/decode/external.h"
#include "http/limits.h"

#define BUSY_RETRY_MS 50

struct search {
    uint64_t now_ms, deadline_ms;
    /* For page.searching, if `path` is set. */
    struct schema_lookup lookup;
    struct external_response *response; /* to `path`; NULL: none yet */
};

/* ---- on a worker thread -------------------------------------------------- */
static void end_lookup(struct decoding *d, const char *why)
{
    struct search *s = d->search;
    if (why != NULL) {
        decoding_not_found(d, why);
    } else {
        decoding_found(d, s->lookup.found);
    }
    s->lookup.path = NULL;
}

static void fail_lookup(struct decoding *d, const char *why, bool outage)
{
    const struct search *s = d->search;
    const struct wanted_schema *wanted = d->page.searching;
    lookup_failures_add(&d->failures[wanted->side], outage ? NULL : &wanted->id,
                        d->subjects[wanted->side], why, s->now_ms);
    end_lookup(d, why);
}

static void take_response(struct decoding *d,
                          struct external_response *response)
{
    struct search *s = d->search;
    struct json_in json;
    if (response->status != HTTP_OK) {
        fail_lookup(d, response->why, response->unavailable);
        return;
    }
    (void)json_in_parse(response->body.data, response->body.size, &json, NULL);
    bool ended = fetched_schemas_add(d->home->decoding_caches->fetched,
                                     &s->lookup, json);
    buffer_free(&response->body);
    if (ended && s->lookup.found.error != NULL) {
        fail_lookup(d, s->lookup.found.error, false);
    } else if (ended) {
        end_lookup(d, NULL);
    }
}

/* Returns false if the schema needs a request. */
static bool look_in_copy(struct decoding *d)
{
    struct search *s = d->search;
    const struct wanted_schema *wanted = d->page.searching;
    if (s->lookup.path == NULL) {
        s->lookup = (struct schema_lookup){.id = wanted->id,
                                           .reader = d->subjects[wanted->side],
                                           .arena = &d->page.arena};
        if (fetched_schemas_find(d->home->decoding_caches->fetched, &s->lookup,
                                 s->now_ms)) {
            end_lookup(d, NULL);
            return true;
        }
    }
    const char *why =
        s->now_ms >= s->deadline_ms
            ? "The schema registry did not respond in time."
            : lookup_failures_find(&d->failures[wanted->side], &wanted->id,
                                   d->subjects[wanted->side], s->now_ms);
    if (why != NULL) {
        end_lookup(d, why);
    }
    return why != NULL;
}

static void search_copy(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    struct search *s = d->search;
    if (s->response != NULL) {
        take_response(d, s->response);
        s->response = NULL;
    }
    while (d->page.searching != NULL && look_in_copy(d)) {
    }
}

/* ---- on the event loop --------------------------------------------------- */
static void send_request(struct rest_call *call);

static void continue_search(struct rest_call *call)
{
    struct search *s = decoding_of(call)->search;
    s->now_ms = env_now_ms(call->shard->env);
    rest_work(call, SIZE_MAX, search_copy, send_request);
}

static void on_response(struct rest_call *call)
{
    struct search *s = decoding_of(call)->search;
    s->response = external_registry_response(call);
    continue_search(call);
}

static void send_request(struct rest_call *call)
{
    struct search *s = decoding_of(call)->search;
    if (decoding_of(call)->page.searching == NULL) {
        decoding_of(call)->after_search(call);
    } else if (external_registry_is_busy(call)) {
        /* Look again, because another call may be fetching the same schema. */
        s->lookup.path = NULL;
        rest_after(call, BUSY_RETRY_MS, continue_search);
    } else {
        external_registry_get(call, s->lookup.path, on_response);
    }
}

void decoding_find_external(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    struct search *s = d->search = arena_zalloc(&d->page.arena, sizeof *s);
    s->deadline_ms = env_now_ms(call->shard->env) + LIMIT_REST_TIMEOUT_MS;
    continue_search(call);
}
