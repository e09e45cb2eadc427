/* Translates Kafka's changing requests into the changes of a preview. Pure. */
#ifndef NET_PREVIEW_FROM_REQUEST_H
#define NET_PREVIEW_FROM_REQUEST_H

#include "schema/preview_changes.h"

/* Whether a request of this API can have a risk. */
bool preview_covers_api(int16_t api);
/* Sets the changes of `out`, which borrow from `request` and `arena`. It takes
 * at most PREVIEW_CHANGES_MAX of them. Returns false if the request only
 * validates. */
bool preview_from_request(int16_t api, const void *request, struct arena *arena,
                          struct preview_changes_request *out);
/* What the response to such a request says of the change at `index`, or with
 * PREVIEW_ANY_CHANGE of the whole request. */
#define PREVIEW_ANY_CHANGE (-1)
enum preview_effect { EFFECT_NONE, EFFECT_UNKNOWN, EFFECT_SOME };
enum preview_effect preview_effect_of(
    int16_t api, const void *response,
    const struct preview_changes_request *changes, int index);

#endif
