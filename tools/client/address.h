/* Addresses of brokers as people give them to the client commands. */
#ifndef TOOLS_CLIENT_ADDRESS_H
#define TOOLS_CLIENT_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

#define ADDRESS_TEXT_SIZE (LIMIT_ADDRESS + 16)
struct address {
    char host[LIMIT_ADDRESS];
    int32_t port; /* -1: `text` is no address */
    char text[ADDRESS_TEXT_SIZE];
};

/* The next of a list, from which it is taken: "host:port, [v6]:port". As for
 * the client library a protocol may stand before ("PLAINTEXT://"), and the port
 * may be missing; between them are commas, semicolons, blanks or the ends of
 * lines. False: there is none left. */
bool address_next(const char **list, struct address *out);
/* The same list with commas alone, as the client library reads it; mem_free is
 * the caller's. */
char *address_list(const char *list);
/* "host:port", with brackets around an IPv6 address. */
void address_write(const char *host, int port, char out[ADDRESS_TEXT_SIZE]);

#endif
