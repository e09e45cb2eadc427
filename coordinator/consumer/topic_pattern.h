/* Regular expressions for the subscriptions of consumer groups (KIP-848). The
 * syntax is RE2's, and the whole name must match.
 *
 * Topic names are ASCII (topic_name_is_valid), so a character class is 128
 * bits, plus a summary of other characters for transactional ids, which are
 * UTF-8. For any pattern, matching time is proportional to the length of the
 * name times the size of the pattern. Pure. */
#ifndef COORDINATOR_CONSUMER_TOPIC_PATTERN_H
#define COORDINATOR_CONSUMER_TOPIC_PATTERN_H

#include <stdbool.h>

#include "base/codec/wire.h"

struct topic_pattern;
/* Returns NULL if `text` is invalid, or larger than RE2 allows. */
struct topic_pattern *topic_pattern_new(struct wire_str text);
/* Like topic_pattern_new, but the pattern may match any part of a name. */
struct topic_pattern *topic_pattern_new_unanchored(struct wire_str text);
/* Writes a clause to `why` that says why topic_pattern_new rejected `text`. */
void topic_pattern_explain(struct wire_str text, char *why, size_t why_size);
void topic_pattern_free(struct topic_pattern *p);
/* Adds the number of matching steps to `*work`. */
bool topic_pattern_matches(const struct topic_pattern *p, const char *name,
                           size_t size, uint64_t *work);

enum pattern_verdict {
    PATTERN_DIFFERS,
    PATTERN_MATCHES,
    PATTERN_TOO_COSTLY, /* `*work` passed `work_max` */
    /* Matching a non-ASCII character would need unsupported Unicode features: a
     * Unicode class, a non-ASCII range or list, or case folding. */
    PATTERN_NEEDS_UNICODE
};
/* Like topic_pattern_matches, for UTF-8 text of any length. */
enum pattern_verdict topic_pattern_test(const struct topic_pattern *p,
                                        const char *name, size_t size,
                                        uint64_t *work, uint64_t work_max);

#endif
