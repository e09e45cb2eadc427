/* The main() of the programs that use test.h. The linker takes it from the
 * library only for those, and rejects one that also has its own. */
#include "tests/unit/support/runner/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROGRAM_PREFIX "test_"

/* Sorted by line, because the order of constructors is unspecified. */
static struct test_entry *entries;

void test_register(struct test_entry *entry)
{
    struct test_entry **link = &entries;
    while (*link != NULL && (*link)->line < entry->line) {
        link = &(*link)->next;
    }
    entry->next = *link;
    *link = entry;
}

static _Noreturn void reject(const char *name, const char *problem)
{
    fprintf(stderr, "%s: %s\n", name, problem);
    exit(EXIT_FAILURE);
}

static int is_case(const struct test_entry *entry)
{
    return entry->test_case.name != NULL;
}

/* Adds the tests between this case and the next. */
static void add_tests(TCase *to, const struct test_entry *from)
{
    for (const struct test_entry *e = from->next; e != NULL && !is_case(e);
         e = e->next) {
        if (e->end <= e->first) {
            reject(e->test.name, "empty loop: write TEST(name, first, end)");
        }
        tcase_add_loop_test(to, &e->test, e->first, e->end);
    }
}

static TCase *create_case(const struct test_entry *entry)
{
    const struct test_case *options = &entry->test_case;
    TCase *created = tcase_create(options->name);
    if (options->timeout > 0) {
        tcase_set_timeout(created, options->timeout);
    }
    if (options->setup != NULL || options->teardown != NULL) {
        tcase_add_checked_fixture(created, options->setup, options->teardown);
    }
    add_tests(created, entry);
    return created;
}

/* "wal" for build/unit/test_wal. */
static const char *suite_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    size_t prefix = strlen(PROGRAM_PREFIX);
    return strncmp(name, PROGRAM_PREFIX, prefix) == 0 ? name + prefix : name;
}

int main(int argc, char **argv)
{
    static struct test_entry default_case;
    const char *name = suite_name(argv[0]);
    (void)argc;
    if (entries == NULL) {
        reject(name, "the program has no TEST");
    }
    if (!is_case(entries)) {
        default_case.test_case.name = name;
        test_register(&default_case);
    }
    Suite *suite = suite_create(name);
    for (const struct test_entry *e = entries; e != NULL; e = e->next) {
        if (is_case(e)) {
            suite_add_tcase(suite, create_case(e));
        }
    }
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
