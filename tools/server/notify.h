/* What the service manager is told (sd_notify(3)); nothing where there is none,
 * as its variable NOTIFY_SOCKET says. */
#ifndef TOOLS_SERVER_NOTIFY_H
#define TOOLS_SERVER_NOTIFY_H

/* Assignments, one a line: "READY=1\nSTATUS=serves". Never waits. */
void notify(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
