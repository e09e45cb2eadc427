#include "tools/query/where.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>
#include <time.h>

#include "base/mem.h"
#include "schema/list_offsets.h"
#include "tools/client/address.h"
#include "tools/cli/time_text.h"
#include "tools/client/metadata.h"
#include "tools/client/properties.h"
#include "tools/client/request.h"

static bool parse_number(const char *text, int64_t *out)
{
    char *end;
    errno = 0;
    long long v = strtoll(text, &end, 10);
    *out = v;
    return end != text && *end == '\0' && errno == 0;
}

static bool parse_time(const char *text, int64_t *ms)
{
    return time_text_read(text, (int64_t)time(NULL) * 1000, ms);
}

/* Read as it stands it lies in 1970 or far ahead, and is all records or none.
 */
static void refuse_doubtful(const struct cli *cli, const char *option,
                            const char *text)
{
    const char *doubt =
        time_text_doubt(text + (text[0] == '@'), (int64_t)time(NULL) * 1000);
    if (doubt != NULL) {
        cli_usage(cli, "--%s %s looks like %s.", option, text, doubt);
    }
}

int64_t where_time(const struct cli *cli, const char *option, int64_t otherwise)
{
    const char *text = cli_value(cli, option, NULL);
    int64_t ms = otherwise;
    if (text == NULL) {
        return ms;
    }
    refuse_doubtful(cli, option, text);
    if (!parse_time(text + (text[0] == '@'), &ms)) {
        cli_usage(cli,
                  "--%s %s: expected Unix time in milliseconds, a date such as "
                  "2026-11-21T13:30, or an age such as -90m.",
                  option, text);
    }
    return ms;
}

int64_t where_since(const struct cli *cli, const char *option,
                    int64_t otherwise)
{
    const char *text = cli_value(cli, option, NULL);
    char ago[64]; /* the minus may be left out */
    int64_t ms;
    snprintf(ago, sizeof ago, "-%s", text == NULL ? "" : text);
    return text != NULL && parse_time(ago, &ms)
               ? ms
               : where_time(cli, option, otherwise);
}

struct where where_option(const struct cli *cli, const char *option,
                          const char *otherwise)
{
    const char *text = cli_value(cli, option, otherwise);
    int64_t n = 0;
    if (strcmp(text, "beginning") == 0 || strcmp(text, "start") == 0 ||
        strcmp(text, "earliest") == 0 || strcmp(text, "oldest") == 0) {
        return (struct where){.kind = WHERE_BEGINNING};
    }
    if (strcmp(text, "end") == 0 || strcmp(text, "latest") == 0 ||
        strcmp(text, "newest") == 0) {
        return (struct where){.kind = WHERE_END};
    }
    if (text[0] == '@' && parse_time(text + 1, &n)) {
        refuse_doubtful(cli, option, text);
        return (struct where){.kind = WHERE_TIME, .n = n};
    }
    if (!parse_number(text, &n) || n == INT64_MIN) {
        if (text[0] != '@' && strchr(text, ':') != NULL &&
            strcmp(option, "offset") == 0) {
            cli_usage(cli,
                      "--%s %s: expected one position. Use --exit to stop at "
                      "the end, or --offset FROM --until TO for a range.",
                      option, text);
        }
        cli_usage(cli, "--%s %s: expected " WHERE_WORDS ".", option, text);
    }
    if (n == 0 && text[0] == '-') {
        return (struct where){.kind = WHERE_END}; /* the last none */
    }
    return n < 0            ? (struct where){.kind = WHERE_LAST, .n = -n}
           : text[0] == '+' ? (struct where){.kind = WHERE_BEHIND, .n = n}
                            : (struct where){.kind = WHERE_AT, .n = n};
}

static int64_t between(int64_t n, int64_t low, int64_t high)
{
    return n < low ? low : n > high ? high : n;
}

