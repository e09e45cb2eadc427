/* Dedicated controllers (process.roles=controller) vote on the metadata, get no
 * partitions and are not shown to clients. From LEVEL_ROLES on, a dedicated
 * controller registers like a broker, but without a client address. */
#ifndef METADATA_CONTROLLER_DEDICATED_CONTROLLERS_H
#define METADATA_CONTROLLER_DEDICATED_CONTROLLERS_H

#include "metadata/image/image.h"

/* Returns false if `registration` is NULL. */
bool is_dedicated_controller(const struct image_broker *registration);
int image_count_controllers(const struct image *image);

#endif
