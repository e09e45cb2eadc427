#include "tools/commands/records/consume.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "tools/client/metadata.h"
#include "tools/client/properties.h"
#include "tools/client/client.h"
#include "tools/commands/records/consume_latest.h"
#include "tools/commands/records/consume_share.h"
#include "tools/commands/records/uncommitted_records.h"
#include "tools/cli/interrupt.h"
#include "tools/commands/records/last_records.h"
#include "tools/commands/records/newest_records.h"
#include "tools/cli/progress.h"
#include "tools/commands/records/record_print.h"
#include "tools/commands/records/record_schemas.h"
#include "tools/client/registry/registry_client.h"
#include "tools/query/topic_match.h"
#include "tools/commands/records/topic_watch.h"
#include "tools/query/where.h"

const struct cli_option consume_options[] = {
    CLI_CLIENT_OPTIONS,
    {"regex", 'r', NULL, "TOPICs are regular expressions"},
    {"offset", 'o', "WHERE", WHERE_WORDS " (default beginning)"},
    {"until", 'u', "WHERE", "stop before this position in every partition"},
    {"partition", 'p', "NUMBER", "only this partition (may be repeated)"},
    {"key", 'k', "KEY", "only records with this key; base64:... if binary"},
    {"last", 0, "COUNT", "print the newest COUNT records overall, and exit"},
    {"latest", 0, NULL, "print the current value of each key, and exit"},
    {"exit", 'e', NULL, "exit at the end of the partitions"},
    {"count", 'n', "COUNT", "exit after this many records"},
    {"idle", 0, "SECONDS",
     "exit with status 124 if no record arrives for this long"},
    {"group", 'g', "GROUP", "join this consumer group and commit offsets"},
    {"share", 0, NULL, "--group is a share group: consume as from a queue"},
    {"ack", 0, "accept|release|reject",
     "with --share, how to acknowledge records (default accept)"},
    {"format", 'f', "FORMAT", "record format (default '%v\\n')"},
    {"json", 'j', NULL, "print one JSON object per line"},
    {"decode", 'd', NULL, "print Avro, Protobuf and JSON Schema data as JSON"},
    CLI_REGISTRY_OPTION,
    CLI_WAIT_OPTION,
    {0}};

const char consume_more[] =
    "A TOPIC that begins with ^, or any TOPIC with --regex, is a regular\n"
    "expression (RE2) that may match anywhere in a name. Without --exit, "
    "--until\n"
    "and --partition, new partitions and new matching topics are read too.\n"
    "FORMAT accepts %k key, %v value, %t topic, %p partition, %o offset, %T\n"
    "timestamp in milliseconds, %h headers, %K key length, %S value length,\n"
    "%%, \\n, \\t, \\r, \\0, \\xNN and \\\\. A null prints "
    "nothing.\n" WHERE_TIMES
    "-N counts the records of each partition, and +N its offsets.\n"
    "--last merges the partitions by timestamp. With --key, -N, --last and\n"
    "--count count only the matching records.\n"
    "--latest reads one whole topic, and prints each key's last record unless\n"
    "it is a tombstone, sorted by key. Without --key, FORMAT is '%k\\t%v\\n' "
    "by\n"
    "default. %P, or position with --json, is how far the partition was read:\n"
    "pass it to produce --if-unchanged. A --key without a value has it too.\n"
    "With --group, --offset is beginning or end, and applies where the group\n"
    "has no committed offset. --wait is the timeout for fetching existing\n"
    "records. New records are awaited indefinitely, or for --idle.\n"
    "With --share, each record is acknowledged after it is written. A new\n"
    "group starts at its share.auto.offset.reset, by default the end. --exit\n"
    "exits when no record is available, and --json adds the delivery count.\n"
    "--ack release is not a way to peek: it uses up a delivery attempt.\n"
    "--decode, which --registry implies, applies to keys and values with a\n"
    "schema id. If one cannot be decoded, it is printed unchanged, with the\n"
    "reason on standard error, or with --json in key_schema or value_schema.\n"
    "Examples:\n"
    "  flotilla consume orders -o -5 -e\n"
    "  flotilla consume orders --key alice --last 1\n"
    "  flotilla consume accounts --latest --key alice --json\n"
    "  flotilla consume orders returns -f '%t %p %o %k %v\\n'\n"
    "  flotilla consume orders -o @-2h --until @-1h\n"
    "  flotilla consume jobs -g workers --share -n 1\n"
    "  flotilla consume '^shop-(eu|us)$' -g billing\n";

#define POLL_MS 100
#define COMMIT_MS 5000 /* a group's offsets, so often */
#define LEAVE_MS 1000
#define EVENTS_MS 1000 /* what is no record, as that a new token is due */

/* A partition that is read. */
struct part {
    const char *topic;
    rd_kafka_topic_t *rkt; /* NULL: as a member of a group */
    int32_t partition;
    int64_t until;  /* it ends before this offset; -1: never */
    int64_t beyond; /* what the group has committed, if beyond the end; or 0 */
    int64_t clock;  /* for newest_records_add */
    bool behind;    /* there is more of it than has come */
    bool done;
};

struct consuming {
    const struct cli *cli;
    rd_kafka_t *rk;
    struct topic_match *topics;
    struct record_style style;
    bool ends;    /* by --exit or --until */
    int64_t left; /* records; -1: no limit */
    int64_t n;    /* records printed */
    struct key_filter filter;
    struct newest_records newest; /* for --last */
    int64_t n_read;               /* records, printed or not */
    struct progress progress;
    /* in order; the list has their topics' names, and where they begin */
    struct offset_list *list;
    struct part *parts;
    int last;     /* whose record came last */
    int n_open;   /* are not done */
    int n_behind; /* of them */
    bool settled; /* once none was behind, and more is still to be written */
    struct uncommitted held; /* where they end at an open transaction */
    struct client_pace pace;
    int64_t idle_ms;  /* how long nothing may be written; 0: without end */
    int64_t moved_ms; /* when the last record came */
    rd_kafka_queue_t *queue; /* of records, without a group */
    struct topic_watch *watch;
    const char *in_hand; /* topic of a record that waits for a look; NULL: none,
                          * or it comes again */
    int status;          /* not EXIT_DONE: it ends, a sentence was printed */
    /* as a member of a group */
    bool assigned; /* it has got its share, maybe nothing */
    bool leaving;
    /* By name, because librdkafka has another syntax for patterns. */
    rd_kafka_topic_partition_list_t *subscription;
    bool subscription_changed;
    bool topic_deleted;
    bool outdated; /* its offsets may be those of a topic that is gone */
    int64_t committed_ms;
};

