#include "tools/commands/records/consume_latest.h"

#include <strings.h>
#include <sys/param.h>

#include "base/mem.h"
#include "client/latest_values.h"
#include "partition/limits.h"
#include "partition/record/key_hash.h"
#include "partition/record/txn_filter.h"
#include "schema/fetch.h"
#include "tools/client/loop.h"
#include "tools/client/properties.h"
#include "tools/client/routes.h"
#include "tools/commands/records/key_filter.h"
#include "tools/commands/records/uncommitted_records.h"
#include "tools/query/configs.h"
#include "tools/query/where.h"

#define PASS_BYTES ((size_t)128 << 20)
#define FETCH_BYTES (4 << 20)
#define FETCH_WAIT_MS 100

struct latest {
    const struct cli *cli;
    const struct record_style *style;
    const char *topic;
    struct uuid topic_id;
    int32_t n_partitions;
    struct routes routes;
    bool committed;
    struct latest_scan *scans; /* by partition; `end` is -1 if not selected */
    struct latest_values values;
    int64_t left;
    bool misplaced; /* a key is not on its murmur2 partition */
};

void consume_latest_check(const struct cli *cli)
{
    static const char *const others[] = {"regex", "offset", "until", "last",
                                         "idle",  "share",  "group"};
    if (!cli_has(cli, "latest")) {
        return;
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (cli_has(cli, others[i])) {
            cli_usage(cli,
                      "--latest and --%s cannot be used together: --latest "
                      "prints each key's current value, and exits. To read "
                      "only new records, use --offset end.",
                      others[i]);
        }
    }
    if (cli_n_arguments(cli) != 1 || cli_argument(cli, 0)[0] == '^') {
        cli_usage(cli, "--latest takes the name of one topic.");
    }
}

/* ---- reading ------------------------------------------------------------- */
static bool add_batch(struct latest *l, struct latest_scan *scan,
                      const uint8_t *batch, size_t size)
{
    struct batch_records reader;
    struct batch_record r;
    bool ok =
        batch_records_open(&reader, batch, size, LIMIT_BATCH_CHECKED) == ERR_OK;
    while (ok && batch_records_next(&reader, &r)) {
        int64_t offset = reader.header.base_offset.v + r.offset_delta;
        if (offset >= scan->position) {
            scan->n_records++;
            latest_values_add(&l->values, scan->partition, offset, &r);
        }
        if (latest_values_need_trim(&l->values)) {
            latest_values_trim(&l->values);
        }
    }
    ok = ok && reader.status == ERR_OK;
    batch_records_close(&reader);
    return ok;
}

static bool add_batches(struct latest *l, struct latest_scan *scan,
                        const struct fetch_response_partition *in)
{
    struct txn_filter filter = {0};
    struct batch_header h;
    int64_t position = scan->position;
    size_t size = (size_t)MAX(in->records.n, 0);
    bool ok = true;
    for (int32_t i = 0; i < in->n_aborted_transactions; i++) {
        txn_filter_exclude(&filter, in->aborted_transactions[i].producer_id,
                           in->aborted_transactions[i].first_offset);
    }
    for (size_t at = 0;
         ok && at < size &&
         batch_header_read(in->records.p + at, size - at, &h) == ERR_OK &&
         batch_size(&h) <= size - at;
         at += batch_size(&h)) {
        const uint8_t *batch = in->records.p + at;
        ok = batch_is_whole(batch, batch_size(&h)) &&
             (!txn_filter_keeps_stable(&filter, &h) || h.record_count == 0 ||
              add_batch(l, scan, batch, batch_size(&h)));
        position = MAX(position, batch_last_offset(&h).v + 1);
    }
    txn_filter_clear(&filter);
    latest_scan_advance(
        scan, position,
        l->committed ? in->last_stable_offset : in->high_watermark);
    return ok;
}

