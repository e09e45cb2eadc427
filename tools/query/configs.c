#include "tools/query/configs.h"

#include "base/mem.h"
#include "tools/client/request.h"

bool configs_of_topics(const struct cli *cli, const char *const *names, int n,
                       const char *key, struct arena *arena,
                       struct describe_configs_response *out, int *status)
{
    struct wire_str only = wire_str_of(key);
    const struct describe_configs_request in = {
        .resources = mem_alloc((size_t)n * sizeof *in.resources),
        .n_resources = n};
    for (int i = 0; i < n; i++) {
        in.resources[i] = (struct describe_configs_request_resource){
            RD_KAFKA_RESOURCE_TOPIC, wire_str_of(names[i]), &only,
            key != NULL ? 1 : -1};
    }
    bool ok =
        admin_call(cli, API_DESCRIBE_CONFIGS, 1, "The request got no response",
                   &in, arena, out, status);
    mem_free(in.resources);
    return ok;
}