/* From now on Ctrl-C, or a reader who has enough, ends in order: a member
 * leaves its group. A second one ends at once. */
static void catch_interrupts(void)
{
    interrupt_catch(false);
    signal(SIGPIPE, SIG_IGN);
}

/* ---- what is read -------------------------------------------------------- */

/* Something came: --wait begins anew for what is due. */
static void moved(struct consuming *c)
{
    c->settled = c->settled || (!c->ends && c->assigned && c->n_behind == 0);
    c->pace.pending = 0;
    c->moved_ms = cli_now_ms();
    if (!c->settled && (!c->assigned || c->n_behind > 0)) {
        client_due(&c->pace);
    }
}

static void forget_parts(struct consuming *c)
{
    for (int i = 0; c->list != NULL && i < c->list->n; i++) {
        if (c->parts[i].rkt != NULL) {
            rd_kafka_topic_destroy(c->parts[i].rkt);
        }
    }
    offset_list_free(c->list);
    mem_free(c->parts);
    c->list = NULL;
    c->parts = NULL;
}

/* Takes both lists: in order, where each begins (a logical offset, too) and
 * ends; NULL: nowhere. */
static void set_parts(struct consuming *c, struct offset_list *list,
                      struct offset_list *ends)
{
    forget_parts(c);
    c->list = list;
    c->parts = mem_zalloc((size_t)list->n * sizeof *c->parts + 1);
    c->last = c->n_open = 0;
    for (int i = 0; i < list->n; i++) {
        struct part *p = &c->parts[i];
        *p = (struct part){.topic = list->items[i].topic,
                           .partition = list->items[i].partition,
                           .until = ends != NULL ? ends->items[i].offset : -1};
        p->done = p->until == 0 ||
                  (p->until > 0 && list->items[i].offset >= p->until);
        p->behind = !p->done;
        c->n_open += !p->done;
    }
    c->n_behind = c->n_open;
    offset_list_free(ends);
}

static int compare(const void *key, const void *with)
{
    const rd_kafka_message_t *m = key;
    const struct part *p = with;
    int order = strcmp(rd_kafka_topic_name(m->rkt), p->topic);
    return order != 0
               ? order
               : (m->partition > p->partition) - (m->partition < p->partition);
}

/* NULL: another member has it by now. */
static struct part *part_of(struct consuming *c, const rd_kafka_message_t *m)
{
    int n = c->list != NULL ? c->list->n : 0;
    if (c->last >= n || compare(m, &c->parts[c->last]) != 0) {
        const struct part *p =
            n > 0 ? bsearch(m, c->parts, (size_t)n, sizeof *c->parts, compare)
                  : NULL;
        if (p == NULL) {
            return NULL;
        }
        c->last = (int)(p - c->parts);
    }
    return &c->parts[c->last];
}

static void catch_up(struct consuming *c, struct part *p)
{
    c->n_behind -= p->behind;
    p->behind = false;
}

/* No more of it is fetched. */
static void finish_part(struct consuming *c, struct part *p)
{
    catch_up(c, p);
    p->done = true;
    c->n_open--;
    if (p->rkt != NULL) {
        rd_kafka_consume_stop(p->rkt, p->partition);
        return;
    }
    rd_kafka_topic_partition_list_t *one = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(one, p->topic, p->partition);
    rd_kafka_pause_partitions(c->rk, one);
    rd_kafka_topic_partition_list_destroy(one);
}

/* ---- reading ------------------------------------------------------------- */

static int failed(const struct consuming *c, const rd_kafka_message_t *m)
{
    char what[300];
    if (m->rkt != NULL) {
        snprintf(what, sizeof what, "Cannot read partition %d of %.250s",
                 (int)m->partition, rd_kafka_topic_name(m->rkt));
    } else {
        snprintf(what, sizeof what,
                 "Cannot consume as a member of group %.250s",
                 cli_value(c->cli, "group", "-"));
    }
    return client_fail(c->cli, m->err, what, rd_kafka_message_errstr(m));
}

static bool print_one(struct consuming *c, struct part *p,
                      const rd_kafka_message_t *m)
{
    bool matches = key_filter_matches(&c->filter, m);
    if (matches && c->newest.n > 0) {
        newest_records_add(&c->newest, (int)(p - c->parts), &p->clock,
                           &c->style, m);
    } else if (matches) {
        record_print(stdout, &c->style, m);
        c->n++;
        c->left -= c->left > 0;
    }
    c->n_read++;
    progress_step(&c->progress, c->n_read, c->n_read);
    return ferror(stdout) == 0 || !cli_output_fails();
}

static bool is_over(const struct consuming *c)
{
    return c->status != EXIT_DONE || c->left == 0 || interrupt_came() ||
           (c->ends && c->assigned && c->n_open == 0);
}

static int commit(struct consuming *c,
                  const rd_kafka_topic_partition_list_t *offsets);

/* By itself the library commits no offset below the last one. */
static int went_back(struct consuming *c, const struct part *p, int64_t offset)
{
    cli_fail(c->cli, EXIT_DONE,
             "The group's committed offset %lld is beyond the end of partition "
             "%d of %s. Resuming at offset %lld.",
             (long long)p->beyond, (int)p->partition, p->topic,
             (long long)offset);
    rd_kafka_topic_partition_list_t *one = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(one, p->topic, p->partition)->offset =
        offset;
    int status = commit(c, one);
    rd_kafka_topic_partition_list_destroy(one);
    return status;
}

