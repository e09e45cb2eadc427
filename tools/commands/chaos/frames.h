/* Follows the Kafka frames of one connection, to find the responses to writes
 * and a deletion of the canary topic. The bytes may arrive in pieces of any
 * size. */
#ifndef TOOLS_COMMANDS_CHAOS_FRAMES_H
#define TOOLS_COMMANDS_CHAOS_FRAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/types.h"

/* The size, API key, API version and correlation id. */
#define FRAMES_REQUEST_HEADER 12
/* With more writes in flight, the responses to the oldest are not recognized.
 */
#define FRAMES_WRITES 256

struct frame_cursor {
    uint8_t header[FRAMES_REQUEST_HEADER];
    size_t header_size;
    size_t body_left;
};

/* For a new connection, set canary_id and zero the rest. */
struct frames {
    struct uuid canary_id;
    struct frame_cursor request, response;
    uint32_t writes[FRAMES_WRITES]; /* a ring of the latest correlation ids */
    size_t n_writes;
    bool in_deletion;                  /* the current request is DeleteTopics */
    uint8_t tail[sizeof(struct uuid)]; /* the latest bytes of its body */
    bool deletes_canary; /* such a request had the canary's name or id */
};

void frames_scan_requests(struct frames *f, const uint8_t *data, size_t size);
/* Returns how many of the bytes precede the first response to a write, or
 * `size` if there is none. */
size_t frames_scan_responses(struct frames *f, const uint8_t *data,
                             size_t size);

#endif
