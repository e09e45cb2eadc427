/* The process tree of a run. The process that the user started only relays
 * signals, through a guard, to the runner, which starts everything else. If
 * the runner gets SIGKILL, the guard cleans up, and otherwise the runner does.
 * The first process cannot, because it may have inherited other children. */
#ifndef TOOLS_COMMANDS_CHAOS_PROCESSES_H
#define TOOLS_COMMANDS_CHAOS_PROCESSES_H

#include <signal.h>
#include <sys/resource.h>

#include "tools/cli/cli.h"

/* The cluster failed, or the run could not be set up. */
#define EXIT_CHAOS_FAILED 125

struct processes {
    pid_t parent;             /* of the guard or the runner */
    pid_t user_group;         /* the process group in which the command runs */
    sigset_t user_mask;       /* the signal mask that the command inherits */
    struct rlimit user_files; /* and its limit, which the proxy raises */
    sigset_t awaited;
};

struct stop_signal {
    int number;         /* 0 if none arrived, and SIGKILL if the guard died */
    bool from_terminal; /* the command has received it too */
};

/* Blocks the signals that stop a run. Call it before there is anything to clean
 * up. */
void processes_init(struct processes *p);
/* Returns true in the runner. In the other two, returns false with the exit
 * status once the runner has ended. */
bool processes_fork_runner(struct processes *p, const struct cli *cli,
                           int *status);
/* Also returns early when a child exits. */
struct stop_signal processes_wait(const struct processes *p, int ms);
/* Runs the arguments of `cli`, with `run` in CHAOS_RUN. Returns the process id,
 * or -1 with errno set. */
pid_t processes_start_command(const struct processes *p, const struct cli *cli,
                              long run);
/* Kills and reaps all descendants of the runner or the guard, including
 * daemons. */
void processes_kill_descendants(void);

#endif
