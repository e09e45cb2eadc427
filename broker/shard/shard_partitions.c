/* The partitions of a shard: opened, configured and closed as the metadata's
 * image says. */
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/disk/relocations.h"
#include "broker/limits.h"
#include "broker/shard/shard_loads.h"
#include "broker/shard/traffic.h"
#include "broker/peers/transaction_calls.h"
#include "metadata/image/topic_history.h"
#include "broker/disk/early_purge.h"
#include "broker/tier/sweeper.h"
#include "metadata/placement/leader_racks.h"
#include "partition/load/opening.h"

static void partition_role_told(void *arg, struct partition *p,
                                const struct group_role *role)
{
    struct shard_partition *sp = arg;
    if (sp->log != NULL) {
        replicated_role_changed(sp->log, p, sp->id.partition, role);
    }
    sp->shard->broker->options.front->shard_changed(sp->shard);
    if (role->is_leader && !role->ready) {
        return; /* not usable yet; told again when it is */
    }
    if (image_stored_topic(sp->shard->image, &sp->id.topic) == NULL) {
        return; /* about to be deleted */
    }
    shard_leader_tell(sp->shard, &sp->id, role->leader, (int32_t)role->term.v);
    if (sp->partition != NULL) {
        shard_members_wish(sp);
        shard_members_report(sp);
    }
}

static void partition_appended_told(void *arg, struct partition *p,
                                    kafka_offset base, const uint8_t *batch,
                                    uint32_t size)
{
    struct shard_partition *sp = arg;
    (void)p;
    replicated_appended(sp->log, sp->id.partition, base, batch, size);
}

static void partition_applied_told(void *arg, struct partition *p,
                                   kafka_offset base)
{
    struct shard_partition *sp = arg;
    (void)p;
    replicated_applied(sp->log, sp->id.partition, base);
}

/* ---- memory of what is deleted ------------------------------------------- */
/* So many at a time, some 20 MiB: nobody waits long for that. */
#define GIVE_BACK_EVERY 1000

static void give_back(struct env_work *work)
{
    (void)work;
    mem_give_back();
}

static void given_back(struct env_work *work)
{
    mem_free(work);
}

static void count_gone(struct broker_shard *s)
{
    if (s->closing || ++s->n_gone < GIVE_BACK_EVERY) {
        return;
    }
    s->n_gone = 0;
    struct env_work *work = mem_zalloc(sizeof *work);
    work->run = give_back;
    work->done = given_back;
    env_work_submit(s->env, ENV_POOL_IO, work);
}

/* ---- what partitions tell ------------------------------------------------ */
static void partition_closed_told(void *arg, struct partition *p)
{
    struct shard_partition *sp = arg;
    count_gone(sp->shard);
    if (sp->log != NULL) {
        replicated_partition_closed(sp->log, p, sp->id.partition);
    }
    /* In a stop, other shards' connections may still ask for it. */
    struct shard_partition *found = NULL;
    HASH_FIND(hh, sp->shard->partitions, &sp->id, sizeof sp->id, found);
    if (found == sp) {
        HASH_DEL(sp->shard->partitions, sp);
    }
    relocation_closed(sp->shard, &sp->id, p);
    mem_free(sp);
}

static void partition_begins_told(void *arg, struct partition *p,
                                  struct partition_begin *begin)
{
    const struct shard_partition *sp = arg;
    const struct image_topic *topic =
        image_topic_by_id(sp->shard->image, &sp->id.topic);
    (void)p;
    transaction_begins(sp->shard, topic == NULL ? "" : topic->name,
                       sp->id.partition, begin);
}

static const struct partition_ops partition_callbacks = {
    .role_changed = partition_role_told,
    .begins = partition_begins_told,
    .closed = partition_closed_told,
};
static const struct partition_ops coordinator_partition_callbacks = {
    .role_changed = partition_role_told,
    .appended = partition_appended_told,
    .applied = partition_applied_told,
    .closed = partition_closed_told,
    .urgent = true,
};

/* ---- one partition ------------------------------------------------------- */
/* The coordinator whose state this topic is; NULL: it is none's. */
static struct replicated_topic *log_of(const struct broker_shard *s,
                                       const struct image_topic *topic)
{
    return strcmp(topic->name, OFFSETS_TOPIC) == 0
               ? coordinator_log(s->coordinator)
           : strcmp(topic->name, TRANSACTIONS_TOPIC) == 0
               ? transactions_log(s->transactions)
               : NULL;
}

