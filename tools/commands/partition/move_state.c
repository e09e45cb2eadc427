#include "tools/commands/partition/move_state.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/shard/copy_rate.h"
#include "schema/describe_log_dirs.h"
#include "tools/cli/row.h"
#include "tools/client/metadata.h"
#include "tools/query/nodes.h"
#include "tools/cli/output.h"
#include "tools/cli/status_line.h"
#include "metadata/placement/replica_policy.h"
#include "tools/commands/partition/partition_target.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/client/request.h"
#include "tools/cli/partition_index.h"

#define DIRS_VERSION 4

/* One broker's log directories. A broker that is down is not queried. */
struct disk {
    const struct node *node;
    bool told;
    struct arena arena;
    struct describe_log_dirs_response dirs;
    json_t *replicas; /* by partition: [size, position in dirs.results] */
};

static void index_directory(struct disk *disk, int d)
{
    const struct describe_log_dirs_response_result *dir =
        &disk->dirs.results[d];
    for (int t = 0; t < dir->n_topics; t++) {
        for (int i = 0; i < dir->topics[t].n_partitions; i++) {
            const struct describe_log_dirs_response_partition *p =
                &dir->topics[t].partitions[i];
            if (!p->is_future_key) {
                partition_index_put(
                    disk->replicas, dir->topics[t].name, p->partition_index,
                    json_pack("[I, i]", (json_int_t)p->partition_size, d));
            }
        }
    }
}

static void disk_query(const struct cli *cli, struct disk *disk)
{
    struct describe_log_dirs_request in;
    const struct client_request call = {.cli = cli,
                                        .address = disk->node->address,
                                        .timeout_ms = NODE_CALL_MS,
                                        .api = API_DESCRIBE_LOG_DIRS,
                                        .version = DIRS_VERSION};
    describe_log_dirs_request_init(&in);
    in.n_topics = -1; /* all topics */
    arena_init(&disk->arena, 0);
    disk->told = disk->node->up && !disk->node->settings.silent &&
                 client_request(&call, &in, &disk->arena, &disk->dirs);
    disk->replicas = json_object();
    for (int d = 0; disk->told && d < disk->dirs.n_results; d++) {
        index_directory(disk, d);
    }
}

static struct disk *disks_query(const struct cli *cli,
                                const struct nodes *nodes)
{
    struct disk *disks = mem_zalloc(((size_t)nodes->n + 1) * sizeof *disks);
    for (int k = 0; k < nodes->n; k++) {
        disks[k].node = &nodes->list[k];
        disk_query(cli, &disks[k]);
    }
    return disks;
}

static void disks_free(struct disk *disks, int n)
{
    for (int k = 0; k < n; k++) {
        json_decref(disks[k].replicas);
        arena_free(&disks[k].arena);
    }
    mem_free(disks);
}

/* A replica's size and location; all zero if the broker has no such replica. */
struct files {
    int64_t size;
    struct wire_str directory;
};

static struct files files_on(const struct disk *disk, const char *topic,
                             json_int_t partition)
{
    const json_t *found =
        partition_index_get(disk->replicas, wire_str_of(topic), partition);
    if (found == NULL) {
        return (struct files){0};
    }
    json_int_t d = json_integer_value(json_array_get(found, 1));
    return (struct files){json_integer_value(json_array_get(found, 0)),
                          disk->dirs.results[d].log_dir};
}

static const struct disk *disk_of(const struct disk *disks, int n,
                                  json_int_t node)
{
    for (int i = 0; i < n; i++) {
        if (disks[i].node->id == node) {
            return &disks[i];
        }
    }
    return NULL;
}

/* The bytes still to copy, or -1 if no current replica reports its size. */
static int64_t bytes_left(const json_t *row, const struct disk *disks, int n)
{
    const char *topic = row_text(row, "topic");
    json_int_t partition = row_integer(row, "partition");
    int64_t whole = -1, left = 0;
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(row, "from"), i, node)
    {
        const struct disk *disk = disk_of(disks, n, json_integer_value(node));
        if (disk != NULL && disk->told) {
            int64_t size = files_on(disk, topic, partition).size;
            whole = size > whole ? size : whole;
        }
    }
    json_array_foreach(json_object_get(row, "to"), i, node)
    {
        const struct disk *disk = disk_of(disks, n, json_integer_value(node));
        int64_t has = disk == NULL ? 0 : files_on(disk, topic, partition).size;
        bool stays = move_state_has(json_object_get(row, "from"),
                                    json_integer_value(node));
        left += !stays && has < whole ? whole - has : 0;
    }
    return whole < 0 ? -1 : left;
}

