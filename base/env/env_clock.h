/* The three wall times of a broker, in milliseconds since 1970.
 *
 * - env_wall_ms (env.h) is the cluster time. Use it for timestamps.
 * - env_expiry_time is the time that deletion and expiry may rely on. It equals
 *   the cluster time, except that it stays behind while that time is in doubt.
 *   It has its own type, so that neither can be passed in place of the other.
 * - env_machine_ms is the machine's own clock, which may be wrong. Certificates
 *   and logins use it, because the cluster time needs connections to peers.
 *
 * A broker sets the first two (broker/clock/). They then advance with the
 * monotonic clock, so a jump of the machine's clock never shows in them.
 * Elsewhere all three are the same. All are callable from any thread. */
#ifndef BASE_ENV_ENV_CLOCK_H
#define BASE_ENV_ENV_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

struct env;

/* Clocks that differ by no more than this agree. While the machine's clock
 * agrees with one of the other two times, it is used for that time. */
#define CLOCK_TOLERANCE_MS 5000

static inline bool clocks_agree(int64_t a, int64_t b)
{
    return a <= b + CLOCK_TOLERANCE_MS && b <= a + CLOCK_TOLERANCE_MS;
}

/* Code that deletes or expires by age takes this type, never a plain "now". */
struct expiry_time {
    int64_t private_ms;
};

/* Whether the deadline is now or has passed. */
static inline bool expiry_reached(struct expiry_time now, int64_t deadline_ms)
{
    return deadline_ms <= now.private_ms;
}

/* Negative for a timestamp in the future. Saturates, because clients choose
 * timestamps. */
static inline int64_t expiry_age_ms(struct expiry_time now,
                                    int64_t timestamp_ms)
{
    int64_t age;
    if (__builtin_sub_overflow(now.private_ms, timestamp_ms, &age)) {
        return timestamp_ms < 0 ? INT64_MAX : INT64_MIN;
    }
    return age;
}

/* For deadlines that are both computed from and compared with the expiry time,
 * such as the end of a backoff. Never use the result as a timestamp. */
static inline int64_t expiry_schedule_ms(struct expiry_time now)
{
    return now.private_ms;
}

struct expiry_time env_expiry_time(const struct env *env);
int64_t env_machine_ms(const struct env *env);

/* A clock's origin is its reading minus env_monotonic_ms. The origin changes
 * only when the clock jumps or drifts. Unlike env_now_ms, this function reads
 * the monotonic clock on every call. */
int64_t env_monotonic_ms(const struct env *env);
void env_set_clock_origins(struct env *env, int64_t wall, int64_t expiry);

#endif