static int16_t fetch(struct latest *l, struct latest_scan *scan, node_id leader)
{
    const struct client_request call = {
        .cli = l->cli,
        .address = routes_address(&l->routes, leader),
        .timeout_ms = client_attempt_ms(l->cli),
        .api = API_FETCH,
        .version = 13};
    struct fetch_request_partition partition = {
        .partition = scan->partition,
        .current_leader_epoch = -1,
        .fetch_offset = scan->position,
        .last_fetched_epoch = -1,
        .log_start_offset = -1,
        .partition_max_bytes = FETCH_BYTES};
    struct fetch_request_topic topic = {
        .topic_id = l->topic_id, .partitions = &partition, .n_partitions = 1};
    struct fetch_request in;
    struct fetch_response out;
    fetch_request_init(&in);
    in.max_wait_ms = scan->position < scan->end ? FETCH_WAIT_MS : 0;
    in.min_bytes = 1;
    in.max_bytes = FETCH_BYTES;
    in.isolation_level = (int8_t)l->committed;
    in.topics = &topic;
    in.n_topics = 1;
    if (!client_request(&call, &in, NULL, &out)) {
        return KAFKA_NETWORK_EXCEPTION;
    }
    if (out.throttle_time_ms > 0) {
        loop_sleep(out.throttle_time_ms);
        client_restart_timeout();
    }
    if (out.n_responses != 1 || out.responses->n_partitions != 1) {
        return out.error_code != KAFKA_NONE ? out.error_code
                                            : KAFKA_NETWORK_EXCEPTION;
    }
    const struct fetch_response_partition *result = out.responses->partitions;
    return result->error_code != KAFKA_NONE || add_batches(l, scan, result)
               ? result->error_code
               : KAFKA_INVALID_RECORD;
}

/* Also an empty partition gets a Fetch, which checks the Read permission. */
static int scan_partition(struct latest *l, struct latest_scan *scan)
{
    int16_t error;
    client_restart_timeout();
    for (bool again = true; again;) {
        node_id leader =
            routes_leader(&l->routes, routes_topic(&l->routes, &l->topic_id),
                          scan->partition);
        int64_t before = scan->position;
        error = fetch(l, scan, leader);
        if (error == KAFKA_NONE && scan->position >= scan->end) {
            return EXIT_DONE;
        }
        if (error == KAFKA_NONE && scan->position > before) {
            client_restart_timeout();
        } else {
            again =
                (error == KAFKA_NONE || partition_error_is_retriable(error)) &&
                routes_retry(&l->routes, leader);
        }
    }
    char what[300];
    snprintf(what, sizeof what, "Partition %d of %.250s could not be read",
             (int)scan->partition, l->topic);
    if (error == KAFKA_NONE || error_is_retriable(error)) {
        return client_no_answer(l->cli, what);
    }
    return client_fail(l->cli, error, what,
                       error == KAFKA_OFFSET_OUT_OF_RANGE
                           ? "records were deleted while it was being read. "
                             "Run the command again"
                       : error == KAFKA_INVALID_RECORD
                           ? "a batch cannot be decoded"
                           : NULL);
}

/* ---- printing ------------------------------------------------------------ */
static void print(struct latest *l, int32_t partition, int64_t offset,
                  const struct batch_record *r)
{
    record_print_fetched(
        stdout, l->style,
        (struct printed_record){.topic = l->topic,
                                .partition = partition,
                                .offset = offset,
                                .has_position = true,
                                .position = l->scans[partition].position},
        r);
    l->left -= l->left > 0;
}

static int32_t partition_of(const struct latest *l, struct wire_bytes key)
{
    return key_partition(key.p, (size_t)key.n, l->n_partitions);
}

static void print_pass(struct latest *l)
{
    const struct latest_values *v = &l->values;
    for (size_t i = 0; i < v->n && l->left != 0; i++) {
        const struct latest_key *key = &v->items[i]->key;
        print(l, key->partition, v->items[i]->offset, &v->items[i]->record);
        l->misplaced |= key->partition != partition_of(l, key->bytes);
    }
    if (v->only.n >= 0 && v->n == 0 && v->cut == NULL &&
        v->from.bytes.p == NULL && record_style_has_position(l->style) &&
        l->scans[partition_of(l, v->only)].end >= 0) {
        print(l, partition_of(l, v->only), -1,
              &(struct batch_record){.timestamp = -1,
                                     .key = v->only.p,
                                     .key_size = v->only.n,
                                     .value_size = -1});
    }
}

/* A write of the --key must not use the position of another partition. */
static int check_key(const struct latest *l)
{
    const struct latest_values *v = &l->values;
    if (v->only.n < 0) {
        return EXIT_DONE;
    }
    if (latest_values_saw_only_binary_keys(v) &&
        strncmp(cli_value(l->cli, "key", ""), "base64:", 7) != 0) {
        return cli_fail(l->cli, EXIT_FAILED,
                        "The keys of %s are binary, such as keys with a "
                        "schema. Give the key's bytes as --key base64:..., or "
                        "omit --key.",
                        l->topic);
    }
    bool needs_one = l->style->format != NULL &&
                     record_style_has_position(l->style) &&
                     !cli_has(l->cli, "partition");
    for (size_t i = 0; needs_one && i < v->n; i++) {
        if (v->items[i]->key.partition != partition_of(l, v->only)) {
            return cli_fail(l->cli, EXIT_FAILED,
                            "The key has a record in partition %d, but its "
                            "murmur2 partition is %d. Choose one for %%P with "
                            "--partition.",
                            (int)v->items[i]->key.partition,
                            (int)partition_of(l, v->only));
        }
    }
    return EXIT_DONE;
}