static bool is_new_replica(const json_t *row, int32_t id)
{
    return move_state_has(json_object_get(row, "to"), id) &&
           !move_state_has(json_object_get(row, "from"), id);
}

static struct files files_of(const json_t *row, const struct disk *disk)
{
    return files_on(disk, row_text(row, "topic"),
                    row_integer(row, "partition"));
}

static int64_t bytes_copied(const json_t *row, const struct disk *disks, int n)
{
    int64_t sum = 0;
    for (int i = 0; i < n; i++) {
        sum += is_new_replica(row, disks[i].node->id)
                   ? files_of(row, &disks[i]).size
                   : 0;
    }
    return sum;
}

/* The most free space in any of the broker's directories, or -1 if unknown. */
static int64_t free_space_on(const struct disk *disk)
{
    int64_t most = -1;
    for (int d = 0; disk->told && d < disk->dirs.n_results; d++) {
        int64_t usable = disk->dirs.results[d].usable_bytes;
        most = usable > most ? usable : most;
    }
    return most;
}

/* A message if a destination broker lacks the disk space, or else JSON null. */
static json_t *lacks_space(const json_t *row, const struct disk *disks, int n)
{
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(row, "to"), i, node)
    {
        const struct disk *disk = disk_of(disks, n, json_integer_value(node));
        if (disk == NULL || free_space_on(disk) < 0) {
            continue;
        }
        json_t *alone = json_copy((json_t *)(uintptr_t)row);
        json_object_set_new(alone, "to", json_pack("[O]", node));
        int64_t left = bytes_left(alone, disks, n);
        json_decref(alone);
        if (left > free_space_on(disk)) {
            return json_sprintf(
                "broker %d does not have enough free disk space",
                (int)disk->node->id);
        }
    }
    return json_null();
}

/* A message about down brokers that are destinations or are needed for a
 * majority. */
static json_t *lacks_brokers(const json_t *row, const struct disk *disks, int n)
{
    char text[256] = "";
    size_t used = 0;
    int up = 0, of = 0;
    for (int i = 0; i < n; i++) {
        bool has =
            move_state_has(json_object_get(row, "from"), disks[i].node->id);
        of += has;
        up += has && disks[i].node->up;
        if (is_new_replica(row, disks[i].node->id) && !disks[i].node->up &&
            used < sizeof text) {
            used += (size_t)snprintf(
                text + used, sizeof text - used, "%sbroker %d is down",
                used > 0 ? ", " : "", (int)disks[i].node->id);
        }
    }
    for (int i = 0; i < n && up <= of / 2; i++) {
        if (move_state_has(json_object_get(row, "from"), disks[i].node->id) &&
            !disks[i].node->up && used < sizeof text) {
            used += (size_t)snprintf(
                text + used, sizeof text - used,
                "%sbroker %d is down and needed for a majority",
                used > 0 ? ", " : "", (int)disks[i].node->id);
        }
    }
    return used == 0 ? NULL : json_string(text);
}

/* A message about a problem on a broker that counts as up and should have the
 * replica, or NULL. */
static json_t *trouble_at(const json_t *row, const struct disk *disk)
{
    if (disk->node->up && !disk->told) {
        return json_sprintf("broker %d does not respond", (int)disk->node->id);
    }
    bool lacks = disk->told && json_object_get(row, "state") != NULL &&
                 files_of(row, disk).directory.p == NULL;
    for (int d = 0; lacks && d < disk->dirs.n_results; d++) {
        const struct describe_log_dirs_response_result *dir =
            &disk->dirs.results[d];
        if (dir->error_code != 0) {
            json_t *path = output_bytes(dir->log_dir.p, (size_t)dir->log_dir.n);
            json_t *text =
                json_sprintf("the log directory %s of broker %d has failed",
                             json_string_value(path), (int)disk->node->id);
            json_decref(path);
            return text;
        }
    }
    return NULL;
}

