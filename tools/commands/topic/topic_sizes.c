/* The result maps "topic/partition" to the list of its replicas' sizes. */
#include "tools/commands/topic/topic_sizes.h"

#include "schema/describe_log_dirs.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/client/address.h"
#include "tools/client/request.h"

#define VERSION 4
#define BROKER_MS 1000 /* a hung broker must not hold up the listing */
#define KEY_SIZE 280

static void make_key(struct wire_str topic, int partition, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, "%.*s/%d", (int)topic.n, topic.p, partition);
}

static void add_topic(json_t *sizes,
                      const struct describe_log_dirs_response_topic *topic)
{
    for (int i = 0; i < topic->n_partitions; i++) {
        char key[KEY_SIZE];
        make_key(topic->name, topic->partitions[i].partition_index, key);
        if (json_object_get(sizes, key) == NULL) {
            json_object_set_new(sizes, key, json_array());
        }
        json_array_append_new(
            json_object_get(sizes, key),
            json_pack("{s:I, s:I}", "local",
                      (json_int_t)topic->partitions[i].partition_size, "remote",
                      (json_int_t)topic->partitions[i].remote_size));
    }
}

static void add_broker(const struct cli *cli,
                       const struct metadata_response_broker *broker,
                       const struct describe_log_dirs_request *request,
                       json_t *sizes)
{
    char address[ADDRESS_TEXT_SIZE];
    struct arena arena = {0};
    struct describe_log_dirs_response response;
    int left_ms = client_timeout_ms(cli);
    const struct client_request call = {
        .cli = cli,
        .address = address,
        .timeout_ms = left_ms < BROKER_MS ? left_ms : BROKER_MS,
        .api = API_DESCRIBE_LOG_DIRS,
        .version = VERSION};
    address_write_wire(broker->host, broker->port, address);
    if (client_request(&call, request, &arena, &response)) {
        for (int d = 0; d < response.n_results; d++) {
            for (int t = 0; t < response.results[d].n_topics; t++) {
                add_topic(sizes, &response.results[d].topics[t]);
            }
        }
    }
    arena_free(&arena);
}

static struct describe_log_dirs_request request_for(
    struct arena *arena, const struct metadata_response_topic *topics, int n)
{
    struct describe_log_dirs_request request = {.n_topics = n,
                                                .include_remote_sizes = true};
    request.topics = arena_array(arena, (size_t)n, sizeof *request.topics);
    for (int t = 0; t < n; t++) {
        struct describe_log_dirs_request_topic *to = &request.topics[t];
        to->topic = topics[t].name;
        to->n_partitions = topics[t].n_partitions;
        to->partitions = arena_array(arena, (size_t)to->n_partitions,
                                     sizeof *to->partitions);
        for (int i = 0; i < to->n_partitions; i++) {
            to->partitions[i] = topics[t].partitions[i].partition_index;
        }
    }
    return request;
}

json_t *topic_sizes_request(const struct cli *cli,
                            const struct metadata_response *cluster,
                            const struct metadata_response_topic *topics, int n,
                            bool always)
{
    json_t *sizes = json_object();
    struct arena arena;
    if ((cli_output(cli) == OUTPUT_TABLE && !always) || n == 0) {
        return sizes;
    }
    arena_init(&arena, 0);
    struct describe_log_dirs_request request = request_for(&arena, topics, n);
    for (int i = 0; i < cluster->n_brokers; i++) {
        add_broker(cli, &cluster->brokers[i], &request, sizes);
    }
    arena_free(&arena);
    return sizes;
}

void topic_sizes_set(const json_t *sizes, const char *topic, int first, int n,
                     json_t *row)
{
    json_int_t bytes = 0, disk_bytes = 0, remote_bytes = 0;
    bool known = true, tiered = false;
    for (int partition = first; partition < first + n && known; partition++) {
        char key[KEY_SIZE];
        json_int_t largest = 0, largest_remote = 0;
        make_key(wire_str_of(topic), partition, key);
        const json_t *replicas = json_object_get(sizes, key);
        for (size_t i = 0; i < json_array_size(replicas); i++) {
            json_int_t size = row_integer(json_array_get(replicas, i), "local");
            json_int_t remote =
                row_integer(json_array_get(replicas, i), "remote");
            tiered = tiered || remote >= 0;
            largest_remote = remote > largest_remote ? remote : largest_remote;
            largest = size > largest ? size : largest;
            disk_bytes += size;
        }
        bytes += largest;
        remote_bytes += largest_remote;
        known = replicas != NULL;
    }
    json_object_set_new(row, "bytes",
                        known ? json_integer(bytes) : json_null());
    json_object_set_new(row, "disk_bytes",
                        known ? json_integer(disk_bytes) : json_null());
    if (tiered) {
        row_set_number(row, "remote_bytes", known ? remote_bytes : -1);
    }
}

void topic_sizes_show(json_t *rows)
{
    quantity_show_as_size(rows, "bytes");
    quantity_show_as_size(rows, "disk_bytes");
    quantity_show_as_size(rows, "remote_bytes");
}
