/* env_http in the simulator: a function of the test plays all HTTP servers. */
#ifndef SIM_SIM_HTTP_H
#define SIM_SIM_HTTP_H

#include "base/env/env_http.h"

/* If this is NULL or returns NULL, the request gets no response. */
extern const struct env_http_response *(*sim_http_server)(
    const struct env_http *request);

void sim_http_send(struct env_http *request);
void sim_http_cancel(struct env_http *request);

#endif
