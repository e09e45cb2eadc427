#include "config/networks.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

#define SEPARATORS ", \t"

bool config_network_read(const char *host, struct in6_addr *network,
                         unsigned *prefix)
{
    char text[80];
    size_t n = strcspn(host, "/");
    bool v4 = strchr(host, ':') == NULL;
    if (n > 64 || (v4 && strchr(host, '.') == NULL)) {
        /* Reject the text here, or a word such as "a" would parse as the end of
         * an IPv4-mapped IPv6 address. */
        return false;
    }
    snprintf(text, sizeof text, "%s%.*s", v4 ? "::ffff:" : "", (int)n, host);
    if (inet_pton(AF_INET6, text, network) != 1) {
        return false;
    }
    *prefix = ADDRESS_BITS;
    if (host[n] == '\0') {
        return true;
    }
    const char *digits = host + n + 1;
    size_t n_digits = strspn(digits, "0123456789");
    unsigned long bits = strtoul(digits, NULL, 10);
    if (n_digits == 0 || n_digits > 3 || digits[n_digits] != '\0' ||
        bits > (v4 ? 32 : ADDRESS_BITS)) {
        return false;
    }
    *prefix = (unsigned)bits + (v4 ? ADDRESS_BITS - 32 : 0);
    return true;
}

bool config_network_has(const struct in6_addr *network, unsigned prefix,
                        const struct in6_addr *address)
{
    ASSERT(prefix <= ADDRESS_BITS);
    unsigned whole = prefix / 8, rest = prefix % 8;
    const uint8_t *a = network->s6_addr, *b = address->s6_addr;
    return memcmp(a, b, whole) == 0 &&
           (rest == 0 || ((a[whole] ^ b[whole]) >> (8 - rest)) == 0);
}

/* Parses the next item and advances *list. Returns false at the end of the list
 * or at a malformed item. */
static bool next(const char **list, struct in6_addr *network, unsigned *prefix)
{
    char item[80] = "";
    *list += strspn(*list, SEPARATORS);
    size_t size = strcspn(*list, SEPARATORS);
    bool ok = size < sizeof item &&
              config_network_read(memcpy(item, *list, size), network, prefix);
    *list += ok ? size : 0;
    return ok;
}

bool config_networks_are_valid(const char *list)
{
    struct in6_addr network;
    unsigned prefix;
    while (next(&list, &network, &prefix)) {
    }
    return *list == '\0';
}

bool config_networks_contain(const char *list, const char *host)
{
    struct in6_addr network, address;
    unsigned prefix;
    bool valid = config_network_read(host, &address, &prefix);
    while (valid && next(&list, &network, &prefix)) {
        if (config_network_has(&network, prefix, &address)) {
            return true;
        }
    }
    return false;
}
