/* Parses the header of the PROXY protocol, versions 1 and 2, with which a load
 * balancer reports its client's address. Pure. */
#ifndef NET_WIRE_PROXY_HEADER_H
#define NET_WIRE_PROXY_HEADER_H

#include <stddef.h>
#include <stdint.h>

#define PROXY_HEADER_MAX 2048 /* includes space for version 2 extensions */
#define PROXY_ADDRESS_SIZE 64

/* Parses the first bytes of a connection. Returns how many more bytes can be
 * read without passing the header's end, or -1 if the header is malformed. 0
 * means complete: `address` is then the client's "host:port", or "" for the
 * load balancer's own connection. */
int proxy_header_parse(const uint8_t *bytes, size_t size,
                       char address[PROXY_ADDRESS_SIZE]);

#endif
