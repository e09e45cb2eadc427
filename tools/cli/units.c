#include "tools/cli/units.h"

#include <ctype.h>
#include <string.h>

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define DIGITS_MAX 18

struct unit {
    const char *names; /* each between spaces; NULL ends the list */
    int64_t size;
};

static const struct unit durations[] = {{" ms ", 1},
                                        {" s sec second seconds ", SECOND},
                                        {" m min minute minutes ", MINUTE},
                                        {" h hour hours ", HOUR},
                                        {" d day days ", DAY},
                                        {" w week weeks ", 7 * DAY},
                                        {0}};
/* K, M and G alone are missing, because tools disagree on their base. */
static const struct unit sizes[] = {{" B ", 1},
                                    {" kB KB ", 1000},
                                    {" MB ", 1000000},
                                    {" GB ", 1000000000},
                                    {" TB ", INT64_C(1000000000000)},
                                    {" KiB Ki ", INT64_C(1) << 10},
                                    {" MiB Mi ", INT64_C(1) << 20},
                                    {" GiB Gi ", INT64_C(1) << 30},
                                    {" TiB Ti ", INT64_C(1) << 40},
                                    {0}};

/* Returns the units of a key, and the size of its own unit; or NULL. */
static const struct unit *units_of(const char *key, int64_t *own)
{
    static const struct {
        const char *ending;
        const struct unit *units;
        int64_t size;
    } kinds[] = {
        {".ms", durations, 1},           {".seconds", durations, SECOND},
        {".minutes", durations, MINUTE}, {".hours", durations, HOUR},
        {".buffer.size", sizes, 1},      {".throttled.rate", sizes, 1},
        {"_byte_rate", sizes, 1}};
    size_t n = strlen(key);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        size_t k = strlen(kinds[i].ending);
        if (n > k && strcmp(key + n - k, kinds[i].ending) == 0) {
            *own = kinds[i].size;
            return kinds[i].units;
        }
    }
    *own = 1;
    return strstr(key, ".bytes") != NULL ? sizes : NULL;
}

/* Consumes the name of a unit. Returns its size, or 0 if it is unknown. */
static int64_t read_unit(const char **text, const struct unit *units)
{
    char name[16] = " ";
    size_t n = 1;
    *text += **text == ' ';
    while (isalpha((unsigned char)**text) && n + 2 < sizeof name) {
        name[n++] = *(*text)++;
    }
    name[n] = ' ';
    while (units->names != NULL && strstr(units->names, name) == NULL) {
        units++;
    }
    return units->size;
}

/* Consumes a number with its unit, such as 1.5h. */
static bool read_term(const char **text, const struct unit *units, int64_t *out)
{
    int64_t number = 0, divisor = 1;
    bool fraction = false;
    int n = 0;
    for (; n < DIGITS_MAX; (*text)++) {
        if (isdigit((unsigned char)**text)) {
            number = 10 * number + (**text - '0');
            divisor *= fraction ? 10 : 1;
            n++;
        } else if (**text == '.' && !fraction) {
            fraction = true;
        } else {
            break;
        }
    }
    int64_t size = read_unit(text, units);
    if (n == 0 || size == 0 || __builtin_mul_overflow(number, size, &number) ||
        number % divisor != 0) {
        return false;
    }
    *out = number / divisor;
    return true;
}

/* A duration may have several terms, as in 1h30m. */
static bool read_sum(const char *text, const struct unit *units, int64_t *sum)
{
    *sum = 0;
    do {
        int64_t term;
        if (!read_term(&text, units, &term) ||
            __builtin_add_overflow(*sum, term, sum)) {
            return false;
        }
    } while (*text != '\0' && units == durations);
    return *text == '\0';
}

bool units_convert(const char *key, const char *text, int64_t *out)
{
    int64_t own, sum;
    const struct unit *units = units_of(key, &own);
    if (units == NULL || !read_sum(text, units, &sum) || sum % own != 0) {
        return false;
    }
    *out = sum / own;
    return true;
}

bool units_bytes(const char *text, int64_t *out)
{
    return read_sum(text, sizes, out);
}

const char *units_of_key(const char *key)
{
    int64_t own;
    const struct unit *units = units_of(key, &own);
    return units == durations ? "ms, s, m, h, d and w"
           : units == sizes   ? "B, KB, MB, GB, TB, KiB, MiB, GiB and TiB"
                              : NULL;
}
