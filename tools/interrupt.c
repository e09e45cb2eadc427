#include "tools/interrupt.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#define GRACE_S 2 /* for a slow reader to take the last record */

static volatile sig_atomic_t came, cut;

static void on_interrupt(int signo)
{
    (void)signo;
    came = 1;
    alarm(GRACE_S);
}

/* The write that waits is begun again, on a descriptor that refuses it. */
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
    struct sigaction act = {
        .sa_handler = on_interrupt,
        .sa_flags = (int)SA_RESETHAND | (breaks_calls ? 0 : SA_RESTART)};
    sigaction(SIGALRM, &late, NULL);
    sigaction(SIGINT, &act, NULL);
    sigaction(SIGTERM, &act, NULL);
}

bool interrupt_came(void)
{
    return came != 0;
}

bool interrupt_cut_output(void)
{
    return cut != 0;
}
