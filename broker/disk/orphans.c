#include "broker/disk/orphans.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/shard/shard_loads.h"
#include "metadata/image/replica_eras.h"
#include "partition/partition.h"
#include "metadata/image/topic_history.h"
#include "partition/storage/removal/removal.h"

#define REMOVE_AGAIN_MS 1000
/* Of what is looked at, and of groups that are deleted, in one turn of a loop:
 * thousands at once would keep it from its peers. */
#define LOOKS_AT_ONCE 1024
#define DELETES_AT_ONCE 64

struct orphan {
    struct orphan *next;
    replica_id replica;
    bool stray;
    bool moved; /* its topic is there: others have it now */
    bool done, told;
    char *dir;   /* that it lies in; a worker may outlive the broker */
    char name[]; /* of its own */
};

/* A group that the log has and no topic. */
struct left_group {
    struct partition_id id;
    replica_id replica;
};

enum step { STEP_OPENING, STEP_DIRS, STEP_GROUPS };

struct orphans {
    char **dirs; /* copies, because the worker may outlive the broker */
    int n_dirs;
    const char *dir; /* being listed */
    struct env *env;
    struct broker_shard *first;
    struct broker_shard *remover; /* whose workers remove them */
    unsigned at;                  /* the shard being asked */
    enum step step;
    struct env_post post;
    struct env_work work;
    struct env_timer again;
    struct orphan *list;
    struct orphan **look; /* at the next one; at NULL: all were looked at */
    struct left_group *groups;
    size_t n_groups, groups_size;
};

static void drop(struct orphan **at)
{
    struct orphan *o = *at;
    *at = o->next;
    mem_free(o->dir);
    mem_free(o);
}

static void orphans_free(struct orphans *all)
{
    while (all->list != NULL) {
        drop(&all->list);
    }
    for (int i = 0; i < all->n_dirs; i++) {
        mem_free(all->dirs[i]);
    }
    mem_free(all->dirs);
    mem_free(all->groups);
    mem_free(all);
}

static void note_name(void *arg, const char *name)
{
    struct orphans *all = arg;
    struct uuid topic;
    replica_id replica;
    if (partition_dir_read(name, &topic, &replica)) {
        size_t n = strlen(name) + 1;
        struct orphan *o = mem_zalloc(sizeof *o + n);
        memcpy(o->name, name, n);
        o->replica = replica;
        o->dir = mem_strdup(all->dir);
        o->next = all->list;
        all->list = o;
    }
}

static void list_run(struct env_work *work)
{
    struct orphans *all = work->arg;
    for (int i = 0; i < all->n_dirs; i++) {
        all->dir = all->dirs[i];
        (void)!env_dir_list(all->env, all->dir, note_name, all);
    }
}

/* Marks a stray: the number of its replica may be given out later. */
#define STRAY_FILE "stray"
static const char stray_text[] =
    "This replica was not in the cluster's metadata when the broker started.\n"
    "The broker keeps it but does not serve it.\n"
    "Remove this directory if its data is not needed.\n";

/* Is it a stray, or was it one? Marks it then. */
static bool is_stray(struct env *env, const struct orphan *o, const char *path)
{
    char mark[LIMIT_PATH];
    struct env_file *file;
    int n = snprintf(mark, sizeof mark, "%s/" STRAY_FILE, path);
    if (n < 0 || n >= (int)sizeof mark) {
        return true;
    }
    enum err e = env_file_open(env, mark, ENV_FILE_READ, &file);
    if (e == ERR_OK) {
        env_file_close(file);
    } else if (o->stray) {
        (void)!env_file_write_whole(env, mark, stray_text,
                                    sizeof stray_text - 1);
    }
    return o->stray || e != ERR_NOT_FOUND;
}

static const char *whose(bool moved)
{
    return moved ? "a replica that was moved to another broker"
                 : "a deleted topic";
}