static void pin_leader(struct partition *p, const struct image_topic *topic)
{
    if (partition_group(p) != NULL) {
        group_lead_in_order(partition_group(p), leader_racks_of(topic) != NULL);
    }
}

void shard_partition_opened(struct shard_partition *sp,
                            const struct image_topic *topic)
{
    if (topic != NULL) {
        pin_leader(sp->partition, topic);
    }
    /* what it knew at once, before `partition` was set */
    struct group_role role = partition_role(sp->partition);
    partition_role_told(sp, sp->partition, &role);
    if (topic != NULL) {
        shard_partition_want(sp->shard, sp->partition,
                             &topic->partitions[sp->id.partition], &sp->id);
    }
}

/* Begins to open the replica (shard_loads.h). ERR_OK too when there is nothing
 * to open here, or nothing that can be. ERR_BUSY: try a little later. */
static enum err open_partition(struct broker_shard *s,
                               const struct image_topic *topic, int32_t index,
                               const struct partition_config *config,
                               enum salvage_mode salvage)
{
    struct broker *b = s->broker;
    const struct image_partition *ip = &topic->partitions[index];
    struct group_creation creation = {
        .id = {.topic = topic->id, .partition = index},
        .directory = b->identity.directory,
    };
    creation.self = shard_own_replica(s, &creation.id, ip);
    for (int i = 0; i < ip->n_replicas && ip->members_index == 0; i++) {
        if (ip->replicas[i].id == creation.self) { /* else it joins */
            creation.n_replicas = ip->n_replicas;
        }
    }
    memcpy(creation.replicas, ip->replicas,
           (size_t)creation.n_replicas * sizeof *creation.replicas);
    if (creation.self == 0 || shard_owner(s, &creation.id) != s ||
        shard_find_partition(s, &creation.id) != NULL ||
        shard_is_loading(s, &creation.id)) {
        return ERR_OK;
    }
    if (shard_holds_closed(s, &creation.id)) {
        return ERR_BUSY;
    }
    replica_id had = 0;
    bool has = raft_host_has(s->host, &creation.id, &had);
    bool other = had != 0 && had != creation.self;
    if (!s->caught_up && (!has || other)) {
        /* It may have been given up: who begins such a replica again, empty,
         * has forgotten what it promised, and others still count on that. */
        s->postponed = true;
        return ERR_OK;
    }
    if (other &&
        raft_host_delete(s->host, raft_host_find(s->host, &creation.id)) !=
            ERR_OK) {
        return ERR_OK; /* stopping */
    }
    struct partition_place place = {.salvage = salvage};
    int dir = shard_place(s, &creation.id, creation.self, &place);
    if (dir < 0) {
        return ERR_OK; /* offline */
    }
    if (other || salvage == SALVAGE_EXACT) { /* else corrupt until rebuilt */
        shard_offline_forget(s, &creation.id);
    }
    struct shard_partition *sp = mem_zalloc(sizeof *sp);
    sp->dir = dir;
    sp->id = creation.id;
    sp->replica = creation.self;
    sp->shard = s;
    sp->log = log_of(s, topic);
    char name[TOPIC_NAME_MAX + 16];
    snprintf(name, sizeof name, "%s-%d", topic_directory_name(topic),
             (int)index);
    struct partition *p =
        partition_new(s->partitions_of, &place, &creation, name,
                      sp->log != NULL ? &coordinator_partition_callbacks
                                      : &partition_callbacks,
                      sp);
    shard_load_begin(sp, p, &creation, name, config);
    return ERR_OK;
}

enum err shard_partition_reopen(struct broker_shard *s,
                                const struct image_topic *topic,
                                int32_t partition, enum salvage_mode mode)
{
    struct partition_config config = shard_topic_settings(s, topic);
    return open_partition(s, topic, partition, &config, mode);
}

void shard_partition_delete(struct broker_shard *s,
                            const struct partition_id *id)
{
    shard_leader_forget(s, id);
    if (shard_load_delete(s, id)) {
        return;
    }
    struct shard_partition *sp = NULL;
    HASH_FIND(hh, s->partitions, id, sizeof *id, sp);
    if (sp == NULL) {
        struct group *g =
            shard_offline_forget(s, id) ? raft_host_find(s->host, id) : NULL;
        if (g != NULL) { /* its files go when their directory is back */
            (void)!raft_host_delete(s->host, g);
        }
        return;
    }
    atomic_fetch_sub(&data_dir(s->broker->dirs, sp->dir)->n_replicas, 1);
    past_traffic_add(s, &id->topic, sp->partition);
    HASH_DEL(s->partitions, sp);
    if (sp->log != NULL) {
        replicated_partition_closed(sp->log, sp->partition, id->partition);
    }
    partition_delete(sp->partition); /* frees sp by closed */
}

