/* A set of topics, group settings, quotas, ACLs, roles, users and schemas:
 * either those that a file declares, or those that a cluster has. Pure. */
#ifndef TOOLS_COMMANDS_APPLY_SPEC_H
#define TOOLS_COMMANDS_APPLY_SPEC_H

#include "base/buffer.h"
#include "config/keys.h"
#include "metadata/image/quota.h"
#include "metadata/security/acl.h"
#include "tools/commands/apply/document.h"
#include "tools/commands/schema/draft.h"

enum spec_kind {
    SPEC_TOPIC,
    SPEC_GROUP,
    SPEC_QUOTA,
    SPEC_ACL,
    SPEC_ROLE, /* an item is one member of a role */
    SPEC_USER,
    SPEC_SCHEMA,
    SPEC_KINDS
};

struct spec_section {
    const char *key, *noun;  /* "topics", "topic" */
    enum config_scope scope; /* ACLs, roles and schemas have none */
};
extern const struct spec_section spec_sections[SPEC_KINDS];

/* A user's settings are its SCRAM mechanisms, with the credentials as values.
 */
struct spec_setting {
    const char *key, *value;
    bool inherited; /* a broker default that applies to the topic */
};

struct spec_item {
    enum spec_kind kind;
    const char *name; /* unique within the kind; see spec_label */
    const char *file; /* NULL for an item of the cluster */
    int line;
    struct spec_setting *settings;
    int n_settings;

    int partitions, replicas; /* 0 if the file omits the number */
    bool uneven;              /* some partitions have fewer than `replicas` */
    struct uuid topic_id;
    const char *unmanaged; /* why the topic must be left alone, or NULL */

    struct acl acl;    /* also of a membership */
    bool role_as_user; /* written as "user: Role:NAME" */
    const char *password_file, *password_env, *password;

    /* A subject's schema, or in the registry its latest version. Its only
     * setting is SPEC_COMPATIBILITY. */
    struct schema_draft *draft;
    bool referenced;
};

#define SPEC_COMPATIBILITY "compatibility"

/* Starts zeroed. */
struct spec {
    struct arena arena;
    struct buffer items[SPEC_KINDS];
    bool has_section[SPEC_KINDS];
    struct buffer
        roles;     /* the names in a file's section, also without members */
    bool filtered; /* it has only the topics and groups that the user may see */
    const char *no_roles; /* why the cluster has no roles, or NULL */
    size_t n_unread; /* skipped files and directories that may declare items */
    struct draft_set drafts; /* of a file's schemas, once they are loaded */
};

void spec_free(struct spec *s);
/* Whether the item is stored as an ACL, as a membership is too. */
bool spec_is_acl(const struct spec_item *item);
/* The role of a membership or of an ACL, or NULL. */
const char *spec_role(const struct spec_item *item);
/* The name of the item for an ACL or a membership. */
const char *spec_acl_name(const struct acl *acl, struct arena *a);
/* Copies the item, but not its strings. It derives the name of an ACL. */
void spec_add(struct spec *s, struct spec_item item);
/* Sorts the items by name, as spec_find requires, and their settings by key. */
void spec_sort(struct spec *s);
size_t spec_count(const struct spec *s, enum spec_kind kind);
struct spec_item *spec_at(const struct spec *s, enum spec_kind kind, size_t i);
struct spec_item *spec_find(const struct spec *s, enum spec_kind kind,
                            const char *name);
/* Whether the file has an entry for the role. Needs spec_sort. */
bool spec_lists_role(const struct spec *s, const char *role);
/* Returns NULL if the item is NULL or lacks the setting. */
const struct spec_setting *spec_setting(const struct spec_item *item,
                                        const char *key);
/* The item's name for messages. */
const char *spec_label(const struct spec_item *item, struct arena *a);
/* The key that names an ACL's resource in a file. */
const char *spec_resource_key(int resource);

#define SPEC_QUOTA_PARTS 3
#define SPEC_QUOTA_DEFAULT "<default>"
extern const char *const spec_quota_keys[SPEC_QUOTA_PARTS];
/* Gives the quota's name for each key: NULL if absent, "" for the default. */
void spec_quota_names(const struct spec_item *item, struct arena *a,
                      const char *names[SPEC_QUOTA_PARTS]);

/* Parses and validates a file, and adds its items to those of earlier files.
 * `file` is its name for messages, and must outlive the spec. On failure, `d`
 * has the error. */
bool spec_parse(struct spec *s, const char *file, const char *text, size_t size,
                struct document *d);
enum spec_likeness {
    SPEC_UNLIKELY,
    SPEC_POSSIBLE, /* invalid YAML that has the name of a section */
    SPEC_LIKELY    /* has a section, perhaps misspelled or invalid */
};
/* Whether the text is meant for spec_parse. */
enum spec_likeness spec_likeness(const char *text, size_t size);
/* Whether a file can express the item's names and values. */
bool spec_is_writable(const struct spec_item *item, struct arena *a);
/* Appends the managed, writable items as YAML, without credentials. */
void spec_write(const struct spec *s, struct buffer *out);

#endif