/* A group that follows a pattern outlives the deletion of a matching topic. */
static bool is_deleted_match(const struct consuming *c, rd_kafka_resp_err_t err)
{
    return err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART && !c->ends &&
           c->subscription != NULL && topic_match_has_pattern(c->topics);
}

static void take(struct consuming *c, const rd_kafka_message_t *m)
{
    bool at_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    if (is_deleted_match(c, m->err)) {
        return;
    }
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR && !at_end) {
        c->status = failed(c, m);
        return;
    }
    struct part *p = part_of(c, m);
    if (p == NULL || p->done) {
        return;
    }
    if (m->offset < p->beyond) {
        c->status = went_back(c, p, m->offset);
    }
    p->beyond = 0;
    bool wanted = p->until < 0 || m->offset < p->until;
    if (at_end) {
        catch_up(c, p);
        if (p->rkt == NULL && (wanted || m->offset == p->until)) {
            /* Also where nothing came: the group goes on from here, and its lag
             * counts from here. */
            rd_kafka_offset_store(m->rkt, m->partition, m->offset - 1);
        }
    } else if (wanted && !print_one(c, p, m)) {
        c->status = EXIT_FAILED;
        return;
    } else if (wanted && p->rkt == NULL) {
        rd_kafka_offset_store(m->rkt, m->partition, m->offset);
    }
    if (!wanted || (!at_end && m->offset + 1 == p->until)) {
        finish_part(c, p);
    }
    moved(c);
}

/* Nobody has written more. */
static int nothing_more(const struct consuming *c)
{
    char of[40] = "";
    if (c->left > 0) {
        snprintf(of, sizeof of, " of %lld", (long long)(c->n + c->left));
    }
    return cli_fail(
        c->cli, EXIT_TIMED_OUT,
        "No new record arrived for %lld s (--idle); %lld%s records were read.",
        (long long)c->idle_ms / 1000, (long long)c->n, of);
}

/* Nothing that is due has come for --wait: whose fault it is. */
static int give_up(const struct consuming *c)
{
    char what[400];
    int n = 0;
    const struct part *first = NULL;
    for (int i = 0; c->list != NULL && i < c->list->n; i++) {
        const struct part *p = &c->parts[i];
        if (p->behind) {
            first = n++ == 0 ? p : first;
        }
    }
    if (first == NULL) {
        snprintf(what, sizeof what,
                 "Group %.250s did not assign partitions to this consumer",
                 cli_value(c->cli, "group", "-"));
    } else {
        char more[40] = "";
        if (n > 1) {
            snprintf(more, sizeof more, " and %d more", n - 1);
        }
        snprintf(what, sizeof what,
                 "Partition %d of %.250s%s could not be fetched",
                 (int)first->partition, first->topic, more);
    }
    return client_no_answer(c->cli, what);
}

/* `queue` NULL: as a member of a group. */
static rd_kafka_message_t *next(const struct consuming *c,
                                rd_kafka_queue_t *queue, int timeout_ms)
{
    return queue != NULL ? rd_kafka_consume_queue(queue, timeout_ms)
                         : rd_kafka_consumer_poll(c->rk, timeout_ms);
}

static void on_topic(void *arg, const char *topic, int32_t n_partitions,
                     bool anew);

/* A partition's first record may be of a topic that was made anew: that is
 * found out before it is printed, so that it is printed once. */
static bool comes_again(struct consuming *c, const rd_kafka_message_t *m)
{
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR || m->offset != 0) {
        return false;
    }
    c->in_hand = rd_kafka_topic_name(m->rkt);
    topic_watch_hurry(c->watch);
    topic_watch_look(c->watch, on_topic, c);
    bool again = c->in_hand == NULL;
    c->in_hand = NULL;
    return again;
}

/* What came, if anything. What was printed is written out as soon as there is
 * nothing else to do. */
static void step(struct consuming *c, rd_kafka_queue_t *queue)
{
    topic_watch_look(c->watch, on_topic, c);
    if (c->status != EXIT_DONE) {
        return;
    }
    rd_kafka_message_t *m = next(c, queue, 0);
    if (m == NULL && cli_output_fails()) {
        c->status = EXIT_FAILED;
        return;
    }
    m = m == NULL ? next(c, queue, POLL_MS) : m;
    if (m != NULL) {
        if (!comes_again(c, m) && c->status == EXIT_DONE) {
            take(c, m);
        }
        rd_kafka_message_destroy(m);
    } else if (client_stalled(c->cli, &c->pace)) {
        c->status = give_up(c);
    } else if (c->idle_ms > 0 && c->assigned && c->n_behind == 0 &&
               cli_now_ms() - c->moved_ms > c->idle_ms) {
        c->status = nothing_more(c);
    }
}

/* Whether records may show beside the bar: also what a pipe leads to may print
 * on this terminal. */
static bool is_seen(void)
{
    struct stat st;
    return isatty(STDOUT_FILENO) || fstat(STDOUT_FILENO, &st) != 0 ||
           S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode);
}

static void begin_progress(struct consuming *c)
{
    int64_t sum = 0;
    for (int i = 0; c->ends && c->list != NULL && i < c->list->n; i++) {
        const struct part *p = &c->parts[i];
        sum += p->done ? 0 : p->until - c->list->items[i].offset;
    }
    bool counted = c->ends && c->list != NULL;
    int64_t left = c->filter.key != NULL ? -1 : c->left;
    progress_begin(&c->progress,
                   counted && (left < 0 || sum < left) ? sum : left, !is_seen(),
                   false);
}

/* ---- without a group ----------------------------------------------------- */

/* An offset that a partition does not have is moved to the nearest that it
 * has; the one partition that is named should have it. */
static int check_place(const struct consuming *c, struct where where,
                       const struct offset_list *list)
{
    const struct partition_offset *p = list->items;
    if (where.kind != WHERE_AT || !cli_has(c->cli, "partition") ||
        list->n != 1 || p->offset == where.n) {
        return EXIT_DONE;
    }
    if (p->offset < where.n) {
        return cli_fail(c->cli, EXIT_NOT_FOUND,
                        "Partition %d of %s has no offset %lld: its end offset "
                        "is %lld (OFFSET_OUT_OF_RANGE).",
                        (int)p->partition, p->topic, (long long)where.n,
                        (long long)p->offset);
    }
    return cli_fail(c->cli, EXIT_DONE,
                    "The records before offset %lld of partition %d have been "
                    "deleted. Reading starts at that offset.",
                    (long long)p->offset, (int)p->partition);
}

