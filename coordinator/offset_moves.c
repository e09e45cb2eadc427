#include "coordinator/offset_moves.h"

#include <stdlib.h>
#include <utlist.h>

#include "coordinator/offsets.h"
#include "metadata/image/topic_history.h"

/* Offsets moved in one write: a few milliseconds of work. */
#define STEP_OFFSETS 2000
#define RETRY_MS 100

struct waiting_fetch {
    struct coordinator_fetch *req;
    struct env_deferred deferred;
    struct waiting_fetch *prev, *next;
};

/* One write that moves offsets. Outlives the partition's state if leadership is
 * lost. */
struct move_step {
    struct replicated_write write;
    struct group_partition *gp; /* NULL: the leadership was lost */
    int n_moved;
    uint64_t n_checks;
    bool held_back; /* an open transaction delays moving some offset */
};

/* ---- where an offset belongs --------------------------------------------- */
struct parked_name offset_parked_name(const struct uuid *topic)
{
    struct parked_name name = {{PARKED_PREFIX}};
    uuid_format(topic, name.text + 1);
    return name;
}

struct uuid offset_topic_id(const struct coordinator *c, struct wire_str topic)
{
    const struct image *image = c->options.image;
    const struct image_topic *found =
        image != NULL && image_level(image) >= LEVEL_LINKS && topic.n > 0
            ? image_topic(image, topic.p, (size_t)topic.n)
            : NULL;
    return found != NULL ? found->id : (struct uuid){0};
}

bool offset_is_kept(const struct coordinator *c,
                    const struct committed_offset *o)
{
    return offset_is_parked(bytes_text(&o->topic)) &&
           image_stored_topic(c->options.image, &o->value.topic_id) != NULL;
}

/* The topic that the offset belongs to. For an offset without a topic id, that
 * is the first topic that lost the name after the commit, or else the topic
 * that has the name now. */
static const struct image_topic *owner_of(const struct image *image,
                                          const struct committed_offset *o)
{
    if (!uuid_is_zero(&o->value.topic_id) || o->topic.p == NULL) {
        return image_stored_topic(image, &o->value.topic_id);
    }
    const struct former_holder *all, *first = NULL;
    int n = image_former_holders(image, o->topic.p, &all);
    for (int i = 0; i < n; i++) {
        if (all[i].held->until_ms >= o->value.commit_timestamp_ms &&
            (first == NULL || all[i].held->until_ms < first->held->until_ms)) {
            first = &all[i];
        }
    }
    return first != NULL ? first->topic
                         : image_topic(image, o->topic.p, (size_t)o->topic.n);
}

static bool is_misplaced(const struct committed_offset *o,
                         const struct image_topic *owner)
{
    if (owner == NULL || owner->history == NULL) {
        return false;
    }
    return topic_is_deleted(owner)
               ? !offset_is_parked(bytes_text(&o->topic))
               : !bytes_is(&o->topic, wire_str_of(owner->name));
}

bool offset_is_outdated(const struct coordinator *c, struct wire_str topic,
                        const struct uuid *id)
{
    const struct image *image = c->options.image;
    const struct image_topic *owner =
        !uuid_is_zero(id) && image_has_former_names(image)
            ? image_stored_topic(image, id)
            : NULL;
    return offset_is_parked(topic) ||
           (owner != NULL &&
            (topic_is_deleted(owner) || !wire_str_is(topic, owner->name)));
}

bool offset_is_held_back(const struct group_partition *gp,
                         struct wire_str group, struct wire_str topic,
                         int32_t partition)
{
    const struct image *image = gp->c->options.image;
    const struct image_topic *t =
        image != NULL && image_has_former_names(image) && topic.n > 0
            ? image_topic(image, topic.p, (size_t)topic.n)
            : NULL;
    for (int i = 0; t != NULL && t->history != NULL && i < t->history->n_former;
         i++) {
        const struct committed_offset *o =
            offset_find(classic_group_find(gp, group),
                        wire_str_of(t->history->former[i].name), partition);
        if (o != NULL && owner_of(image, o) == t && is_misplaced(o, t)) {
            return true;
        }
    }
    return false;
}

