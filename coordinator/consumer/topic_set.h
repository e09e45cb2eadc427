/* A set of topic names, each of which can be marked. One pass over a group's
 * subscriptions finds which of them are subscribed, however often a request
 * repeats a name. */
#ifndef COORDINATOR_CONSUMER_TOPIC_SET_H
#define COORDINATOR_CONSUMER_TOPIC_SET_H

#include "base/codec/wire.h"

struct topic_set {
    struct wire_str *names; /* sorted and unique; the caller owns the bytes */
    bool *set;
    size_t n;
};

void topic_set_init(struct topic_set *marks, const struct wire_str *names,
                    size_t n);
void topic_set_free(struct topic_set *marks);
/* Ignores a name that is not in the set. */
void topic_set_mark(struct topic_set *marks, struct wire_str name);
bool topic_set_is_marked(const struct topic_set *marks, struct wire_str name);

#endif
