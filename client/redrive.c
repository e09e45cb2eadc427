/* A dead letter with its topic's current id is redriven at once. Any other is
 * first compared with the record at its offset: a restored or mirrored topic
 * has a new id, just like a recreated topic, and dead letters of earlier
 * releases have no id. */
#include "client/redrive.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/kafka_error.h"
#include "partition/share/dead_letter_batch.h"

#define DIGITS_MAX 18 /* this many digits cannot overflow an int64_t */
/* How far a producer's clock may be ahead of the leader's. */
#define CLOCK_SKEW_MS 1000

int64_t redrive_resume_offset(int64_t log_start, int64_t stored,
                              int64_t log_end)
{
    /* An offset beyond the log end belongs to an earlier topic of the same
     * name. */
    return stored > log_start && stored <= log_end ? stored : log_start;
}

/* ---- reading letters ----------------------------------------------------- */
/* Parses a decimal number. Returns -1 for any other text. */
static int64_t decimal(struct wire_str text)
{
    int64_t n = text.n == 0 || text.n > DIGITS_MAX ? -1 : 0;
    for (int i = 0; n >= 0 && i < text.n; i++) {
        int digit = text.p[i] - '0';
        n = digit < 0 || digit > 9 ? -1 : n * 10 + digit;
    }
    return n;
}

/* Returns false if the header is malformed. Without one, *id is zero. */
static bool read_topic_id(struct wire_str header, struct uuid *id)
{
    char text[UUID_TEXT_SIZE + 1];
    *id = (struct uuid){0};
    snprintf(text, sizeof text, "%.*s", (int)header.n, header.p);
    return header.n == 0 || uuid_parse(text, id);
}

static void set_evidence(struct redrive_letter *l,
                         const struct redrive_record *letter, int64_t checksum)
{
    if (checksum >= 0) {
        l->evidence_kind = EVIDENCE_CHECKSUM;
        l->evidence = checksum;
    } else if (letter->key.n > 0 || letter->value.n > 0) {
        l->evidence_kind = EVIDENCE_COPY;
        l->evidence = dead_letter_checksum(0, letter->key, letter->value);
    } else {
        l->evidence_kind = EVIDENCE_TIME;
        l->evidence = letter->timestamp;
    }
}

