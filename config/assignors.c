#include "config/assignors.h"

#include <stdio.h>
#include <string.h>

#define KEY "group.consumer.assignors"
#define PACKAGE "org.apache.kafka.coordinator.group.assignor."

enum assignor { ASSIGNOR_UNSUPPORTED, ASSIGNOR_UNIFORM, ASSIGNOR_RANGE };

static enum assignor assignor_named(const char *name, size_t size)
{
    static const struct {
        const char *name;
        enum assignor assignor;
    } names[] = {{"uniform", ASSIGNOR_UNIFORM},
                 {"range", ASSIGNOR_RANGE},
                 {PACKAGE "UniformAssignor", ASSIGNOR_UNIFORM},
                 {PACKAGE "RangeAssignor", ASSIGNOR_RANGE}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strlen(names[i].name) == size &&
            memcmp(names[i].name, name, size) == 0) {
            return names[i].assignor;
        }
    }
    return ASSIGNOR_UNSUPPORTED;
}

bool config_assignor_is_range(const struct broker_config *c)
{
    enum assignor first = ASSIGNOR_UNSUPPORTED;
    const char *at = broker_config_get(c, KEY);
    while (*at != '\0' && first == ASSIGNOR_UNSUPPORTED) {
        size_t size = strcspn(at, ",");
        first = assignor_named(at, size);
        at += size + (at[size] == ',');
    }
    return first == ASSIGNOR_RANGE;
}

void config_assignors_warn(const struct broker_config *c,
                           const struct config_problem_fn *problems)
{
    const char *at = broker_config_get(c, KEY);
    while (*at != '\0' && problems != NULL && problems->warn != NULL) {
        size_t size = strcspn(at, ",");
        if (size > 0 && assignor_named(at, size) == ASSIGNOR_UNSUPPORTED) {
            char sentence[384];
            snprintf(sentence, sizeof sentence,
                     KEY
                     " names %.*s, which is ignored: only uniform and "
                     "range are supported. The default assignor is %s.",
                     size < 200 ? (int)size : 200, at,
                     config_assignor_is_range(c) ? "range" : "uniform");
            problems->warn(problems->arg, sentence);
        }
        at += size + (at[size] == ',');
    }
}
