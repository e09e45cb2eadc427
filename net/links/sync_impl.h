/* The state that the files of this folder share, and their stages. */
#ifndef NET_LINKS_SYNC_IMPL_H
#define NET_LINKS_SYNC_IMPL_H

#include "metadata/limits.h"
#include "metadata/links/link_change.h"
#include "metadata/links/link_settings.h"
#include "net/limits.h"
#include "net/links/plan.h"
#include "net/links/round.h"
#include "net/links/sync.h"
#include "schema/apis.h"
#include "schema/metadata.h"

struct sync_partition {
    struct sync_topic *topic;
    int32_t index;
    node_id source_leader; /* -1: none */
    int32_t source_epoch;
    int64_t source_end; /* -1: never seen */
    uint64_t source_seen_ms;
    bool source_end_is_new;        /* source_end was read in this round */
    const partition_report *local; /* the local leader's report, or NULL */
    /* The source leader's report; only for a failback. */
    const partition_report *remote;
};

enum topic_role {
    TOPIC_IGNORED,
    TOPIC_NEW,      /* to be created, replacing the local topic `id`, if any */
    TOPIC_FAILBACK, /* the source's topic may be a copy of the local topic */
    TOPIC_MIRROR
};

struct sync_topic {
    char *name;
    int index; /* position in survey.topics */
    enum topic_role role;
    struct uuid id;                   /* zero: there is no local topic */
    struct image_mirror mirror, next; /* the current and the planned state */
    struct uuid source_id;
    int32_t n_local, n_source; /* partition counts; 0: unknown */
    /* One entry per partition, up to the greater of n_local and n_source. */
    struct sync_partition *partitions;
    struct image_config *configs; /* the settings to change */
    int n_configs;
    /* Some setting could not be synced, so the next round reads the settings
     * again. */
    bool configs_unsettled;
    const char *obstacle; /* what blocks the topic's promotion, or NULL */
    UT_hash_handle hh;
};

struct sync_notice {
    const char *resource, *message;
};

/* A default of the source's brokers that mirrors get as an override. */
struct source_default {
    const struct config_key *key;
    const char *value;
    struct source_default *next;
};

struct name_filter {
    struct topic_pattern *include, *exclude; /* NULL matches nothing */
};

/* What one round has found out about both clusters. */
struct survey {
    struct round round; /* must be first: stages cast their round to a survey */
    struct link_sync *sync;
    struct link_task *task; /* NULL when serving DescribeLinks */
    const char *error;      /* why the round failed, or NULL */
    /* Part of this round failed or was skipped, and may succeed soon. */
    bool incomplete;

    struct sync_topic **topics, *by_name;
    int n_topics;
    int64_t n_mirrored; /* partitions of the link, with those to be created */
    char last_name[TOPIC_NAME_MAX + 1]; /* survey_next_local's position */
    struct name_filter topic_filter, group_filter, config_filter;
    const struct metadata_response *metadata;
    int metadata_version;
    struct source_default *defaults; /* at most one for each topic key */

    struct sync_group *groups;
    int n_groups, n_synced_groups;
    size_t group_bytes;
    struct describe_links_response_clamped_offset *clamped;
    uint64_t *clamped_keys; /* of their synced_offset */
    int n_clamped;
    struct {
        bool is_known; /* it is read only with sync.acls */
        int value;     /* the source's feature level; 0 for Kafka */
    } source_level;
    struct acl_sync *acls;
    struct {
        const struct metadata_response_topic *source; /* its schemas topic */
        struct name_filter checked;                   /* of topics */
        const char *failure; /* why the schemas were not compared, or NULL */
        bool is_denied;      /* so a retry is unlikely to succeed */
        bool is_working;     /* a worker will complete a call of this round */
    } schemas;
    struct {
        const struct list_config_resources_response *listed;
        struct configured_group *groups; /* uthash */
        struct configured_group *next;   /* the stage's position */
    } group_configs;
    struct {
        struct mirrored_producer *producers; /* uthash */
        bool failed, overflows;
        bool has_unread_mirror;          /* among those that are not promoted */
        bool has_features, source_bumps; /* the source uses KIP-890 */
        /* The positions of the stages. */
        int32_t next_partition;
        struct mirrored_producer *next;
        struct pending_commit *next_write;
    } commits;

    bool promotes, promotes_link;
    const char *obstacle; /* the first obstacle to the promotion, or NULL */
    /* A hash of the source's end offsets and group offsets, which must stop
     * changing before a promotion. */
    uint64_t fingerprint;

    struct sync_notice notices[LIMIT_LINK_NOTICES];
    int n_notices, n_dropped_notices;

    struct link_description *description;
    struct survey *prev, *next; /* in the list of DescribeLinks surveys */
};

/* A sequence of rounds, one at a time. */
struct schedule {
    struct survey *running;
    uint64_t due_ms;
    uint64_t links_version; /* image_links_version when the last round began */
};

