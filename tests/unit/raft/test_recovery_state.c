/* Every transition of a replica's recovery, from every state. */
#include <setjmp.h>
#include <string.h>

#include "base/assert.h"
#include "raft/recovery/recovery_state.h"
#include "tests/unit/support/runner/test.h"

/* A letter for each state, in the order of the enums. */
#define LOGS "IPN"  /* intact, incomplete (partial), no target */
#define FILES "UXR" /* usable, unusable, replaceable */
enum { N_LOGS = sizeof LOGS - 1, N_FILES = sizeof FILES - 1 };

static void known_loss(struct recovery_state *s)
{
    recovery_entries_lost(s, true);
}

static void unknown_loss(struct recovery_state *s)
{
    recovery_entries_lost(s, false);
}

/* `log` and `files` have the next state for each state; '-' is illegal. */
static const struct transition {
    void (*apply)(struct recovery_state *state);
    const char *log, *files;
} transitions[] = {
    {known_loss, "PPN", "U--"},
    {unknown_loss, "NNN", "U--"},
    {recovery_target_found, "-PP", FILES},
    {recovery_target_reached, "-I-", FILES},
    {recovery_loss_accepted, "III", "U--"},
    {recovery_files_lost, LOGS, "X--"},
    {recovery_copy_found, LOGS, "-RR"},
    {recovery_files_set_aside, LOGS, "--U"},
    {recovery_set_aside_failed, LOGS, "--X"},
    {recovery_files_loaded, LOGS, "-UU"},
};
enum { N_TRANSITIONS = sizeof transitions / sizeof transitions[0] };

static jmp_buf rejected;

static void on_assert(void *arg, const char *file, int line, const char *what)
{
    (void)arg, (void)file, (void)line, (void)what;
    longjmp(rejected, 1);
}

/* False if the transition fails an assertion. */
static bool apply(const struct transition *t, struct recovery_state *s)
{
    assert_set_hook(on_assert, NULL);
    if (setjmp(rejected) != 0)
        return false;
    t->apply(s);
    return true;
}

TEST(test_recovery_state__transition, 0, N_TRANSITIONS)
{
    const struct transition *t = &transitions[_i];

    for (unsigned log = 0; log < N_LOGS; log++) {
        for (unsigned files = 0; files < N_FILES; files++) {
            struct recovery_state s = {log, files};
            bool legal = t->log[log] != '-' && t->files[files] != '-';

            ck_assert_msg(apply(t, &s) == legal, "from %c%c", LOGS[log],
                          FILES[files]);
            ck_assert_int_eq(LOGS[s.log], legal ? t->log[log] : LOGS[log]);
            ck_assert_int_eq(FILES[s.files],
                             legal ? t->files[files] : FILES[files]);
        }
    }
}

/* New replicas are zeroed, and may lead. */
TEST(test_recovery_state__zero_is_healthy)
{
    struct recovery_state s;

    memset(&s, 0, sizeof s);
    ck_assert(s.log == REPLICA_LOG_INTACT && s.files == REPLICA_FILES_USABLE);
}