static json_t *waits_for(const json_t *row, const struct nodes *nodes,
                         const struct disk *disks)
{
    const struct metadata_response_partition *p = partition_of_row(nodes, row);
    bool led = p == NULL || p->leader_id >= 0;
    json_t *why = lacks_brokers(row, disks, nodes->n);
    for (int i = 0; i < nodes->n && why == NULL; i++) {
        int32_t id = disks[i].node->id;
        if (is_new_replica(row, id) || (p != NULL && p->leader_id == id) ||
            (!led && move_state_has(json_object_get(row, "from"), id))) {
            why = trouble_at(row, &disks[i]);
        }
    }
    if (why == NULL) {
        why = led ? lacks_space(row, disks, nodes->n)
                  : json_string("the partition has no leader");
    }
    return json_is_null(why) && nodes->paused &&
                   json_is_array(json_object_get(row, "to"))
               ? json_string(MOVE_PAUSED)
               : why;
}

void move_state_fill(const struct cli *cli, const struct nodes *nodes,
                     json_t *rows)
{
    size_t i;
    json_t *row;
    if (json_array_size(rows) == 0) {
        return;
    }
    struct disk *disks = disks_query(cli, nodes);
    json_array_foreach(rows, i, row)
    {
        int64_t left = bytes_left(row, disks, nodes->n);
        json_object_set_new(row, "left",
                            left < 0 ? json_null() : json_integer(left));
        json_object_set_new(row, "copied",
                            json_integer(bytes_copied(row, disks, nodes->n)));
        json_object_set_new(row, "waits", waits_for(row, nodes, disks));
    }
    disks_free(disks, nodes->n);
}

void move_state_add(const struct cli *cli, json_t *rows)
{
    struct nodes nodes;
    if (json_array_size(rows) > 0 &&
        nodes_query_moves(cli, client_timeout_ms(cli), &nodes)) {
        move_state_fill(cli, &nodes, rows);
        nodes_free(&nodes);
    }
}

void move_state_add_files(const struct cli *cli, const struct nodes *nodes,
                          json_t *rows)
{
    struct disk *disks = disks_query(cli, nodes);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const struct disk *disk =
            disk_of(disks, nodes->n, row_integer(row, "node"));
        struct files f = disk != NULL ? files_of(row, disk) : (struct files){0};
        json_object_set_new(
            row, "bytes",
            f.directory.p == NULL ? json_null() : json_integer(f.size));
        json_object_set_new(row, "directory",
                            output_bytes(f.directory.p, (size_t)f.directory.n));
    }
    disks_free(disks, nodes->n);
}

int64_t move_state_sum(const json_t *rows)
{
    return row_sum(rows, "left");
}

/* Adds the row's bytes to each new replica's broker in `received`. Returns the
 * largest total among those brokers. */
static int64_t add_shares(json_t *received, const json_t *row)
{
    const json_t *to = json_object_get(row, "to");
    const json_t *from = json_object_get(row, "from");
    int64_t n = 0, most = 0;
    size_t i;
    json_t *node;
    json_array_foreach(to, i, node)
    {
        n += !move_state_has(from, json_integer_value(node));
    }
    json_array_foreach(to, i, node)
    {
        char id[24];
        if (n == 0 || move_state_has(from, json_integer_value(node))) {
            continue;
        }
        snprintf(id, sizeof id, "%lld", (long long)json_integer_value(node));
        int64_t bytes =
            row_integer(received, id) + row_integer(row, "left") / n;
        json_object_set_new(received, id, json_integer(bytes));
        most = bytes > most ? bytes : most;
    }
    return most;
}

/* Estimates the duration of the moves. The rate limit applies per broker, so
 * the broker that receives the most takes longest. */
static int64_t seconds_at(const json_t *rows, int64_t rate)
{
    json_t *received = json_object();
    int64_t most = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        int64_t bytes = add_shares(received, json_array_get(rows, i));
        most = bytes > most ? bytes : most;
    }
    json_decref(received);
    return most / rate + 1;
}

