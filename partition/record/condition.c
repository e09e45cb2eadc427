#include "partition/record/condition.h"

#include <ctype.h>
#include <string.h>

#include "base/json/in.h"
#include "partition/limits.h"
#include "partition/record/key_hash.h"

static bool has_name(const struct record_header *header, const char *name)
{
    return (size_t)header->key_size == strlen(name) &&
           memcmp(header->key, name, strlen(name)) == 0;
}

bool condition_is_header(const struct record_header *header)
{
    return has_name(header, CONDITION_IF_END) ||
           has_name(header, CONDITION_IF_UNCHANGED);
}

/* Whether the name begins like a condition's, in any case and with any
 * punctuation. */
static bool resembles_condition(const struct record_header *header)
{
    const char *wanted = "flotillaif";
    for (int32_t i = 0; i < header->key_size && *wanted != '\0'; i++) {
        if (isalnum(header->key[i]) && tolower(header->key[i]) != *wanted++) {
            return false;
        }
    }
    return *wanted == '\0';
}

uint64_t condition_key(const uint64_t secret[2],
                       const struct batch_record *record)
{
    uint64_t hash[2];
    if (record->key_size < 0) {
        return 0;
    }
    key_hash(secret, record->key, (size_t)record->key_size, hash);
    return hash[0] != 0 ? hash[0] : 1;
}

static const char *read_headers(const struct batch_record *record,
                                struct record_condition *out)
{
    const uint8_t *at = record->headers;
    struct record_header h;
    while (batch_record_header(record, &at, &h)) {
        if (!resembles_condition(&h)) {
            continue;
        }
        if (!condition_is_header(&h)) {
            return "The name of a condition header must be "
                   "exactly " CONDITION_IF_END " or " CONDITION_IF_UNCHANGED;
        }
        if (condition_is_set(out)) {
            return "The record has more than one condition header";
        }
        int64_t *offset =
            has_name(&h, CONDITION_IF_END) ? &out->if_end : &out->if_unchanged;
        if (h.value_size <= 0 ||
            !decimal_read((const char *)h.value, (size_t)h.value_size, 0,
                          INT64_MAX, offset)) {
            return "The value of a condition header must be an offset in "
                   "decimal digits, such as the text 42";
        }
    }
    return NULL;
}

static const char *check_producer(const struct batch_header *batch,
                                  const struct condition_rules *rules)
{
    if ((batch->attributes & BATCH_TRANSACTIONAL) != 0) {
        return "A record in a transaction cannot have a condition";
    }
    /* Without a producer id, a retry would conflict with its first attempt. */
    if (batch->producer_id < 0 || !rules->acks_all) {
        return "A record with a condition needs an idempotent producer; set "
               "enable.idempotence=true and acks=all";
    }
    if (batch->record_count > LIMIT_CONDITION_RECORDS) {
        return "The batch has too many records for conditions; send smaller "
               "batches";
    }
    return NULL;
}

/* Two writers that partition a key differently could both win. */
static const char *check_key(const struct batch_record *record,
                             const struct condition_rules *rules)
{
    if (record->key_size < 0) {
        return "A record with the header " CONDITION_IF_UNCHANGED
               " must have a key";
    }
    if (key_partition(record->key, (size_t)record->key_size,
                      rules->n_partitions) != rules->partition) {
        return "A record with the header " CONDITION_IF_UNCHANGED
               " must go to its key's murmur2 partition, as with Java's "
               "producer; in librdkafka, set partitioner=murmur2_random";
    }
    return NULL;
}

const char *condition_read(const struct batch_record *record,
                           const struct batch_header *batch,
                           const struct condition_rules *rules,
                           struct record_condition *out)
{
    *out =
        (struct record_condition){.key = condition_key(rules->secret, record),
                                  .if_end = -1,
                                  .if_unchanged = -1};
    if (rules->n_partitions == 0) {
        return NULL;
    }
    const char *problem = read_headers(record, out);
    if (problem != NULL) {
        return problem;
    }
    if (!condition_is_set(out)) {
        return rules->mode != CONDITIONS_REQUIRED
                   ? NULL
                   : "The topic has append.conditions=required, but the record "
                     "has neither the header " CONDITION_IF_END
                     " nor " CONDITION_IF_UNCHANGED;
    }
    problem = check_producer(batch, rules);
    return problem != NULL || out->if_unchanged < 0 ? problem
                                                    : check_key(record, rules);
}