static bool reads_committed(const struct cli *cli)
{
    return strcasecmp(client_property(cli, "isolation.level", ""),
                      "read_uncommitted") != 0;
}

/* As where_resolve, but -N counts records. */
static int resolve(const struct consuming *c, struct where where,
                   struct offset_list *list)
{
    if (where.kind != WHERE_LAST) {
        return where_resolve(c->cli, WHERE_COMMITTED, where, list);
    }
    int status = where_resolve(c->cli, WHERE_COMMITTED,
                               (struct where){.kind = WHERE_END}, list);
    return status == EXIT_DONE
               ? last_records_find(c->cli, &c->filter, where.n, list)
               : status;
}

/* Where the partitions of the list end, in a copy; NULL: nowhere, or
 * c->status. */
static struct offset_list *find_ends(struct consuming *c,
                                     const struct offset_list *list)
{
    struct where until = where_option(c->cli, "until", "end");
    if (!c->ends) {
        return NULL;
    }
    struct offset_list *ends = offset_list_copy(list);
    c->status = resolve(c, until, ends);
    for (int i = 0; i < ends->n; i++) {
        /* what is still to be written counts, unless --exit is there */
        if (until.kind == WHERE_AT && !cli_has(c->cli, "exit") &&
            c->newest.n == 0) {
            ends->items[i].offset = until.n;
        }
    }
    if (c->status == EXIT_DONE && reads_committed(c->cli)) {
        c->held = uncommitted_find(
            c->cli, ends, until.kind == WHERE_AT ? until.n : INT64_MAX);
    }
    return ends;
}

/* Nothing is due of a partition that is read from behind an open transaction:
 * not even that it ends. */
static void excuse_held(struct consuming *c, const struct uncommitted_end *told)
{
    for (int i = 0; reads_committed(c->cli) && i < c->list->n; i++) {
        int64_t at = c->list->items[i].offset;
        if (told[i].stable >= 0 && told[i].stable < at &&
            at <= told[i].written) {
            catch_up(c, &c->parts[i]);
        }
    }
}

/* The library ends a partition at an open transaction, but the offset that is
 * asked for may lie behind that. NULL: none does. */
static struct uncommitted_end *place_behind(const struct consuming *c,
                                            int64_t offset,
                                            struct offset_list *list)
{
    struct uncommitted_end *told = NULL;
    for (int i = 0; i < list->n; i++) {
        struct partition_offset *p = &list->items[i];
        if (p->offset >= offset) {
            continue;
        }
        told = told != NULL ? told : uncommitted_ends(c->cli, list);
        if (told[i].written > p->offset) {
            p->offset = told[i].written < offset ? told[i].written : offset;
        }
    }
    return told;
}

/* librdkafka's start offset. Relative positions and times need resolving. */
static int64_t logical_offset(struct where where)
{
    return where.kind == WHERE_END  ? RD_KAFKA_OFFSET_END
           : where.kind == WHERE_AT ? where.n
                                    : RD_KAFKA_OFFSET_BEGINNING;
}

/* Sets where each of the list begins. The last records are those before the
 * ends that were found, however much is written meanwhile. */
static int find_starts(const struct consuming *c, struct where where,
                       struct offset_list *list, const struct offset_list *ends)
{
    bool from_ends = where.kind == WHERE_LAST && ends != NULL &&
                     (c->newest.n > 0 ||
                      where_option(c->cli, "until", "end").kind == WHERE_END);
    for (int i = 0; i < list->n; i++) {
        list->items[i].offset =
            from_ends ? ends->items[i].offset : logical_offset(where);
    }
    if (from_ends) {
        return last_records_find(c->cli, &c->filter, where.n, list);
    }
    return c->ends || (where.kind != WHERE_BEGINNING && where.kind != WHERE_END)
               ? resolve(c, where, list)
               : EXIT_DONE;
}

/* Takes the list of what is there. */
static void choose_parts(struct consuming *c, struct offset_list *list)
{
    struct where where = c->newest.n > 0
                             ? (struct where){WHERE_LAST, (int64_t)c->newest.n}
                             : where_option(c->cli, "offset", "beginning");
    struct offset_list *ends = find_ends(c, list);
    struct uncommitted_end *told = NULL;
    if (c->status == EXIT_DONE) {
        c->status = find_starts(c, where, list, ends);
    }
    if (c->status == EXIT_DONE && where.kind == WHERE_AT) {
        told = place_behind(c, where.n, list);
        c->status = check_place(c, where, list);
    }
    set_parts(c, list, ends);
    if (told != NULL) {
        excuse_held(c, told);
    }
    mem_free(told);
}

static void start_part(struct consuming *c, struct part *p, int64_t offset)
{
    p->rkt = rd_kafka_topic_new(c->rk, p->topic, NULL);
    if (rd_kafka_consume_start_queue(p->rkt, p->partition, offset, c->queue) !=
        0) {
        p->done = true; /* it need not be stopped */
        char what[300];
        snprintf(what, sizeof what,
                 "Cannot start reading partition %d of %.250s",
                 (int)p->partition, p->topic);
        c->status = client_fail(c->cli, rd_kafka_last_error(), what, NULL);
    }
}

static void start_parts(struct consuming *c)
{
    for (int i = 0; i < c->list->n && c->status == EXIT_DONE; i++) {
        if (!c->parts[i].done) {
            start_part(c, &c->parts[i], c->list->items[i].offset);
        }
    }
}