/* ---- one step ------------------------------------------------------------ */
static void put_copy(struct replicated_write *w, const struct classic_group *g,
                     const struct committed_offset *o,
                     const struct image_topic *owner, struct wire_str name)
{
    const struct offset_record copy = {
        .group_id = bytes_text(&g->id),
        .topic = name,
        .topic_id = owner->id,
        .partition = o->partition,
        .offset = o->value.offset,
        .leader_epoch = o->value.leader_epoch,
        .metadata = bytes_text(&o->value.metadata),
        .commit_timestamp_ms = o->value.commit_timestamp_ms};
    records_add_offset(replicated_records(w), env_wall_ms(classic_group_env(g)),
                       &copy, false);
}

/* Writes the offset under its new key. Returns false if the offset must wait
 * for a transaction, or if the new key holds an offset of a topic that this
 * image does not have yet. */
static bool move_offset(struct replicated_write *w,
                        const struct classic_group *g,
                        const struct committed_offset *o,
                        const struct image_topic *owner)
{
    struct parked_name parked = offset_parked_name(&owner->id);
    struct wire_str to = wire_str_of(
        offset_is_parked(bytes_text(&o->topic)) ? owner->name : parked.text);
    const struct committed_offset *there = offset_find(g, to, o->partition);
    bool superseded = false;
    struct wire_str group = bytes_text(&g->id);
    if (offset_is_unstable(g->owner, group, bytes_text(&o->topic),
                           o->partition) ||
        offset_is_unstable(g->owner, group, to, o->partition)) {
        struct move_step *step = w->arg;
        step->held_back = true;
        return false;
    }
    if (there != NULL) {
        int64_t committed_ms = there->value.commit_timestamp_ms;
        const struct image_topic *other =
            owner_of(g->owner->c->options.image, there);
        if (other == owner) {
            superseded = committed_ms > o->value.commit_timestamp_ms;
        } else if (other != NULL || committed_ms > owner->history->changed_ms) {
            return false;
        }
    }
    /* The tombstone and the copy share one batch, so the move is atomic. */
    offset_put_tombstone(w, g, o, env_wall_ms(classic_group_env(g)));
    if (!superseded) {
        put_copy(w, g, o, owner, to);
    }
    return true;
}

static void move_group(struct move_step *step, const struct classic_group *g,
                       bool parked)
{
    for (const struct committed_offset *o = g->offsets;
         o != NULL && step->n_moved < STEP_OFFSETS; o = o->hh.next) {
        step->n_checks++;
        if (offset_is_parked(bytes_text(&o->topic)) == parked) {
            const struct image_topic *owner =
                owner_of(g->owner->c->options.image, o);
            step->n_moved += is_misplaced(o, owner) &&
                             move_offset(&step->write, g, o, owner);
        }
    }
}

static bool may_have_misplaced(const struct image *image,
                               const struct topic_offsets *t)
{
    const struct former_holder *holders;
    return t->several_ids ||
           is_misplaced(t->list, image_stored_topic(image, &t->id)) ||
           image_former_holders(image, t->name, &holders) > 0;
}

static int by_group_id(const void *a, const void *b)
{
    const struct classic_group *const *x = a, *const *y = b;
    struct wire_str first = bytes_text(&(*x)->id);
    struct wire_str second = bytes_text(&(*y)->id);
    return text_compare(&first, &second);
}

/* Appends the group of each misplaced offset to `groups`. */
static void find_groups(struct move_step *step,
                        const struct group_partition *gp, struct buffer *groups)
{
    const struct image *image = gp->c->options.image;
    for (const struct topic_offsets *t = gp->topics; t != NULL;
         t = t->hh.next) {
        if (!may_have_misplaced(image, t)) {
            continue;
        }
        for (const struct committed_offset *o = t->list; o != NULL;
             o = o->next_of_topic) {
            step->n_checks++;
            if (is_misplaced(o, owner_of(image, o))) {
                buffer_append(groups, &o->group, sizeof(void *));
            }
        }
    }
}

/* In each group, first moves offsets away from outdated topic names (parks
 * them). That frees the names for parked offsets that must move to them. */
static enum kafka_error step_decide(struct replicated_write *w,
                                    const void *state)
{
    struct move_step *step = w->arg;
    struct buffer found = {0};
    find_groups(step, state, &found);
    const struct classic_group **groups = (void *)found.data;
    size_t n = found.size / sizeof(void *);
    if (n > 0) {
        qsort(groups, n, sizeof(void *), by_group_id);
    }
    for (size_t i = 0; i < n; i++) {
        int before = step->n_moved;
        if (i > 0 && groups[i] == groups[i - 1]) {
            continue;
        }
        move_group(step, groups[i], false);
        if (step->n_moved == before) {
            move_group(step, groups[i], true);
        }
    }
    buffer_free(&found);
    return KAFKA_NONE;
}