static void remove_one(struct orphans *all, struct orphan *o, const char *path)
{
    o->done = true;
    if (is_stray(all->env, o, path)) {
        log_warn(
            "broker",
            "stray replica: %s belongs to a topic that is unknown to this "
            "cluster's metadata; it is kept but not served. If the metadata "
            "was restored from an older backup, restore the newest one; "
            "otherwise remove the directory if its data is not needed",
            path);
        return;
    }
    enum err e = removal_discard(all->env, path, REMOVAL_DIRECTORY);
    if (e == ERR_OK) {
        log_info("broker", "removed the leftover files of %s: %s",
                 whose(o->moved), path);
        return;
    }
    o->done = false;
    if (!o->told) {
        log_warn("broker",
                 "cannot remove the leftover files of %s in %s, will retry: %s",
                 whose(o->moved), path, err_text(e));
    }
    o->told = true;
}

static void remove_run(struct env_work *work)
{
    struct orphans *all = work->arg;
    for (struct orphan *o = all->list; o != NULL; o = o->next) {
        char path[LIMIT_PATH];
        int n = snprintf(path, sizeof path, "%s/%s", o->dir, o->name);
        if (n < 0 || n >= (int)sizeof path) {
            o->done = true;
        } else {
            remove_one(all, o, path);
        }
    }
}

/* ---- was it deleted? ----------------------------------------------------- */
/* Numbers of replicas, and which of them topics have. */
struct numbers {
    replica_id *list; /* sorted */
    bool *held;
    size_t n;
    const struct image *image;
};

