#include "metadata/controller/dedicated_controllers.h"

bool is_dedicated_controller(const struct image_broker *registration)
{
    return registration != NULL && registration->host[0] == '\0' &&
           registration->port == 0;
}

int image_count_controllers(const struct image *image)
{
    const struct image_broker *const *nodes;
    int n = image_brokers(image, &nodes), count = 0;
    for (int i = 0; i < n; i++) {
        count += is_dedicated_controller(nodes[i]);
    }
    return count;
}