void move_state_print_sum(const struct cli *cli, const json_t *rows)
{
    char size[32], pace[32];
    int64_t sum = move_state_sum(rows);
    status_line_size(sum, size, sizeof size);
    fflush(stdout);
    if (sum == 0) {
        fprintf(stderr, "%s would be copied.\n", size);
        return;
    }
    int64_t limit =
        nodes_query_number(cli, client_timeout_ms(cli), MOVE_LIMIT_KEY);
    int64_t rate = limit > 0 ? limit : (int64_t)COPY_RATE_INITIAL;
    int64_t seconds = seconds_at(rows, rate);
    status_line_size(rate, pace, sizeof pace);
    fprintf(stderr,
            "%s would be copied. That takes about %lld:%02d at %s/s per "
            "broker, %s%s.\n",
            size, (long long)(seconds / 60), (int)(seconds % 60), pace,
            limit > 0
                ? "which is the configured limit"
                : "on an idle cluster; under load, the rate starts at 4 MiB/s "
                  "and rises while produce latency allows",
            move_state_pause(cli));
}

const char *move_state_pause(const struct cli *cli)
{
    bool paused = false;
    (void)nodes_query_flag(cli, NODE_CALL_MS, PAUSED_KEY, "true", &paused);
    return paused ? "; " MOVE_PAUSED : "";
}

/* ---- hiding new replicas ------------------------------------------------- */
bool move_state_has(const json_t *list, json_int_t node)
{
    size_t i;
    json_t *one;
    json_array_foreach(list, i, one)
    {
        if (json_integer_value(one) == node) {
            return true;
        }
    }
    return false;
}

static void leave_out(struct metadata_response_partition *p, const json_t *from)
{
    int n = 0;
    for (int i = 0; i < p->n_replica_nodes; i++) {
        if (move_state_has(from, p->replica_nodes[i])) {
            p->replica_nodes[n++] = p->replica_nodes[i];
        }
    }
    p->n_replica_nodes = n;
}

static bool any_under_replicated(const struct metadata_response *m)
{
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            if (m->topics[t].partitions[i].n_isr_nodes <
                m->topics[t].partitions[i].n_replica_nodes) {
                return true;
            }
        }
    }
    return false;
}

/* Whether the partition is shown in the middle of a move from these brokers. */
static bool is_mid_move(const struct metadata_response_partition *p,
                        const json_t *from)
{
    size_t n = 0;
    for (int i = 0; i < p->n_replica_nodes; i++) {
        n += move_state_has(from, p->replica_nodes[i]);
    }
    return n == json_array_size(from) && p->n_isr_nodes < p->n_replica_nodes;
}

/* Removes from `m` the replicas that the moves are adding. `older` means that
 * the moves were read before the metadata, and may have ended. */
static void leave_out_all(const struct metadata_response *m,
                          const json_t *moves, bool older)
{
    size_t i;
    json_t *row;
    json_array_foreach(moves, i, row)
    {
        const json_t *from = json_object_get(row, "from");
        const struct metadata_response_topic *t =
            client_find_topic(m, row_text(row, "topic"));
        for (int k = 0; t != NULL && k < t->n_partitions; k++) {
            struct metadata_response_partition *p = &t->partitions[k];
            if (p->partition_index == row_integer(row, "partition") &&
                (!older || is_mid_move(p, from))) {
                leave_out(p, from);
            }
        }
    }
}

/* Fetches the current moves, and removes their new replicas from `m`. NULL if
 * all replicas are in sync, or the request fails. */
static json_t *hide_new_replicas(const struct cli *cli,
                                 const struct metadata_response *m)
{
    int status = 0;
    json_t *moves =
        any_under_replicated(m) ? partition_moving(cli, &status) : NULL;
    leave_out_all(m, moves, false);
    return moves;
}

/* Metadata and moves come from two requests, and a move may end between them.
 * If the moves do not explain every out-of-sync replica, the metadata is read
 * again, so that the moves are known from both before and after that read. */
const struct metadata_response *move_state_metadata(const struct cli *cli,
                                                    int *status)
{
    const struct metadata_response *m = client_metadata(cli, status);
    const struct metadata_response *again = NULL;
    json_t *before = m == NULL ? NULL : hide_new_replicas(cli, m);
    if (before != NULL && any_under_replicated(m)) {
        again = client_try_metadata(cli, 0);
    }
    if (again != NULL) {
        client_metadata_free(m);
        m = again;
        json_decref(hide_new_replicas(cli, m));
        leave_out_all(m, before, true);
    }
    json_decref(before);
    return m;
}
