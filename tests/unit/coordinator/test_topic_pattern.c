/* Topic patterns. Each expected result was obtained from RE2. */
#include <string.h>

#include "coordinator/consumer/topic_pattern.h"
#include "tests/unit/support/runner/test.h"

static int match(const char *text, const char *name)
{
    struct topic_pattern *p = topic_pattern_new(wire_str_of(text));
    uint64_t work = 0;
    int matches =
        p == NULL ? -1 : topic_pattern_matches(p, name, strlen(name), &work);
    topic_pattern_free(p);
    return matches;
}

static const struct {
    const char *text, *name;
    int matches; /* -1: invalid pattern */
} cases[] = {
    {"a", "a", 1},
    {"a", "A", 0},
    {"orders", "orders", 1},
    {"orders", "a", 0},
    {"orders.*", "orders", 1},
    {"orders.*", "a", 0},
    {"^orders.*$", "orders", 1},
    {"^orders.*$", "a", 0},
    {"orders-\\d+", "orders-1", 1},
    {"orders-\\d+", "a", 0},
    {"(?i)ORDERS.*", "orders", 1},
    {"(?i)ORDERS.*", "a", 0},
    {"(?i:o)rders", "orders", 1},
    {"(?i:o)rders", "a", 0},
    {"[a-z]+", "a", 1},
    {"[a-z]+", "A", 0},
    {"[^a-z]+", "A", 1},
    {"[^a-z]+", "a", 0},
    {"[[:alpha:]]+", "a", 1},
    {"[[:alpha:]]+", "orders-1", 0},
    {"[[:^alpha:]]", "1", 1},
    {"[[:^alpha:]]", "a", 0},
    {"\\pL+", "a", 1},
    {"\\pL+", "orders-1", 0},
    {"\\p{Lu}.*", "A", 1},
    {"\\p{Lu}.*", "a", 0},
    {"\\p{^Lu}+", "a", 1},
    {"\\p{^Lu}+", "A", 0},
    {"\\PL", "1", 1},
    {"\\PL", "a", 0},
    {"\\x61", "a", 1},
    {"\\x61", "A", 0},
    {"\\x{61}+", "a", 1},
    {"\\x{61}+", "A", 0},
    {"\\Qa.b\\E", "a.b", 1},
    {"\\Qa.b\\E", "a", 0},
    {"a|b", "a", 1},
    {"a|b", "A", 0},
    {"(a|b)*", "a", 1},
    {"(a|b)*", "A", 0},
    {"(?P<x>ab)+", "ab", 1},
    {"(?P<x>ab)+", "a", 0},
    {"(?:ab){2}", "abab", 1},
    {"(?:ab){2}", "a", 0},
    {"a{2,}", "aaaa", 1},
    {"a{2,}", "a", 0},
    {"a{2,3}b", "aab", 1},
    {"a{2,3}b", "a", 0},
    {"a{,3}", "a", 0},
    {"a{3,2}", "a", -1},
    {"a**", "a", -1},
    {"a*?", "a", 1},
    {"a*?", "A", 0},
    {"*a", "a", -1},
    {"(a", "a", -1},
    {"a)", "a", -1},
    {"(?=a)", "a", -1},
    {"(?!a)", "a", -1},
    {"\\1", "a", -1},
    {"[b-a]", "a", -1},
    {"[]a]", "a", 1},
    {"[]a]", "A", 0},
    {"[a-]", "a", 1},
    {"[a-]", "A", 0},
    {"[-a]", "a", 1},
    {"[-a]", "A", 0},
    {"\\bfoo\\b.*", "foo", 1},
    {"\\bfoo\\b.*", "a", 0},
    {"foo\\Bbar", "foobar", 1},
    {"foo\\Bbar", "a", 0},
    {"\\Afoo\\z", "foo", 1},
    {"\\Afoo\\z", "a", 0},
    {"\\Zfoo", "a", -1},
    {"\\w+\\.\\w", "a.b", 1},
    {"\\w+\\.\\w", "a", 0},
    {"\\W", "-", 1},
    {"\\W", "a", 0},
    {"\\s", "a", 0},
    {"(?s).*", "a", 1},
    {"(?-i)a", "a", 1},
    {"(?-i)a", "A", 0},
    {"(?i-s)A", "a", 1},
    {"(?i-s)A", "orders", 0},
    {"(?z)a", "a", -1},
    {"", "a", 0},
    {"()", "a", 0},
    {"(|a)+", "a", 1},
    {"(|a)+", "A", 0},
    {"[[:foo:]]", "a", -1},
    {"a{1001}", "a", -1},
    {"\\_", "_", 1},
    {"\\_", "a", 0},
    {"\\-", "-", 1},
    {"\\-", "a", 0},
    {"\\.", ".", 1},
    {"\\.", "a", 0},
    {"[\\d_]+", "1", 1},
    {"[\\d_]+", "a", 0},
    {"[^\\d]", "a", 1},
    {"[^\\d]", "orders", 0},
    {"(?P<1x>a)", "a", 1},
    {"(?P<1x>a)", "A", 0},
    {"(?<n>a)", "a", 1},
    {"(?<n>a)", "A", 0},
    {"\\141", "a", 1},
    {"\\141", "A", 0},
    {"\\07", "a", 0},
    {"é", "a", 0},
    {"[é-ü]", "a", 0},
    {"[^é]", "a", 1},
    {"[^é]", "orders", 0},
    {"x.y-z_9", "x.y-z_9", 1},
    {"x.y-z_9", "a", 0},
    {"^", "a", 0},
    {"$", "a", 0},
    {"^a$|^b$", "a", 1},
    {"^a$|^b$", "A", 0},
    {"a$b", "a", 0},
    {".", "a", 1},
    {".", "orders", 0},
    {"..", "ab", 1},
    {"..", "a", 0},
    {"(?i)[A-B]+", "a", 1},
    {"(?i)[A-B]+", "orders", 0},
    {"(a+)(b+)", "aab", 1},
    {"(a+)(b+)", "a", 0},
    {"((a))", "a", 1},
    {"((a))", "A", 0},
    {"a?", "a", 1},
    {"a?", "A", 0},
    {"a?\?", "a", 1},
    {"a?\?", "A", 0},
    {"a+?", "a", 1},
    {"a+?", "A", 0},
    {"\\p{Greek}", "a", 0},
    {"\\p{Foo}", "a", -1},
    {"[a", "a", -1},
    {"[]", "a", -1},
    {"[^]", "a", -1},
    {"\\", "a", -1},
    {"(?", "a", -1},
    {"(?i", "a", -1},
    {"(?P<", "a", -1},
    {"{", "a", 0},
    {"a{", "a", 0},
    {"a{1", "a", 0},
    {"a{1,", "a", 0},
    {"{1}", "a", -1},
    {"a|*", "a", -1},
    {"|a", "a", 1},
    {"|a", "A", 0},
    {"a||b", "a", 1},
    {"a||b", "A", 0},
    {"(?i)a(?-i)b", "ab", 1},
    {"(?i)a(?-i)b", "a", 0},
    {"[\\pL-]+", "a", 1},
    {"[\\pL-]+", "orders-1", 0},
    {"[a-\\d]", "a", -1},
    {"[\\w-z]", "a", 1},
    {"[\\w-z]", "orders", 0},
    {"(?i)_", "_", 1},
    {"(?i)_", "a", 0},
    {"\\p{N}", "1", 1},
    {"\\p{N}", "a", 0},
    {"[[:word:]]+", "a", 1},
    {"[[:word:]]+", "orders-1", 0},
    {"[[:a", "a", -1},
    {"(?i:a)B", "a", 0},
    {"[[:alpha:][:digit:]]+", "a", 1},
    {"[[:alpha:][:digit:]]+", "orders-1", 0},
};

