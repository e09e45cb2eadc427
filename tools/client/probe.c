#include "tools/client/probe.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "schema/describe_log_dirs.h"
#include "tools/client/metadata.h"

#define PROBE_DISK_VERSION 5

static void find_controller(const struct metadata_response *response,
                            struct probe *out)
{
    out->controller = response->controller_id;
    out->controller_address[0] = '\0';
    for (int i = 0; i < response->n_brokers; i++) {
        const struct metadata_response_broker *b = &response->brokers[i];
        if (b->node_id == response->controller_id) {
            address_write_wire(b->host, b->port, out->controller_address);
        }
    }
}

bool probe_broker(const struct cli *cli, const char *address, int timeout_ms,
                  struct probe *out)
{
    struct metadata_response response;
    const struct client_request call = {
        .cli = cli, .address = address, .timeout_ms = timeout_ms};
    bool ok = client_brokers(call, false, NULL, &response) != NULL;
    if (ok) {
        out->n_brokers = response.n_brokers;
        find_controller(&response, out);
    }
    return ok;
}

static bool lacks_more(const struct describe_log_dirs_response_result *a,
                       const struct describe_log_dirs_response_result *b)
{
    double has_a = (double)a->usable_bytes * (double)b->total_bytes;
    double has_b = (double)b->usable_bytes * (double)a->total_bytes;
    return a->is_cordoned != b->is_cordoned ? a->is_cordoned : has_a < has_b;
}

static void look(const struct describe_log_dirs_response *told,
                 struct probe_disk *out)
{
    const struct describe_log_dirs_response_result *worst = &told->results[0];
    out->all_cordoned = true;
    out->offline[0] = '\0';
    for (int i = 0; i < told->n_results; i++) {
        const struct describe_log_dirs_response_result *dir = &told->results[i];
        if (dir->error_code != 0) {
            size_t used = strlen(out->offline);
            snprintf(out->offline + used, sizeof out->offline - used, "%s%.*s",
                     used > 0 ? ", " : "", (int)dir->log_dir.n, dir->log_dir.p);
            continue;
        }
        out->all_cordoned = out->all_cordoned && dir->is_cordoned;
        if (worst->error_code != 0 || lacks_more(dir, worst)) {
            worst = dir;
        }
    }
    snprintf(out->dir, sizeof out->dir, "%.*s", (int)worst->log_dir.n,
             worst->log_dir.p);
    out->cordoned = worst->is_cordoned;
    out->bytes = worst->total_bytes;
    out->available = worst->usable_bytes;
}

bool probe_disk(const struct cli *cli, const char *address, int timeout_ms,
                struct probe_disk *out)
{
    struct describe_log_dirs_request request;
    struct describe_log_dirs_response response;
    struct client_request call = {.cli = cli,
                                  .address = address,
                                  .timeout_ms = timeout_ms,
                                  .api = API_DESCRIBE_LOG_DIRS,
                                  .version = PROBE_DISK_VERSION};
    describe_log_dirs_request_init(&request);
    request.n_topics = 0; /* of none: the directories alone */
    bool ok = client_request(&call, &request, NULL, &response) &&
              response.n_results > 0;
    if (ok) {
        look(&response, out);
    }
    return ok;
}