void redrive_add(struct redrive *r, const struct redrive_record *letter,
                 redrive_header header, const void *arg)
{
    static const char legal[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    ASSERT(r->step == REDRIVE_FILL && !redrive_is_full(r));
    struct wire_str group = header(arg, "__dlq.errors.group");
    struct wire_str topic = header(arg, "__dlq.errors.topic");
    struct redrive_letter *l = &r->letters[r->n_letters];
    if (group.n > 0 && !wire_str_equal(group, r->group)) {
        return;
    }
    snprintf(l->topic, sizeof l->topic, "%.*s", (int)topic.n, topic.p);
    l->partition = decimal(header(arg, "__dlq.errors.partition"));
    l->offset = decimal(header(arg, "__dlq.errors.offset"));
    if (group.n > 0 && topic.n > 0 &&
        strspn(l->topic, legal) == (size_t)topic.n && l->partition >= 0 &&
        l->partition <= INT32_MAX && l->offset >= 0 &&
        read_topic_id(header(arg, "__dlq.errors.topic.id"), &l->topic_id)) {
        set_evidence(l, letter, decimal(header(arg, "__dlq.errors.checksum")));
        r->n_letters++;
    } else {
        r->n_malformed++;
    }
}

/* ---- requests ------------------------------------------------------------ */
static int compare_partitions(const struct redrive_letter *x,
                              const struct redrive_letter *y)
{
    int order = strcmp(x->topic, y->topic);
    if (order == 0) {
        order = memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
    }
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

static int compare_letters(const void *a, const void *b)
{
    const struct redrive_letter *x = a, *y = b;
    int order = compare_partitions(x, y);
    return order != 0 ? order
                      : (x->offset > y->offset) - (x->offset < y->offset);
}

/* Requests the records of the letters first..kept, which may repeat. */
static void prepare_request(struct redrive *r, struct uuid topic_id)
{
    const struct redrive_letter *l = r->letters;
    int32_t n = 0;
    for (int i = r->first; i < r->kept; i++) {
        if (n == 0 || l[i].offset > l[i - 1].offset + 1) {
            r->ranges[n++].first_offset = l[i].offset;
        }
        r->ranges[n - 1].last_offset = l[i].offset;
    }
    r->request =
        (struct redrive_share_group_request){.group_id = r->group,
                                             .topic = wire_str_of(r->topic),
                                             .topic_id = topic_id,
                                             .partition_index = r->partition,
                                             .dry_run = r->dry_run,
                                             .ranges = r->ranges,
                                             .n_ranges = n};
    r->step = REDRIVE_SEND;
}

static void next_partition(struct redrive *r)
{
    r->first = r->end;
    if (r->first == r->n_letters) {
        r->n_letters = r->end = 0;
        r->step = REDRIVE_FILL;
        return;
    }
    const struct redrive_letter *l = &r->letters[r->first];
    while (r->end < r->n_letters &&
           compare_partitions(l, &r->letters[r->end]) == 0) {
        r->end++;
    }
    r->topic = l->topic;
    r->partition = (int32_t)l->partition;
    r->compared = r->unverified ? r->end : r->first;
    /* Without a topic id, send no records yet. The empty request shows whether
     * the group has state for the partition. */
    r->kept = uuid_is_zero(&l->topic_id) ? r->compared : r->end;
    prepare_request(r, r->unverified ? (struct uuid){0} : l->topic_id);
}

void redrive_begin(struct redrive *r)
{
    ASSERT(r->step == REDRIVE_FILL);
    qsort(r->letters, (size_t)r->n_letters, sizeof *r->letters,
          compare_letters);
    next_partition(r);
}

/* ---- responses ----------------------------------------------------------- */
/* Whether the error means that the partition, or the group's offsets in the
 * partition, were deleted. */
static bool has_no_state(int16_t error)
{
    return error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KAFKA_INCONSISTENT_TOPIC_ID ||
           error == KAFKA_GROUP_ID_NOT_FOUND;
}

bool redrive_accepts(int16_t error)
{
    return error == KAFKA_NONE || has_no_state(error);
}

static void count(struct redrive *r,
                  const struct redrive_share_group_response *response)
{
    const struct redrive_letter *l = &r->letters[r->first];
    int mismatched = r->compared == r->end ? r->end - r->kept : 0;
    int n = r->end - r->first - mismatched;
    int deleted = has_no_state(response->error_code) ? n : 0;
    while (deleted < n && l[deleted].offset < response->log_start_offset) {
        deleted++;
    }
    r->counts =
        (struct redrive_counts){.letters = n + mismatched,
                                .redriven = response->redriven,
                                .skipped = n - deleted - response->redriven,
                                .gone = deleted + mismatched,
                                .mismatched = mismatched};
    r->step = REDRIVE_COUNT;
}

void redrive_take_response(struct redrive *r,
                           const struct redrive_share_group_response *response)
{
    ASSERT(r->step == REDRIVE_SEND && redrive_accepts(response->error_code));
    const struct redrive_letter *l = &r->letters[r->first];
    int16_t doubt =
        uuid_is_zero(&l->topic_id) ? KAFKA_NONE : KAFKA_INCONSISTENT_TOPIC_ID;
    if (r->compared < r->end && response->error_code == doubt) {
        r->kept = r->first;
        r->offset = l->offset;
        r->step = REDRIVE_COMPARE;
    } else {
        count(r, response);
    }
}

struct redrive_counts redrive_take_counts(struct redrive *r)
{
    ASSERT(r->step == REDRIVE_COUNT);
    next_partition(r);
    return r->counts;
}

/* ---- comparing ----------------------------------------------------------- */
static bool matches(const struct redrive_letter *l,
                    const struct redrive_record *record)
{
    if (l->evidence_kind == EVIDENCE_TIME) {
        return record->timestamp < CLOCK_SKEW_MS ||
               record->timestamp - CLOCK_SKEW_MS <= l->evidence;
    }
    int64_t time = l->evidence_kind == EVIDENCE_COPY ? 0 : record->timestamp;
    return l->evidence ==
           dead_letter_checksum(time, record->key, record->value);
}

void redrive_take_record(struct redrive *r, const struct redrive_record *record,
                         int64_t log_start)
{
    ASSERT(r->step == REDRIVE_COMPARE);
    const struct redrive_letter *l = &r->letters[r->compared++];
    /* If the offset has no record, keep the dead letter only if it has no topic
     * id (any id here differs from the current id), or is below the log start,
     * which the broker accounts for. */
    if (record != NULL ? matches(l, record)
                       : l->offset < log_start || uuid_is_zero(&l->topic_id)) {
        r->letters[r->kept++] = *l;
    }
    if (r->compared < r->end) {
        r->offset = r->letters[r->compared].offset;
    } else {
        prepare_request(r, (struct uuid){0});
    }
}