TEST_CASE("all");

TEST(test_patterns__as_re2, 0, sizeof cases / sizeof *cases)
{
    int i = _i;
    ck_assert_msg(match(cases[i].text, cases[i].name) == cases[i].matches,
                  "%s on %s is not %d", cases[i].text, cases[i].name,
                  cases[i].matches);
}

/* Parsing ends even if atoms are reparsed many times. */
TEST(test_patterns__are_bounded)
{
    char text[8192] = "";
    for (int i = 0; i < 900; i++) {
        strcat(text, "(");
    }
    strcat(text, "a");
    for (int i = 0; i < 900; i++) {
        strcat(text, i % 3 == 0 ? ")*" : i % 3 == 1 ? "){1}" : ")?");
    }
    ck_assert_int_ne(match(text, "aaaa"), 0);
    ck_assert_int_eq(match("((a{0,1000}){0,1000}){0,1000}", "a"), -1);
    memset(text, '(', sizeof text - 1);
    ck_assert_int_eq(match(text, "a"), -1);
    /* A class of 8000 characters, repeated 1000 times. */
    memset(text, 'a', 8000);
    text[0] = '[';
    strcpy(text + 8000, "]{1000}");
    ck_assert_int_eq(match(text, "a"), -1);
}

TEST(test_pattern__matches_utf8_or_says_that_it_cannot)
{
    static const struct {
        const char *text, *name;
        enum pattern_verdict verdict;
    } rows[] = {
        {"k.ln", "k\u00f6ln", PATTERN_MATCHES},
        {"k..ln", "k\u00f6ln", PATTERN_DIFFERS},
        {"k\u00f6ln", "k\u00f6ln", PATTERN_MATCHES},
        {"k\u00e4ln", "k\u00f6ln", PATTERN_DIFFERS},
        {"k\\x{f6}ln", "k\u00f6ln", PATTERN_MATCHES},
        {"[^-]+", "\u6771\u4eac", PATTERN_MATCHES},
        {"\\w+", "k\u00f6ln", PATTERN_DIFFERS},
        {"\\pL+", "k\u00f6ln", PATTERN_NEEDS_UNICODE},
        {"k[\u00e4\u00f6]ln", "k\u00f6ln", PATTERN_NEEDS_UNICODE},
        {"(?i)k\u00d6ln", "k\u00f6ln", PATTERN_NEEDS_UNICODE},
        {"(.*){200}", "a name that is long enough", PATTERN_TOO_COSTLY},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct topic_pattern *p = topic_pattern_new(wire_str_of(rows[i].text));
        uint64_t work = 0;
        ck_assert_msg(topic_pattern_test(p, rows[i].name, strlen(rows[i].name),
                                         &work, 5000) == rows[i].verdict,
                      "%s", rows[i].text);
        topic_pattern_free(p);
    }
}
