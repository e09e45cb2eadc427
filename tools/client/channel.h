/* A connection to a broker that wire_call speaks over: as -X has it, in plain
 * text or by TLS (security.protocol, ssl.*, by librdkafka's names). */
#ifndef TOOLS_CLIENT_CHANNEL_H
#define TOOLS_CLIENT_CHANNEL_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/uio.h>

#include "tools/cli/cli.h"

struct channel;
/* Takes the socket `fd`, whose timeouts are set; `host` is who must be there.
 * NULL: `why` is a phrase, and the socket is closed. */
struct channel *channel_new(const struct cli *cli, int fd, const char *host,
                            char *why, size_t why_size);
/* The same by TLS to who is no broker, and is believed by https.ca.location or
 * the system's authorities. */
struct channel *channel_https_new(const struct cli *cli, int fd,
                                  const char *host, char *why, size_t why_size);
void channel_free(struct channel *c);
bool channel_send(struct channel *c, const void *p, size_t size);
bool channel_receive(struct channel *c, void *to, size_t size);

/* The same without blocking. They return the number of bytes, 0 if the socket
 * is not ready, and -1 if the connection is closed or has failed. */
ssize_t channel_try_send(struct channel *c, struct iovec *pieces, int n);
ssize_t channel_try_receive(struct channel *c, void *to, size_t size);
/* Whether encrypted bytes wait for a channel_try_send, which may be empty. */
bool channel_has_unsent(const struct channel *c);

/* The last value that -X gives a property. A command without -X has none. */
const char *channel_property(const struct cli *cli, const char *key,
                             const char *otherwise);
/* security.protocol says so. */
bool channel_logs_in(const struct cli *cli);

#endif
