/* Reads each partition backwards, one offset range at a time, until it has
 * found enough records. */
#include "tools/commands/records/last_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/client/client.h"
#include "tools/cli/interrupt.h"
#include "tools/query/where.h"

#define POLL_MS 100
#define GROWTH 8 /* size of a range relative to the previous one */

struct search {
    struct partition_offset *p; /* p->offset is the start of the range */
    rd_kafka_topic_t *rkt;
    int64_t low;     /* the log start offset */
    int64_t to;      /* end of the range, exclusive */
    int64_t lacking; /* records still needed, not counting this range */
    int64_t seen;    /* records in this range */
    /* A ring buffer of the last `lacking` offsets seen, and its capacity. Used
     * only if the range may hold more records than are needed. */
    int64_t *ring, room;
    bool reading;
};

struct searches {
    const struct cli *cli;
    const struct key_filter *filter;
    rd_kafka_t *rk;
    rd_kafka_queue_t *queue;
    struct search *all;
    int n, n_reading;
    int status;
};

static bool may_have_more(const struct search *s)
{
    return s->to - s->p->offset > s->lacking;
}

/* Starts reading the preceding range, if one is needed. */
static void begin_range(struct searches *all, struct search *s, int64_t size)
{
    int64_t before = s->p->offset - s->low;
    if (before <= s->lacking) {
        s->p->offset = before > 0 ? s->low : s->p->offset;
        return;
    }
    s->to = s->p->offset;
    s->p->offset -= size < before ? size : before;
    s->seen = 0;
    s->reading = rd_kafka_consume_start_queue(s->rkt, s->p->partition,
                                              s->p->offset, all->queue) == 0;
    all->n_reading += s->reading;
    if (!s->reading) {
        char what[300];
        snprintf(what, sizeof what,
                 "Cannot start reading partition %d of %.250s",
                 (int)s->p->partition, s->p->topic);
        all->status = client_fail(all->cli, rd_kafka_last_error(), what, NULL);
    }
}

static void stop(struct searches *all, struct search *s)
{
    rd_kafka_consume_stop(s->rkt, s->p->partition);
    s->reading = false;
    all->n_reading--;
}

static void end_range(struct searches *all, struct search *s)
{
    int64_t size = s->to - s->p->offset;
    stop(all, s);
    if (s->seen < s->lacking) {
        s->lacking -= s->seen;
        begin_range(all, s, size < INT64_MAX / GROWTH ? size * GROWTH : size);
    } else if (may_have_more(s)) {
        s->p->offset = s->ring[s->seen % s->lacking];
    }
}

static void count(struct search *s, int64_t offset)
{
    int64_t at = s->seen++ % s->lacking;
    if (!may_have_more(s)) {
        return;
    }
    if (at == s->room) {
        s->room = 2 * s->room + 1;
        s->ring = mem_realloc(s->ring, (size_t)s->room * sizeof *s->ring);
    }
    s->ring[at] = offset;
}

static int compare(const void *key, const void *with)
{
    const rd_kafka_message_t *m = key;
    const struct partition_offset *p = ((const struct search *)with)->p;
    int order = strcmp(rd_kafka_topic_name(m->rkt), p->topic);
    return order != 0
               ? order
               : (m->partition > p->partition) - (m->partition < p->partition);
}

static void handle_message(struct searches *all, const rd_kafka_message_t *m)
{
    bool at_end = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
    struct search *s = m->rkt == NULL ? NULL
                                      : bsearch(m, all->all, (size_t)all->n,
                                                sizeof *all->all, compare);
    if (s == NULL || !s->reading) {
        return;
    }
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR && !at_end) {
        char what[300];
        snprintf(what, sizeof what, "Cannot read partition %d of %.250s",
                 (int)s->p->partition, s->p->topic);
        all->status =
            client_fail(all->cli, m->err, what, rd_kafka_message_errstr(m));
        return;
    }
    if (!at_end && m->offset >= s->p->offset && m->offset < s->to &&
        key_filter_matches(all->filter, m)) {
        count(s, m->offset);
    }
    if (at_end || m->offset >= s->to - 1) {
        end_range(all, s);
    }
}

static int report_timeout(const struct searches *all)
{
    char what[300];
    const struct search *s = all->all;
    while (!s->reading) {
        s++;
    }
    snprintf(what, sizeof what, "Partition %d of %.250s could not be fetched",
             (int)s->p->partition, s->p->topic);
    return client_no_answer(all->cli, what);
}

static void read_ranges(struct searches *all)
{
    struct client_pace pace = {0};
    client_due(&pace);
    while (all->status == EXIT_DONE && all->n_reading > 0 &&
           !interrupt_came()) {
        rd_kafka_message_t *m = rd_kafka_consume_queue(all->queue, POLL_MS);
        if (m != NULL) {
            handle_message(all, m);
            rd_kafka_message_destroy(m);
            pace.moved_ms = cli_now_ms();
        } else if (client_stalled(all->cli, &pace)) {
            all->status = report_timeout(all);
        }
    }
}

static void search_all(struct searches *all, int64_t n,
                       const struct offset_list *lows, struct offset_list *list)
{
    all->queue = rd_kafka_queue_new(all->rk);
    all->all = mem_zalloc((size_t)list->n * sizeof *all->all);
    for (; all->n < list->n && all->status == EXIT_DONE; all->n++) {
        struct search *s = &all->all[all->n];
        s->p = &list->items[all->n];
        s->rkt = rd_kafka_topic_new(all->rk, s->p->topic, NULL);
        s->low = lows->items[all->n].offset;
        s->lacking = n;
        begin_range(all, s, n);
    }
    read_ranges(all);
    for (int i = 0; i < all->n; i++) {
        if (all->all[i].reading && !client_is_given_up()) {
            stop(all, &all->all[i]);
        }
        rd_kafka_topic_destroy(all->all[i].rkt);
        mem_free(all->all[i].ring);
    }
    mem_free(all->all);
    rd_kafka_queue_destroy(all->queue);
}

int last_records_find(const struct cli *cli, const struct key_filter *filter,
                      int64_t n, struct offset_list *list)
{
    if (list->n == 0) {
        return EXIT_DONE;
    }
    rd_kafka_conf_t *conf = client_conf(cli);
    client_set(cli, conf, "auto.offset.reset", "earliest");
    client_set(cli, conf, "enable.partition.eof", "true");
    client_set(cli, conf, "allow.auto.create.topics", "false");
    /* Keep the wait short, because a fetch that waits at the log end delays the
     * next range. */
    client_set(cli, conf, "fetch.wait.max.ms", "10");
    struct searches all = {.cli = cli,
                           .filter = filter,
                           .rk = client_new(cli, RD_KAFKA_CONSUMER, conf)};
    if (all.rk == NULL) {
        return EXIT_FAILED;
    }
    struct offset_list *lows = offset_list_copy(list);
    all.status = where_resolve(cli, WHERE_COMMITTED,
                               (struct where){.kind = WHERE_BEGINNING}, lows);
    if (all.status == EXIT_DONE) {
        search_all(&all, n, lows, list);
        client_restart_timeout();
    }
    offset_list_free(lows);
    client_free(all.rk);
    return all.status;
}
