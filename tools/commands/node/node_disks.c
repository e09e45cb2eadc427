#include "tools/commands/node/node_disks.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "schema/describe_log_dirs.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/partition/move_state.h"

#define DIRS_VERSION 4
#define KEY_SIZE (TOPIC_NAME_MAX + 16)

/* Sizes are stored in JSON objects, under "topic/partition". */
static const char *key_of(struct wire_str topic, int64_t partition,
                          char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, "%.*s/%d", topic.n > 0 ? (int)topic.n : 0,
             topic.n > 0 ? topic.p : "", (int)partition);
    return key;
}

static int64_t size_in(const json_t *sizes, const char *key)
{
    return json_integer_value(json_object_get(sizes, key));
}

static void keep_largest(json_t *sizes, const char *key, int64_t bytes)
{
    if (bytes > size_in(sizes, key)) {
        json_object_set_new(sizes, key, json_integer(bytes));
    }
}

static void add_sizes(const struct describe_log_dirs_response_result *dir,
                      json_t *own, json_t *all)
{
    char key[KEY_SIZE];
    for (int t = 0; t < dir->n_topics; t++) {
        for (int i = 0; i < dir->topics[t].n_partitions; i++) {
            const struct describe_log_dirs_response_partition *p =
                &dir->topics[t].partitions[i];
            key_of(dir->topics[t].name, p->partition_index, key);
            keep_largest(own, key, p->partition_size);
            keep_largest(all, key, p->partition_size);
        }
    }
}

/* Returns the sizes of the broker's replicas. */
static json_t *query_broker(const struct cli *cli, struct node *node,
                            json_t *all)
{
    struct describe_log_dirs_request in;
    struct describe_log_dirs_response out;
    const struct client_request call = {.cli = cli,
                                        .address = node->address,
                                        .timeout_ms = NODE_CALL_MS,
                                        .api = API_DESCRIBE_LOG_DIRS,
                                        .version = DIRS_VERSION};
    json_t *own = json_object();
    describe_log_dirs_request_init(&in);
    in.n_topics = -1; /* all topics */
    in.mark_repeated_space = true;
    if (!node->up || node->settings.disk_high_percent == 0 ||
        !client_request(&call, &in, NULL, &out)) {
        return own;
    }
    node->disk.high_percent = node->settings.disk_high_percent;
    for (int i = 0; i < out.n_results; i++) {
        const struct describe_log_dirs_response_result *dir = &out.results[i];
        add_sizes(dir, own, all);
        if (dir->total_bytes > 0 && dir->usable_bytes >= 0) {
            int64_t writable =
                dir->usable_bytes -
                (int64_t)disk_space_margin((uint64_t)dir->total_bytes);
            const struct placement_disk one = {
                .total = dir->total_bytes,
                .free = dir->usable_bytes,
                .high_percent = node->disk.high_percent};
            if (out.n_results > 1 && space_is_above(&one, SPACE_HIGH_MARK, 0)) {
                snprintf(node->full_dir, sizeof node->full_dir, "%.*s",
                         dir->log_dir.n > 0 ? (int)dir->log_dir.n : 0,
                         dir->log_dir.n > 0 ? dir->log_dir.p : "");
            }
            if (!dir->repeats_space) {
                node->disk.total += dir->total_bytes;
                node->disk.free += dir->usable_bytes;
            }
            if (writable > node->disk.writable) {
                node->disk.writable = writable;
            }
        }
    }
    return own;
}

static void count_move(struct nodes *nodes, const json_t *own,
                       const json_t *move)
{
    char key[KEY_SIZE];
    key_of(wire_str_of(row_text(move, "topic")), row_integer(move, "partition"),
           key);
    for (int i = 0; i < nodes->n; i++) {
        struct node *n = &nodes->list[i];
        int64_t has = size_in(json_array_get(own, (size_t)i), key);
        if (!move_state_has(json_object_get(move, "to"), n->id)) {
            space_release(&n->disk, has);
        } else if (!move_state_has(json_object_get(move, "from"), n->id)) {
            space_take(&n->disk, size_in(nodes->sizes, key) - has);
        }
    }
}

void node_disks_query(const struct cli *cli, struct nodes *nodes)
{
    json_t *own = json_array();
    ASSERT(nodes->sizes == NULL);
    nodes->sizes = json_object();
    for (int i = 0; i < nodes->n; i++) {
        json_array_append_new(own,
                              query_broker(cli, &nodes->list[i], nodes->sizes));
    }
    for (size_t i = 0; i < json_array_size(nodes->moves); i++) {
        count_move(nodes, own, json_array_get(nodes->moves, i));
    }
    json_decref(own);
}

int64_t node_disks_size(const struct nodes *nodes, const char *topic,
                        int32_t partition)
{
    char key[KEY_SIZE];
    return size_in(nodes->sizes, key_of(wire_str_of(topic), partition, key));
}
