/* Parses the value of a record's delivery time header. Pure. */
#ifndef PARTITION_SHARE_DELIVERY_TIME_H
#define PARTITION_SHARE_DELIVERY_TIME_H

#include <stdint.h>

#define DELIVERY_TIME_NONE 0 /* a null or empty value, or the number 0 */
#define DELIVERY_TIME_INVALID (-1)

/* Returns milliseconds since 1970, rounded up, or DELIVERY_TIME_NONE or
 * DELIVERY_TIME_INVALID. docs/queues.md lists the accepted formats. */
int64_t delivery_time_parse(const uint8_t *value, int32_t size);

#endif
