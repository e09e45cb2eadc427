#include "tools/cli/time_text.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define AGE_MAX 1000000000 /* even this many days cannot overflow */
#define MINUTE_MS 60000
#define YEAR_MS (366 * 86400000LL)

/* Parses a Unix time. Ten digits mean seconds: `date +%s` prints ten until
 * 2286, and ten digits of milliseconds would be in 1970. */
static bool read_unix_time(const char *text, int64_t *ms)
{
    char *end;
    errno = 0;
    *ms = strtoll(text, &end, 10);
    if (strlen(text) == 10 && text[0] != '0') {
        *ms *= 1000;
    }
    return end != text && *end == '\0' && errno == 0;
}

bool time_text_span(const char *text, int64_t *ms)
{
    static const char units[] = "smhd";
    static const int64_t unit_ms[] = {1000, MINUTE_MS, 3600000, 86400000};
    char *end;
    errno = 0;
    long long n = strtoll(text, &end, 10);
    const char *unit = *end != '\0' ? strchr(units, *end) : NULL;
    if (end == text || errno != 0 || n < 0 || unit == NULL || end[1] != '\0' ||
        n > AGE_MAX) {
        return false;
    }
    *ms = n * unit_ms[unit - units];
    return true;
}

/* Parses an age such as "90m", after its minus sign, into a time. */
static bool read_age(const char *text, int64_t now_ms, int64_t *ms)
{
    int64_t age;
    if (!time_text_span(text, &age)) {
        return false;
    }
    *ms = age > now_ms ? 0 : now_ms - age;
    return true;
}

/* Adds an optional fraction of a second, such as ".197", to *ms. Returns the
 * position after the fraction. */
static const char *read_fraction(const char *p, int64_t *ms)
{
    if ((*p != '.' && *p != ',') || !isdigit((unsigned char)p[1])) {
        return p;
    }
    int64_t unit = 100;
    for (p++; isdigit((unsigned char)*p); p++) {
        *ms += (*p - '0') * unit;
        unit /= 10;
    }
    return p;
}

/* Parses an optional time zone: "Z", "+01:00", "+0100" or "+01". Returns the
 * position after the zone, or NULL if the zone is malformed. */
static const char *read_zone(const char *p, int64_t *ms)
{
    int sign = *p == '+' ? 1 : -1;
    int digits[4] = {0};
    int n = 0;
    if (*p == 'Z') {
        return p + 1;
    }
    if (*p != '+' && *p != '-') {
        return p;
    }
    for (p++; n < 4 && isdigit((unsigned char)*p); p++) {
        digits[n++] = *p - '0';
        p += n == 2 && p[1] == ':' && isdigit((unsigned char)p[2]);
    }
    int hours = 10 * digits[0] + digits[1];
    int minutes = 10 * digits[2] + digits[3];
    *ms -= (int64_t)sign * (60 * hours + minutes) * MINUTE_MS;
    return n % 2 == 0 && n > 0 && hours < 24 && minutes < 60 ? p : NULL;
}

static bool read_date(const char *text, int64_t *ms)
{
    static const char *const forms[] = {
        "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
        "%Y-%m-%d %H:%M",    "%Y-%m-%d",
    };
    size_t n = sizeof forms / sizeof *forms;
    for (size_t i = 0; i < n; i++) {
        struct tm tm = {0};
        const char *end = strptime(text, forms[i], &tm);
        if (end == NULL) {
            continue;
        }
        struct tm day = {
            .tm_year = tm.tm_year, .tm_mon = tm.tm_mon, .tm_mday = tm.tm_mday};
        if (timegm(&day) == -1 || day.tm_mday != tm.tm_mday) {
            return false; /* the month has no such day */
        }
        *ms = (int64_t)timegm(&tm) * 1000;
        end = i < 2 ? read_fraction(end, ms) : end;
        end = i < n - 1 ? read_zone(end, ms) : end;
        return end != NULL && *end == '\0' && *ms >= 0;
    }
    return false;
}

bool time_text_read(const char *text, int64_t now_ms, int64_t *ms)
{
    return text[0] == '-' ? read_age(text + 1, now_ms, ms)
                          : read_unix_time(text, ms) || read_date(text, ms);
}

/* Whether the digits look like 20261121, optionally followed by a time of
 * day. */
static bool is_bare_date(const char *digits, size_t n)
{
    char all[] = "00000000000000";
    char date[sizeof "2026-11-21T13:30:00"];
    int64_t ms;
    if (n < 8 || n >= sizeof all || n % 2 != 0 ||
        strncmp(digits, "20", 2) != 0) {
        return false;
    }
    memcpy(all, digits, n);
    snprintf(date, sizeof date, "%.4s-%.2s-%.2sT%.2s:%.2s:%.2s", all, all + 4,
             all + 6, all + 8, all + 10, all + 12);
    return read_date(date, &ms);
}

/* Whether the time is between 2001, when Unix time in seconds reached ten
 * digits, and a year from now. */
static bool is_plausible_time(int64_t ms, int64_t now_ms)
{
    return ms >= 1000000000000 && ms <= now_ms + YEAR_MS;
}

const char *time_text_doubt(const char *text, int64_t now_ms)
{
    int64_t ms;
    if (!isdigit((unsigned char)text[0]) || !read_unix_time(text, &ms) ||
        is_plausible_time(ms, now_ms)) {
        return NULL;
    }
    if (is_bare_date(text, strlen(text))) {
        return "a date; write it as in 2026-11-21T13:30";
    }
    if (is_plausible_time(ms / 1000, now_ms)) {
        return "microseconds; remove the last three digits";
    }
    if (is_plausible_time(ms / 1000000, now_ms)) {
        return "nanoseconds; remove the last six digits";
    }
    return NULL;
}
