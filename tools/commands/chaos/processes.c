#include "tools/commands/chaos/processes.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/mem.h"

/* A shell uses the same statuses. */
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NO_COMMAND 127

void processes_init(struct processes *p)
{
    struct sigaction hangup;
    p->user_group = getpgrp();
    getrlimit(RLIMIT_NOFILE, &p->user_files);
    signal(SIGCHLD, SIG_DFL);
    sigemptyset(&p->awaited);
    sigaddset(&p->awaited, SIGCHLD);
    sigaddset(&p->awaited, SIGINT);
    sigaddset(&p->awaited, SIGTERM);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) {
        sigaddset(&p->awaited, SIGHUP);
    }
    /* Printing the timeline must neither kill nor stop the runner. */
    sigset_t blocked = p->awaited;
    sigaddset(&blocked, SIGPIPE);
    sigaddset(&blocked, SIGTTOU);
    sigprocmask(SIG_BLOCK, &blocked, &p->user_mask);
}

static bool is_from_terminal(const siginfo_t *info)
{
    return info->si_code == SI_QUEUE
               ? info->si_value.sival_int != 0
               : info->si_signo == SIGINT && info->si_code == SI_KERNEL;
}

/* Returns the child's wait status. Reaps other children too, as PID 1 must. */
static int relay_signals(const struct processes *p, pid_t child)
{
    for (;;) {
        siginfo_t info;
        int status;
        pid_t pid;
        int signo = sigwaitinfo(&p->awaited, &info);
        if (signo > 0 && signo != SIGCHLD) {
            sigqueue(child, signo,
                     (union sigval){.sival_int = is_from_terminal(&info)});
        }
        while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
            if (pid == child) {
                return status;
            }
        }
    }
}

/* Returns true in the child, and false in the parent once the child has ended.
 */
static bool fork_and_relay(struct processes *p, const struct cli *cli,
                           int *status)
{
    p->parent = getpid();
    pid_t child = fork();
    if (child == 0) {
        setpgid(0, 0); /* CI systems kill the whole process group of a job. */
        prctl(PR_SET_CHILD_SUBREAPER, 1);
        return true;
    }
    if (child < 0) {
        *status = cli_fail(cli, EXIT_CHAOS_FAILED,
                           "Cannot start a process: %s.", strerror(errno));
        return false;
    }
    int ended = relay_signals(p, child);
    *status =
        WIFEXITED(ended)
            ? WEXITSTATUS(ended)
            : cli_fail(
                  cli, EXIT_CHAOS_FAILED,
                  "The process that runs the cluster was killed by signal %d.",
                  WTERMSIG(ended));
    return false;
}

bool processes_fork_runner(struct processes *p, const struct cli *cli,
                           int *status)
{
    if (!fork_and_relay(p, cli, status)) {
        return false;
    }
    /* The guard dies with its parent, and the runner notices that. */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != p->parent) {
        *status = EXIT_CHAOS_FAILED;
        return false;
    }
    if (fork_and_relay(p, cli, status)) {
        return true;
    }
    processes_kill_descendants();
    return false;
}

struct stop_signal processes_wait(const struct processes *p, int ms)
{
    const struct timespec limit = {ms / 1000, ms % 1000 * 1000000L};
    siginfo_t info;
    int signo = sigtimedwait(&p->awaited, &info, &limit);
    if (getppid() != p->parent) {
        return (struct stop_signal){.number = SIGKILL};
    }
    if (signo < 0 || signo == SIGCHLD) {
        return (struct stop_signal){0};
    }
    return (struct stop_signal){signo, is_from_terminal(&info)};
}

pid_t processes_start_command(const struct processes *p, const struct cli *cli,
                              long run)
{
    char number[24];
    snprintf(number, sizeof number, "%ld", run);
    int n = cli_n_arguments(cli);
    char **argv = mem_zalloc((size_t)(n + 1) * sizeof *argv);
    for (int i = 0; i < n; i++) {
        argv[i] = (char *)(uintptr_t)cli_argument(cli, i);
    }
    pid_t pid = fork();
    if (pid == 0) {
        setpgid(0, p->user_group); /* This group may read the terminal. */
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        sigprocmask(SIG_SETMASK, &p->user_mask, NULL);
        setrlimit(RLIMIT_NOFILE, &p->user_files);
        setenv("CHAOS_RUN", number, 1);
        execvp(argv[0], argv);
        int error = errno;
        _exit(cli_fail(cli,
                       error == ENOENT ? EXIT_NO_COMMAND : EXIT_NOT_EXECUTABLE,
                       "Cannot run %s: %s.", argv[0], strerror(error)));
    }
    mem_free(argv);
    return pid;
}

/* Returns whether a child has ended. waitpid fails for any process that is not
 * a child, so no other process is signalled. */
static bool kill_children(void)
{
    bool any = false;
    const struct dirent *entry;
    DIR *proc = opendir("/proc");
    if (proc == NULL) {
        return false;
    }
    while ((entry = readdir(proc)) != NULL) {
        pid_t pid = atoi(entry->d_name);
        pid_t reaped = pid > 0 ? waitpid(pid, NULL, WNOHANG) : -1;
        if (reaped == 0 && kill(pid, SIGKILL) == 0) {
            reaped = waitpid(pid, NULL, 0);
        }
        any = any || reaped > 0;
    }
    closedir(proc);
    return any;
}

void processes_kill_descendants(void)
{
    while (kill_children()) {
        /* This process is a subreaper, so it has inherited their children. */
    }
}
