/* Notifies the service manager, as sd_notify(3) does. Does nothing unless
 * NOTIFY_SOCKET is set. */
#ifndef TOOLS_SERVER_NOTIFY_H
#define TOOLS_SERVER_NOTIFY_H

/* Sends one assignment per line, such as "READY=1\nSTATUS=...". Never
 * blocks. */
void notify(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
