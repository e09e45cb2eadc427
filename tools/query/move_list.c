#include "tools/query/move_list.h"

#include "base/arena.h"
#include "schema/list_partition_reassignments.h"
#include "tools/client/request.h"
#include "tools/query/nodes.h"

static json_t *row_of(
    struct wire_str topic,
    const struct list_partition_reassignments_response_partition *p)
{
    json_t *from = json_array();
    int n_stay = p->n_replicas - p->n_removing_replicas;
    for (int k = 0; k < p->n_replicas; k++) {
        if (!nodes_among(p->adding_replicas, p->n_adding_replicas,
                         p->replicas[k])) {
            json_array_append_new(from, json_integer(p->replicas[k]));
        }
    }
    return json_pack("{s:s%, s:i, s:o, s:o, s:s}", "topic", topic.p,
                     (size_t)topic.n, "partition", (int)p->partition_index,
                     "from", from, "to", output_ids(p->replicas, n_stay),
                     "state", "moving");
}

json_t *move_list_query(const struct cli *cli, int timeout_ms, int16_t *error)
{
    struct list_partition_reassignments_request in;
    struct list_partition_reassignments_response out;
    const struct client_request call = {
        .cli = cli,

        .timeout_ms = timeout_ms,
        .api = API_LIST_PARTITION_REASSIGNMENTS};
    list_partition_reassignments_request_init(&in);
    in.n_topics = -1; /* all topics */
    bool answered = client_request(&call, &in, NULL, &out);
    *error = answered ? out.error_code : 0;
    json_t *rows = answered && *error == 0 ? json_array() : NULL;
    for (int t = 0; rows != NULL && t < out.n_topics; t++) {
        for (int i = 0; i < out.topics[t].n_partitions; i++) {
            json_array_append_new(
                rows, row_of(out.topics[t].name, &out.topics[t].partitions[i]));
        }
    }
    return rows;
}
