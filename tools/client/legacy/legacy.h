/* The fallbacks for brokers up to 0.5.0. Each sends the old form of a named
 * request (net/api/legacy/legacy.h), and translates the response.
 * client_request chooses them per broker, so commands use only the named
 * messages. They are frozen: a new operation gets no fallback here. */
#ifndef TOOLS_CLIENT_LEGACY_LEGACY_H
#define TOOLS_CLIENT_LEGACY_LEGACY_H

#include "tools/client/request.h"

/* As client_request, with the request and the response of the named API
 * `call.api`. `arena` is not NULL. */
typedef bool legacy_fallback(struct client_request call, const void *request,
                             struct arena *arena, void *response);
/* NULL if the API has no old form. */
legacy_fallback *legacy_fallback_for(int16_t api);

/* DrainBroker, ReplaceDisk, BalanceCluster and AdoptTier, as the settings that
 * store them. */
legacy_fallback legacy_send_drain_broker, legacy_send_replace_disk,
    legacy_send_balance_cluster, legacy_send_adopt_tier;

#endif
