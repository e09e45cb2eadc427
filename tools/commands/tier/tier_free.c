/* Repeats FreeTier requests until every folder has been listed: once to count
 * for the prompt, and once to delete. The brokers decide what may go. */
#include "tools/commands/tier/tier_free.h"

#include "base/mem.h"
#include "schema/free_tier.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/quantity.h"
#include "tools/cli/row.h"
#include "tools/cli/status_line.h"
#include "tools/client/metadata.h"
#include "tools/commands/backup/brokers.h"
#include "tools/query/tier.h"

#define PARTITIONS_PER_REQUEST 16
#define PURGED_TOPIC (-1) /* in place of a partition's index */
#define CONSEQUENCE                                                        \
    "Snapshots, copies, forks and attached restores that refer to these "  \
    "objects lose them. If this cluster is an unforked copy, so does the " \
    "original."

const struct cli_option tier_free_options[] = {CLI_CLIENT_OPTIONS,
                                               CLI_CONFIRM_OPTIONS,
                                               CLI_WAIT_OPTION,
                                               CLI_OUTPUT_OPTION,
                                               {0}};
const char tier_free_more[] =
    "A full store also stops the normal deletion, which needs small writes.\n"
    "This command deletes the objects below each partition's log start, and\n"
    "without TOPIC also those of purged topics. It does not wait for\n"
    "tier.delete.delay.ms, so snapshots, copies, forks and attached restores\n"
    "that refer to these objects lose them. Never run it on an unforked copy "
    "of\n"
    "a cluster. To free more, first lower a topic's retention, trim it or "
    "purge\n"
    "it. Exits with 5 if it could free only some partitions.\n";

struct cursor {
    struct leader_item item;
    int32_t folder;
    char *page;
    int64_t before_offset;
    bool found;  /* any object to delete */
    json_t *row; /* the topic's totals */
};

struct freeing {
    struct brokers brokers;
    struct arena arena;
    json_t *rows;
    struct cursor *cursors;
    size_t n_cursors;
    bool dry_run;
    int hidden_topics;
    int failure; /* the exit status for the first folder that was left out */
    int64_t objects, bytes;
};

/* An earlier release would close the connection without an explanation. */
static int check_brokers(const struct cli *cli,
                         const struct metadata_response *cluster)
{
    struct tier_overview o;
    tier_overview_query(cli, cluster, client_attempt_ms(cli), &o);
    int status =
        o.n_brokers > 0
            ? EXIT_DONE
            : admin_rejected(cli, "Tiered storage could not be described",
                             o.error, WIRE_NULL_STR);
    for (int i = 0; i < o.n_brokers && status == EXIT_DONE; i++) {
        if (!o.brokers[i].tier->can_free) {
            status = cli_fail(cli, EXIT_FAILED,
                              "Broker %d runs a release before 0.5.0, which "
                              "cannot free the store (UNSUPPORTED_VERSION). "
                              "Upgrade all brokers first.",
                              o.brokers[i].node);
        }
    }
    tier_overview_free(&o);
    return status;
}

/* ---- the topics ---------------------------------------------------------- */
static void add_topic(struct freeing *f,
                      const struct free_tier_response_candidate *topic)
{
    bool purged = topic->name.n <= 0;
    int32_t n = purged ? 1 : topic->partition_count;
    char id[UUID_TEXT_SIZE];
    uuid_format(&topic->topic_id, id);
    json_t *row = json_pack("{s:o, s:s, s:b}", "topic",
                            purged ? json_null() : output_wire(topic->name),
                            "id", id, "purged", purged);
    json_array_append_new(f->rows, row);
    f->cursors = mem_realloc(f->cursors,
                             (f->n_cursors + (size_t)n) * sizeof *f->cursors);
    for (int32_t i = 0; i < n; i++) {
        f->cursors[f->n_cursors++] = (struct cursor){
            .item.id = {topic->topic_id, purged ? PURGED_TOPIC : i},
            .before_offset = -1,
            .row = row};
    }
}

static bool add_named(struct freeing *f, const struct free_tier_response *all,
                      const char *name, const struct metadata_response *cluster)
{
    for (int i = 0; name[0] != '\0' && i < all->n_candidates; i++) {
        if (wire_str_is(all->candidates[i].name, name)) {
            add_topic(f, &all->candidates[i]);
            return true;
        }
    }
    if (client_find_topic(cluster, name) == NULL) {
        f->brokers.status = client_no_topic(f->brokers.cli, name);
        return false;
    }
    return brokers_fail(&f->brokers, EXIT_NOT_FOUND,
                        "Topic %s has never been tiered.", name);
}