static void warn_of_misplaced_keys(const struct latest *l)
{
    if (l->misplaced && (configs_key_is(l->cli, RESOURCE_TOPIC, l->topic,
                                        "append.conditions", "optional") ||
                         configs_key_is(l->cli, RESOURCE_TOPIC, l->topic,
                                        "append.conditions", "required"))) {
        fflush(stdout);
        cli_fail(l->cli, EXIT_DONE,
                 "A key is not on its murmur2 partition, so --if-unchanged "
                 "cannot protect it. Write to %s with -X "
                 "partitioner=murmur2_random.",
                 l->topic);
    }
}

/* ---- the command --------------------------------------------------------- */
static int read_passes(struct latest *l, struct offset_list *list,
                       struct wire_bytes only)
{
    struct latest_value *from = NULL;
    int status;
    do {
        l->values = (struct latest_values){
            .budget = PASS_BYTES,
            .only = only,
            .from =
                from != NULL ? from->key : (struct latest_key){.partition = 0}};
        client_restart_timeout();
        status = where_resolve(l->cli, WHERE_COMMITTED,
                               (struct where){.kind = WHERE_BEGINNING}, list);
        for (int i = 0; status == EXIT_DONE && i < list->n; i++) {
            struct latest_scan *scan = &l->scans[list->items[i].partition];
            scan->position = list->items[i].offset;
            status = scan_partition(l, scan);
        }
        if (status == EXIT_DONE) {
            latest_values_trim(&l->values);
            status = check_key(l);
        }
        if (status == EXIT_DONE) {
            print_pass(l);
            status = cli_output_fails() ? EXIT_FAILED : EXIT_DONE;
        }
        mem_free(from);
        from = l->values.cut;
        l->values.cut = NULL;
        latest_values_free(&l->values);
    } while (status == EXIT_DONE && from != NULL && l->left != 0);
    mem_free(from);
    return status;
}

/* Finds the topic's id, and the partitions' end offsets. */
static int begin_scans(struct latest *l, struct offset_list *ends)
{
    const struct metadata_response *m = &l->routes.metadata;
    bool known = routes_refresh(&l->routes, client_attempt_ms(l->cli));
    while (!known || m->n_topics != 1 ||
           m->topics->n_partitions <= ends->items[ends->n - 1].partition) {
        known = routes_retry(&l->routes, KAFKA_ANY_BROKER);
        if (!known) {
            return client_no_answer(l->cli, "The topic was not described");
        }
    }
    int status = where_resolve(l->cli, WHERE_COMMITTED,
                               (struct where){.kind = WHERE_END}, ends);
    l->topic_id = m->topics->topic_id;
    l->n_partitions = m->topics->n_partitions;
    l->scans = mem_alloc((size_t)l->n_partitions * sizeof *l->scans);
    for (int32_t i = 0; i < l->n_partitions; i++) {
        const struct partition_offset *p = offset_list_find(ends, l->topic, i);
        l->scans[i] = (struct latest_scan){.partition = i,
                                           .end = p != NULL ? p->offset : -1};
    }
    return status;
}

int consume_latest(const struct cli *cli, const struct record_style *style,
                   int64_t count)
{
    const struct wire_str name = wire_str_of(cli_argument(cli, 0));
    struct key_filter key = key_filter_read(cli);
    struct latest l = {
        .cli = cli,
        .style = style,
        .topic = name.p,
        .routes = {.cli = cli, .topics = &name, .n_topics = 1},
        .committed = strcasecmp(client_property(cli, "isolation.level", ""),
                                "read_uncommitted") != 0,
        .left = count};
    struct uncommitted held = {0};
    int status = EXIT_DONE;
    struct offset_list *list = where_partitions(cli, l.topic, &status);
    if (list != NULL) {
        offset_list_sort(list);
        status = begin_scans(&l, list);
    }
    if (list != NULL && status == EXIT_DONE) {
        held = l.committed ? uncommitted_find(cli, list, INT64_MAX) : held;
        status =
            read_passes(&l, list,
                        (struct wire_bytes){
                            key.key, key.key != NULL ? (int32_t)key.size : -1});
    }
    if (status == EXIT_DONE) {
        uncommitted_report(cli, &held);
        warn_of_misplaced_keys(&l);
    }
    mem_free(l.scans);
    arena_free(&l.routes.arena);
    offset_list_free(list);
    key_filter_free(&key);
    return status;
}
