/* A link also copies records that do not exist yet, so a topic's subjects stand
 * for its records. A subject that names no topic, as with RecordNameStrategy,
 * counts for all topics unless other schemas refer to it. */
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

static void compare(struct registry_pair *pair)
{
    const struct registry_state *source = pair->logs[REGISTRY_OF_SOURCE].state;
    struct id_comparison *c =
        id_comparison_new(source, pair->logs[REGISTRY_OF_MIRROR].state);
    arena_free(&pair->arena);
    pair->by_topic = (struct name_table){0};
    for (const struct registry_version *v =
             registry_next(source, WIRE_STR(""), 0, true);
         v != NULL; v = registry_next(source, v->subject, v->version, true)) {
        struct wire_str topic = subject_topic(v->subject);
        struct id_finding f = id_compare_version(c, v);
        if (f.verdict == ID_SAME && topic.n > 0 && v->id > 0) {
            const char *end = v->subject.p + v->subject.n;
            bool is_key =
                memcmp(end - strlen("-key"), "-key", strlen("-key")) == 0;
            f = id_compare_in_topic(c, (struct copied_topic){topic, topic},
                                    is_key ? SIDE_KEY : SIDE_VALUE,
                                    &(struct schema_id){.number = v->id});
        }
        if (f.verdict >= ID_MISSING &&
            (topic.n > 0 || registry_next_referrer(source, v, NULL) == NULL)) {
            note(pair, topic.n > 0 ? topic : ANY_TOPIC, &f);
        }
    }
    id_comparison_free(c);
}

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
