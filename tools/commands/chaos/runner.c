#include "tools/commands/chaos/runner.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#define TICK_MS 25
#define AWAIT_MS 60000
/* The most that one attempt counts toward AWAIT_MS. Time that the run spends
 * frozen, as in a paused container, is not the cluster's fault. */
#define ATTEMPT_MAX_MS 2500
#define COMMAND_GRACE_MS 10000
/* `timeout` sends its signal twice, which must not count as a second one. */
#define REPEATED_SIGNAL_MS 500

static void on_signal(struct runner *r, struct stop_signal received)
{
    if (r->stop_signal == 0) {
        r->stop_signal = received.number;
        r->stop_ms = cli_now_ms();
        timeline_add(&r->timeline, "stopping", "received signal %d",
                     received.number);
        if (r->command != 0 && !received.from_terminal) {
            kill(r->command, received.number);
        }
    }
    if (!r->ready || received.number == SIGKILL ||
        cli_now_ms() - r->stop_ms > REPEATED_SIGNAL_MS) {
        r->aborted = true;
    }
}

static bool can_continue(const struct runner *r)
{
    return !r->aborted && !r->cluster.interrupted &&
           !timeline_has_failure(&r->timeline);
}

bool runner_start_command(struct runner *r)
{
    pid_t pid = processes_start_command(&r->processes, r->cli, ++r->n_runs);
    if (pid < 0) {
        return timeline_fail(&r->timeline, "cannot start a process: %s",
                             strerror(errno));
    }
    r->command = pid;
    return true;
}

static void on_command_exit(struct runner *r, int status)
{
    r->command = 0;
    if (status == 0 && r->stop_ms == 0 && can_continue(r) &&
        cli_now_ms() < r->repeat_until_ms) {
        timeline_add(&r->timeline, "command", "run %ld passed; repeating it",
                     r->n_runs);
        runner_start_command(r);
    } else if (WIFSIGNALED(status)) {
        r->command_status = 128 + WTERMSIG(status);
        timeline_add(&r->timeline, "command", "killed by signal %d",
                     WTERMSIG(status));
    } else {
        r->command_status = WEXITSTATUS(status);
        timeline_add(&r->timeline, "command", "exited with status %d",
                     r->command_status);
    }
}

static void tick(struct runner *r)
{
    int status, command_status = -1;
    pid_t pid;
    struct stop_signal received = processes_wait(&r->processes, TICK_MS);
    if (received.number != 0) {
        on_signal(r, received);
    }
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid == r->command) {
            command_status = status;
        } else {
            chaos_cluster_child_exited(&r->cluster, pid, status);
        }
    }
    if (command_status >=
        0) { /* after the loop, which a repeat could prolong */
        on_command_exit(r, command_status);
    }
    canary_poll(&r->canary);
}

bool runner_sleep(struct runner *r, int ms)
{
    int64_t end = cli_now_ms() + ms;
    while (can_continue(r) && r->stop_signal == 0 && r->command_status < 0) {
        if (cli_now_ms() >= end) {
            return true;
        }
        tick(r);
    }
    return false;
}

bool runner_await(struct runner *r, bool (*reached)(struct runner *),
                  const char *goal)
{
    int64_t previous_ms = cli_now_ms(), waited_ms = 0;
    while (can_continue(r) && !reached(r)) {
        int64_t now_ms = cli_now_ms();
        waited_ms += MIN(now_ms - previous_ms, ATTEMPT_MAX_MS);
        previous_ms = now_ms;
        if (waited_ms >= AWAIT_MS) {
            return timeline_fail(&r->timeline,
                                 "timed out after %d s waiting for %s",
                                 AWAIT_MS / 1000, goal);
        }
        tick(r);
    }
    return can_continue(r);
}

static bool is_healthy(struct runner *r)
{
    return chaos_cluster_is_healthy(&r->cluster,
                                    *r->canary.deleted ? NULL : CANARY_TOPIC);
}

bool runner_await_health(struct runner *r)
{
    return runner_await(r, is_healthy,
                        "all brokers to be in sync on " CANARY_TOPIC);
}

void runner_stop_command(struct runner *r)
{
    if (r->command != 0 && r->stop_signal == 0) {
        r->stop_ms = cli_now_ms();
        kill(r->command, SIGTERM);
    }
    while (r->command != 0 && !r->aborted) {
        if (cli_now_ms() - r->stop_ms > COMMAND_GRACE_MS) {
            kill(r->command, SIGKILL);
        }
        tick(r);
    }
}
