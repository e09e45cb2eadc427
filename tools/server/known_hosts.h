/* The file `hosts` in the first data directory, with which a broker can start
 * and reach its peers while the name server is down. Each line is "IP HOST".
 * It is a cache: it is not fsynced, and invalid lines are ignored. */
#ifndef TOOLS_SERVER_KNOWN_HOSTS_H
#define TOOLS_SERVER_KNOWN_HOSTS_H

struct broker_config;

/* Call before the first host name lookup. */
void known_hosts_load(const struct broker_config *config);
/* Keeps the file up to date. The data directory must be locked. */
void known_hosts_keep(void);

#endif
