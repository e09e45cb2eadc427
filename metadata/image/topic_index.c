/* The image's indexes of topics: by name, by time of deletion and by former
 * name. Their order depends only on the topics, so it is the same after a
 * snapshot is loaded. */
#include "base/assert.h"
#include "base/mem.h"
#include "metadata/image/image_impl.h"

static int id_order(const struct image_topic *a, const struct image_topic *b)
{
    return memcmp(&a->id, &b->id, sizeof a->id);
}

/* ---- former names -------------------------------------------------------- */
/* Returns the index of the first entry of image->holders that does not sort
 * before (name, topic). `topic` may be NULL. */
static int holder_place(const struct image *image, const char *name,
                        const struct image_topic *topic)
{
    int low = 0, high = image->n_holders;
    while (low < high) {
        int mid = low + (high - low) / 2;
        int order = strcmp(image->holders[mid].held->name, name);
        if (order == 0 && topic != NULL) {
            order = id_order(image->holders[mid].topic, topic);
        }
        if (order < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

static void holder_add(struct image *image, struct former_holder holder)
{
    int at = holder_place(image, holder.held->name, holder.topic);
    image->holders = mem_realloc(
        image->holders, (size_t)(image->n_holders + 1) * sizeof holder);
    memmove(&image->holders[at + 1], &image->holders[at],
            (size_t)(image->n_holders++ - at) * sizeof holder);
    image->holders[at] = holder;
}

static void holder_remove(struct image *image, struct former_holder holder)
{
    int at = holder_place(image, holder.held->name, holder.topic);
    ASSERT(at < image->n_holders && image->holders[at].topic == holder.topic);
    memmove(&image->holders[at], &image->holders[at + 1],
            (size_t)(--image->n_holders - at) * sizeof holder);
}

int image_former_holders(const struct image *image, const char *name,
                         const struct former_holder **out)
{
    int first = holder_place(image, name, NULL), end = first;
    while (end < image->n_holders &&
           strcmp(image->holders[end].held->name, name) == 0) {
        end++;
    }
    *out = end > first ? &image->holders[first] : NULL;
    return end - first;
}

bool image_has_former_names(const struct image *image)
{
    return image->n_holders > 0;
}

/* ---- the list of topics -------------------------------------------------- */
static int topic_place(const struct image *image, const struct image_topic *t)
{
    if (!topic_is_deleted(t)) {
        return image_topics_place(image, t->name);
    }
    int low = image->n_topics, high = low + image->n_deleted;
    while (low < high) {
        int mid = low + (high - low) / 2;
        int64_t ms = image->topics[mid]->history->changed_ms;
        if (ms != t->history->changed_ms
                ? ms < t->history->changed_ms
                : id_order(image->topics[mid], t) < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

void image_index_topic(struct image *image, struct topic_node *node)
{
    const struct image_topic *t = &node->topic;
    int n = image->n_topics + image->n_deleted, at = topic_place(image, t);
    if (n == image->topics_capacity) {
        image->topics_capacity = 2 * image->topics_capacity + 16;
        image->topics =
            mem_realloc(image->topics,
                        (size_t)image->topics_capacity * sizeof *image->topics);
    }
    ASSERT(at >= image->n_topics ||
           strcmp(t->name, image->topics[at]->name) < 0);
    memmove(&image->topics[at + 1], &image->topics[at],
            (size_t)(n - at) * sizeof *image->topics);
    image->topics[at] = t;
    HASH_ADD(by_id, image->by_id, topic.id, sizeof t->id, node);
    if (topic_is_deleted(t)) {
        image->n_deleted++;
    } else {
        HASH_ADD_KEYPTR(by_name, image->by_name, t->name, strlen(t->name),
                        node);
        image->n_topics++;
    }
    for (int i = 0; t->history != NULL && i < t->history->n_former; i++) {
        holder_add(image, (struct former_holder){t, &t->history->former[i]});
    }
}

void image_unindex_topic(struct image *image, struct topic_node *node)
{
    const struct image_topic *t = &node->topic;
    int n = image->n_topics + image->n_deleted, at = topic_place(image, t);
    ASSERT(at < n && image->topics[at] == t);
    memmove(&image->topics[at], &image->topics[at + 1],
            (size_t)(n - 1 - at) * sizeof *image->topics);
    HASH_DELETE(by_id, image->by_id, node);
    if (topic_is_deleted(t)) {
        image->n_deleted--;
    } else {
        HASH_DELETE(by_name, image->by_name, node);
        image->n_topics--;
    }
    for (int i = 0; t->history != NULL && i < t->history->n_former; i++) {
        holder_remove(image, (struct former_holder){t, &t->history->former[i]});
    }
}

void image_rename_topic(struct image *image, struct topic_node *node,
                        struct text name, const struct topic_history *history)
{
    char *copy = text_copy(name);
    image_unindex_topic(image, node);
    mem_free(node->topic.name);
    mem_free(node->topic.history);
    node->topic.name = copy;
    node->topic.history =
        memcpy(mem_alloc(sizeof *history), history, sizeof *history);
    image_index_topic(image, node);
}

const struct image_topic *image_stored_topic(const struct image *image,
                                             const struct uuid *id)
{
    const struct topic_node *found = image_find_topic_by_id(image, id);
    return found == NULL ? NULL : &found->topic;
}

int image_deleted_topics(const struct image *image,
                         const struct image_topic *const **out)
{
    *out = image->n_deleted > 0 ? &image->topics[image->n_topics] : NULL;
    return image->n_deleted;
}

int image_stored_topics(const struct image *image,
                        const struct image_topic *const **out)
{
    *out = image->topics;
    return image->n_topics + image->n_deleted;
}
