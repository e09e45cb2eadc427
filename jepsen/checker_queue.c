#include "jepsen/checker_queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

struct queue_record {
    /* The time of the latest delivery, ignoring deposed leaders; 0: never. */
    int64_t fetched;
    int64_t confirmed; /* time of the first confirmation; 0: never */
    int64_t term;      /* the newest leader term that delivered the record */
    uint32_t counts;   /* a bit for each delivery count seen in `term` */
    int32_t accepts, rejects; /* acknowledgements that may have taken effect */
    bool produced, delivered, dead_letter;
    bool attempts_left; /* dead-lettered before reaching the delivery limit */
};

struct queue_checker {
    int count_limit;
    struct queue_partition {
        struct queue_record *records; /* by offset */
        size_t n;
    } partitions[QUEUE_PARTITIONS_MAX];
    struct queue_verdict verdict; /* anomalies found while adding events */
};

const char *queue_anomaly_text(enum queue_anomaly anomaly)
{
    static const char *const texts[QUEUE_ANOMALIES] = {
        [QUEUE_REDELIVERED] = "redelivered: after a confirmed accept or reject",
        [QUEUE_LOST] = "lost: neither accepted nor dead-lettered",
        [QUEUE_DOUBLE_LOCK] = "double-lock: one attempt twice in one term",
        [QUEUE_BAD_COUNT] = "bad-count: a delivery count outside its limits",
        [QUEUE_EARLY_DEAD_LETTER] = "early-dead-letter: it had attempts left",
        [QUEUE_PHANTOM] = "phantom: never produced",
        [QUEUE_MALFORMED] = "malformed: the history is invalid or incomplete",
    };
    return texts[anomaly];
}

bool queue_event_parse(const char *line, struct queue_event *event)
{
    static const char *const kinds[QUEUE_EVENT_KINDS] = {
        "produced ",      "delivered ",     "accept ",    "reject ",
        "accept-failed ", "reject-failed ", "confirmed ", "dead-letter "};
    int64_t *fields[] = {&event->partition, &event->first, &event->last,
                         &event->time,      &event->count, &event->term};
    size_t n = 0;
    *event = (struct queue_event){0};
    while (strncmp(line, kinds[event->kind], strlen(kinds[event->kind])) != 0) {
        if (++event->kind == QUEUE_EVENT_KINDS) {
            return false;
        }
    }
    line += strlen(kinds[event->kind]);
    for (char *end; n < sizeof fields / sizeof fields[0]; n++, line = end) {
        *fields[n] = strtoll(line, &end, 10);
        if (end == line) {
            break;
        }
    }
    return n >= 3 && (*line == '\n' || *line == '\0');
}

static void report(struct queue_verdict *v, enum queue_anomaly anomaly,
                   int64_t partition, int64_t offset)
{
    struct queue_finding *f = &v->findings[anomaly];
    v->valid = false;
    if (f->count++ == 0) {
        f->partition = partition;
        f->offset = offset;
    }
}

/* ---- events -------------------------------------------------------------- */
static void add_delivery(struct queue_checker *c, const struct queue_event *e,
                         int64_t offset)
{
    struct queue_record *r = &c->partitions[e->partition].records[offset];
    uint32_t bit = UINT32_C(1) << e->count;
    c->verdict.deliveries++;
    r->delivered = true;
    if (e->count < 1 || e->count > c->count_limit) {
        report(&c->verdict, QUEUE_BAD_COUNT, e->partition, offset);
    }
    if (e->term != QUEUE_TERM_DEPOSED && e->time > r->fetched) {
        r->fetched = e->time;
    }
    if (e->term > r->term) {
        r->term = e->term;
        r->counts = 0;
    }
    if (e->term == r->term && e->term != QUEUE_TERM_UNKNOWN) {
        if (r->counts & bit) {
            report(&c->verdict, QUEUE_DOUBLE_LOCK, e->partition, offset);
        }
        r->counts |= bit;
    }
}

