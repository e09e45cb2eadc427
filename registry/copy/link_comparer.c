/* A link also copies records that do not exist yet, and a record may use the id
 * of any subject. An id that the destination lacks, or that names another
 * schema there, therefore counts for all topics. */
#include "registry/copy/link_comparer.h"

#include "base/mem.h"
#include "registry/copy/id_comparison.h"
#include "registry/format/name_table.h"
#include "registry/store/limits.h"
#include "registry/store/log.h"

#define ANY_TOPIC WIRE_STR("")

struct worst_mismatch {
    struct schema_mismatch pub;
    enum id_verdict verdict;
};

struct registry_pair {
    struct registry_log logs[REGISTRY_SIDES];
    struct name_table by_topic; /* of struct worst_mismatch */
    struct arena arena;
};

static struct registry_pair *pair_open(void)
{
    struct registry_pair *pair = mem_zalloc(sizeof *pair);
    for (int i = 0; i < REGISTRY_SIDES; i++) {
        pair->logs[i].state = registry_state_new();
    }
    return pair;
}

static void pair_close(struct registry_pair *pair)
{
    for (int i = 0; i < REGISTRY_SIDES; i++) {
        registry_state_release(pair->logs[i].state);
    }
    arena_free(&pair->arena);
    mem_free(pair);
}

static int64_t apply(struct registry_pair *pair, enum registry_side side,
                     const uint8_t *batches, size_t size)
{
    struct registry_log *log = &pair->logs[side];
    registry_log_apply(log, batches, size);
    /* A registry may exceed its limit by one write. */
    return registry_state_stats(log->state)->bytes >
                   LIMIT_REGISTRY_BYTES + 2 * LIMIT_REGISTRY_BATCH
               ? -1
               : log->next;
}

static void note(struct registry_pair *pair, struct wire_str topic,
                 const struct id_finding *f)
{
    struct worst_mismatch *worst = name_table_get(&pair->by_topic, topic);
    if (worst == NULL) {
        worst = arena_zalloc(&pair->arena, sizeof *worst);
        topic.p = arena_printf(&pair->arena, "%.*s", REGISTRY_STR(topic));
        (void)name_table_add(&pair->by_topic, topic, worst, &pair->arena);
    }
    if (f->verdict > worst->verdict) {
        *worst = (struct worst_mismatch){
            {id_finding_text(f, &pair->arena), f->verdict == ID_MISSING},
            f->verdict};
    }
}

/* A topic's subject, in either registry, can lead its consumers to another
 * context. */
static void compare_lookup(struct registry_pair *pair, struct id_comparison *c,
                           const struct registry_version *v)
{
    struct wire_str topic = subject_topic(v->subject);
    if (topic.n <= 0 || v->id <= 0) {
        return;
    }
    const char *end = v->subject.p + v->subject.n;
    bool is_key = memcmp(end - strlen("-key"), "-key", strlen("-key")) == 0;
    struct id_finding f = id_compare_in_topic(
        c, (struct copied_topic){topic, topic}, is_key ? SIDE_KEY : SIDE_VALUE,
        &(struct schema_id){.number = v->id});
    if (f.verdict >= ID_MISSING) {
        note(pair, topic, &f);
    }
}

static void compare(struct registry_pair *pair)
{
    struct id_comparison *c =
        id_comparison_new(pair->logs[REGISTRY_OF_SOURCE].state,
                          pair->logs[REGISTRY_OF_MIRROR].state);
    arena_free(&pair->arena);
    pair->by_topic = (struct name_table){0};
    for (enum registry_side side = 0; side < REGISTRY_SIDES; side++) {
        const struct registry_state *state = pair->logs[side].state;
        for (const struct registry_version *v =
                 registry_next(state, WIRE_STR(""), 0, true);
             v != NULL;
             v = registry_next(state, v->subject, v->version, true)) {
            if (side == REGISTRY_OF_SOURCE) {
                struct id_finding f = id_compare_version(c, v);
                if (f.verdict >= ID_MISSING) {
                    note(pair, ANY_TOPIC, &f);
                }
            }
            compare_lookup(pair, c, v);
        }
    }
    id_comparison_free(c);
}

/* The topic's own subjects come first, as its records most likely use them. */
static const struct schema_mismatch *mismatch(const struct registry_pair *pair,
                                              const char *topic)
{
    const struct worst_mismatch *worst =
        name_table_get(&pair->by_topic, wire_str_of(topic));
    if (worst == NULL) {
        worst = name_table_get(&pair->by_topic, ANY_TOPIC);
    }
    return worst != NULL ? &worst->pub : NULL;
}

const struct schema_comparer link_comparer = {.open = pair_open,
                                              .close = pair_close,
                                              .apply = apply,
                                              .compare = compare,
                                              .mismatch = mismatch};
