#include "net/route/rules.h"

#include <stddef.h>

#include "schema/policies.h"

/* The first match applies. */
#define ROW(key, since, owner, depth) {key, since, owner, depth},
static const struct route_rule rules[] = {API_ROUTES(ROW)};

const struct route_rule *route_rule_find(int16_t api_key, int16_t version)
{
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        if (rules[i].api_key == api_key && version >= rules[i].since) {
            return &rules[i];
        }
    }
    return NULL;
}
