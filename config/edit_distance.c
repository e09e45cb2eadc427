#include "config/edit_distance.h"

#include <string.h>

#include "config/keys.h"

unsigned edit_distance(const char *a, const char *b)
{
    unsigned row[CONFIG_NAME_MAX];
    size_t n_a = strlen(a), n_b = strlen(b);
    if (n_a >= CONFIG_NAME_MAX || n_b >= CONFIG_NAME_MAX) {
        return CONFIG_NAME_MAX;
    }
    for (unsigned j = 0; j <= n_b; j++) {
        row[j] = j;
    }
    for (unsigned i = 1; i <= n_a; i++) {
        unsigned diagonal = row[0];
        row[0] = i;
        for (unsigned j = 1; j <= n_b; j++) {
            unsigned best = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
            diagonal = row[j];
            best = row[j] + 1 < best ? row[j] + 1 : best;
            best = row[j - 1] + 1 < best ? row[j - 1] + 1 : best;
            row[j] = best;
        }
    }
    return row[n_b];
}