/* ---- a few at a time ----------------------------------------------------- */
/* Opening or deleting thousands at once, of one topic or of many, would keep
 * the loop from its peers for so long that they took us for dead: a few are
 * done in a millisecond, the rest by a timer. */
#define AT_ONCE 64
#define PAUSE_MS 1

struct shard_opening {
    struct shard_opening *prev, *next;
    struct uuid topic;
    int32_t at, end;
    struct image_topic *deleted; /* own copy; NULL: the image has it */
    replica_id abandoned;        /* this one alone is deleted; 0: all */
};

static void opening_end(struct broker_shard *s, struct shard_opening *o)
{
    DL_DELETE(s->opening, o);
    if (o->deleted != NULL) {
        mem_free(o->deleted->name);
        mem_free(o->deleted->partitions);
        mem_free(o->deleted);
    }
    mem_free(o);
}

/* How many more may be opened or deleted now. */
static int32_t openings_left(struct broker_shard *s)
{
    uint64_t now = env_now_ms(s->env);
    if (s->opening_ms != now) {
        s->opening_ms = now;
        s->opening_done = 0;
    }
    return AT_ONCE - s->opening_done;
}

/* Of a deleted topic those that are not open are opened too: their files may be
 * there from before this start, and whoever owns them removes them. Gives after
 * how many ms to go on. */
static uint64_t opening_step(struct broker_shard *s, struct shard_opening *o)
{
    const struct image_topic *topic =
        o->deleted != NULL ? o->deleted
                           : image_stored_topic(s->image, &o->topic);
    if (topic == NULL) { /* deleted since; that comes behind it */
        opening_end(s, o);
        return PAUSE_MS;
    }
    int32_t left = openings_left(s);
    int32_t end = o->end - o->at > left ? o->at + left : o->end;
    s->opening_done += end - o->at;
    struct partition_config config = shard_topic_settings(s, topic);
    for (; o->at < end; o->at++) {
        struct partition_id id = {.topic = o->topic, .partition = o->at};
        if (o->abandoned != 0 &&
            shard_own_replica(s, &id, &topic->partitions[o->at]) !=
                o->abandoned) {
            continue; /* another one is wanted here since */
        }
        if (open_partition(s, topic, o->at, &config, SALVAGE_EXACT) != ERR_OK) {
            return LIMIT_OPEN_AGAIN_MS;
        }
        if (o->deleted != NULL) {
            shard_partition_delete(s, &id);
        }
        if (o->deleted != NULL && o->abandoned == 0) {
            shard_place_forget(s, &id);
        }
    }
    if (o->at == o->end) {
        opening_end(s, o);
    }
    return PAUSE_MS;
}

/* Posts s->opened once no replica is waiting to open or loading. */
void shard_partitions_loaded(struct broker_shard *s)
{
    struct env_post *post = s->opened;
    if (post != NULL && s->opening == NULL && s->loads == NULL) {
        s->opened = NULL;
        env_post(s->env, post);
    }
}

/* The oldest go on, and the timer with the rest. */
static void openings_go_on(struct broker_shard *s)
{
    uint64_t pause_ms = PAUSE_MS;
    while (s->opening != NULL && pause_ms == PAUSE_MS && openings_left(s) > 0) {
        pause_ms = opening_step(s, s->opening);
    }
    if (s->opening != NULL) {
        env_timer_start(&s->opening_timer, pause_ms);
    } else {
        shard_partitions_loaded(s);
    }
}

static void opening_timer(struct env_timer *timer)
{
    openings_go_on(timer->arg);
}

static void opening_begin(struct broker_shard *s,
                          const struct image_topic *topic, int32_t first,
                          int32_t end, struct image_topic *deleted,
                          replica_id abandoned)
{
    struct shard_opening *o = mem_zalloc(sizeof *o);
    o->topic = topic->id;
    o->at = first;
    o->end = end;
    o->deleted = deleted;
    o->abandoned = abandoned;
    bool waits = s->opening != NULL; /* in their order */
    DL_APPEND(s->opening, o);
    if (!waits) {
        openings_go_on(s);
    }
}

void shard_partitions_init(struct broker_shard *s)
{
    env_timer_init(s->env, &s->opening_timer, opening_timer, s);
    shard_members_init(s);
}

