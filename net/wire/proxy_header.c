#include "net/wire/proxy_header.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define V1_UNKNOWN "PROXY UNKNOWN"
#define V1_MIN 15 /* the length of V1_UNKNOWN with CRLF */
#define V1_MAX 107
#define V2_SIGNATURE "\r\n\r\n\0\r\nQUIT\n"
#define V2_FIXED 16
enum { V2_LOCAL = 0x20, V2_PROXY = 0x21, V2_TCP4 = 0x11, V2_TCP6 = 0x21 };

/* Formats an address exactly as sockets report it, because ACLs compare
 * addresses as text. */
static void format(bool v6, const uint8_t *ip, unsigned long port,
                   char out[PROXY_ADDRESS_SIZE])
{
    static const uint8_t mapped[12] = {[10] = 0xff, 0xff};
    char host[INET6_ADDRSTRLEN] = "";
    if (v6 && memcmp(ip, mapped, sizeof mapped) == 0) {
        v6 = false;
        ip += sizeof mapped;
    }
    (void)inet_ntop(v6 ? AF_INET6 : AF_INET, ip, host, sizeof host);
    snprintf(out, PROXY_ADDRESS_SIZE, v6 ? "[%s]:%u" : "%s:%u", host,
             (unsigned)port);
}

/* Parses "PROXY TCP4 SOURCE DESTINATION SOURCE_PORT DESTINATION_PORT\r\n". */
static int parse_v1(const uint8_t *bytes, size_t size,
                    char address[PROXY_ADDRESS_SIZE])
{
    char line[V1_MAX + 1] = "", family[2], host[INET6_ADDRSTRLEN], port[6];
    uint8_t ip[16];
    int end = 0;
    if (bytes[size - 1] != '\n' || size > V1_MAX) {
        return size < V1_MAX ? 1 : -1;
    }
    memcpy(line, bytes, size);
    if (strncmp(line, V1_UNKNOWN, strlen(V1_UNKNOWN)) == 0) {
        return 0;
    }
    if (sscanf(line, "PROXY TCP%1[46] %45s %*s %5[0-9] %*5[0-9]%n", family,
               host, port, &end) != 3 ||
        strcmp(line + end, "\r\n") != 0) {
        return -1;
    }
    bool v6 = family[0] == '6';
    unsigned long number = strtoul(port, NULL, 10);
    if (number > UINT16_MAX ||
        inet_pton(v6 ? AF_INET6 : AF_INET, host, ip) != 1) {
        return -1;
    }
    format(v6, ip, number, address);
    return 0;
}

static size_t read_u16(const uint8_t *p)
{
    return (size_t)p[0] << 8 | p[1];
}

/* A version 2 header has a signature, command, family and length, and then two
 * addresses, two ports and extensions. */
static int parse_v2(const uint8_t *bytes, size_t size,
                    char address[PROXY_ADDRESS_SIZE])
{
    size_t whole = V2_FIXED + (size < V2_FIXED ? 0 : read_u16(bytes + 14));
    uint8_t command = bytes[12], family = bytes[13];
    if (whole > PROXY_HEADER_MAX ||
        (command != V2_LOCAL && command != V2_PROXY)) {
        return -1;
    }
    if (size < whole) {
        return (int)(whole - size);
    }
    if (command == V2_LOCAL || (family != V2_TCP4 && family != V2_TCP6)) {
        return 0;
    }
    size_t ports = V2_FIXED + (family == V2_TCP6 ? 32 : 8);
    if (whole < ports + 4) {
        return -1;
    }
    format(family == V2_TCP6, bytes + V2_FIXED, read_u16(bytes + ports),
           address);
    return 0;
}

int proxy_header_parse(const uint8_t *bytes, size_t size,
                       char address[PROXY_ADDRESS_SIZE])
{
    address[0] = '\0';
    if (size < V1_MIN) {
        return V1_MIN - (int)size;
    }
    if (memcmp(bytes, V2_SIGNATURE, sizeof V2_SIGNATURE - 1) == 0) {
        return parse_v2(bytes, size, address);
    }
    return memcmp(bytes, "PROXY ", 6) == 0 ? parse_v1(bytes, size, address)
                                           : -1;
}
