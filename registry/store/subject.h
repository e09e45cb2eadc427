/* The names of subjects. Pure.
 *
 * A qualified subject is "S" in the default context, and ":.name:S" in another.
 * A context is "" for the default one, or ".name". */
#ifndef REGISTRY_STORE_SUBJECT_H
#define REGISTRY_STORE_SUBJECT_H

#include "base/codec/wire.h"
#include "registry/store/error.h"

/* The arguments of "%.*s" for a string that is not null. */
#define REGISTRY_STR(s) (int)(s).n, (s).p

/* The scope of the settings that all contexts inherit. It has no subjects. */
#define GLOBAL_CONTEXT WIRE_STR(":.__GLOBAL:")

struct wire_str subject_context(struct wire_str subject);
/* The subject without its context. It is empty for ":.name:". */
struct wire_str subject_name(struct wire_str subject);
/* Puts a subject in `context`, unless it names its own. ":.:S" becomes "S". */
struct wire_str subject_qualify(struct wire_str context,
                                struct wire_str subject, struct arena *arena);
/* Checks the name of a new subject, or of a context if `allow_context`. */
bool subject_check(struct wire_str subject, bool allow_context,
                   struct arena *arena, struct registry_error *error);
/* The topic T of a subject "T-key", "T-value" or "T-full.RecordName", or null.
 */
struct wire_str subject_topic(struct wire_str subject);
/* A record name need not have a dot, so any other subject with a hyphen may be
 * "T-Name". Lists the possible topics T, longest first, and returns their
 * number. The name of a file has none. */
#define SUBJECT_TOPICS_MAX 8
int subject_possible_topics(struct wire_str subject,
                            struct wire_str topics[SUBJECT_TOPICS_MAX]);
/* Whether a new reference may have this subject. Qualifying such a subject does
 * not change its name, by which it was authorized. */
bool subject_is_referable(struct wire_str subject);

#endif
