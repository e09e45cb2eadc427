#include "metadata/member/empty_brokers.h"

#include "metadata/metadata_impl.h"

/* Several times the longest pause between two requests. */
#define REMEMBER_MS 2000

void empty_brokers_note(struct metadata *m, node_id node)
{
    struct empty_broker *list = m->empty_brokers.list, *entry = list;
    if (image_broker(m->image, node) == NULL) {
        return; /* a new broker */
    }
    for (int i = 0; i < LIMIT_BROKERS && entry->node != node; i++) {
        if (list[i].node == node || list[i].until_ms < entry->until_ms) {
            entry = &list[i];
        }
    }
    *entry = (struct empty_broker){node, env_now_ms(m->env) + REMEMBER_MS};
}

bool empty_brokers_have(const struct metadata *m, node_id node)
{
    const struct empty_broker *list = m->empty_brokers.list;
    uint64_t now_ms = env_now_ms(m->env);
    for (int i = 0; i < LIMIT_BROKERS; i++) {
        if (list[i].node == node && now_ms < list[i].until_ms) {
            return true;
        }
    }
    return false;
}
