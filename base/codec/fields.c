#include "base/codec/fields.h"

#include "base/mem.h"

char *text_copy(struct text t)
{
    if (t.s == NULL) {
        return NULL;
    }
    char *copy = mem_alloc((size_t)t.size + 1);
    memcpy(copy, t.s, t.size);
    copy[t.size] = '\0';
    return copy;
}

bool text_is(struct text t, const char *s)
{
    return t.s != NULL && strlen(s) == t.size && memcmp(t.s, s, t.size) == 0;
}