static void add_offset(struct queue_checker *c, const struct queue_event *e,
                       int64_t offset)
{
    struct queue_record *r = &c->partitions[e->partition].records[offset];
    r->produced |= e->kind == QUEUE_PRODUCED;
    r->accepts += (e->kind == QUEUE_ACCEPT) - (e->kind == QUEUE_ACCEPT_FAILED);
    r->rejects += (e->kind == QUEUE_REJECT) - (e->kind == QUEUE_REJECT_FAILED);
    if (e->kind == QUEUE_DELIVERED) {
        add_delivery(c, e, offset);
    } else if (e->kind == QUEUE_DEAD_LETTER) {
        r->dead_letter = true;
        r->attempts_left |= e->count < c->count_limit;
    } else if (e->kind == QUEUE_CONFIRMED &&
               (r->confirmed == 0 || e->time < r->confirmed)) {
        r->confirmed = e->time;
    }
}

static bool is_well_formed(const struct queue_event *e)
{
    bool timed = e->kind == QUEUE_DELIVERED || e->kind == QUEUE_CONFIRMED;
    return e->partition >= 0 && e->partition < QUEUE_PARTITIONS_MAX &&
           e->first >= 0 && e->first <= e->last &&
           e->last <= QUEUE_OFFSET_MAX && e->count >= 0 &&
           e->count <= QUEUE_COUNT_MAX && (!timed || e->time > 0);
}

void queue_checker_add(struct queue_checker *c, const struct queue_event *e)
{
    if (!is_well_formed(e)) {
        report(&c->verdict, QUEUE_MALFORMED, e->partition, e->first);
        return;
    }
    struct queue_partition *p = &c->partitions[e->partition];
    if ((size_t)e->last >= p->n) {
        size_t n = 2 * (size_t)e->last + 1;
        p->records = mem_realloc(p->records, n * sizeof *p->records);
        memset(p->records + p->n, 0, (n - p->n) * sizeof *p->records);
        p->n = n;
    }
    for (int64_t offset = e->first; offset <= e->last; offset++) {
        add_offset(c, e, offset);
    }
}

/* ---- the verdict --------------------------------------------------------- */
/* Returns the record's anomaly, or QUEUE_ANOMALIES if the record is fine. */
static enum queue_anomaly anomaly_of(const struct queue_record *r)
{
    bool acknowledged = r->accepts > 0 || r->rejects > 0;
    if (r->accepts < 0 || r->rejects < 0 || (acknowledged && !r->delivered) ||
        (r->confirmed > 0 && !acknowledged)) {
        return QUEUE_MALFORMED;
    }
    if (!r->produced) {
        return r->delivered || r->dead_letter ? QUEUE_PHANTOM : QUEUE_ANOMALIES;
    }
    if (r->confirmed > 0 && r->fetched > r->confirmed) {
        return QUEUE_REDELIVERED;
    }
    if (r->attempts_left && r->rejects == 0) {
        return QUEUE_EARLY_DEAD_LETTER;
    }
    return r->accepts > 0 || r->dead_letter ? QUEUE_ANOMALIES : QUEUE_LOST;
}

struct queue_verdict queue_checker_judge(const struct queue_checker *c)
{
    struct queue_verdict v = c->verdict;
    for (int i = 0; i < QUEUE_PARTITIONS_MAX; i++) {
        for (size_t offset = 0; offset < c->partitions[i].n; offset++) {
            const struct queue_record *r = &c->partitions[i].records[offset];
            enum queue_anomaly anomaly = anomaly_of(r);
            v.records += r->produced;
            v.confirmed += r->confirmed > 0;
            v.dead_letters += r->dead_letter;
            if (anomaly != QUEUE_ANOMALIES) {
                report(&v, anomaly, i, (int64_t)offset);
            }
        }
    }
    if (v.records == 0) {
        report(&v, QUEUE_MALFORMED, -1, -1);
    }
    return v;
}

struct queue_checker *queue_checker_new(int count_limit)
{
    struct queue_checker *c = mem_zalloc(sizeof *c);
    c->count_limit = count_limit;
    c->verdict.valid = true;
    return c;
}

void queue_checker_free(struct queue_checker *c)
{
    for (int i = 0; i < QUEUE_PARTITIONS_MAX; i++) {
        mem_free(c->partitions[i].records);
    }
    mem_free(c);
}
