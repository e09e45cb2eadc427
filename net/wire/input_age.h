/* How long the bytes of a connection have waited in the sockets' buffers, which
 * can hold minutes of a slowed producer's requests. A pure state machine. */
#ifndef NET_WIRE_INPUT_AGE_H
#define NET_WIRE_INPUT_AGE_H

#include <stdint.h>

#define INPUT_AGE_MARKS 16
#define INPUT_AGE_MARK_MS 3000

/* All zero is a new one. Positions count the stream's bytes. */
struct input_age {
    unsigned n;
    struct input_mark {
        uint64_t position, ms;
    } marks[INPUT_AGE_MARKS]; /* the oldest first */
};

/* The client has sent everything up to `position` by now. */
void input_age_note(struct input_age *age, uint64_t position, uint64_t now_ms);
/* The least age of the bytes up to `position`. Positions must not decrease. */
uint64_t input_age_ms(struct input_age *age, uint64_t position,
                      uint64_t now_ms);

#endif
