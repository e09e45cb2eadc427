#include "http/confluent/rfc3339.h"

#include <ctype.h>

#define MINUTE_MS INT64_C(60000)
#define DAY_MS (MINUTE_MS * 60 * 24)

static int leap_years_through(int year)
{
    return year / 4 - year / 100 + year / 400;
}

/* The first millisecond of a month; month 13 is the next January. */
static int64_t month_start(int year, int month)
{
    static const int days_before[] = {0,   31,  59,  90,  120, 151, 181,
                                      212, 243, 273, 304, 334, 365};
    int leap_days = leap_years_through(month > 2 ? year : year - 1) -
                    leap_years_through(1969);
    return DAY_MS * (365 * (year - 1970) + leap_days + days_before[month - 1]);
}

/* Reads a number in the range, and then `separator` unless that is 0. */
static bool take(const char **at, int digits, int min, int max, char separator,
                 int *out)
{
    *out = 0;
    for (; digits > 0 && isdigit((unsigned char)**at); digits--) {
        *out = 10 * *out + *(*at)++ - '0';
    }
    return digits == 0 && *out >= min && *out <= max &&
           (separator == 0 || *(*at)++ == separator);
}

static bool add_fraction_and_zone(const char *at, int64_t *ms)
{
    int hours, minutes;
    if (*at == '.' && isdigit((unsigned char)at[1])) {
        for (int64_t unit = 100; isdigit((unsigned char)*++at); unit /= 10) {
            *ms += unit * (*at - '0');
        }
    }
    char sign = *at++;
    if (sign != '+' && sign != '-') {
        return sign == 'Z' && *at == '\0';
    }
    if (!take(&at, 2, 0, 23, ':', &hours) ||
        !take(&at, 2, 0, 59, 0, &minutes)) {
        return false;
    }
    *ms += MINUTE_MS * (60 * hours + minutes) * (sign == '+' ? -1 : 1);
    return *at == '\0';
}

bool rfc3339_parse(const char *text, int64_t *ms)
{
    int year, month, day, hour, minute, second;
    if (!take(&text, 4, 1970, 9999, '-', &year) ||
        !take(&text, 2, 1, 12, '-', &month) ||
        !take(&text, 2, 1, 31, 'T', &day) ||
        !take(&text, 2, 0, 23, ':', &hour) ||
        !take(&text, 2, 0, 59, ':', &minute) ||
        !take(&text, 2, 0, 59, 0, &second)) {
        return false;
    }
    *ms = month_start(year, month) + DAY_MS * (day - 1) +
          MINUTE_MS * (60 * hour + minute) + INT64_C(1000) * second;
    return *ms < month_start(year, month + 1) &&
           add_fraction_and_zone(text, ms) && *ms >= 0;
}

const char *rfc3339_format(struct arena *arena, int64_t ms)
{
    if (ms < 0 || ms >= month_start(10000, 1)) {
        return NULL;
    }
    int year = 1970 + (int)(ms / DAY_MS / 366), month = 1;
    while (ms >= month_start(year + 1, 1)) {
        year++;
    }
    while (month < 12 && ms >= month_start(year, month + 1)) {
        month++;
    }
    int day = 1 + (int)((ms - month_start(year, month)) / DAY_MS);
    int seconds = (int)(ms % DAY_MS / 1000);
    return arena_printf(arena, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", year,
                        month, day, seconds / 3600, seconds / 60 % 60,
                        seconds % 60, (int)(ms % 1000));
}
