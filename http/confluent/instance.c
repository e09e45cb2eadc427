#include "http/confluent/instance.h"

#include <stdlib.h>

#include "base/assert.h"
#include "http/limits.h"
#include "metadata/image/image.h"

#define ENCODING 1

static int compare_names(struct wire_str a, struct wire_str b)
{
    int32_t n = a.n < b.n ? a.n : b.n;
    int order = n > 0 ? memcmp(a.p, b.p, (size_t)n) : 0;
    return order != 0 ? order : a.n - b.n;
}

/* ---- encoding ------------------------------------------------------------ */
static void write_topic(struct wire_writer *w, const struct instance_topic *t)
{
    wire_write_string(w, t->name, false, false);
    wire_write_uuid(w, &t->id);
    wire_write_i32(w, t->n_partitions);
    wire_write_i32(w, t->first);
    for (int i = 0; i < t->n_partitions; i++) {
        wire_write_i32(w, t->partitions[i].index);
        wire_write_i64(w, t->partitions[i].offset);
        wire_write_i64(w, t->partitions[i].delivered);
        wire_write_i64(w, t->partitions[i].committed);
        wire_write_i64(w, t->partitions[i].skip_limit);
    }
}

struct wire_bytes instance_encode(const struct instance *instance,
                                  struct arena *arena)
{
    struct wire_writer w;
    wire_writer_init(&w, 0);
    wire_write_i32(&w, ENCODING);
    wire_write_i32(&w, (int32_t)instance->format);
    wire_write_i32(&w, (int32_t)instance->reset);
    wire_write_bool(&w, instance->auto_commit);
    wire_write_bool(&w, instance->read_committed);
    wire_write_i32(&w, instance->timeout_ms);
    wire_write_i32(&w, instance->n_subscribed);
    for (int i = 0; i < instance->n_subscribed; i++) {
        wire_write_string(&w, instance->subscribed[i], false, false);
    }
    wire_write_string(&w, instance->pattern, false, false);
    wire_write_string(&w, instance->member_id, false, false);
    wire_write_i32(&w, instance->member_epoch);
    wire_write_i32(&w, instance->witness);
    wire_write_i32(&w, instance->n_partitions);
    wire_write_i32(&w, instance->n_topics);
    wire_write_i32(&w, instance->first);
    for (int i = 0; i < instance->n_topics; i++) {
        write_topic(&w, &instance->topics[i]);
    }
    uint8_t *bytes = arena_alloc(arena, w.size);
    struct wire_bytes encoded = {bytes, (int32_t)w.size};
    wire_writer_copy(&w, bytes);
    wire_writer_free(&w);
    return encoded;
}

/* Reads an i32. If it is out of range, fails the reader and returns 0. */
static int32_t read_in_range(struct wire_reader *r, int64_t min, int64_t max)
{
    int32_t value = wire_read_i32(r);
    if (value < min || value > max) {
        wire_fail(r, ERR_INVALID);
        return 0;
    }
    return value;
}

static void read_topic(struct wire_reader *r, struct instance_topic *t,
                       int32_t partitions_left)
{
    t->name = wire_read_string(r, false, false);
    t->id = wire_read_uuid(r);
    t->n_partitions = read_in_range(r, 1, partitions_left);
    t->first = read_in_range(r, 0, t->n_partitions - 1);
    for (int i = 0; i < t->n_partitions; i++) {
        struct instance_partition *p = &t->partitions[i];
        p->index =
            read_in_range(r, i == 0 ? 0 : (int64_t)p[-1].index + 1, INT32_MAX);
        p->offset = wire_read_i64(r);
        p->delivered = wire_read_i64(r);
        p->committed = wire_read_i64(r);
        p->skip_limit = wire_read_i64(r);
    }
}

static bool read_assignment(struct wire_reader *r, struct arena *arena,
                            struct instance *out)
{
    int32_t n = read_in_range(r, 0, LIMIT_REST_PARTITIONS);
    out->n_topics = read_in_range(r, 0, n);
    out->first = read_in_range(r, 0, LIMIT_REST_PARTITIONS);
    out->partitions = arena_array(arena, (size_t)n, sizeof *out->partitions);
    out->topics =
        arena_array(arena, (size_t)out->n_topics, sizeof *out->topics);
    for (int i = 0; i < out->n_topics; i++) {
        struct instance_topic *t = &out->topics[i];
        t->partitions = out->partitions + out->n_partitions;
        read_topic(r, t, n - out->n_partitions);
        out->n_partitions += t->n_partitions;
        if (t->name.n > TOPIC_NAME_MAX ||
            (i > 0 && compare_names(t[-1].name, t->name) >= 0)) {
            return false;
        }
    }
    return r->err == ERR_OK && out->n_partitions == n;
}

bool instance_decode(struct wire_bytes bytes, struct arena *arena,
                     struct instance *out)
{
    struct wire_reader r;
    *out = (struct instance){0};
    wire_reader_init(&r, bytes.p, (size_t)bytes.n);
    read_in_range(&r, ENCODING, ENCODING);
    out->format = (enum record_format)read_in_range(&r, 0, N_FORMATS - 1);
    out->reset = read_in_range(&r, NO_POSITION, REST_LATEST);
    out->auto_commit = wire_read_bool(&r);
    out->read_committed = wire_read_bool(&r);
    out->timeout_ms = read_in_range(&r, 0, INT32_MAX);
    out->n_subscribed = read_in_range(&r, 0, LIMIT_INSTANCE_TOPICS);
    out->subscribed =
        arena_array(arena, (size_t)out->n_subscribed, sizeof *out->subscribed);
    for (int i = 0; i < out->n_subscribed; i++) {
        out->subscribed[i] = wire_read_string(&r, false, false);
    }
    out->pattern = wire_read_string(&r, false, false);
    out->member_id = wire_read_string(&r, false, false);
    out->member_epoch = read_in_range(&r, 0, INT32_MAX);
    out->witness = read_in_range(&r, -1, INT32_MAX);
    return read_assignment(&r, arena, out);
}

