#include "tools/cli/interrupt.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#define GRACE_S 2   /* time for a slow reader to take the last record */
#define SAME_MS 300 /* signals within this time count as one */

static volatile sig_atomic_t came, cut, hung_up;
static atomic_llong came_ms;

static void exit_by_signal(int signo)
{
    signal(signo, SIG_DFL);
    raise(signo);
}

static void on_interrupt(int signo)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    long long now_ms = t.tv_sec * 1000LL + t.tv_nsec / 1000000, first_ms = 0;
    hung_up = hung_up || signo == SIGHUP;
    if (atomic_compare_exchange_strong(&came_ms, &first_ms, now_ms)) {
        came = 1;
        alarm(GRACE_S);
    } else if (signo != SIGHUP && now_ms - first_ms > SAME_MS) {
        exit_by_signal(signo);
    }
}

/* If stdout is blocked, replaces it with a read-only descriptor, so that the
 * restarted write fails. */
static void on_alarm(int signo)
{
    int before = errno;
    struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};
    int refusing = poll(&out, 1, 0) == 0 ? open("/dev/null", O_RDONLY) : -1;
    (void)signo;
    if (refusing >= 0) {
        cut = dup2(refusing, STDOUT_FILENO) >= 0;
        close(refusing);
    } else {
        alarm(GRACE_S);
    }
    errno = before;
}

void interrupt_catch(bool breaks_calls)
{
    struct sigaction late = {.sa_handler = on_alarm, .sa_flags = SA_RESTART};
    struct sigaction act = {.sa_handler = on_interrupt,
                            .sa_flags = breaks_calls ? 0 : SA_RESTART};
    sigaction(SIGALRM, &late, NULL);
    sigaction(SIGINT, &act, NULL);
    sigaction(SIGTERM, &act, NULL);
}

void interrupt_catch_hangup(void)
{
    struct sigaction before;
    struct sigaction act = {.sa_handler = on_interrupt, .sa_flags = SA_RESTART};
    if (sigaction(SIGHUP, NULL, &before) == 0 && before.sa_handler != SIG_IGN) {
        sigaction(SIGHUP, &act, NULL);
    }
}

void interrupt_end_if_hung_up(void)
{
    if (hung_up) {
        fflush(stdout);
        exit_by_signal(SIGHUP);
    }
}

bool interrupt_came(void)
{
    return came != 0;
}

bool interrupt_cut_output(void)
{
    return cut != 0;
}
