/* The settings of a cluster link: their names, defaults and validation.
 *
 * No message of this module quotes a value, since it may be a misplaced secret.
 *
 * Thread: pure. */
#ifndef METADATA_LINKS_LINK_SETTINGS_H
#define METADATA_LINKS_LINK_SETTINGS_H

#include "metadata/image/image.h"

/* Comma-separated names of topics that were deleted after their promotion or
 * failover. The controller adds them, and the link does not mirror them. */
#define LINK_DELETED_TOPICS "topics.deleted"

/* A pattern of the topics whose schema ids are not compared. */
#define LINK_UNCHECKED_TOPICS "schemas.unchecked.topics"

enum link_key_kind {
    LINK_KEY_TEXT,
    LINK_KEY_SECRET,  /* never described, logged or audited */
    LINK_KEY_PEM,     /* public, but too long for the audit log */
    LINK_KEY_PATTERN, /* a regular expression; the API's handler checks it */
    LINK_KEY_CHOICE,
    LINK_KEY_NUMBER,
    LINK_KEY_ADDRESSES
};

struct link_key {
    const char *name;
    const char *default_value;
    enum link_key_kind kind;
    const char *choices; /* the allowed values, separated by ", " */
    int64_t min, max;
};

const struct link_key *link_key_find(const char *name);
/* A key that this release does not know counts as secret. */
bool link_key_is_secret(const char *name);

/* The value that is set for the link `arg`, or NULL. */
const char *link_property(const void *arg, const char *name);
/* The value or the default, which may be "" but not NULL. The key must exist.
 */
const char *link_setting(const struct image_link *link, const char *name);
bool link_setting_bool(const struct image_link *link, const char *name);
int64_t link_setting_int(const struct image_link *link, const char *name);
bool link_topic_was_deleted(const struct image_link *link, const char *topic);

/* Returns false, with the reason in `why`, if the settings are invalid or
 * incomplete. */
bool link_settings_check(const struct image_link *link, char *why,
                         size_t why_size);

#endif