/* ---- the assignment ------------------------------------------------------ */
bool instance_is_subscribed(const struct instance *instance)
{
    return instance->n_subscribed > 0 || instance->pattern.n > 0;
}

static int by_name(const void *name, const void *topic)
{
    return compare_names(*(const struct wire_str *)name,
                         ((const struct instance_topic *)topic)->name);
}

static int by_index(const void *index, const void *partition)
{
    int32_t a = *(const int32_t *)index;
    int32_t b = ((const struct instance_partition *)partition)->index;
    return (a > b) - (a < b);
}

static const struct instance_topic *find_topic(const struct instance *instance,
                                               struct wire_str name)
{
    return instance->n_topics == 0
               ? NULL
               : bsearch(&name, instance->topics, (size_t)instance->n_topics,
                         sizeof *instance->topics, by_name);
}

static struct instance_partition *find_partition(const struct instance_topic *t,
                                                 int32_t index)
{
    return t == NULL ? NULL
                     : bsearch(&index, t->partitions, (size_t)t->n_partitions,
                               sizeof *t->partitions, by_index);
}

struct instance_partition *instance_find(const struct instance *instance,
                                         struct wire_str topic,
                                         int32_t partition)
{
    return find_partition(find_topic(instance, topic), partition);
}

static int by_topic_and_partition(const void *a, const void *b)
{
    const struct named_partition *x = a, *y = b;
    int order = compare_names(x->topic, y->topic);
    return order != 0 ? order : x->partition - y->partition;
}

/* If a partition is listed more than once, the highest offset is kept. */
int32_t named_partitions_sort(struct named_partition *list, int32_t n)
{
    int32_t kept = 0;
    if (n > 0) {
        qsort(list, (size_t)n, sizeof *list, by_topic_and_partition);
    }
    for (int32_t i = 0; i < n; i++) {
        if (kept == 0 ||
            by_topic_and_partition(&list[kept - 1], &list[i]) != 0) {
            list[kept++] = list[i];
        } else if (list[i].offset > list[kept - 1].offset) {
            list[kept - 1] = list[i];
        }
    }
    return kept;
}

static struct instance_partition new_partition(int32_t index)
{
    return (struct instance_partition){.index = index,
                                       .offset = NO_POSITION,
                                       .delivered = -1,
                                       .committed = -1};
}

void instance_restart_topic(struct instance_topic *topic, const struct uuid *id)
{
    topic->id = *id;
    topic->deleted = false;
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        topic->partitions[i] = new_partition(topic->partitions[i].index);
    }
}

/* Appends the `n` partitions of one topic. Returns how many of those partitions
 * were also in `old`. */
static int32_t add_topic(struct instance *instance, const struct instance *old,
                         const struct named_partition *list, int32_t n)
{
    const struct instance_topic *had = find_topic(old, list->topic);
    struct instance_topic *t = &instance->topics[instance->n_topics++];
    int32_t kept = 0;
    if (had != NULL && !uuid_equal(&had->id, &list->topic_id)) {
        had = NULL; /* the topic was deleted and recreated */
    }
    *t = (struct instance_topic){
        .name = list->topic,
        .id = list->topic_id,
        .partitions = instance->partitions + instance->n_partitions,
        .n_partitions = n,
        .first = had != NULL ? had->first % n : 0,
        .deleted = had != NULL && had->deleted};
    instance->n_partitions += n;
    for (int32_t i = 0; i < n; i++) {
        const struct instance_partition *p =
            find_partition(had, list[i].partition);
        t->partitions[i] = p != NULL ? *p : new_partition(list[i].partition);
        kept += p != NULL;
    }
    return kept;
}

int32_t named_partitions_of_topic(const struct named_partition *list, int32_t n)
{
    int32_t run = 1;
    while (run < n && wire_str_equal(list[run].topic, list->topic)) {
        run++;
    }
    return run;
}

bool instance_assign(struct instance *instance, struct arena *arena,
                     struct named_partition *list, int32_t n)
{
    const struct instance old = *instance;
    int32_t kept = 0;
    ASSERT(n <= LIMIT_REST_PARTITIONS);
    n = named_partitions_sort(list, n);
    instance->topics = arena_array(arena, (size_t)n, sizeof *instance->topics);
    instance->partitions =
        arena_array(arena, (size_t)n, sizeof *instance->partitions);
    instance->n_topics = instance->n_partitions = 0;
    for (int32_t at = 0; at < n; at = instance->n_partitions) {
        kept += add_topic(instance, &old, list + at,
                          named_partitions_of_topic(list + at, n - at));
    }
    return kept < old.n_partitions;
}

/* ---- positions ----------------------------------------------------------- */
void instance_confirm(struct instance *instance, bool sent)
{
    for (int i = 0; i < instance->n_partitions; i++) {
        struct instance_partition *p = &instance->partitions[i];
        if (sent && p->delivered >= 0) {
            p->offset = p->delivered;
        } else if (p->delivered > p->skip_limit) {
            p->skip_limit = p->delivered;
        }
        p->delivered = -1;
    }
    instance->witness = -1;
}

void instance_see_committed(const struct instance *instance,
                            struct instance_partition *p, int64_t committed)
{
    int64_t processed = committed < p->skip_limit ? committed : p->skip_limit;
    if (p->offset == NO_POSITION) {
        p->offset = committed >= 0 ? committed : instance->reset;
    } else if (committed != p->committed && processed > 0 &&
               processed > p->offset) {
        p->offset = processed;
    }
    p->committed = committed;
}
