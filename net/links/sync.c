#include "net/links/sync_impl.h"

#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "client/retry.h"
#include "link/link.h"
#include "net/api/api.h"
#include "net/front.h"

#define TICK_MS 50
#define IDLE_TICK_MS 500 /* the interval while there are no links */
#define RETRY_FIRST_MS 250
#define RETRY_MAX_MS 1000
#define PROMOTION_POLL_MS 500
#define FINISH_POLL_MS 200
#define ROUNDS_PER_BROKER 12

static const round_stage sync_stages[] = {
    stage_catch_up,
    /* topics */
    stage_read_metadata,
    stage_pin_source,
    stage_select_topics,
    stage_find_deleted,
    stage_read_failback_source,
    stage_read_failback_local,
    stage_plan_failback,
    stage_compare_schemas,
    stage_check_schemas,
    stage_record_states,
    stage_limit_partitions,
    stage_read_configs,
    stage_report_defaults,
    stage_create_topics,
    stage_add_partitions,
    stage_write_configs,
    stage_report_diverged_schemas,
    /* ACLs */
    stage_read_source_level,
    stage_read_acls,
    stage_plan_added_acls,
    stage_read_local_roles,
    stage_plan_deny_members,
    stage_plan_deny_acls,
    stage_plan_removed_acls,
    stage_plan_members,
    stage_hold_back_grants,
    stage_report_roles,
    stage_change_acls,
    stage_count_local_acls,
    stage_read_revocations,
    stage_find_revoked_acls,
    /* group offsets */
    stage_check_permissions,
    stage_list_groups,
    stage_read_offsets,
    stage_create_offsets_topic,
    stage_catch_up, /* refreshes the metadata, to notice a recent failover */
    stage_read_mirrors,
    stage_write_offsets,
    /* group settings */
    stage_list_group_configs,
    stage_select_group_configs,
    stage_recall_group_configs,
    stage_sync_group_configs,
    /* promotion */
    stage_read_producers,
    stage_read_other_producers,
    stage_read_features,
    stage_list_commits,
    stage_describe_commits,
    stage_read_source_ends,
    stage_check_promotion,
    stage_promote,
    stage_record_states,
    stage_close_link,
    NULL,
};

/* The stages that complete a promotion or failover. They form a separate round,
 * so that a failover never waits for the source. */
static const round_stage finish_stages[] = {
    stage_select_ending, stage_write_commits, stage_read_mirrors,
    stage_check_ended,   stage_record_states, NULL,
};

static bool is_syncing(const struct image_link *link)
{
    return link != NULL && !link->paused && link->phase != LINK_PHASE_CLOSED;
}

/* ---- the outcome of a round ---------------------------------------------- */
static bool has_notice(const struct survey *s, const struct sync_notice *notice)
{
    for (int i = 0; s != NULL && i < s->n_notices; i++) {
        if (strcmp(s->notices[i].resource, notice->resource) == 0 &&
            strcmp(s->notices[i].message, notice->message) == 0) {
            return true;
        }
    }
    return false;
}

static void log_new_notices(const struct survey *s, const char *link)
{
    for (int i = 0; i < s->n_notices; i++) {
        if (!has_notice(s->task->report, &s->notices[i])) {
            log_warn("link",
                     "not everything is synced link=%s resource=%s reason=%s",
                     link, LOG_VALUE(s->notices[i].resource),
                     LOG_VALUE(s->notices[i].message));
        }
    }
}

/* Logs only the beginning and the end of an outage. */
static void set_error(struct link_task *task, const char *link,
                      const char *error)
{
    if (error != NULL && task->error[0] == '\0') {
        log_warn("link", "cannot sync with the source link=%s reason=%s", link,
                 LOG_VALUE(error));
    } else if (error == NULL && task->error[0] != '\0') {
        log_info("link", "syncing with the source again link=%s", link);
    }
    snprintf(task->error, sizeof task->error, "%s", error != NULL ? error : "");
}