/* How many parts come before this one, which need not be there. */
static int place_of(const struct consuming *c, const char *topic,
                    int32_t partition)
{
    int low = 0, high = c->list != NULL ? c->list->n : 0;
    while (low < high) {
        int mid = low + (high - low) / 2;
        int order = strcmp(c->parts[mid].topic, topic);
        if (order < 0 || (order == 0 && c->parts[mid].partition < partition)) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return low;
}

/* The library fails a partition that it has not heard of. */
static int32_t partitions_known(const struct consuming *c, const char *topic)
{
    const struct rd_kafka_metadata *m = NULL;
    int32_t n = 0;
    rd_kafka_topic_t *rkt = rd_kafka_topic_new(c->rk, topic, NULL);
    if (rkt == NULL) {
        return 0;
    }
    if (rd_kafka_metadata(c->rk, 0, rkt, &m, EVENTS_MS) ==
        RD_KAFKA_RESP_ERR_NO_ERROR) {
        n = m->topic_cnt == 1 ? m->topics[0].partition_cnt : 0;
        rd_kafka_metadata_destroy(m);
    }
    rd_kafka_topic_destroy(rkt);
    return n;
}

/* Partitions `first` to before `end`, from their beginning: all that they have
 * came after the start. */
static void add_parts(struct consuming *c, const char *topic, int32_t first,
                      int32_t end)
{
    int at = place_of(c, topic, first), n = end - first;
    size_t behind = (size_t)(c->list->n - at);
    for (int32_t k = first; k < end; k++) {
        offset_list_add(c->list, topic, k);
    }
    offset_list_sort(c->list);
    c->parts = mem_realloc(c->parts, (size_t)c->list->n * sizeof *c->parts);
    memmove(&c->parts[at + n], &c->parts[at], behind * sizeof *c->parts);
    for (int i = at; i < at + n; i++) {
        c->parts[i] = (struct part){.topic = c->list->items[i].topic,
                                    .partition = c->list->items[i].partition,
                                    .until = -1};
        start_part(c, &c->parts[i], RD_KAFKA_OFFSET_BEGINNING);
    }
    c->n_open += n;
}

/* `offsets` NULL: those that are stored. */
static int commit(struct consuming *c,
                  const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_queue_t *queue = rd_kafka_queue_new(c->rk);
    rd_kafka_resp_err_t err =
        rd_kafka_commit_queue(c->rk, offsets, queue, NULL, NULL);
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        rd_kafka_event_t *event =
            rd_kafka_queue_poll(queue, client_patience_ms(c->cli));
        err = event != NULL ? rd_kafka_event_error(event)
                            : RD_KAFKA_RESP_ERR__TIMED_OUT;
        rd_kafka_event_destroy(event);
    }
    rd_kafka_queue_destroy(queue);
    c->committed_ms = cli_now_ms();
    return err == RD_KAFKA_RESP_ERR_NO_ERROR ||
                   err == RD_KAFKA_RESP_ERR__NO_OFFSET ||
                   is_deleted_match(c, err)
               ? EXIT_DONE
               : client_fail_for(c->cli, err,
                                 "Cannot commit the offsets of group",
                                 cli_value(c->cli, "group", "-"), NULL);
}

/* By itself the library commits no offset below the last one. */
static int commit_beginning(struct consuming *c,
                            rd_kafka_topic_partition_list_t *list)
{
    for (int i = 0; i < list->cnt; i++) {
        list->elems[i].offset = 0;
    }
    rd_kafka_offsets_store(c->rk, list);
    return commit(c, list);
}

/* The library would go on at the offsets that the old topic had. */
static void begin_anew(struct consuming *c, const char *topic, int first,
                       int end)
{
    rd_kafka_topic_partition_list_t *list =
        rd_kafka_topic_partition_list_new(end - first);
    for (int i = first; i < end; i++) {
        rd_kafka_topic_partition_list_add(list, topic, c->parts[i].partition)
            ->offset = RD_KAFKA_OFFSET_BEGINNING;
    }
    rd_kafka_error_t *error =
        rd_kafka_seek_partitions(c->rk, list, client_patience_ms(c->cli));
    rd_kafka_resp_err_t err = rd_kafka_error_code(error);
    for (int i = 0; i < list->cnt && err == RD_KAFKA_RESP_ERR_NO_ERROR; i++) {
        err = list->elems[i].err;
    }
    rd_kafka_error_destroy(error);
    if (c->in_hand != NULL && strcmp(c->in_hand, topic) == 0) {
        c->in_hand = NULL;
    }
    c->outdated = err != RD_KAFKA_RESP_ERR_NO_ERROR;
    c->status =
        c->outdated
            ? cli_fail(c->cli, EXIT_FAILED,
                       "Topic %s was deleted and recreated, and seeking to its "
                       "beginning failed: %s. Run the command again.",
                       topic, rd_kafka_err2str(err))
            : cli_fail(
                  c->cli, EXIT_DONE,
                  "Topic %s was deleted and recreated. Reading restarts at its "
                  "beginning, so some records may be printed twice.",
                  topic);
    if (!c->outdated && c->queue == NULL) {
        c->status = commit_beginning(c, list);
    }
    rd_kafka_topic_partition_list_destroy(list);
}

/* For who cannot begin again: the ends were those of the old one, or it is
 * over. */
static void end_if_anew(void *arg, const char *topic, int32_t n_partitions,
                        bool anew)
{
    struct consuming *c = arg;
    c->topic_deleted |= n_partitions == 0;
    if (anew && place_of(c, topic, INT32_MAX) > place_of(c, topic, 0)) {
        c->outdated = true;
        c->status = cli_fail(
            c->cli, EXIT_FAILED,
            "Topic %s was deleted and recreated while it was being read. "
            "Records of the new topic may be missing from the output.",
            topic);
    }
}

/* The last topic stays, because a subscription cannot be empty. */
static void update_subscription(struct consuming *c, const char *topic,
                                bool exists)
{
    rd_kafka_topic_partition_list_t *list = c->subscription;
    int before = list->cnt;
    if (!exists && before > 1) {
        rd_kafka_topic_partition_list_del(list, topic, RD_KAFKA_PARTITION_UA);
    } else if (exists && rd_kafka_topic_partition_list_find(
                             list, topic, RD_KAFKA_PARTITION_UA) == NULL) {
        rd_kafka_topic_partition_list_add(list, topic, RD_KAFKA_PARTITION_UA);
    }
    c->subscription_changed |= list->cnt != before;
}

