/* Keeps the cursors in line with the metadata and the partitions' roles. */
#include <utlist.h>

#include "link/fetch/fetcher_impl.h"
#include "metadata/links/link_settings.h"

/* The delay between a change and the next tick. Each tick visits every cursor,
 * so the delay lets one tick handle many changes. */
#define TICK_HURRIED_MS 50
#define TICK_IDLE_MS 1000

struct cursor *fetcher_find(const struct fetcher *f,
                            const struct partition_id *id)
{
    struct cursor *c;
    HASH_FIND(hh, f->cursors, id, sizeof *id, c);
    return c;
}

struct cursor *upstream_find(const struct upstream *u, struct wire_str topic,
                             int32_t partition)
{
    const struct image_topic *found =
        topic.n > 0 ? image_topic(u->shard->image, topic.p, (size_t)topic.n)
                    : NULL;
    if (found == NULL) {
        return NULL;
    }
    struct cursor *c =
        fetcher_find(u->fetcher, &(struct partition_id){found->id, partition});
    return c != NULL && c->upstream == u ? c : NULL;
}

/* ---- links --------------------------------------------------------------- */
static struct upstream *upstream_of(struct fetcher *f, const struct uuid *link)
{
    struct upstream *u = f->upstreams;
    while (u != NULL && !uuid_equal(&u->link, link)) {
        u = u->next;
    }
    if (u == NULL) {
        u = mem_alloc(sizeof *u);
        *u = (struct upstream){.shard = f->shard, .fetcher = f, .link = *link};
        LL_APPEND(f->upstreams, u);
    }
    return u;
}

static void upstream_disconnect(struct upstream *u)
{
    if (u->client == NULL) {
        return;
    }
    for (struct cursor *c = u->cursors; c != NULL; c = c->next) {
        cursor_detach(c);
    }
    kafka_client_free(u->client);
    u->client = NULL;
    u->looking_up = false;
    kafka_call_release(&u->lookup);
    while (u->feeds != NULL) {
        feed_free(u->feeds);
    }
}

static void upstream_reconcile(struct fetcher *f, struct upstream *u)
{
    const struct image_link *link = image_link_by_id(f->shard->image, &u->link);
    const struct cursor *wanted;
    struct feed *feed, *next;
    LL_SEARCH_SCALAR(u->cursors, wanted, wanted, true);
    if (wanted == NULL ||
        (u->client != NULL &&
         !kafka_settings_match(kafka_client_settings(u->client), link_property,
                               link))) {
        upstream_disconnect(u);
    }
    LL_FOREACH_SAFE(u->feeds, feed, next)
    {
        if (feed->cursors == NULL && feed->exchange == NULL) {
            feed_free(feed);
        }
    }
    if (u->cursors == NULL) {
        LL_DELETE(f->upstreams, u);
        mem_free(u);
    }
}

static void upstreams_reconcile(struct fetcher *f)
{
    struct upstream *u, *next;
    LL_FOREACH_SAFE(f->upstreams, u, next)
    {
        upstream_reconcile(f, u);
    }
}

/* ---- cursors ------------------------------------------------------------- */
static struct cursor *cursor_add(struct fetcher *f,
                                 const struct image_topic *topic,
                                 const struct partition_id *id)
{
    struct cursor *c = mem_alloc(sizeof *c);
    *c = (struct cursor){
        .id = *id,
        .source_id = {topic->mirror.source_topic, id->partition},
        .topic = mem_strdup(topic->name),
        .upstream = upstream_of(f, &topic->mirror.link),
        .source = {.start = -1,
                   .end = -1,
                   .last_stable = -1,
                   .goal = -1,
                   .complete_ms = env_now_ms(f->shard->env)},
    };
    HASH_ADD(hh, f->cursors, id, sizeof c->id, c);
    DL_APPEND(c->upstream->cursors, c);
    return c;
}

static void cursor_remove(struct fetcher *f, struct cursor *c)
{
    cursor_detach(c);
    HASH_DEL(f->cursors, c);
    DL_DELETE(c->upstream->cursors, c);
    c->upstream = NULL;
    cursor_free_if_unused(c);
}