static uint64_t pause_after(const struct survey *s,
                            const struct image_link *link)
{
    uint64_t interval = (uint64_t)link_setting_int(link, "sync.interval.ms");
    unsigned n = s->task->n_failures;
    uint64_t sooner =
        s->promotes ? PROMOTION_POLL_MS
        : n > 0     ? retry_backoff_ms(RETRY_FIRST_MS, RETRY_MAX_MS, n - 1)
                    : interval;
    return sooner < interval ? sooner : interval;
}

static void on_synced(struct round *round)
{
    struct survey *s = survey_of(round);
    struct link_task *task = s->task;
    const struct image_link *link = survey_link(s);
    ASSERT(task->syncing.running == s);
    task->syncing.running = NULL;
    task->n_failures =
        s->error != NULL || s->incomplete ? task->n_failures + 1 : 0;
    if (link != NULL) {
        task->syncing.due_ms = survey_now(s) + pause_after(s, link);
        set_error(task, link->name, s->error);
    }
    if (link == NULL || s->error != NULL) {
        /* Restart a promotion's wait for the source to be idle. An outage does
         * not show that producers have stopped. */
        task->standstill.holds = false;
        survey_free(s);
        return;
    }
    if (!s->incomplete) {
        task->synced_ms = survey_now(s);
        task->has_synced = true;
    }
    if (s->incomplete || link->paused) {
        clamped_offsets_inherit(s);
    }
    task->n_rounds++;
    log_new_notices(s, link->name);
    survey_free(task->report);
    task->report = s;
}

static void on_finished(struct round *round)
{
    struct survey *s = survey_of(round);
    s->task->finishing.running = NULL;
    s->task->finishing.due_ms =
        s->n_topics > 0 ? survey_now(s) + FINISH_POLL_MS : UINT64_MAX;
    survey_free(s);
}

/* ---- tasks --------------------------------------------------------------- */
static void begin_sync(struct link_sync *sync, struct link_task *task,
                       const struct image_link *link)
{
    ASSERT(task->syncing.running == NULL && is_syncing(link));
    if (task->client == NULL) {
        char why[LIMIT_FAILURE_REASON];
        struct kafka_settings *settings =
            kafka_settings_new(link_property, link, why, sizeof why);
        if (settings == NULL) {
            set_error(task, link->name, why);
            task->syncing.due_ms = UINT64_MAX;
            return;
        }
        task->client = kafka_client_new(sync->shard->links->pool, settings);
    }
    /* Switch to another source broker, in case the current broker is cut off
     * from its controller and has stale metadata. */
    if (task->n_rounds > 0 &&
        (task->report->promotes || task->error[0] != '\0' ||
         task->n_rounds % ROUNDS_PER_BROKER == 0)) {
        kafka_client_rotate(task->client);
    }
    struct survey *s = survey_begin(sync, task, sync_stages, on_synced);
    name_filter_init(&s->topic_filter, link_setting(link, "topics"),
                     link_setting(link, "topics.exclude"));
    name_filter_init(&s->group_filter, link_setting(link, "groups"),
                     link_setting(link, "groups.exclude"));
    name_filter_init(&s->config_filter, ".*",
                     link_setting(link, "configs.exclude"));
    name_filter_init(&s->schemas.checked, ".*",
                     link_setting(link, LINK_UNCHECKED_TOPICS));
    s->promotes = s->promotes_link = link->phase == LINK_PHASE_DRAINING;
    task->syncing.running = s;
    task->round++;
}

static void disconnect(struct link_task *task)
{
    survey_free(task->syncing.running);
    schemas_forget(task);
    task->syncing = (struct schedule){0};
    task->standstill.holds = false;
    if (task->client != NULL) {
        kafka_client_free(task->client);
        task->client = NULL;
    }
}

/* Whether to start a round now: its time has come, or a link or mirror has
 * changed. */
static bool take_turn(const struct link_sync *sync, struct schedule *schedule)
{
    uint64_t version = image_links_version(sync->shard->image);
    if (schedule->running != NULL ||
        (schedule->links_version == version &&
         env_now_ms(sync->shard->env) < schedule->due_ms)) {
        return false;
    }
    schedule->links_version = version;
    return true;
}

