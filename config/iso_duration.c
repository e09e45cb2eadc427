#include "config/iso_duration.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
/* Digits per number, so that the total cannot overflow. */
#define DIGITS_MAX 10

/* If *at starts with a number followed by `unit`, consumes both and adds the
 * duration to *ms. */
static bool take(const char **at, char unit, int64_t unit_ms, int64_t *ms)
{
    size_t n = strspn(*at, DIGITS);
    const char *end = *at + n;
    int64_t fraction = 0;
    if (unit == 'S' && (*end == '.' || *end == ',')) {
        for (int64_t weight = 100; isdigit((unsigned char)*++end);
             weight /= 10) {
            fraction += (*end - '0') * weight;
        }
    }
    if (n == 0 || n > DIGITS_MAX || toupper((unsigned char)*end) != unit) {
        return false;
    }
    *ms += strtoll(*at, NULL, 10) * unit_ms + fraction;
    *at = end + 1;
    return true;
}

bool iso_duration_parse(const char *text, int64_t *ms)
{
    *ms = 0;
    if (toupper((unsigned char)*text) != 'P') {
        return false;
    }
    text++;
    bool found = take(&text, 'D', 86400000, ms);
    if (toupper((unsigned char)*text) == 'T') {
        text++;
        found = take(&text, 'H', 3600000, ms);
        found |= take(&text, 'M', 60000, ms);
        found |= take(&text, 'S', 1000, ms);
    }
    return found && *text == '\0';
}