static bool needs_cursors(const struct image_topic *topic)
{
    return topic != NULL && (mirror_follows_link(topic->mirror.state) ||
                             mirror_is_ending(topic->mirror.state));
}

static bool cursor_is_obsolete(const struct fetcher *f, const struct cursor *c)
{
    const struct image_topic *topic =
        image_topic_by_id(f->shard->image, &c->id.topic);
    return !needs_cursors(topic) || strcmp(topic->name, c->topic) != 0 ||
           !uuid_equal(&topic->mirror.link, &c->upstream->link) ||
           !uuid_equal(&topic->mirror.source_topic, &c->source_id.topic) ||
           shard_find_partition(f->shard, &c->id) == NULL;
}

static void cursor_update(struct cursor *c, bool wanted, struct group_role role)
{
    if (wanted && !c->wanted) {
        cursor_clear_problem(c);
    }
    if (wanted && !role.is_leader && role.leader >= 0) {
        /* A follower cannot measure the lag, so it assumes that the leader
         * keeps up unless the mirror is paused. */
        c->source.complete_ms = upstream_now(c->upstream);
        c->source.goal = -1;
        c->source.measured = false;
        c->empty_ms = c->first_copy_ms = 0;
    }
    c->wanted = wanted;
    c->leading = role.ready;
    if (!wanted || !role.ready ||
        (c->at.feed != NULL && c->at.term.v != role.term.v)) {
        cursor_detach(c);
    }
    health_update(c);
}

static void reconcile(struct fetcher *f)
{
    const struct image *image = f->shard->image;
    struct cursor *c, *next;
    HASH_ITER(hh, f->cursors, c, next)
    {
        if (cursor_is_obsolete(f, c)) {
            cursor_remove(f, c);
        }
    }
    for (const struct shard_partition *sp = f->shard->partitions; sp != NULL;
         sp = sp->hh.next) {
        const struct image_topic *topic =
            image_topic_by_id(image, &sp->id.topic);
        if (needs_cursors(topic) && sp->partition != NULL) {
            c = fetcher_find(f, &sp->id);
            cursor_update(c != NULL ? c : cursor_add(f, topic, &sp->id),
                          mirror_fetches_from(image, &topic->mirror) != NULL,
                          partition_role(sp->partition));
        }
    }
    upstreams_reconcile(f);
}

/* ---- the timer ----------------------------------------------------------- */
void fetcher_hurry(struct fetcher *f)
{
    if (!f->hurried) {
        f->hurried = true;
        env_timer_start(&f->timer, TICK_HURRIED_MS);
    }
}

static void on_tick(struct env_timer *timer)
{
    struct fetcher *f = timer->arg;
    uint64_t now = env_now_ms(f->shard->env);
    f->hurried = false;
    if (now >= f->reconcile_ms) {
        f->reconcile_ms = now + TICK_IDLE_MS;
        reconcile(f);
    }
    for (struct upstream *u = f->upstreams; u != NULL; u = u->next) {
        if (lookup_run(u)) {
            fetcher_hurry(f);
        }
    }
    if (!f->hurried && f->cursors != NULL) {
        env_timer_start(&f->timer, TICK_IDLE_MS);
    }
}

void fetcher_wake(struct fetcher *f)
{
    const struct image_link *links;
    if (f->cursors == NULL && image_links(f->shard->image, &links) == 0) {
        return;
    }
    f->reconcile_ms = 0;
    fetcher_hurry(f);
    /* Handle a link change at once. Even a very short pause must be noticed,
     * because pausing clears some faults. */
    if (f->links_version != image_links_version(f->shard->image)) {
        f->links_version = image_links_version(f->shard->image);
        env_timer_start(&f->timer, 0);
    }
}

struct fetcher *fetcher_new(struct broker_shard *shard, struct kafka_pool *pool)
{
    struct fetcher *f = mem_alloc(sizeof *f);
    *f = (struct fetcher){.shard = shard, .pool = pool};
    env_timer_init(shard->env, &f->timer, on_tick, f);
    return f;
}

void fetcher_free(struct fetcher *f)
{
    struct cursor *c, *next;
    HASH_ITER(hh, f->cursors, c, next)
    {
        cursor_remove(f, c);
    }
    upstreams_reconcile(f);
    env_timer_stop(&f->timer);
    mem_free(f);
}