static void run_task(struct link_sync *sync, const struct image_link *link)
{
    struct link_task *task = link_task_find(sync, &link->id);
    if (task == NULL) {
        task = mem_zalloc(sizeof *task);
        task->id = link->id;
        task->synced_ms = env_now_ms(sync->shard->env);
        LL_APPEND(sync->tasks, task);
    }
    if (task->version != link->version || !is_syncing(link)) {
        disconnect(task);
        task->version = link->version;
        task->n_rounds = 0;
        task->error[0] = '\0';
    }
    if (is_syncing(link) && take_turn(sync, &task->syncing)) {
        begin_sync(sync, task, link);
    }
    if (take_turn(sync, &task->finishing)) {
        task->finishing.running =
            survey_begin(sync, task, finish_stages, on_finished);
    }
}

/* Ends the tasks of deleted links, or every task if `all` is set. */
static void end_tasks(struct link_sync *sync, bool all)
{
    struct link_task *task, *next;
    LL_FOREACH_SAFE(sync->tasks, task, next)
    {
        if (all || image_link_by_id(sync->shard->image, &task->id) == NULL) {
            LL_DELETE(sync->tasks, task);
            disconnect(task);
            survey_free(task->finishing.running);
            survey_free(task->report);
            synced_offsets_clear(task);
            commits_forget(task, true);
            acls_clear(&task->copied_acls);
            mem_free(task);
        }
    }
}

static void tick(struct env_timer *timer)
{
    struct link_sync *sync = timer->arg;
    const struct broker_shard *shard = sync->shard;
    const struct image_link *links = NULL;
    int n = shard->caught_up ? image_links(shard->image, &links) : 0;
    bool is_owner =
        n > 0 && api_controller_id(shard) == broker_node(shard->broker);
    end_tasks(sync, !is_owner);
    for (int i = 0; is_owner && i < n; i++) {
        run_task(sync, &links[i]);
    }
    env_timer_start(timer, n > 0 ? TICK_MS : IDLE_TICK_MS);
}

/* ---- the interface ------------------------------------------------------- */
struct link_task *link_task_find(const struct link_sync *sync,
                                 const struct uuid *link)
{
    struct link_task *task = sync->tasks;
    while (task != NULL && !uuid_equal(&task->id, link)) {
        task = task->next;
    }
    return task;
}

bool link_sync_age(const struct broker_shard *first, const struct uuid *link,
                   int64_t *ms)
{
    const struct link_task *task =
        first->caught_up ? link_task_find(first->clients->link_sync, link)
                         : NULL;
    if (task == NULL || !is_syncing(image_link_by_id(first->image, link))) {
        return false;
    }
    *ms = (int64_t)(env_now_ms(first->env) - task->synced_ms);
    return true;
}

struct link_sync *link_sync_new(struct broker_shard *first)
{
    struct link_sync *sync = mem_zalloc(sizeof *sync);
    sync->shard = first;
    env_timer_init(first->env, &sync->timer, tick, sync);
    env_timer_start(&sync->timer, IDLE_TICK_MS);
    return sync;
}

void link_sync_work_ended(struct link_sync *sync)
{
    ASSERT(sync->n_works > 0);
    if (--sync->n_works == 0 && sync->when_idle != NULL) {
        sync->when_idle(sync->idle_arg);
    }
}

bool link_sync_close(struct link_sync *sync, void (*idle)(void *arg), void *arg)
{
    env_timer_stop(&sync->timer);
    end_tasks(sync, true);
    sync->closed = true;
    descriptions_abort(sync);
    sync->when_idle = idle;
    sync->idle_arg = arg;
    return sync->n_works > 0;
}

void link_sync_free(struct link_sync *sync)
{
    if (!sync->closed) { /* the broker failed to start */
        (void)link_sync_close(sync, NULL, NULL);
    }
    ASSERT(sync->n_works == 0);
    round_free_orphans(&sync->orphans);
    mem_free(sync);
}