static void on_topic(void *arg, const char *topic, int32_t n_partitions,
                     bool anew)
{
    struct consuming *c = arg;
    int first = place_of(c, topic, 0);
    int32_t had = place_of(c, topic, INT32_MAX) - first;
    c->topic_deleted |= n_partitions == 0;
    if (c->ends || c->status != EXIT_DONE) {
        end_if_anew(c, topic, n_partitions, anew);
        return;
    }
    if (n_partitions == 0) {
        cli_fail(c->cli, EXIT_DONE, "Topic %s was deleted.", topic);
    }
    if (c->subscription != NULL && topic_match_has_pattern(c->topics)) {
        update_subscription(c, topic, n_partitions > 0);
    }
    if (anew && had > 0) {
        begin_anew(c, topic, first, first + had);
    }
    if (n_partitions > had && c->queue != NULL &&
        !cli_has(c->cli, "partition")) {
        int32_t known = partitions_known(c, topic);
        if (known > had) {
            add_parts(c, topic, had, known);
        }
    }
}

/* What was printed since the last look was of the same topics. */
static void look_last(struct consuming *c)
{
    if (!client_is_given_up() && !c->outdated) {
        topic_watch_look_now(c->watch, end_if_anew, c);
    }
}

static void read_plain(struct consuming *c, struct offset_list *list)
{
    c->queue = rd_kafka_queue_new(c->rk);
    choose_parts(c, list);
    c->assigned = true;
    begin_progress(c);
    start_parts(c);
    moved(c);
    catch_interrupts();
    int64_t polled_ms = cli_now_ms();
    while (!is_over(c)) {
        step(c, c->queue);
        if (cli_now_ms() - polled_ms > EVENTS_MS) {
            rd_kafka_poll(c->rk, 0); /* the queue has records alone */
            polled_ms = cli_now_ms();
        }
    }
    look_last(c);
    for (int i = 0; i < c->list->n && !client_is_given_up(); i++) {
        if (c->parts[i].rkt != NULL && !c->parts[i].done) {
            rd_kafka_consume_stop(c->parts[i].rkt, c->parts[i].partition);
        }
    }
    rd_kafka_queue_destroy(c->queue);
}

/* ---- as a member --------------------------------------------------------- */

/* What is printed has reached the reader before it counts as read. */
static int commit_printed(struct consuming *c)
{
    return cli_output_fails() ? EXIT_FAILED : commit(c, NULL);
}

/* Nobody waits until these are seen to be empty. With --until nothing wanted is
 * no end: what is there is still to be read. */
static void store_empty(const struct consuming *c)
{
    if (where_option(c->cli, "until", "end").kind != WHERE_END) {
        return;
    }
    rd_kafka_topic_partition_list_t *empty =
        rd_kafka_topic_partition_list_new(1);
    for (int i = 0; i < c->list->n; i++) {
        if (c->parts[i].until == 0) {
            rd_kafka_topic_partition_list_add(empty, c->parts[i].topic,
                                              c->parts[i].partition)
                ->offset = 0;
        }
    }
    rd_kafka_offsets_store(c->rk, empty);
    rd_kafka_topic_partition_list_destroy(empty);
}

/* What is committed may lie behind an open transaction, or beyond the end:
 * then the library goes elsewhere, and there may be something to read. */
static void judge_committed(struct consuming *c)
{
    bool any = false;
    for (int i = 0; i < c->list->n; i++) {
        any = any || c->list->items[i].offset > 0;
    }
    if (!any) {
        return;
    }
    struct uncommitted_end *told = uncommitted_ends(c->cli, c->list);
    excuse_held(c, told);
    for (int i = 0; i < c->list->n; i++) {
        struct part *p = &c->parts[i];
        if (told[i].written >= 0 &&
            told[i].written < c->list->items[i].offset) {
            p->beyond = c->list->items[i].offset;
            c->n_open += p->done;
            c->n_behind += !p->behind;
            p->done = false;
            p->behind = true;
        }
    }
    mem_free(told);
}

/* --offset end is for where nothing is committed. As auto.offset.reset it would
 * also skip all that is left behind records that are deleted. */
static bool begins_at_end(const struct cli *cli)
{
    return where_option(cli, "offset", "beginning").kind == WHERE_END &&
           client_property(cli, "auto.offset.reset", NULL) == NULL;
}

/* Of partitions that were added to the share. */
static void place_uncommitted(const struct consuming *c,
                              rd_kafka_topic_partition_list_t *list)
{
    for (int i = 0; begins_at_end(c->cli) && i < list->cnt; i++) {
        rd_kafka_topic_partition_t *p = &list->elems[i];
        int at = place_of(c, p->topic, p->partition);
        if (c->list->items[at].offset < 0) {
            p->offset = RD_KAFKA_OFFSET_END;
        }
    }
}

/* Sets the offsets of the list. */
static void find_committed(struct consuming *c, struct offset_list *list)
{
    rd_kafka_topic_partition_list_t *found =
        rd_kafka_topic_partition_list_new(list->n);
    for (int i = 0; i < list->n; i++) {
        rd_kafka_topic_partition_list_add(found, list->items[i].topic,
                                          list->items[i].partition);
    }
    rd_kafka_resp_err_t err =
        rd_kafka_committed(c->rk, found, client_patience_ms(c->cli));
    for (int i = 0; i < list->n; i++) {
        list->items[i].offset = found->elems[i].offset;
        err = err != RD_KAFKA_RESP_ERR_NO_ERROR ? err : found->elems[i].err;
    }
    rd_kafka_topic_partition_list_destroy(found);
    /* else the library finds them by itself */
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR && begins_at_end(c->cli) &&
        c->status == EXIT_DONE) {
        c->status = client_fail_for(
            c->cli, err, "Cannot fetch the committed offsets of group",
            cli_value(c->cli, "group", "-"), NULL);
    }
}

/* Takes the list. Of partitions that the member had already, it remembers how
 * far they are. */
