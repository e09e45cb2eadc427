/* A short list, which is emptied as a whole. */
#include "registry/decode/failures.h"

struct lookup_failure {
    struct schema_id id;
    struct wire_str subject;
    const char *why;
    struct lookup_failure *next;
};

const char *lookup_failures_find(struct lookup_failures *f,
                                 const struct schema_id *id,
                                 struct wire_str subject, uint64_t now_ms)
{
    if (now_ms >= f->since_ms + LIMIT_FAILED_LOOKUPS_MS) {
        lookup_failures_free(f);
    }
    for (const struct lookup_failure *at = f->list; at != NULL; at = at->next) {
        if (memcmp(&at->id, id, sizeof *id) == 0 &&
            wire_str_equal(at->subject, subject)) {
            return at->why;
        }
    }
    return f->n >= LIMIT_FAILED_LOOKUPS
               ? "The schema was not looked up, because too many lookups have "
                 "failed."
               : f->outage;
}

void lookup_failures_add(struct lookup_failures *f, const struct schema_id *id,
                         struct wire_str subject, const char *why,
                         uint64_t now_ms)
{
    why = arena_strdup(&f->arena, why);
    if (f->n++ == 0 || id == NULL) {
        f->since_ms = now_ms;
    }
    if (id == NULL) {
        f->outage = why;
    } else {
        subject.p = arena_copy(&f->arena, subject.p, (size_t)subject.n);
        struct lookup_failure failure = {*id, subject, why, f->list};
        f->list = arena_copy(&f->arena, &failure, sizeof failure);
    }
}

void lookup_failures_free(struct lookup_failures *f)
{
    arena_free(&f->arena);
    *f = (struct lookup_failures){0};
}
