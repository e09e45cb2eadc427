#include "tools/commands/debug/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/cli/cli.h"

extern char **environ;

#define PIECE 65536

/* Starts the program. Returns 0, or an errno. */
static int start(const char *path, char *const argv[], int out, int err,
                 pid_t *pid)
{
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null",
                                     O_RDONLY, 0);
    posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions, err, STDERR_FILENO);
    int e = posix_spawnp(pid, path, &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    return e;
}

/* Returns false at EOF or on an error. */
static bool read_some(int fd, struct buffer *to)
{
    ssize_t n = read(fd, buffer_reserve(to, PIECE), PIECE);
    buffer_added(to, n > 0 ? (size_t)n : 0);
    return n > 0 || (n < 0 && errno == EINTR);
}

/* Returns false if the deadline passes. */
static bool read_all(int fds[2], int64_t until_ms, struct buffer *to[2])
{
    struct pollfd polled[2] = {{.fd = fds[0], .events = POLLIN},
                               {.fd = fds[1], .events = POLLIN}};
    while (polled[0].fd >= 0 || polled[1].fd >= 0) {
        int64_t left = until_ms - cli_now_ms();
        if (left <= 0) {
            return false;
        }
        poll(polled, 2, left > 60000 ? 60000 : (int)left);
        for (int i = 0; i < 2; i++) {
            if (polled[i].fd >= 0 && polled[i].revents != 0 &&
                !read_some(fds[i], to[i])) {
                polled[i].fd = -1;
            }
            polled[i].revents = 0;
        }
    }
    return true;
}

int capture(const char *path, char *const argv[], int64_t until_ms,
            struct buffer *out, struct buffer *err)
{
    int a[2], b[2], status = 0;
    pid_t pid = -1;
    if (pipe2(a, O_CLOEXEC) != 0) {
        return CAPTURE_NONE;
    }
    if (pipe2(b, O_CLOEXEC) != 0) {
        close(a[0]);
        close(a[1]);
        return CAPTURE_NONE;
    }
    int e = start(path, argv, a[1], b[1], &pid);
    close(a[1]);
    close(b[1]);
    if (e == 0) {
        bool in_time = read_all((int[2]){a[0], b[0]}, until_ms,
                                (struct buffer *[2]){out, err});
        if (!in_time) {
            kill(pid, SIGKILL);
        }
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
        }
    }
    close(a[0]);
    close(b[0]);
    errno = e;
    return e != 0              ? CAPTURE_NONE
           : WIFEXITED(status) ? WEXITSTATUS(status)
                               : CAPTURE_LATE;
}