static int64_t place(struct where where, int64_t at_time, int64_t low,
                     int64_t high)
{
    switch (where.kind) {
        case WHERE_BEGINNING:
            return low;
        case WHERE_END:
            return high;
        case WHERE_AT:
            return between(where.n, low, high);
        case WHERE_LAST:
            return between(high - where.n, low, high);
        case WHERE_BEHIND:
            return where.n > high - low ? high : low + where.n;
        case WHERE_TIME:
            return at_time < 0 ? high : between(at_time, low, high);
    }
    return low;
}

#define LEADER_MS 5000 /* one that needs longer is not well */

/* -1: none. `topic` starts as NULL, and caches the search. */
static int32_t where_leader(const struct metadata_response *m,
                            const struct partition_offset *p,
                            const struct metadata_response_topic **topic)
{
    if (*topic == NULL || strcmp((*topic)->name.p, p->topic) != 0) {
        *topic = client_find_topic(m, p->topic);
    }
    for (int i = 0; *topic != NULL && i < (*topic)->n_partitions; i++) {
        /* they come in order, but for those of a foreign cluster */
        int at = (i + (int)p->partition) % (*topic)->n_partitions;
        if ((*topic)->partitions[at].partition_index == p->partition) {
            return (*topic)->partitions[at].leader_id;
        }
    }
    return -1;
}

/* One leader that is silent leaves time for the others. */
void where_each_leader(const struct cli *cli, struct offset_list *list,
                       void (*send)(struct where_batch *batch, void *arg),
                       void *arg)
{
    char address[ADDRESS_TEXT_SIZE];
    struct where_batch batch = {.to = {.cli = cli, .address = address}};
    int most = MIN(client_patience_ms(cli) / 4, LEADER_MS);
    const struct metadata_response *m = client_try_metadata(cli, 0);
    for (int b = 0; m != NULL && b < m->n_brokers; b++) {
        const struct metadata_response_topic *topic = NULL;
        address_write_wire(m->brokers[b].host, m->brokers[b].port, address);
        for (int i = 0; i < list->n; i++) {
            struct partition_offset *p = &list->items[i];
            if (p->error != KAFKA_NONE &&
                where_leader(m, p, &topic) == m->brokers[b].node_id) {
                batch.of[batch.n++] = p;
            }
            if (batch.n == WHERE_BATCH_MAX ||
                (batch.n > 0 && i == list->n - 1)) {
                batch.to.timeout_ms = MIN(client_timeout_ms(cli), most);
                send(&batch, arg);
                arena_free(&batch.arena);
                batch.n = batch.cursor = 0;
            }
        }
    }
    client_metadata_free(m);
}

struct partition_offset *where_batch_find(struct where_batch *batch,
                                          struct wire_str topic,
                                          int32_t partition)
{
    for (int i = 0; i < batch->n; i++) {
        struct partition_offset *p = batch->of[batch->cursor];
        batch->cursor = (batch->cursor + 1) % batch->n;
        if (p->partition == partition && wire_str_is(topic, p->topic)) {
            return p;
        }
    }
    return NULL;
}

void where_list_offsets(struct where_batch *b, int64_t place, bool committed)
{
    struct list_offsets_response out = {0};
    struct list_offsets_request in = {
        .replica_id = -1,
        .isolation_level = (int8_t)committed,
        .topics = arena_array(&b->arena, (size_t)b->n, sizeof *in.topics)};
    struct list_offsets_request_partition *all =
        arena_array(&b->arena, (size_t)b->n, sizeof *all);
    for (int i = 0; i < b->n; i++) {
        if (i == 0 || strcmp(b->of[i]->topic, b->of[i - 1]->topic) != 0) {
            in.topics[in.n_topics].name = wire_str_of(b->of[i]->topic);
            in.topics[in.n_topics++].partitions = &all[i];
        }
        in.topics[in.n_topics - 1].n_partitions++;
        all[i].partition_index = b->of[i]->partition;
        all[i].timestamp = place;
        b->of[i]->error = KAFKA_REQUEST_TIMED_OUT;
    }
    b->to.api = API_LIST_OFFSETS;
    b->to.version = 2;
    (void)client_request(&b->to, &in, &b->arena, &out);
    for (int t = 0; t < out.n_topics; t++) {
        for (int i = 0; i < out.topics[t].n_partitions; i++) {
            const struct list_offsets_response_partition *r =
                &out.topics[t].partitions[i];
            struct partition_offset *p =
                where_batch_find(b, out.topics[t].name, r->partition_index);
            if (p != NULL) {
                p->error = r->error_code;
                p->offset = r->error_code == KAFKA_NONE ? r->offset : p->offset;
            }
        }
    }
}