/* What this broker remembers of a link between rounds. */
struct link_task {
    struct uuid id;
    uint32_t version; /* the version of the settings that `client` uses */
    struct kafka_client *client;
    struct schedule syncing, finishing;
    struct survey *report;            /* the last round that did not fail */
    char error[LIMIT_FAILURE_REASON]; /* the last round's error, or "" */
    uint64_t synced_ms;
    uint64_t n_rounds;   /* successful rounds with the current settings */
    uint64_t round;      /* the number of the running or last sync round */
    unsigned n_failures; /* consecutive failed or incomplete rounds */
    bool has_synced;
    struct synced_offset *offsets; /* uthash */
    struct arena offsets_arena;
    struct acls copied_acls;
    struct schema_sync *schemas; /* NULL unless the registries are compared */
    /* A hash of the allow ACLs that were last searched for in the source's
     * audit log. */
    uint64_t audited_grants;
    struct {
        bool holds;
        uint64_t fingerprint, since_ms;
    } standstill;
    struct {
        struct pending_commit *pending; /* read, but not yet written */
        unsigned n_failures; /* failed reads in the current promotion */
    } commits;
    struct link_task *next;
};

struct link_sync {
    struct broker_shard *shard;
    bool closed;
    struct link_task *tasks;
    struct survey *descriptions;
    struct round_call *orphans;
    struct env_timer timer;
    const struct schema_comparer *comparer;
    unsigned n_works;             /* on worker threads */
    void (*when_idle)(void *arg); /* set if closing waits for them */
    void *idle_arg;
};

/* ---- sync.c ---- */
struct link_task *link_task_find(const struct link_sync *sync,
                                 const struct uuid *link);
void link_sync_work_ended(struct link_sync *sync);

/* ---- survey.c ---- */
static inline struct survey *survey_of(struct round *round)
{
    return (struct survey *)round;
}
struct survey *survey_begin(struct link_sync *sync, struct link_task *task,
                            const round_stage *stages,
                            void (*done)(struct round *round));
/* Cancels the survey's round if it is still running. Accepts NULL. */
void survey_free(struct survey *s);
const struct image *survey_image(const struct survey *s);
struct metadata *survey_metadata(const struct survey *s);
uint64_t survey_now(const struct survey *s);
/* The survey's link, or NULL if the link has been deleted, which ends the
 * round. */
const struct image_link *survey_link(struct survey *s);
/* Copies the text into the round's arena. */
struct wire_str survey_copy(struct survey *s, struct wire_str text);
/* Copies the text as a C string. Returns NULL if the text is null, too long, or
 * contains a NUL. */
char *checked_cstr(struct arena *arena, struct wire_str text, int32_t max);

#define SURVEY_FORMAT(n) __attribute__((format(printf, n, (n) + 1)))
/* Formats a printable, bounded text in the round's arena. */
SURVEY_FORMAT(2)
const char *survey_text(struct survey *s, const char *format, ...);
SURVEY_FORMAT(2) void survey_fail(struct survey *s, const char *format, ...);
/* Adds a notice about something that is not synced. `name` may be null. With
 * `blocks`, the notice holds up a promotion. */
SURVEY_FORMAT(5)
void survey_notice(struct survey *s, bool blocks, const char *kind,
                   struct wire_str name, const char *format, ...);
#define topic_notice(s, t, ...)                                                \
    survey_notice(s, topic_is_promoted(s, t), "topic", wire_str_of((t)->name), \
                  __VA_ARGS__)
/* Whether the promotion in progress, if any, includes the topic. */
bool topic_is_promoted(const struct survey *s, const struct sync_topic *t);

void name_filter_init(struct name_filter *filter, const char *include,
                      const char *exclude);
bool survey_selects(struct survey *s, const struct name_filter *filter,
                    struct wire_str name);

/* `local` may be NULL. */
struct sync_topic *survey_add(struct survey *s, const char *name,
                              const struct image_topic *local,
                              int32_t n_source);
struct sync_topic *survey_find(const struct survey *s, struct wire_str name);
/* Returns the topic at index round.cursor and advances that index. Returns NULL
 * at the end. */
struct sync_topic *survey_next(struct survey *s);
/* Like survey_next, but for the topics of the metadata image. */
const struct image_topic *survey_next_local(struct survey *s);
/* Creates a call for the next batch of topics. Skips topics whose size() is 0,
 * and stops when the sizes add up to `total`. Returns NULL if no topic is
 * left. */
struct round_call *survey_batch(struct survey *s,
                                int (*size)(const struct survey *s,
                                            const struct sync_topic *t),
                                int total,
                                void (*done)(struct round_call *call));
/* Whether the topic is still being copied in the current image, which may be
 * newer than the survey. Call before changing a mirror. */
bool survey_still_mirrors(const struct survey *s, const struct sync_topic *t);
uint64_t fingerprint_add(uint64_t hash, const void *data, size_t size);
uint64_t partition_fingerprint(const struct sync_partition *p);
/* Sends ApiVersions to the source. */
void survey_request_features(struct survey *s,
                             void (*done)(struct round_call *call));
