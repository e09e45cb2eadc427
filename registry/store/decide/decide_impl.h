/* One decision in progress. The functions that return a bool return false after
 * they have set the decision's error. */
#ifndef REGISTRY_STORE_DECIDE_DECIDE_IMPL_H
#define REGISTRY_STORE_DECIDE_DECIDE_IMPL_H

#include "base/json/out.h"
#include "registry/store/decide.h"
#include "registry/store/state_impl.h"

struct decider {
    const struct registry_state *state;
    struct registry_cache *cache;
    const struct uuid *lineage;
    const struct registry_write *write;
    struct arena *arena;
    struct registry_decision *out;
    struct json_out response;
    struct buffer records; /* of struct registry_record */
    size_t bytes;          /* of the records in a batch */
    bool keeps_highest_id; /* the batch has a KEY_HIGHEST_ID */
};

#define DECIDE_FAIL(d, ...) \
    registry_fail(&(d)->out->error, (d)->arena, __VA_ARGS__)

/* decide.c */
/* Rejects the write if its subject is read-only. */
bool decide_check_mode(struct decider *d);
/* Rejects the write, because `what` needs a higher feature level. */
bool decide_needs_level(struct decider *d, const char *what, int level);
/* Rejects the write while brokers of release 0.5.0 may be running, which would
 * mishandle `what`. */
bool decide_check_upgraded(struct decider *d, const char *what);

/* batch.c */
/* Closes and takes `value`. */
void batch_put(struct decider *d, enum key_type type, struct wire_str subject,
               struct json_out *value);
/* Adds a tombstone for each spelling of the key. */
void batch_delete(struct decider *d, enum key_type type,
                  struct wire_str subject, int32_t version);
/* Writes the version's record. `unknown` is as in stored_version. */
void batch_put_version(struct decider *d,
                       const struct registry_version *version,
                       const char *unknown);
/* Call when a record with an id in the write's context is deleted or replaced.
 */
void batch_keep_highest_id(struct decider *d);
/* Deletes the version permanently, but not the memory of its id. */
void batch_delete_version(struct decider *d,
                          const struct registry_version *version);
/* Call before the version's record is rewritten or deleted. It would no longer
 * be the first with its id after compaction. */
void batch_delete_conflicts(struct decider *d,
                            const struct registry_version *version);
/* Skips a range of ids in all contexts. Returns the last skipped id. */
int32_t batch_skip_ids(struct decider *d);
/* Sets the decision's reservation, and the separate batch that makes it. */
void batch_reserve_id(struct decider *d, int32_t id,
                      const struct registry_schema *schema);

/* register.c */
bool decide_registration(struct decider *d);
/* delete.c */
bool decide_delete_version(struct decider *d);
bool decide_delete_subject(struct decider *d);
/* configure.c */
bool decide_set_config(struct decider *d);
bool decide_set_mode(struct decider *d);
bool decide_delete_setting(struct decider *d, enum key_type type);

#endif
