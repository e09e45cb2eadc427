/* Parses the broker addresses that users pass to client commands. */
#ifndef TOOLS_CLIENT_ADDRESS_H
#define TOOLS_CLIENT_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/codec/wire.h"
#include "base/limits.h"

#define ADDRESS_TEXT_SIZE (LIMIT_ADDRESS + 16)
struct address {
    char host[LIMIT_ADDRESS];
    int32_t port; /* -1: `text` is invalid */
    char text[ADDRESS_TEXT_SIZE];
};

/* Consumes the next address of a list such as "host:port, [v6]:port". As in
 * librdkafka, a protocol prefix ("PLAINTEXT://") and the port are optional.
 * Separators are commas, semicolons and whitespace. False at the end. */
bool address_next(const char **list, struct address *out);
/* Rewrites the list with only commas, for librdkafka. Free the result with
 * mem_free. */
char *address_list(const char *list);
/* "host:port", with brackets around an IPv6 address. */
void address_write(const char *host, int port, char out[ADDRESS_TEXT_SIZE]);
/* As address_write, for a host name in a response. */
void address_write_wire(struct wire_str host, int port,
                        char out[ADDRESS_TEXT_SIZE]);

#endif