/* Like round_change, for a change that copies from the source. The controller
 * rejects it if it arrives after a failover or a promotion. */
struct metadata_call *survey_copy_change(struct round_call *call);
/* Sends a change to the controller. If the change fails, the round fails. */
void survey_change_link(struct survey *s, struct link_change change);
/* stage_catch_up waits for an up-to-date image. stage_record_states stores each
 * topic's `next` state. */
bool stage_catch_up(struct round *round);
bool stage_record_states(struct round *round);

/* ---- positions.c ---- */
bool stage_read_mirrors(struct round *round);
bool stage_read_source_ends(struct round *round);
bool stage_read_failback_local(struct round *round);
bool stage_read_failback_source(struct round *round);

/* ---- sync_topics.c ---- */
bool stage_read_metadata(struct round *round);
bool stage_pin_source(struct round *round);
bool stage_select_topics(struct round *round);
bool stage_find_deleted(struct round *round);
bool stage_plan_failback(struct round *round);
bool stage_limit_partitions(struct round *round);
bool stage_create_topics(struct round *round);
bool stage_add_partitions(struct round *round);

/* ---- sync_schemas.c ---- */
void schemas_note_source_topic(struct survey *s,
                               const struct metadata_response_topic *source);
bool stage_compare_schemas(struct round *round);
bool stage_check_schemas(struct round *round);
bool stage_report_diverged_schemas(struct round *round);
/* Call when a survey's round ends. */
void schemas_cancel(struct survey *s);
void schemas_forget(struct link_task *task);

/* ---- sync_configs.c ---- */
bool stage_read_configs(struct round *round);
bool stage_report_defaults(struct round *round);
bool stage_write_configs(struct round *round);
/* request_source_configs sends DescribeConfigs for the call's items.
 * find_config_result returns one item's result, or NULL. */
void request_source_configs(struct round_call *call, int8_t resource_type,
                            const char *const *names);
const struct describe_configs_response_result *find_config_result(
    const struct round_call *call, const char *name);
#define UNSUPPORTED_SETTING                                                  \
    "The setting %s is not copied: Flotilla does not support %s. Add it to " \
    "configs.exclude."

/* ---- sync_group_configs.c ---- */
bool stage_list_group_configs(struct round *round);
bool stage_select_group_configs(struct round *round);
bool stage_recall_group_configs(struct round *round);
bool stage_sync_group_configs(struct round *round);
void group_configs_add_share_group(struct survey *s, struct wire_str id);
void group_configs_free(struct survey *s);

/* ---- sync_offsets.c ---- */
bool stage_check_permissions(struct round *round);
bool stage_list_groups(struct round *round);
bool stage_read_offsets(struct round *round);
bool stage_create_offsets_topic(struct round *round);
bool stage_write_offsets(struct round *round);
void synced_offsets_clear(struct link_task *task);
/* Copies from the previous report the clamped offsets that this round has not
 * compared. */
void clamped_offsets_inherit(struct survey *s);

/* ---- sync_acls.c ---- */
bool stage_read_source_level(struct round *round);
bool stage_read_acls(struct round *round);
bool stage_plan_added_acls(struct round *round);
bool stage_plan_removed_acls(struct round *round);
bool stage_change_acls(struct round *round);
bool stage_count_local_acls(struct round *round);
bool stage_read_revocations(struct round *round);
bool stage_find_revoked_acls(struct round *round);
void acl_sync_free(struct acl_sync *acls);

/* ---- sync_roles.c ---- */
bool stage_read_local_roles(struct round *round);
bool stage_plan_deny_members(struct round *round);
bool stage_plan_deny_acls(struct round *round);
bool stage_plan_members(struct round *round);
bool stage_hold_back_grants(struct round *round);
bool stage_report_roles(struct round *round);

/* ---- sync_commits.c ---- */
bool stage_read_producers(struct round *round);
bool stage_read_other_producers(struct round *round);
bool stage_read_features(struct round *round);
bool stage_list_commits(struct round *round);
bool stage_describe_commits(struct round *round);
bool stage_write_commits(struct round *round);
/* Passes the commits that a promoting round has read to its task. */
void commits_remember(struct survey *s);
/* Whether the promoted topic still has commits to write. */
bool commits_are_due(struct survey *s, const struct sync_topic *t);
/* Frees the task's commits: all of them, or those that need no write. */
void commits_forget(struct link_task *task, bool all);
void commits_free(struct survey *s);

/* ---- promotion.c ---- */
bool stage_check_promotion(struct round *round);
bool stage_promote(struct round *round);
bool stage_close_link(struct round *round);
bool stage_select_ending(struct round *round);
bool stage_check_ended(struct round *round);
/* The first partition that is not known to be writable, or -1. */
int32_t topic_first_read_only(const struct sync_topic *t);

/* ---- describe.c ---- */
void descriptions_abort(struct link_sync *sync);

#endif