static bool select_topics(struct freeing *f,
                          const struct metadata_response *cluster)
{
    const struct cli *cli = f->brokers.cli;
    const struct free_tier_request in = {.validate_only = true};
    struct free_tier_response out;
    const struct exchange x = {API_FREE_TIER, 0, &in, &out};
    bool ok = brokers_check(&f->brokers,
                            brokers_request(&f->brokers, WIRE_NULL_STR, &x),
                            WIRE_NULL_STR, "free the store");
    for (int i = 0; ok && i < cli_n_arguments(cli); i++) {
        ok = add_named(f, &out, cli_argument(cli, i), cluster);
    }
    if (ok && cli_n_arguments(cli) == 0) {
        f->hidden_topics = out.hidden_topics;
        for (int i = 0; i < out.n_candidates; i++) {
            add_topic(f, &out.candidates[i]);
        }
    }
    return ok;
}

/* ---- a pass over the topics ---------------------------------------------- */
static void add_to(json_t *row, const char *key, int64_t n)
{
    row_set_number(row, key, row_integer(row, key) + n);
}

static void take_result(struct freeing *f, struct cursor *c,
                        const struct free_tier_response_partition *r)
{
    char what[320];
    if (r->partition_index == PURGED_TOPIC) {
        snprintf(what, sizeof what, "the purged topic %s",
                 row_text(c->row, "id"));
    } else {
        snprintf(what, sizeof what, "%s/%d", row_text(c->row, "topic"),
                 r->partition_index);
    }
    add_to(c->row, "objects", r->objects);
    add_to(c->row, "bytes", r->bytes);
    f->objects += r->objects;
    f->bytes += r->bytes;
    c->found = c->found || r->objects > 0;
    bool skipped = r->error_code == KAFKA_POLICY_VIOLATION ||
                   r->error_code == KAFKA_INVALID_CONFIG;
    if (skipped && f->failure == EXIT_DONE) {
        f->failure =
            cli_fail(f->brokers.cli,
                     r->error_code == KAFKA_POLICY_VIOLATION ? EXIT_REFUSED
                                                             : EXIT_FAILED,
                     "Cannot free all of %s. %.*s", what,
                     (int)r->error_message.n, r->error_message.p);
    }
    bool continues =
        skipped || brokers_check(&f->brokers, r->error_code, r->error_message,
                                 "free %s", what);
    if (continues) {
        c->folder = r->folder;
        c->page = r->page.n > 0 ? client_text(&f->arena, r->page) : NULL;
        c->before_offset = r->before_offset;
        c->item.pending = r->folder >= 0;
    }
    if (continues || r->objects > 0) {
        brokers_advanced(&f->brokers);
    }
}

static void send_batch(void *arg, struct leader_batch *batch)
{
    struct freeing *f = arg;
    struct free_tier_request_topic topics[PARTITIONS_PER_REQUEST];
    struct free_tier_request_partition partitions[PARTITIONS_PER_REQUEST];
    for (int i = 0; i < batch->n; i++) {
        const struct cursor *c = (struct cursor *)batch->items[i];
        partitions[i] = (struct free_tier_request_partition){
            .partition_index = c->item.id.partition,
            .folder = c->folder,
            .before_offset = c->before_offset,
            .page = wire_str_of(c->page != NULL ? c->page : "")};
        topics[i] =
            (struct free_tier_request_topic){.topic_id = c->item.id.topic,
                                             .partitions = &partitions[i],
                                             .n_partitions = 1};
    }
    const struct free_tier_request in = {
        .topics = topics, .n_topics = batch->n, .validate_only = f->dry_run};
    struct free_tier_response out;
    const struct exchange x = {API_FREE_TIER, 0, &in, &out};
    if (!brokers_call(&f->brokers, batch->leader, &x) ||
        !brokers_check(&f->brokers, out.error_code, WIRE_NULL_STR,
                       "free the store")) {
        return;
    }
    for (int t = 0; t < out.n_topics; t++) {
        for (int i = 0; i < out.topics[t].n_partitions; i++) {
            const struct free_tier_response_partition *r =
                &out.topics[t].partitions[i];
            struct cursor *c = leader_batch_find(batch, &out.topics[t].topic_id,
                                                 r->partition_index);
            if (c != NULL) {
                take_result(f, c, r);
            }
        }
    }
}

/* With `only_found`, it deletes no more than the previous pass has counted. */
static void run_pass(struct freeing *f, bool dry_run, bool only_found)
{
    struct leader_item **items =
        arena_array(&f->arena, f->n_cursors, sizeof(struct leader_item *));
    f->dry_run = dry_run;
    f->objects = f->bytes = 0;
    for (size_t i = 0; i < f->n_cursors; i++) {
        struct cursor *c = &f->cursors[i];
        c->item.pending = c->found || !only_found;
        c->folder = 0;
        c->page = NULL;
        row_set_number(c->row, "objects", 0);
        row_set_number(c->row, "bytes", 0);
        items[i] = &c->item;
    }
    (void)brokers_each_leader(&f->brokers, items, f->n_cursors,
                              PARTITIONS_PER_REQUEST, send_batch, f);
}