static int by_number(const void *a, const void *b)
{
    const replica_id *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static size_t number_place(const struct numbers *all, replica_id id)
{
    const replica_id *found =
        all->n == 0 ? NULL
                    : bsearch(&id, all->list, all->n, sizeof id, by_number);
    return found == NULL ? all->n : (size_t)(found - all->list);
}

static void topic_mark(struct numbers *all, const struct image_topic *topic)
{
    for (int32_t p = 0; p < topic->n_partitions; p++) {
        const struct image_partition *at = &topic->partitions[p];
        for (int i = 0; i < at->n_replicas; i++) {
            size_t place = number_place(all, at->replicas[i].id);
            if (place < all->n) {
                all->held[place] = true;
            }
        }
    }
}

/* Replicas that are to come. */
static void moves_mark(struct numbers *all, const struct image *image)
{
    const struct image_move *const *moves = NULL;
    int n = image_moves(image, &moves);
    for (int m = 0; m < n; m++) {
        for (int i = 0; i < moves[m]->n_target; i++) {
            size_t place = number_place(all, moves[m]->target[i].id);
            if (place < all->n) {
                all->held[place] = true;
            }
        }
    }
}

/* Sorts them, and goes through the image once. */
static void numbers_look_up(struct numbers *all, const struct image *image)
{
    const struct image_topic *const *topics = NULL;
    int n_topics = image_stored_topics(image, &topics);
    size_t n = 0;
    if (all->n > 0) {
        qsort(all->list, all->n, sizeof *all->list, by_number);
    }
    for (size_t i = 0; i < all->n; i++) {
        if (i == 0 || all->list[i] != all->list[n - 1]) {
            all->list[n++] = all->list[i];
        }
    }
    all->n = n;
    all->held = mem_zalloc((n + 1) * sizeof *all->held);
    all->image = image;
    for (int i = 0; i < n_topics && n > 0; i++) {
        topic_mark(all, topics[i]);
    }
    moves_mark(all, image);
}

static void numbers_free(struct numbers *all)
{
    mem_free(all->list);
    mem_free(all->held);
}

/* Replica ids are never used twice: one of a deleted topic was given out, and
 * no other topic has it. Anything else is not what this metadata deleted.
 * A replica from before a forced recovery is kept while its topic exists,
 * because it may have records that the recovered partition lacks. */
static bool was_deleted(const struct numbers *all, replica_id id,
                        bool topic_exists)
{
    size_t place = number_place(all, id);
    bool given = replica_was_given(image_next_replica(all->image), id) ||
                 (!topic_exists && image_gave_in_earlier_era(all->image, id));
    return given && !(place < all->n && all->held[place]);
}

/* ---- directories --------------------------------------------------------- */
/* Has any partition of its topic this replica, or shall have it? */
static bool topic_has(const struct broker_shard *s, const struct uuid *topic,
                      replica_id replica)
{
    const struct image_topic *t = image_stored_topic(s->image, topic);
    struct partition_id id = {.topic = *topic};
    node_id node = -1;
    for (; t != NULL && id.partition < t->n_partitions; id.partition++) {
        if (shard_has_replica(s, &id, replica, &node)) {
            return true;
        }
    }
    return false;
}

/* On each shard's thread: keeps in the list what no topic has. False: more is
 * to be looked at. */
static bool look_at_dirs(struct orphans *all, struct broker_shard *s)
{
    for (int i = 0; i < LOOKS_AT_ONCE && *all->look != NULL; i++) {
        struct orphan *o = *all->look;
        struct uuid topic;
        replica_id replica;
        if (!partition_dir_read(o->name, &topic, &replica) ||
            partition_shard_has_dir(s->partitions_of, o->name) ||
            topic_has(s, &topic, replica)) {
            drop(all->look); /* in use, or its owner removes it */
        } else {
            o->moved = image_stored_topic(s->image, &topic) != NULL;
            all->look = &o->next;
        }
    }
    return *all->look == NULL;
}

/* Those that nobody has: deleted, or never known? */
static void dirs_judge(struct orphans *all, const struct image *image)
{
    struct numbers numbers = {0};
    size_t n = 0;
    for (const struct orphan *o = all->list; o != NULL; o = o->next) {
        n++;
    }
    numbers.list = mem_alloc((n + 1) * sizeof *numbers.list);
    for (const struct orphan *o = all->list; o != NULL; o = o->next) {
        numbers.list[numbers.n++] = o->replica;
    }
    numbers_look_up(&numbers, image);
    for (struct orphan *o = all->list; o != NULL; o = o->next) {
        o->stray = !was_deleted(&numbers, o->replica, o->moved);
    }
    numbers_free(&numbers);
}

static void remove_begin(struct orphans *all);

static void remove_again(struct env_timer *timer)
{
    struct orphans *all = timer->arg;
    all->remover->orphans = NULL;
    remove_begin(all);
}

/* What could not be removed is tried again; who stops leaves it to the next
 * start. */
static void remove_done(struct env_work *work)
{
    struct orphans *all = work->arg;
    for (struct orphan **at = &all->list; *at != NULL;) {
        if ((*at)->done) {
            drop(at);
        } else {
            at = &(*at)->next;
        }
    }
    if (all->list == NULL || all->remover->closing ||
        all->remover->orphans != NULL) {
        orphans_free(all);
        return;
    }
    all->remover->orphans = all;
    env_timer_init(all->env, &all->again, remove_again, all);
    env_timer_start(&all->again, REMOVE_AGAIN_MS);
}

static void remove_begin(struct orphans *all)
{
    all->work = (struct env_work){
        .run = remove_run, .done = remove_done, .arg = all, .env = all->env};
    env_work_submit(all->env, ENV_POOL_IO, &all->work);
}

static void dirs_remove(struct orphans *all, struct broker_shard *s)
{
    dirs_judge(all, s->image);
    all->env = s->env;
    all->remover = s;
    remove_begin(all);
}

void orphans_leave(struct broker_shard *s)
{
    struct orphans *all = s->orphans;
    s->orphans = NULL;
    if (all != NULL) {
        env_timer_stop(&all->again);
        orphans_free(all);
    }
}

/* ---- groups -------------------------------------------------------------- */
/* No topic has it, nor a partition that is about to be deleted with it. */
static bool is_left(struct broker_shard *s, const struct partition_id *id,
                    replica_id replica)
{
    node_id node = -1;
    return !shard_has_replica(s, id, replica, &node) &&
           shard_find_partition(s, id) == NULL && !shard_is_loading(s, id);
}

static void note_group(void *arg, const struct group_creation *creation)
{
    struct orphans *all = arg;
    struct broker_shard *s = broker_shard(all->first->broker, all->at);
    if (!is_left(s, &creation->id, creation->self)) {
        return;
    }
    if (all->n_groups == all->groups_size) {
        all->groups_size = all->groups_size == 0 ? 64 : all->groups_size * 2;
        all->groups =
            mem_realloc(all->groups, all->groups_size * sizeof *all->groups);
    }
    all->groups[all->n_groups++] =
        (struct left_group){creation->id, creation->self};
}

static void tell_stray(const struct left_group *left)
{
    char topic[UUID_TEXT_SIZE];
    uuid_format(&left->id.topic, topic);
    log_warn(
        "broker",
        "stray replica: the write-ahead log holds topic %s partition %d, which "
        "is unknown to this cluster's metadata; it is kept but not served",
        topic, (int)left->id.partition);
}

/* The groups that recovery found here and no topic has, without strays. */
static void groups_begin(struct orphans *all, struct broker_shard *s)
{
    struct numbers numbers = {0};
    size_t kept = 0;
    all->n_groups = 0;
    raft_host_recovered(s->host, note_group, all);
    numbers.n = all->n_groups;
    numbers.list = mem_alloc((numbers.n + 1) * sizeof *numbers.list);
    for (size_t i = 0; i < all->n_groups; i++) {
        numbers.list[i] = all->groups[i].replica;
    }
    numbers_look_up(&numbers, s->image);
    for (size_t i = 0; i < all->n_groups; i++) {
        const struct left_group *left = &all->groups[i];
        if (was_deleted(
                &numbers, left->replica,
                image_stored_topic(s->image, &left->id.topic) != NULL)) {
            all->groups[kept++] = all->groups[i];
        } else {
            tell_stray(&all->groups[i]);
        }
    }
    all->n_groups = kept;
    numbers_free(&numbers);
}

/* The last ones of them; false: there are more. */
static bool groups_delete(struct orphans *all, struct broker_shard *s)
{
    for (int i = 0; i < DELETES_AT_ONCE && all->n_groups > 0; i++) {
        const struct left_group *left = &all->groups[--all->n_groups];
        struct group *g = raft_host_find(s->host, &left->id);
        char topic[UUID_TEXT_SIZE];
        if (g == NULL || !is_left(s, &left->id, left->replica)) {
            continue;
        }
        uuid_format(&left->id.topic, topic);
        log_info(
            "broker",
            "deleting the leftover state of %s from the write-ahead log: %s-%d",
            whose(image_stored_topic(s->image, &left->id.topic) != NULL), topic,
            (int)left->id.partition);
        (void)!raft_host_delete(s->host, g); /* stopping: at the next start */
        shard_offline_forget(s, &left->id);
    }
    return all->n_groups == 0;
}

/* ---- the way through all shards ------------------------------------------ */
static void shard_asked(struct env_post *post);

/* One piece of the work on this shard; true: that was the last one. */
static bool shard_step(struct orphans *all, struct broker_shard *s)
{
    switch (all->step) {
        case STEP_OPENING:
            all->look = &all->list;
            all->step = STEP_DIRS;
            shard_partitions_when_open(s, &all->post);
            return false;
        case STEP_DIRS:
            if (look_at_dirs(all, s)) {
                groups_begin(all, s);
                all->step = STEP_GROUPS;
            }
            break;
        case STEP_GROUPS:
            if (groups_delete(all, s)) {
                all->step = STEP_OPENING;
                return true;
            }
            break;
    }
    env_post(s->env, &all->post);
    return false;
}

static void shard_asked(struct env_post *post)
{
    struct orphans *all = post->arg;
    struct broker *b = all->first->broker;
    struct broker_shard *s = broker_shard(b, all->at);
    if (s->host == NULL || s->closing) { /* at the next start */
        orphans_free(all);
    } else if (!shard_step(all, s)) {
        return; /* posted again */
    } else if (++all->at < broker_n_shards(b)) {
        env_post(broker_shard(b, all->at)->env, &all->post);
    } else {
        data_dirs_all_open(b->dirs);
        if (all->list != NULL) {
            dirs_remove(all, s);
        } else {
            orphans_free(all);
        }
    }
}

static void list_done(struct env_work *work)
{
    struct orphans *all = work->arg;
    shard_asked(&all->post);
}

void orphans_sweep(struct broker_shard *first)
{
    struct orphans *all = mem_zalloc(sizeof *all);
    struct data_dirs *dirs = first->broker->dirs;
    all->dirs = mem_alloc((size_t)data_dirs_count(dirs) * sizeof *all->dirs);
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        if (!atomic_load(&data_dir(dirs, i)->failed)) {
            all->dirs[all->n_dirs++] =
                mem_strdup(data_dir(dirs, i)->partitions);
        }
    }
    all->env = first->env;
    all->first = first;
    all->post = (struct env_post){.cb = shard_asked, .arg = all};
    all->work = (struct env_work){
        .run = list_run, .done = list_done, .arg = all, .env = first->env};
    env_work_submit(first->env, ENV_POOL_IO, &all->work);
}
