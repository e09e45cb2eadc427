#include "coordinator/consumer/topic_set.h"

#include "coordinator/impl.h"

void topic_set_init(struct topic_set *marks, const struct wire_str *names,
                    size_t n)
{
    struct wire_str *all = mem_alloc(n * sizeof *all);
    size_t kept = 0;
    memcpy(all, names, n * sizeof *all);
    qsort(all, n, sizeof *all, text_compare);
    for (size_t i = 0; i < n; i++) {
        if (kept == 0 || !text_equal(all[kept - 1], all[i])) {
            all[kept++] = all[i];
        }
    }
    *marks =
        (struct topic_set){.names = all, .set = mem_zalloc(kept), .n = kept};
}

void topic_set_free(struct topic_set *marks)
{
    mem_free(marks->names);
    mem_free(marks->set);
}

static bool *mark_of(const struct topic_set *marks, struct wire_str name)
{
    const struct wire_str *found =
        bsearch(&name, marks->names, marks->n, sizeof name, text_compare);
    return found == NULL ? NULL : &marks->set[found - marks->names];
}

void topic_set_mark(struct topic_set *marks, struct wire_str name)
{
    bool *mark = mark_of(marks, name);
    if (mark != NULL) {
        *mark = true;
    }
}

bool topic_set_is_marked(const struct topic_set *marks, struct wire_str name)
{
    const bool *mark = mark_of(marks, name);
    return mark != NULL && *mark;
}
