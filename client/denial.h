/* Names the permission that a denied request lacks, for the commands and the
 * REST API. Kafka's error codes name only the type of the resource. Pure. */
#ifndef CLIENT_DENIAL_H
#define CLIENT_DENIAL_H

#include <stdbool.h>
#include <stdint.h>

#include "base/codec/codec.h"

bool error_is_denial(int16_t code);
/* Returns the first such error of a response, or KAFKA_NONE. */
int16_t denial_find(int16_t api, int version, const void *response);
/* A text such as "`read` on the group", from the `permission` lines of the
 * API's schema. `code` is a denial. */
const char *denial_text(int16_t api, int16_t code);

#endif
