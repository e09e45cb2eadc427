#include "partition/tier/rebuild/tier_requests.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

#define ATTEMPTS_MAX 16
#define BACKOFF_MS 25

static void prepare(struct tier_task *task,
                    const struct object_request *request)
{
    ASSERT(!task->in_store);
    object_request_clear(&task->request);
    task->request = *request;
    task->attempts = 0;
}

void tier_task_get(struct tier_task *task, uint64_t offset, size_t length)
{
    buffer_clear(&task->data);
    prepare(task, &(struct object_request){
                      .op = OBJECT_GET,
                      .offset = offset,
                      .length = length,
                      .into = buffer_reserve(&task->data, length)});
}

void tier_task_put(struct tier_task *task, const struct buffer *body)
{
    task->body = (struct iovec){body->data, body->size};
    prepare(task, &(struct object_request){
                      .op = OBJECT_PUT, .body = &task->body, .n_body = 1});
}

void tier_task_list(struct tier_task *task, const char *page)
{
    buffer_clear(&task->data);
    if (page != NULL) {
        buffer_append(&task->data, page, strlen(page) + 1);
        page = (const char *)task->data.data;
    }
    prepare(task, &(struct object_request){.op = OBJECT_LIST, .page = page});
}

static void received(struct object_request *request);

/* Sends the task's request, or if it has none, begins the next task. */
static void advance(struct tier_task *task, bool has_request)
{
    struct tier_requests *r = task->owner;
    ASSERT(!task->in_store && r->running > 0 && r->next <= r->count);
    object_request_clear(&task->request);
    if (tier_requests_failed(r) || (!has_request && r->next == r->count)) {
        buffer_free(&task->data);
        if (--r->running == 0) {
            r->ops->done(r->arg);
        }
        return;
    }
    if (!has_request) {
        task->index = r->next++;
        task->note = 0;
        r->ops->begin(r->arg, task);
    }
    task->attempts++;
    task->in_store = true;
    task->request.key = task->key;
    task->request.cb = received;
    task->request.arg = task;
    object_submit(r->store, r->env, &task->request);
}

static void received(struct object_request *request)
{
    struct tier_task *task = request->arg;
    struct tier_requests *r = task->owner;
    enum tier_task_step step = TIER_TASK_REPEAT;
    bool responded =
        request->status == OBJECT_OK ||
        (request->status == OBJECT_MISSING && request->op == OBJECT_GET);
    ASSERT(task->in_store && task->attempts > 0);
    task->in_store = false;
    if (responded && !tier_requests_failed(r)) {
        step = r->ops->received(r->arg, task);
    }
    if (step == TIER_TASK_REPEAT && task->attempts >= ATTEMPTS_MAX) {
        tier_requests_fail(
            r, responded || request->message[0] == '\0'
                   ? "the store returns different bytes for the same request"
                   : request->message);
    }
    if (step == TIER_TASK_REPEAT && !tier_requests_failed(r)) {
        env_timer_start(&task->timer,
                        (uint64_t)BACKOFF_MS * (task->attempts - responded));
    } else {
        advance(task, step == TIER_TASK_SEND);
    }
}

static void timer_fired(struct env_timer *timer)
{
    struct tier_task *task = timer->arg;
    advance(task, task->attempts > 0);
}

void tier_requests_run(struct tier_requests *r, size_t count,
                       const struct tier_task_ops *ops)
{
    ASSERT(r->running == 0);
    r->ops = ops;
    r->next = 0;
    r->count = count;
    do {
        struct tier_task *task = &r->tasks[r->running++];
        *task = (struct tier_task){.owner = r};
        env_timer_init(r->env, &task->timer, timer_fired, task);
        env_timer_start(&task->timer, 0);
    } while (r->running < count && r->running < TIER_REQUESTS_PARALLEL);
}

void tier_requests_fail(struct tier_requests *r, const char *error)
{
    if (tier_requests_failed(r)) {
        return;
    }
    snprintf(r->error, sizeof r->error, "%s", error);
    for (int i = 0; i < TIER_REQUESTS_PARALLEL; i++) {
        struct tier_task *task = &r->tasks[i];
        if (task->in_store) {
            object_cancel(&task->request);
        } else if (task->owner != NULL && env_timer_running(&task->timer)) {
            env_timer_start(&task->timer, 0);
        }
    }
}
