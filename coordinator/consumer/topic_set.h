/* A set of names of topics, each with a mark: what subscriptions say of them is
 * found by one pass over those, however often a name was asked for. */
#ifndef COORDINATOR_CONSUMER_TOPIC_SET_H
#define COORDINATOR_CONSUMER_TOPIC_SET_H

#include "base/codec/wire.h"

struct topic_marks {
    struct wire_str *names; /* sorted, each once; the caller's bytes */
    bool *set;
    size_t n;
};

void topic_marks_init(struct topic_marks *marks, const struct wire_str *names,
                      size_t n);
void topic_marks_free(struct topic_marks *marks);
/* A name that is not in the set is passed over. */
void topic_marks_set(struct topic_marks *marks, struct wire_str name);
bool topic_marks_has(const struct topic_marks *marks, struct wire_str name);

#endif
