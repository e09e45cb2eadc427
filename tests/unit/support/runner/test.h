/* Unit tests that register themselves with Check. A program that uses these
 * macros gets its main() from test.c, which runs the tests in source order. */
#ifndef TESTS_UNIT_SUPPORT_RUNNER_TEST_H
#define TESTS_UNIT_SUPPORT_RUNNER_TEST_H

#include <check.h>

/* Such a test would never run. */
#undef START_TEST

/* TEST(name) { ... } defines a test. TEST(name, first, end) { ... } runs once
 * for each _i from first to end - 1. The bounds need not be constants. */
#define TEST(...) TEST_DEFINE(__VA_ARGS__, 0, 1, )

/* TEST_CASE("name", .timeout = 60, ...); applies to the tests that follow it,
 * up to the next one. Tests before the first are in a case that is named after
 * the program. */
#define TEST_CASE(...) \
    TEST_REGISTER(__LINE__, .test_case = {.name = __VA_ARGS__})

/* TEST_AGAIN(name); or TEST_AGAIN(name, first, end); also runs an earlier test
 * in this case, and so with another fixture. */
#define TEST_AGAIN(...) TEST_ADD(__VA_ARGS__, 0, 1, )

struct test_case {
    const char *name; /* for `make unit CASE=name` */
    double timeout;   /* seconds for each test; 0: Check's default */
    SFun setup;       /* runs in the process of each test, before it */
    SFun teardown;    /* and after it, unless it failed */
};

/* The rest is private to the macros. An entry is a case or a test. */
struct test_entry {
    int line;
    struct test_case test_case;
    TTest test;
    int first, end;
    struct test_entry *next;
};

void test_register(struct test_entry *entry);

#define TEST_DEFINE(name, from, to, ...) \
    static void name(int _i);            \
    TEST_ADD(name, from, to, );          \
    static void name(int _i CK_ATTRIBUTE_UNUSED)

#define TEST_ADD(name, from, to, ...)                                  \
    TEST_REGISTER(__LINE__, .test = {#name, name, __FILE__, __LINE__}, \
                  .first = (int)(from), .end = (int)(to))

/* The extra level expands __LINE__ before it is pasted. The last declaration
 * takes the caller's semicolon. */
#define TEST_REGISTER(at, ...) TEST_CONSTRUCTOR(at, __VA_ARGS__)
#define TEST_CONSTRUCTOR(at, ...)                                     \
    __attribute__((constructor)) static void test_register_##at(void) \
    {                                                                 \
        static struct test_entry entry;                               \
        entry = (struct test_entry){.line = (at), __VA_ARGS__};       \
        test_register(&entry);                                        \
    }                                                                 \
    struct test_entry

#endif
