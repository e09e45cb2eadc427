/* Lists of IP addresses and CIDR networks, such as "10.0.0.0/8, ::1". An IPv4
 * address equals its IPv4-mapped form. Pure. */
#ifndef CONFIG_NETWORKS_H
#define CONFIG_NETWORKS_H

#include <netinet/in.h>
#include <stdbool.h>

#define ADDRESS_BITS 128

/* Reads one item. The prefix length counts the bits of the IPv6 form. */
bool config_network_read(const char *host, struct in6_addr *network,
                         unsigned *prefix);
bool config_network_has(const struct in6_addr *network, unsigned prefix,
                        const struct in6_addr *address);

bool config_networks_are_valid(const char *list);
/* `host` is an IP address without brackets. */
bool config_networks_contain(const char *list, const char *host);

#endif
