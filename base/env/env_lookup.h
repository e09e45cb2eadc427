/* Configures how the process resolves host names. Thread-safe. */
#ifndef BASE_ENV_ENV_LOOKUP_H
#define BASE_ENV_ENV_LOOKUP_H

/* Restricts later lookups to AF_INET or AF_INET6 addresses. AF_UNSPEC allows
 * both. */
void env_lookup_set_family(int family);

#endif
