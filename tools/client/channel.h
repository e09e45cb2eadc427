/* The broker connection that wire_call uses. It is plaintext or TLS, as the -X
 * properties say (security.protocol and ssl.*, with librdkafka's names). */
#ifndef TOOLS_CLIENT_CHANNEL_H
#define TOOLS_CLIENT_CHANNEL_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/uio.h>

#include "tools/cli/cli.h"

struct channel;
/* Takes ownership of the socket `fd`, whose timeouts must be set. `host` is the
 * name to verify. On failure, closes the socket and returns NULL with the
 * reason in `why`. */
struct channel *channel_new(const struct cli *cli, int fd, const char *host,
                            char *why, size_t why_size);
/* The same for an HTTPS server, which is verified with https.ca.location or the
 * system's CAs. */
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
/* Whether security.protocol selects SASL. */
bool channel_logs_in(const struct cli *cli);

#endif