void shard_partitions_stop(struct broker_shard *s)
{
    s->closing = true;
    env_timer_stop(&s->opening_timer);
    shard_members_stop(s);
    shard_disks_stop(s);
    relocations_stop(s);
    early_purge_stop(s);
    sweeper_stop(s);
    shard_loads_stop(s);
    while (s->opening != NULL) {
        opening_end(s, s->opening);
    }
    shard_partitions_loaded(s);
}

void shard_partitions_when_open(struct broker_shard *s, struct env_post *post)
{
    ASSERT(s->opened == NULL);
    s->opened = post;
    shard_partitions_loaded(s);
}

/* ---- after a start ------------------------------------------------------- */
struct caught_up_news {
    struct env_post post;
    struct broker_shard *shard;
};

static void caught_up(struct env_post *post)
{
    struct caught_up_news *news = post->arg;
    struct broker_shard *s = news->shard;
    const struct image_topic *const *topics = NULL;
    int n = s->postponed ? image_stored_topics(s->image, &topics) : 0;
    mem_free(news);
    s->caught_up = true;
    s->postponed = false;
    replicated_topic_hold(coordinator_log(s->coordinator), false);
    replicated_topic_hold(transactions_log(s->transactions), false);
    shard_limit_newcomers(s);
    shard_members_caught_up(s);
    sweeper_start(s);
    for (int i = 0; i < n; i++) {
        shard_partitions_open(s, topics[i], 0);
    }
}

void shard_partitions_caught_up(struct broker *b)
{
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        struct caught_up_news *news = mem_zalloc(sizeof *news);
        news->post = (struct env_post){.cb = caught_up, .arg = news};
        news->shard = b->shards[i];
        env_post(b->shards[i]->env, &news->post);
    }
}

/* ---- what the image says ------------------------------------------------- */
void shard_partitions_open(struct broker_shard *s,
                           const struct image_topic *topic, int32_t first)
{
    if (!s->closing) {
        opening_begin(s, topic, first, topic->n_partitions, NULL, 0);
    }
}

void shard_partition_open(struct broker_shard *s,
                          const struct image_topic *topic, int32_t partition)
{
    if (!s->closing) {
        opening_begin(s, topic, partition, partition + 1, NULL, 0);
    }
}

/* Its name and replicas: what opening needs. */
static struct image_topic *topic_copy(const struct image_topic *topic)
{
    struct image_topic *copy = mem_zalloc(sizeof *copy);
    size_t size = (size_t)topic->n_partitions * sizeof *copy->partitions;
    copy->id = topic->id;
    copy->name = mem_strdup(topic_directory_name(topic));
    copy->internal = topic->internal;
    copy->n_partitions = topic->n_partitions;
    copy->partitions = mem_alloc(size);
    memcpy(copy->partitions, topic->partitions, size);
    return copy;
}

void shard_partition_abandon(struct broker_shard *s,
                             const struct image_topic *topic, int32_t partition,
                             replica_id replica)
{
    struct image_topic *copy = topic_copy(topic);
    struct image_partition *ip = &copy->partitions[partition];
    ip->n_replicas = 1;
    ip->replicas[0] = (struct group_replica){replica, broker_node(s->broker)};
    opening_begin(s, topic, partition, partition + 1, copy, replica);
}

void shard_partitions_delete(struct broker_shard *s,
                             const struct image_topic *topic)
{
    if (!topic_is_deleted(topic)) { /* else another topic may have the name */
        coordinator_topic_deleted(s->coordinator, topic->name);
    }
    if (topic->history != NULL) {
        coordinator_topic_purged(s->coordinator, &topic->id);
    }
    if (!s->closing) { /* else at the next start, as what a crash left */
        opening_begin(s, topic, 0, topic->n_partitions, topic_copy(topic), 0);
    }
    past_traffic_forget(s, &topic->id);
}

void shard_partitions_renamed(struct broker_shard *s,
                              const struct image_topic *topic)
{
    coordinator_topic_renamed(s->coordinator);
    shard_partitions_configure(s, topic);
    if (!topic_is_deleted(topic)) {
        return;
    }
    struct partition_id id = {.topic = topic->id};
    for (; id.partition < topic->n_partitions; id.partition++) {
        struct partition *p = shard_find_partition(s, &id);
        if (p != NULL) {
            partition_wake_waiters(p);
        }
    }
    early_purge_watch(s);
}

void shard_partitions_configure(struct broker_shard *s,
                                const struct image_topic *topic)
{
    struct partition_config config = shard_topic_settings(s, topic);
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct partition_id id = {.topic = topic->id, .partition = i};
        struct partition *p = shard_find_partition(s, &id);
        if (p != NULL) {
            partition_configure(p, &config);
            pin_leader(p, topic);
        }
    }
}