/* ---- output -------------------------------------------------------------- */
static void print_table(const struct freeing *f)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"ID", "id", false, true},
        {"OBJECTS", "objects", true, false},
        {"SIZE", "bytes", true, false},
        {0}};
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(f->rows); i++) {
        json_t *row = json_array_get(f->rows, i);
        if (row_integer(row, "objects") > 0) {
            json_array_append_new(rows, row = json_copy(row));
            if (json_is_true(json_object_get(row, "purged"))) {
                json_object_set_new(row, "topic", json_string("(purged)"));
            }
        }
    }
    quantity_show_as_size(rows, "bytes");
    output_rows_or(f->brokers.cli, rows, columns, "");
    json_decref(rows);
}

/* Such as "3 objects (1.5 GiB)". */
static const char *total_text(struct freeing *f)
{
    char size[32];
    status_line_size(f->bytes, size, sizeof size);
    return arena_printf(&f->arena, "%lld object%s (%s)", (long long)f->objects,
                        f->objects == 1 ? "" : "s", size);
}

static void print_result(struct freeing *f, bool complete)
{
    const struct cli *cli = f->brokers.cli;
    bool dry_run = cli_has(cli, "dry-run");
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:b, s:b, s:I, s:I, s:O}", "dry_run",
                                  dry_run, "complete", complete, "objects",
                                  (json_int_t)f->objects, "bytes",
                                  (json_int_t)f->bytes, "topics", f->rows));
    } else if (f->objects > 0) {
        print_table(f);
        printf(dry_run ? "Would delete %s. " CONSEQUENCE "\n"
                       : "Deleted %s. A versioned bucket frees the space only "
                         "when their noncurrent versions are deleted too.\n",
               total_text(f));
    } else if (complete) {
        puts(
            "No object that this cluster owns has expired. First lower a "
            "topic's retention, trim it, or purge a topic.");
    }
}

/* Counts the objects, and prompts. A partition that does not respond in time
 * must not keep the others from being freed. */
static bool is_confirmed(struct freeing *f)
{
    const struct cli *cli = f->brokers.cli;
    run_pass(f, true, false);
    if (f->brokers.status == EXIT_TIMED_OUT && f->objects > 0) {
        f->failure = EXIT_TIMED_OUT;
        f->brokers.status = EXIT_DONE;
    }
    if (f->brokers.status != EXIT_DONE || f->objects == 0) {
        return f->brokers.status == EXIT_DONE;
    }
    if (cli_output(cli) != OUTPUT_JSON) {
        print_table(f);
    }
    interrupt_catch(true); /* Ctrl-C ends the prompt */
    if (!cli_confirmed(cli, CONSEQUENCE " Delete %s now?", total_text(f))) {
        f->brokers.status = EXIT_REFUSED;
    }
    interrupt_catch(false);
    return f->brokers.status == EXIT_DONE;
}

static void free_store(struct freeing *f)
{
    const struct cli *cli = f->brokers.cli;
    bool prompts = !cli_has(cli, "yes") && !cli_has(cli, "dry-run");
    if (prompts && !is_confirmed(f)) {
        return;
    }
    run_pass(f, cli_has(cli, "dry-run"), prompts);
    if (f->hidden_topics > 0) {
        f->failure =
            cli_fail(cli, EXIT_FAILED,
                     "%d tiered topic%s left out, because the user may "
                     "not describe %s (TOPIC_AUTHORIZATION_FAILED).",
                     f->hidden_topics, f->hidden_topics == 1 ? " is" : "s are",
                     f->hidden_topics == 1 ? "it" : "them");
    }
    int status =
        f->brokers.status != EXIT_DONE ? f->brokers.status : f->failure;
    print_result(f, status == EXIT_DONE);
    f->brokers.status =
        status != EXIT_DONE && f->objects > 0 ? EXIT_PARTLY : status;
}

int tier_free_run(struct cli *cli)
{
    int status;
    (void)cli_output(cli);
    cli_distinct(cli);
    const struct metadata_response *cluster = client_metadata(cli, &status);
    if (cluster == NULL) {
        return status;
    }
    status = check_brokers(cli, cluster);
    if (status == EXIT_DONE) {
        struct freeing f = {.rows = json_array()};
        if (brokers_open(&f.brokers, cli,
                         "The user needs Alter on the cluster.") &&
            select_topics(&f, cluster)) {
            free_store(&f);
        }
        status = f.brokers.status;
        brokers_close(&f.brokers);
        json_decref(f.rows);
        mem_free(f.cursors);
        arena_free(&f.arena);
    }
    client_metadata_free(cluster);
    return status;
}