static void set_share(struct consuming *c, struct offset_list *mine)
{
    struct consuming before = {.list = c->list, .parts = c->parts};
    c->list = NULL;
    c->parts = NULL;
    offset_list_sort(mine);
    client_restart_timeout();
    bool reads = !c->leaving && mine->n > 0;
    struct offset_list *ends = reads ? find_ends(c, mine) : NULL;
    if (reads) {
        find_committed(c, mine);
    }
    set_parts(c, mine, ends);
    if (reads && c->status == EXIT_DONE) {
        judge_committed(c);
    }
    for (int i = 0; before.list != NULL && i < mine->n; i++) {
        struct part *p = &c->parts[i];
        const struct partition_offset *had =
            offset_list_find(before.list, p->topic, p->partition);
        if (had != NULL) {
            const struct part *old = &before.parts[had - before.list->items];
            c->n_open += p->done - old->done;
            c->n_behind += old->behind - p->behind;
            p->until = old->until;
            p->beyond = old->beyond;
            p->done = old->done;
            p->behind = old->behind;
        }
    }
    forget_parts(&before);
}

static struct offset_list *partitions_of(
    const rd_kafka_topic_partition_list_t *assignment)
{
    struct offset_list *list = offset_list_new();
    for (int i = 0; i < assignment->cnt; i++) {
        offset_list_add(list, assignment->elems[i].topic,
                        assignment->elems[i].partition);
    }
    return list;
}

/* A cooperative rebalance names only the partitions that come or go. */
static void change_share(struct consuming *c, bool assign,
                         rd_kafka_topic_partition_list_t *list)
{
    struct offset_list *mine = assign ? partitions_of(list) : offset_list_new();
    for (int i = 0; c->list != NULL && i < c->list->n; i++) {
        const struct part *p = &c->parts[i];
        if (rd_kafka_topic_partition_list_find(list, p->topic, p->partition) ==
            NULL) {
            offset_list_add(mine, p->topic, p->partition);
        }
    }
    set_share(c, mine);
    if (assign) {
        place_uncommitted(c, list);
    }
    rd_kafka_error_t *error = assign
                                  ? rd_kafka_incremental_assign(c->rk, list)
                                  : rd_kafka_incremental_unassign(c->rk, list);
    if (error != NULL) {
        c->status = client_fail_for(
            c->cli, rd_kafka_error_code(error),
            "Cannot apply the partition assignment of group",
            cli_value(c->cli, "group", "-"), rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
    }
}

/* Which partitions this member has now. */
static void on_assigned(rd_kafka_t *rk, rd_kafka_resp_err_t err,
                        rd_kafka_topic_partition_list_t *list, void *arg)
{
    struct consuming *c = arg;
    bool assign = err == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    if (!assign && c->list != NULL && !c->leaving) {
        (void)commit_printed(c); /* who has them next may read some again */
        rd_kafka_resume_partitions(rk, list); /* they may come back with more */
    }
    const char *protocol = rd_kafka_rebalance_protocol(rk);
    if (protocol != NULL && strcmp(protocol, "COOPERATIVE") == 0) {
        change_share(c, assign, list);
    } else {
        forget_parts(c);
        if (assign) {
            set_share(c, partitions_of(list));
            place_uncommitted(c, list);
        }
        rd_kafka_assign(rk, assign ? list : NULL);
    }
    c->assigned = assign;
    moved(c);
    if (assign) {
        store_empty(c);
    }
}

/* Also who has given up on a partition tells the group: else the others wait
 * until its session is over. The coordinator may be what does not answer. */
static void leave(struct consuming *c)
{
    c->leaving = true;
    if (!client_is_given_up()) {
        rd_kafka_consumer_close(c->rk);
        return;
    }
    int64_t end_ms = cli_now_ms() + LEAVE_MS;
    c->queue = rd_kafka_queue_new(c->rk); /* stays, as the client does */
    rd_kafka_error_t *error = rd_kafka_consumer_close_queue(c->rk, c->queue);
    while (error == NULL && !rd_kafka_consumer_closed(c->rk) &&
           cli_now_ms() < end_ms) {
        /* As events: served by callbacks, a late record ends the process. */
        rd_kafka_event_t *event = rd_kafka_queue_poll(c->queue, POLL_MS);
        if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_REBALANCE) {
            on_assigned(c->rk, rd_kafka_event_error(event),
                        rd_kafka_event_topic_partition_list(event), c);
        }
        rd_kafka_event_destroy(event);
    }
    rd_kafka_error_destroy(error);
}

static void subscribe(struct consuming *c)
{
    rd_kafka_resp_err_t err = rd_kafka_subscribe(c->rk, c->subscription);
    c->subscription_changed = false;
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        c->status = client_fail_for(c->cli, err, "Cannot join group",
                                    cli_value(c->cli, "group", "-"), NULL);
    }
}

static void read_as_member(struct consuming *c)
{
    rd_kafka_poll_set_consumer(c->rk);
    subscribe(c);
    begin_progress(c);
    c->committed_ms = cli_now_ms();
    moved(c);
    catch_interrupts();
    interrupt_catch_hangup();
    while (!is_over(c)) {
        step(c, NULL);
        if (c->subscription_changed) {
            subscribe(c);
        }
        if (cli_now_ms() - c->committed_ms > COMMIT_MS &&
            c->status == EXIT_DONE) {
            c->status = commit_printed(c);
        }
    }
    look_last(c);
    if (!client_is_given_up() && !c->outdated) {
        int committed = commit_printed(c);
        c->status = c->status == EXIT_DONE ? committed : c->status;
    }
    leave(c);
}

/* ---- the command --------------------------------------------------------- */

