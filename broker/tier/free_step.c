#include "broker/tier/free_step.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/tier/owner_keys.h"
#include "partition/tier/tier_entry.h"

/* How long a step deletes after it has read the claims. */
#define WORK_MS 1000
/* This broker may learn the cluster's newest token after the store has it. */
#define CLAIM_ATTEMPTS 4
#define CLAIM_RETRY_MS 250

static void finish(struct free_step *f, enum free_outcome outcome,
                   const char *message)
{
    ASSERT(f->in_flight == NULL && !env_timer_running(&f->timer));
    if (outcome == FREE_NOT_OWNER || outcome == FREE_STORE_REJECTED) {
        f->folder++;
        f->page = NULL;
    }
    f->outcome = outcome;
    snprintf(f->message, sizeof f->message, "%s", message);
    f->cb(f);
}

/* ---- requests ------------------------------------------------------------ */
static void submit(struct free_step *f, struct object_request *slot,
                   struct object_request request)
{
    ASSERT(f->in_flight == NULL);
    if (f->cancelled) {
        finish(f, FREE_STORE_FAILED, "The request was cancelled.");
        return;
    }
    object_request_clear(slot);
    *slot = request;
    slot->arg = f;
    f->in_flight = slot;
    object_submit(f->shard->broker->options.store, f->shard->env, slot);
}

/* Finishes the step if the request has failed. */
static bool has_succeeded(struct free_step *f,
                          const struct object_request *request)
{
    ASSERT(f->in_flight == request);
    f->in_flight = NULL;
    if (request->status == OBJECT_OK) {
        return true;
    }
    finish(f,
           request->status == OBJECT_REJECTED ? FREE_STORE_REJECTED
                                              : FREE_STORE_FAILED,
           request->message);
    return false;
}

/* The generation of the folder as it is now, or NULL if it is forgotten. */
static const struct tier_generation *generation_of(const struct free_step *f)
{
    return tier_generation_find(&image_tier(f->shard->image)->ownership,
                                &f->generation.id);
}

/* ---- the claims ---------------------------------------------------------- */
static void continue_page(struct free_step *f);
static void claims_listed(struct object_request *request);

static void list_claims(struct free_step *f)
{
    submit(f, &f->request,
           (struct object_request){.op = OBJECT_LIST,
                                   .key = f->owner_prefix,
                                   .page = f->claims_page,
                                   .cb = claims_listed});
}

static void confirm(struct free_step *f)
{
    f->claims = (struct tier_claims){0};
    f->attempts++;
    list_claims(f);
}

static void claims_listed(struct object_request *request)
{
    struct free_step *f = request->arg;
    if (!has_succeeded(f, request)) {
        return;
    }
    tier_claims_count(&f->claims, image_tier(f->shard->image), request);
    mem_free(f->claims_page);
    f->claims_page = request->next_page;
    request->next_page = NULL;
    if (f->claims_page != NULL) {
        list_claims(f);
    } else if (tier_ownership_is_confirmed(generation_of(f), &f->claims)) {
        f->confirmed_until_ms = env_now_ms(f->shard->env) + WORK_MS;
        continue_page(f);
    } else if (f->attempts < CLAIM_ATTEMPTS) {
        env_timer_start(&f->timer, (uint64_t)f->attempts * CLAIM_RETRY_MS);
    } else {
        finish(
            f, FREE_NOT_OWNER,
            f->claims.n_foreign > 0
                ? "Another cluster claims the objects: this cluster was "
                  "copied, or restored from older disks. Add space to the "
                  "store, and see `flotilla tier adopt --help`."
                : "The store lacks this cluster's claim. Check that "
                  "tier.url names the same store as before, on all brokers.");
    }
}

/* ---- a page -------------------------------------------------------------- */
static bool may_delete(const struct free_step *f, const char *key)
{
    const struct tier_generation *generation = generation_of(f);
    struct tier_entry entry;
    if (!tier_is_owned(generation) ||
        strncmp(key, f->prefix, strlen(f->prefix)) != 0) {
        return false;
    }
    if (f->partition == FREE_PURGED_TOPIC) {
        return true;
    }
    const struct tier_sweep_facts facts = {.generation = *generation,
                                           .term = f->term,
                                           .log_start = f->log_start.v};
    return tier_key_parse(key, &entry) &&
           tier_may_free_object(&facts, entry.end.v, entry.term);
}

static void count_object(struct free_step *f)
{
    ASSERT(f->at < f->listing.n_objects);
    f->objects++;
    f->bytes += (int64_t)f->listing.objects[f->at].size;
}

static void deleted(struct object_request *request)
{
    struct free_step *f = request->arg;
    if (has_succeeded(f, request)) {
        count_object(f);
        f->at++;
        continue_page(f);
    }
}

static void continue_page(struct free_step *f)
{
    for (; f->at < f->listing.n_objects; f->at++) {
        const char *key = f->listing.objects[f->at].key;
        if (!may_delete(f, key)) {
            continue;
        }
        if (f->confirmed_until_ms == 0) {
            confirm(f);
            return;
        }
        if (f->dry_run) {
            count_object(f);
        } else if (env_now_ms(f->shard->env) < f->confirmed_until_ms) {
            submit(f, &f->request,
                   (struct object_request){
                       .op = OBJECT_DELETE, .key = key, .cb = deleted});
            return;
        } else {
            finish(f, FREE_OK, ""); /* the next step lists this page again */
            return;
        }
    }
    f->page = f->listing.next_page;
    f->folder += f->page == NULL;
    finish(f, FREE_OK, "");
}

static void page_listed(struct object_request *request)
{
    if (has_succeeded(request->arg, request)) {
        continue_page(request->arg);
    }
}

static void list_page(struct free_step *f)
{
    struct tier_folder folder;
    int cursor = f->folder;
    if (!tier_next_folder(f->shard->image, &f->lineage, &cursor, &folder)) {
        f->folder = -1;
        finish(f, FREE_OK, "");
        return;
    }
    if (f->folder != cursor - 1) { /* the token is that of another folder */
        f->folder = cursor - 1;
        f->page = NULL;
    }
    f->generation = folder.generation;
    tier_owner_prefix(&f->generation, f->owner_prefix);
    if (f->partition == FREE_PURGED_TOPIC) {
        tier_topic_prefix(&f->generation, &folder.topic, f->prefix);
    } else {
        tier_origin_prefix(
            &(struct tier_origin){.cluster = f->generation.cluster,
                                  .generation = f->generation.id,
                                  .topic = folder.topic,
                                  .partition = f->partition},
            f->prefix);
    }
    submit(f, &f->listing,
           (struct object_request){.op = OBJECT_LIST,
                                   .key = f->prefix,
                                   .page = f->page,
                                   .cb = page_listed});
}

static void timer_fired(struct env_timer *timer)
{
    struct free_step *f = timer->arg;
    if (f->attempts == 0) {
        list_page(f);
    } else {
        confirm(f);
    }
}

void free_step_start(struct free_step *step, struct broker_shard *s)
{
    ASSERT(s->broker->options.store != NULL && step->folder >= 0);
    step->shard = s;
    env_timer_init(s->env, &step->timer, timer_fired, step);
    env_timer_start(&step->timer, 0);
}

void free_step_cancel(struct free_step *step)
{
    step->cancelled = true;
    if (step->in_flight != NULL) {
        object_cancel(step->in_flight);
    }
}

void free_step_clear(struct free_step *step)
{
    ASSERT(step->in_flight == NULL);
    object_request_clear(&step->listing);
    object_request_clear(&step->request);
    mem_free(step->claims_page);
    step->claims_page = NULL;
}