struct lookup {
    int64_t place;
    bool committed;
};

static void list_offsets(struct where_batch *batch, void *arg)
{
    const struct lookup *lookup = arg;
    where_list_offsets(batch, lookup->place, lookup->committed);
}

static bool reads_committed(const struct cli *cli,
                            enum where_isolation isolation)
{
    const char *level = client_property(cli, "isolation.level", NULL);
    return level != NULL ? strcasecmp(level, "read_committed") == 0
                         : isolation == WHERE_COMMITTED;
}

int where_ask(const struct cli *cli, enum where_isolation isolation,
              int64_t place, struct offset_list *list, bool patient)
{
    struct lookup lookup = {place, reads_committed(cli, isolation)};
    int left = list->n;
    for (int i = 0; i < list->n; i++) {
        list->items[i].error = KAFKA_LEADER_NOT_AVAILABLE;
    }
    while (left > 0) {
        where_each_leader(cli, list, list_offsets, &lookup);
        left = 0;
        for (int i = 0; i < list->n; i++) {
            left += list->items[i].error != KAFKA_NONE;
        }
        if (left > 0 && !(patient && client_pause(cli))) {
            break;
        }
    }
    return left;
}

#define PLAUSIBLE_SINCE_MS 1300000000000 /* 2011 */
#define DAY_MS 86400000

/* A time without its @ is an offset beyond every end: all records would be
 * trimmed, or skipped. */
static void refuse_time_as_offset(const struct cli *cli, int64_t offset,
                                  const struct offset_list *highs)
{
    char text[24];
    int64_t ms, highest = -1;
    for (int i = 0; i < highs->n; i++) {
        const struct partition_offset *p = &highs->items[i];
        if (p->error == KAFKA_NONE && p->offset > highest) {
            highest = p->offset;
        }
    }
    snprintf(text, sizeof text, "%lld", (long long)offset);
    if (highest >= 0 && highest < offset / 2 && parse_time(text, &ms) &&
        ms >= PLAUSIBLE_SINCE_MS && ms <= (int64_t)time(NULL) * 1000 + DAY_MS) {
        cli_usage(cli,
                  "%s looks like a timestamp, not an offset: the highest end "
                  "offset is %lld. Write @%s for that time, or `end`.",
                  text, (long long)highest, text);
    }
}

int where_place(const struct cli *cli, enum where_isolation isolation,
                struct where where, struct offset_list *list, bool patient)
{
    struct offset_list *lows = offset_list_copy(list);
    struct offset_list *highs = offset_list_copy(list);
    int failed = where_ask(cli, isolation, WHERE_EARLIEST, lows, patient);
    failed +=
        where_ask(cli, isolation, WHERE_LATEST, highs, patient && failed == 0);
    if (where.kind == WHERE_AT) {
        refuse_time_as_offset(cli, where.n, highs);
    } else if (where.kind == WHERE_TIME) {
        failed +=
            where_ask(cli, isolation, where.n, list, patient && failed == 0);
    }
    failed = 0;
    for (int i = 0; i < list->n; i++) {
        struct partition_offset *p = &list->items[i];
        p->error = lows->items[i].error != KAFKA_NONE    ? lows->items[i].error
                   : highs->items[i].error != KAFKA_NONE ? highs->items[i].error
                   : where.kind == WHERE_TIME            ? p->error
                                                         : KAFKA_NONE;
        failed += p->error != KAFKA_NONE;
        if (p->error == KAFKA_NONE) {
            p->offset = place(where, p->offset, lows->items[i].offset,
                              highs->items[i].offset);
        }
    }
    offset_list_free(lows);
    offset_list_free(highs);
    return failed;
}