static rd_kafka_t *make_consumer(struct consuming *c)
{
    const char *group = cli_value(c->cli, "group", NULL);
    rd_kafka_conf_t *conf = client_conf(c->cli);
    /* retention may take what is read next: what is left is read then */
    client_set(c->cli, conf, "auto.offset.reset", "earliest");
    client_set(c->cli, conf, "enable.partition.eof", "true");
    client_set(c->cli, conf, "allow.auto.create.topics", "false");
    if (group != NULL) {
        client_set(c->cli, conf, "group.id", group);
        client_set(c->cli, conf, "enable.auto.commit", "false");
        client_set(c->cli, conf, "enable.auto.offset.store", "false");
        rd_kafka_conf_set_rebalance_cb(conf, on_assigned);
        rd_kafka_conf_set_opaque(conf, c);
    }
    return client_new(c->cli, RD_KAFKA_CONSUMER, conf);
}

static void check_group(const struct cli *cli)
{
    const char *group = cli_value(cli, "group", NULL);
    struct where where = where_option(cli, "offset", "beginning");
    cli_once(cli, "group");
    if (group == NULL) {
        const char *property = client_property(cli, "group.id", NULL);
        if (property != NULL) {
            cli_fail(cli, EXIT_DONE,
                     "The property group.id is ignored. To join the group and "
                     "commit offsets, use --group %s.",
                     property);
        }
        return;
    }
    if (group[0] == '\0') {
        cli_usage(cli, "--group: expected a group name.");
    }
    if (cli_has(cli, "partition")) {
        cli_usage(cli,
                  "--group and --partition cannot be used together: a consumer "
                  "group assigns the partitions to its members.");
    }
    if (where.kind != WHERE_BEGINNING && where.kind != WHERE_END) {
        cli_usage(
            cli,
            "With --group, --offset must be beginning or end. Use `flotilla "
            "group reset-offsets` to start the group at another position.");
    }
}

static void check_options(const struct consuming *c)
{
    const struct cli *cli = c->cli;
    struct where until = where_option(cli, "until", "end");
    if (c->style.format != NULL) {
        record_print_check(cli, c->style.format);
    } else if (cli_has(cli, "format")) {
        cli_usage(cli, "--json and --format cannot be used together.");
    }
    if (c->newest.n > 0 && (cli_has(cli, "offset") || cli_has(cli, "count") ||
                            cli_has(cli, "group"))) {
        cli_usage(cli,
                  "--last cannot be used with --offset, --count or --group.");
    }
    check_group(cli);
    cli_distinct(cli);
    cli_once(cli, "offset");
    cli_once(cli, "until");
    if (until.kind == WHERE_TIME &&
        until.n > ((int64_t)time(NULL) + 1) * 1000) {
        cli_usage(cli,
                  "--until %s is in the future. Use --exit to read up to the "
                  "current end.",
                  cli_value(cli, "until", ""));
    }
}

static void consume(struct consuming *c)
{
    const struct metadata_response *m =
        client_reach(c->cli, c->rk, &c->status)
            ? client_metadata(c->cli, &c->status)
            : NULL;
    if (m == NULL) {
        return;
    }
    struct offset_list *list = offset_list_new();
    c->status = topic_match_find(c->cli, c->topics, m, list);
    client_metadata_free(m);
    if (c->status == EXIT_DONE && !cli_has(c->cli, "group")) {
        read_plain(c, list);
        return;
    }
    c->subscription = rd_kafka_topic_partition_list_new(0);
    for (int i = 0; i < list->n; i++) {
        update_subscription(c, list->items[i].topic, true);
    }
    offset_list_free(list);
    if (c->status == EXIT_DONE) {
        read_as_member(c);
    }
    if (c->topic_deleted) {
        client_give_up(); /* rd_kafka_destroy would hang in librdkafka 2.0 */
    }
    rd_kafka_topic_partition_list_destroy(c->subscription);
}

/* Who asked for all there is must not take a part for it. */
static void tell_cut(const struct consuming *c)
{
    if (interrupt_came() && c->ends && c->left != 0 &&
        (!c->assigned || c->n_open > 0)) {
        cli_fail(c->cli, EXIT_DONE,
                 "Interrupted after %lld records, before reaching the end.",
                 (long long)c->n);
    } else if (c->status == EXIT_DONE && c->left != 0) {
        uncommitted_report(c->cli, &c->held);
    }
}

/* Reads the partitions in order, as opposed to a share group. */
static int consume_log(struct consuming *c)
{
    c->filter = key_filter_read(c->cli);
    c->topics = topic_match_new(c->cli);
    c->watch = topic_watch_new(c->cli, c->topics);
    c->rk = make_consumer(c);
    if (c->rk != NULL) {
        consume(c);
        progress_end(&c->progress);
        if (c->status == EXIT_DONE && c->n_open == 0) {
            newest_records_print(&c->newest);
        }
        tell_cut(c);
    } else {
        c->status = EXIT_FAILED;
    }
    newest_records_free(&c->newest);
    key_filter_free(&c->filter);
    forget_parts(c);
    client_free(c->rk);
    topic_watch_free(c->watch);
    topic_match_free(c->topics);
    interrupt_end_if_hung_up();
    return c->status;
}

int consume_run(struct cli *cli)
{
    bool lists_keys = cli_has(cli, "latest") && !cli_has(cli, "key");
    struct consuming c = {
        .cli = cli,
        .style.format =
            cli_has(cli, "json")
                ? NULL
                : cli_value(cli, "format", lists_keys ? "%k\\t%v\\n" : "%v\\n"),
        .ends = cli_has(cli, "exit") || cli_has(cli, "until") ||
                cli_has(cli, "last"),
        .newest = {.n = (size_t)cli_number(cli, "last", 0, 1,
                                           NEWEST_RECORDS_MAX)},
        .left = cli_number(cli, "count", -1, 1, INT64_MAX),
        .idle_ms = cli_number(cli, "idle", 0, 1, 86400) * 1000};
    consume_latest_check(cli);
    consume_share_check(cli);
    check_options(&c);
    c.style.schemas = record_schemas_for_consume(cli, &c.status);
    if (c.status == EXIT_DONE) {
        c.status = cli_has(cli, "latest")
                       ? consume_latest(cli, &c.style, c.left)
                   : cli_has(cli, "share")
                       ? consume_share(cli, &c.style, c.left, c.idle_ms)
                       : consume_log(&c);
    }
    record_schemas_close(c.style.schemas);
    return c.status;
}
