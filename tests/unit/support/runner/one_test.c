/* `make unit ONLY=wal TEST=name` runs one test, and SAMPLE=1 shortens loops.
 * Check selects only whole cases, so the linker routes the registration of each
 * test here (--wrap). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

void real_add_test(TCase *to, const TTest *test, int signal, int status,
                   int first, int end) __asm__("__real__tcase_add_test");
void add_chosen_test(TCase *to, const TTest *test, int signal, int status,
                     int first, int end) __asm__("__wrap__tcase_add_test");

void add_chosen_test(TCase *to, const TTest *test, int signal, int status,
                     int first, int end)
{
    const char *chosen = getenv("FLOTILLA_UNIT_TEST");
    if (chosen != NULL && strcmp(chosen, test->name) != 0) {
        return;
    }
    if (getenv("FLOTILLA_UNIT_SAMPLE") != NULL && end - first > 2) {
        real_add_test(to, test, signal, status, first, first + 1);
        first = end - 1;
    }
    real_add_test(to, test, signal, status, first, end);
}