/* One of them by name. */
static int tell_unanswered(const struct cli *cli,
                           const struct offset_list *list, int failed)
{
    char what[400];
    char more[40] = "";
    int i = 0;
    while (list->items[i].error == KAFKA_NONE) {
        i++;
    }
    if (failed > 1) {
        snprintf(more, sizeof more, " (and of %d more)", failed - 1);
    }
    snprintf(what, sizeof what,
             "The leader of partition %d of %.250s%s did not respond",
             (int)list->items[i].partition, list->items[i].topic, more);
    return client_no_answer(cli, what);
}

int where_resolve(const struct cli *cli, enum where_isolation isolation,
                  struct where where, struct offset_list *list)
{
    int failed = where_place(cli, isolation, where, list, true);
    return failed > 0 ? tell_unanswered(cli, list, failed) : EXIT_DONE;
}

/* ---- partitions ---------------------------------------------------------- */
/* Goes through the numbers of all --partition ("3", "0,1"). */
struct numbers {
    int option;     /* the next one */
    const char *at; /* in the one before it; NULL: none */
};

/* -1: no more. */
static int64_t next_number(const struct cli *cli, struct numbers *n)
{
    while (n->at == NULL || *n->at == '\0') {
        n->at = cli_value_at(cli, "partition", n->option++);
        if (n->at == NULL) {
            return -1;
        }
    }
    char *end;
    errno = 0;
    long long number = strtoll(n->at, &end, 10);
    if (end == n->at || (*end != '\0' && *end != ',') || number < 0 ||
        errno != 0) {
        cli_usage(cli,
                  "--partition %s: expected partition numbers, such as 0,1.",
                  cli_value_at(cli, "partition", n->option - 1));
    }
    n->at = end + (*end == ',');
    return number;
}

bool where_has_partition(const struct cli *cli, int32_t partition)
{
    struct numbers numbers = {0, NULL};
    int64_t n = next_number(cli, &numbers);
    bool all = n < 0;
    while (n >= 0 && n != partition) {
        n = next_number(cli, &numbers);
    }
    return all || n == partition;
}

int64_t where_add_partitions(const struct cli *cli,
                             const struct metadata_response_topic *topic,
                             struct offset_list *list)
{
    struct numbers numbers = {0, NULL};
    int64_t n;
    while ((n = next_number(cli, &numbers)) >= 0) {
        if (n >= topic->n_partitions) {
            return n;
        }
    }
    for (int k = 0; k < topic->n_partitions; k++) {
        if (where_has_partition(cli, topic->partitions[k].partition_index)) {
            offset_list_add(list, topic->name.p,
                            topic->partitions[k].partition_index);
        }
    }
    return -1;
}

struct offset_list *where_partitions(const struct cli *cli, const char *topic,
                                     int *status)
{
    const struct metadata_response *m = client_metadata(cli, status);
    if (m == NULL) {
        return NULL;
    }
    const struct metadata_response_topic *t = client_find_topic(m, topic);
    struct offset_list *list = NULL;
    if (t == NULL) {
        *status = client_no_topic(cli, topic);
    } else {
        list = offset_list_new();
        int64_t missing = where_add_partitions(cli, t, list);
        if (missing >= 0) {
            cli_usage(cli,
                      "--partition %lld: topic %s has only partitions 0 to %d.",
                      (long long)missing, topic, t->n_partitions - 1);
        }
    }
    client_metadata_free(m);
    return list;
}

int32_t where_split_partition(const struct cli *cli, const char *text,
                              size_t *topic_size)
{
    const char *slash = strrchr(text, '/');
    int64_t n = -1;
    if (slash != NULL &&
        (!parse_number(slash + 1, &n) || n < 0 || n > INT32_MAX)) {
        cli_usage(cli, "Invalid partition \"%s\": expected TOPIC/NUMBER.",
                  text);
    }
    *topic_size = slash != NULL ? (size_t)(slash - text) : strlen(text);
    return (int32_t)n;
}