/* ---- waiting fetches ----------------------------------------------------- */
bool offset_moves_delay_fetch(struct group_partition *gp,
                              struct coordinator_fetch *req)
{
    if (!gp->moves.due && gp->moves.step == NULL) {
        return false;
    }
    struct waiting_fetch *waiting = mem_zalloc(sizeof *waiting);
    waiting->req = req;
    DL_APPEND(gp->moves.waiting, waiting);
    return true;
}

static void fetch_failed(struct env_deferred *deferred)
{
    struct waiting_fetch *waiting = deferred->arg;
    waiting->req->cb(waiting->req);
    mem_free(waiting);
}

static void release_fetches(struct group_partition *gp, enum kafka_error error)
{
    struct waiting_fetch *all = gp->moves.waiting, *one, *next;
    gp->moves.waiting = NULL;
    DL_FOREACH_SAFE(all, one, next)
    {
        if (error == KAFKA_NONE) {
            coordinator_fetch(gp->c, one->req);
            mem_free(one);
        } else {
            one->req->error = error;
            one->deferred =
                (struct env_deferred){.cb = fetch_failed, .arg = one};
            env_defer(gp->c->options.env, &one->deferred);
        }
    }
}

/* ---- scheduling ---------------------------------------------------------- */
static void step_done(struct replicated_write *w, void *state)
{
    struct move_step *step = w->arg;
    struct group_partition *gp = step->gp;
    bool failed = w->error != KAFKA_NONE, moved = step->n_moved > 0;
    bool held_back = step->held_back;
    uint64_t n_checks = step->n_checks;
    (void)state;
    mem_free(step);
    if (gp == NULL) {
        return;
    }
    gp->c->n_deletion_checks += n_checks;
    gp->moves.step = NULL;
    gp->moves.due = gp->moves.due || failed || moved;
    if (gp->moves.due || held_back) {
        env_timer_start(&gp->moves.timer,
                        gp->moves.due && !failed ? 0 : RETRY_MS);
    }
    release_fetches(gp,
                    failed ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : KAFKA_NONE);
}

void offset_moves_start(struct group_partition *gp)
{
    if (!gp->moves.due || gp->moves.step != NULL) {
        return;
    }
    struct move_step *step = mem_zalloc(sizeof *step);
    step->gp = gp;
    step->write = (struct replicated_write){
        .decide = step_decide, .done = step_done, .arg = step};
    gp->moves.due = false;
    gp->moves.step = step;
    replicated_write(gp->c->log, gp->index, &step->write);
}

static void on_timer(struct env_timer *timer)
{
    struct group_partition *gp = timer->arg;
    gp->moves.due = true;
    offset_moves_start(gp);
}

static bool may_need_moves(const struct group_partition *gp)
{
    const struct image *image = gp->c->options.image;
    return gp->live && gp->groups != NULL && image != NULL &&
           image_has_former_names(image);
}

void offset_moves_schedule(struct group_partition *gp)
{
    if (!gp->moves.due && may_need_moves(gp)) {
        gp->moves.due = true;
        env_timer_start(&gp->moves.timer, 0);
    }
}

void offset_moves_replayed(struct group_partition *gp,
                           const struct committed_offset *o)
{
    if (may_need_moves(gp) &&
        is_misplaced(o, owner_of(gp->c->options.image, o))) {
        offset_moves_schedule(gp);
    }
}

static void schedule_one(void *arg, void *state)
{
    (void)arg;
    offset_moves_schedule(state);
}

void coordinator_topic_renamed(struct coordinator *c)
{
    (void)replicated_each(c->log, schedule_one, NULL);
}

void offset_moves_init(struct group_partition *gp)
{
    env_timer_init(gp->c->options.env, &gp->moves.timer, on_timer, gp);
}

void offset_moves_free(struct group_partition *gp)
{
    env_timer_stop(&gp->moves.timer);
    if (gp->moves.step != NULL) {
        gp->moves.step->gp = NULL;
    }
    release_fetches(gp, KAFKA_NOT_COORDINATOR);
}
