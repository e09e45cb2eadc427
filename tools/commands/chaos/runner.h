/* The state of a run, and its waits. Every wait also handles signals, reaps
 * children and keeps the canary writing. */
#ifndef TOOLS_COMMANDS_CHAOS_RUNNER_H
#define TOOLS_COMMANDS_CHAOS_RUNNER_H

#include "tools/commands/chaos/brokers.h"
#include "tools/commands/chaos/canary.h"
#include "tools/commands/chaos/processes.h"

struct runner {
    struct cli *cli;
    struct timeline timeline;
    struct processes processes;
    struct chaos_cluster cluster;
    struct canary canary;
    /* For each kind of fault: how many were injected, and how many of those
     * reached a client. */
    long n_injected[FAULT_KINDS], n_reached[FAULT_KINDS];
    long n_faults;
    long min_faults;   /* that must reach a client */
    bool wants_faults; /* false with --faults none */
    long n_runs;       /* of the command */
    /* A command that succeeds is started again during this time. */
    int64_t repeat_ms, repeat_until_ms;
    pid_t command;      /* 0 unless the command is running */
    int command_status; /* as a shell reports it, or -1 until the command ends
                         */
    int stop_signal;    /* the first signal that arrived, or 0 */
    int64_t stop_ms;    /* when the run was told to stop, or 0 */
    bool ready;         /* the cluster has started */
    bool apply_failed;  /* the file of --apply was rejected */
    bool aborted;       /* the run ends at once, without the canary check */
    bool verified;      /* the canary check has passed */
};

/* Returns false, early, when no more faults should be injected. */
bool runner_sleep(struct runner *r, int ms);
/* Returns false if the run is aborted or the cluster fails. A timeout is a
 * failure, and `goal` completes its message "timed out waiting for". */
bool runner_await(struct runner *r, bool (*reached)(struct runner *),
                  const char *goal);
bool runner_await_health(struct runner *r);
/* Starts the next run of the command. */
bool runner_start_command(struct runner *r);
/* Ends the command if it still runs, first with a signal that it can handle. */
void runner_stop_command(struct runner *r);

#endif
