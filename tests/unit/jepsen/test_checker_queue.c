/* The queue checker accepts correct histories, and names the anomaly of each
 * wrong one. The delivery count limit is 2. */
#include <string.h>

#include "jepsen/checker_queue.h"
#include "tests/unit/support/runner/test.h"

#define VALID QUEUE_ANOMALIES
/* Two records, fetched at time 10 for the first time, in term 1. */
#define DELIVERED "produced 3 0 1\ndelivered 3 0 1 10 1 1\n"
#define ACCEPTED DELIVERED "accept 3 0 1\nconfirmed 3 0 1 20\n"
#define REJECTED DELIVERED "accept 3 0 0\nreject 3 1 1\nconfirmed 3 0 1 20\n"

/* In each invalid history, the anomaly is at offset 1. */
static const struct {
    enum queue_anomaly anomaly;
    const char *history;
} cases[] = {
    {VALID, ACCEPTED},
    {VALID, DELIVERED "accept 3 0 1\n"},
    {VALID, DELIVERED "accept 3 0 1\ndelivered 3 0 1 30 1 2\n"},
    {VALID, ACCEPTED "delivered 3 1 1 19 2 1\n"},
    {VALID, ACCEPTED "delivered 3 1 1 30 1 -1\n"},
    {VALID, ACCEPTED "delivered 3 1 1 11 1\ndelivered 3 1 1 12 1\n"},
    {VALID, REJECTED "dead-letter 3 1 1 0 1\ndead-letter 3 1 1 0 1\n"},
    {VALID, DELIVERED "dead-letter 3 0 1 0 2\n"},
    {QUEUE_REDELIVERED, ACCEPTED "delivered 3 1 1 21 1 2\n"},
    {QUEUE_REDELIVERED, "delivered 3 1 1 21 1\n" ACCEPTED},
    {QUEUE_REDELIVERED, ACCEPTED "delivered 3 1 1 21 2\nconfirmed 3 1 1 22\n"},
    {QUEUE_REDELIVERED,
     REJECTED "delivered 3 1 1 21 2\ndead-letter 3 1 1 0 2\n"},
    {QUEUE_LOST, "produced 3 1 1\n"},
    {QUEUE_LOST, DELIVERED "accept 3 0 0\n"},
    {QUEUE_LOST, DELIVERED "accept 3 0 1\naccept-failed 3 1 1\n"},
    {QUEUE_LOST, REJECTED},
    {QUEUE_DOUBLE_LOCK, ACCEPTED "delivered 3 1 1 11 1 1\n"},
    {QUEUE_BAD_COUNT, ACCEPTED "delivered 3 1 1 11 3 1\n"},
    {QUEUE_BAD_COUNT, ACCEPTED "delivered 3 1 1 11 0 1\n"},
    {QUEUE_EARLY_DEAD_LETTER, ACCEPTED "dead-letter 3 1 1 0 1\n"},
    {QUEUE_EARLY_DEAD_LETTER,
     ACCEPTED "reject 3 1 1\nreject-failed 3 1 1\ndead-letter 3 1 1 0 1\n"},
    {QUEUE_PHANTOM, ACCEPTED "delivered 4 1 1 11 1\n"},
    {QUEUE_PHANTOM, ACCEPTED "dead-letter 4 1 1 0 2\n"},
    {QUEUE_MALFORMED, "produced 3 1 1\naccept 3 1 1\n"},
    {QUEUE_MALFORMED, DELIVERED "accept 3 0 0\nconfirmed 3 0 1 20\n"},
    {QUEUE_MALFORMED, ACCEPTED "confirmed 3 1 1\n"},
    {QUEUE_MALFORMED, ACCEPTED "produced 64 1 1\n"},
    {QUEUE_MALFORMED, ACCEPTED "produced 3 1 99999999999\n"},
};

static struct queue_verdict judge(const char *history)
{
    struct queue_checker *c = queue_checker_new(2);
    for (; *history != '\0'; history = strchr(history, '\n') + 1) {
        struct queue_event event;
        ck_assert_msg(queue_event_parse(history, &event), "%s", history);
        queue_checker_add(c, &event);
    }
    struct queue_verdict verdict = queue_checker_judge(c);
    queue_checker_free(c);
    return verdict;
}

TEST_CASE("all", .timeout = 300);

TEST(test_judge__finds_exactly_the_anomaly, 0, sizeof cases / sizeof cases[0])
{
    struct queue_verdict v = judge(cases[_i].history);
    ck_assert_int_eq(v.valid, cases[_i].anomaly == VALID);
    for (enum queue_anomaly a = 0; a < QUEUE_ANOMALIES; a++) {
        ck_assert_uint_eq(v.findings[a].count, a == cases[_i].anomaly);
        ck_assert_int_eq(v.findings[a].offset, a == cases[_i].anomaly);
    }
}

TEST(test_judge__rejects_empty_histories_and_invalid_lines)
{
    struct queue_event event;
    ck_assert(!judge("").valid);
    ck_assert(!queue_event_parse("accepted 0 0 0", &event));
    ck_assert(!queue_event_parse("accept 0 0", &event));
    ck_assert(!queue_event_parse("accept 0 0 0x", &event));
    ck_assert(!queue_event_parse("accept 0 0 0 0 0 0 0", &event));
}
