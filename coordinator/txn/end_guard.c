#include "coordinator/txn/end_guard.h"

bool end_guard_admits(const struct end_guard *g, struct end_guard_origin from)
{
    for (uint64_t i = 0; i < g->n_answered && i < END_GUARD_CONNECTIONS; i++) {
        if (g->answered[i] == from.connection) {
            return true;
        }
    }
    return from.opened_ms >= g->since_ms;
}

void end_guard_responded(struct end_guard *g, struct end_guard_origin to)
{
    if (!end_guard_admits(g, to)) {
        g->answered[g->n_answered++ % END_GUARD_CONNECTIONS] = to.connection;
    }
}
