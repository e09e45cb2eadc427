/* What a change would delete or expose. net/preview collects the facts. Pure.
 */
#ifndef METADATA_RISK_RISK_H
#define METADATA_RISK_RISK_H

#include "base/arena.h"
#include "config/keys.h"
#include "metadata/security/acl.h"

enum risk_kind {
    RISK_RECORDS,
    RISK_HISTORY, /* records in the object store */
    RISK_JOBS,    /* records that a share group has yet to deliver */
    RISK_ACCESS,
    RISK_ORDER /* the order of a key's records in a share group */
};
/* The kind's name in JSON. */
const char *risk_kind_name(enum risk_kind kind);
/* A kind that only a newer release knows counts as RISK_RECORDS. */
enum risk_kind risk_kind_find(struct wire_str name);

struct risk {
    enum risk_kind kind;
    const char *key;     /* the setting that causes it, or NULL */
    const char *message; /* whole sentences, without the resource's name */
    struct risk *next;
};

/* The risks of one change to one resource. Only `arena` needs a value. */
struct risks {
    struct arena *arena;
    struct risk *first;
    /* A changed setting that can drop pending jobs, or NULL. If it is set, the
     * caller counts the resource's jobs, and calls risk_of_jobs. */
    const char *jobs_key;
};
/* Does not copy the strings. */
void risk_add(struct risks *out, enum risk_kind kind, const char *key,
              const char *message);

/* ---- settings ------------------------------------------------------------ */
/* Where a value is set, in order of precedence. */
enum risk_source {
    RISK_OWN, /* on the topic or group */
    RISK_BROKER,
    RISK_CLUSTER,
    RISK_FILE,
    RISK_SOURCES
};
/* Converts Kafka's config_source. A built-in default gives RISK_SOURCES. */
enum risk_source risk_source_of(int config_source);
#define RISK_KEYS 13

/* The settings that can delete the data of a topic or group. Starts zeroed. */
struct risk_settings {
    const char *values[RISK_KEYS][RISK_SOURCES];
    /* A topic key without a value counts as having the worst one, instead of
     * its built-in default. */
    bool unknown_defaults;
    /* They stand for all topics that inherit a broker's defaults. */
    bool any_topic;
};
/* The key at `index`, which is below RISK_KEYS. */
const struct config_key *risk_key(int index);
/* The index of a topic or group key, or of the broker key that is its default.
 * -1 if a change of the key at run time deletes nothing. */
int risk_key_index(const char *name);
int risk_key_find(struct wire_str name);
/* Copies a value; NULL removes it. Ignores keys without an index, and values
 * that a broker would reject. */
void risk_settings_set(struct risk_settings *s, enum risk_source source,
                       const char *name, const char *value,
                       struct arena *arena);
void risk_of_settings(struct risks *out, const struct risk_settings *before,
                      const struct risk_settings *after);

/* Every key declares whether some value of it can delete data. */
enum risk_declaration { RISK_UNDECLARED, RISK_KEEPS_DATA, RISK_DELETES_DATA };
enum risk_declaration risk_declaration(const struct config_key *key);

/* ---- pending jobs -------------------------------------------------------- */
/* A share group's records in one partition. */
struct risk_jobs {
    const char *group, *topic;
    int32_t partition;
    int64_t start_offset;
    int64_t pending;      /* the unfinished records that the change can drop */
    int64_t dead_letters; /* written so far */
    int64_t cut;          /* the change affects the offsets below this one */
};
/* Entries with the same group and topic must be adjacent. */
void risk_of_jobs(struct risks *out, const struct risk_jobs *jobs, size_t n);
/* For one topic of a group. A redrive delivers the originals again. */
void risk_of_dead_letter_originals(struct risks *out,
                                   const struct risk_jobs *jobs, size_t n);
/* For a change that deletes the whole topic, or else some of its records. */
void risk_of_dead_letter_topic(struct risks *out, const char *group,
                               bool deleted);

/* ---- other changes ------------------------------------------------------- */
void risk_of_topic_deletion(struct risks *out);
void risk_of_replication_factor(struct risks *out, int before, int after);
/* For a share group with share.ordering=key. */
void risk_of_new_partitions(struct risks *out, const char *group);
void risk_of_redrive(struct risks *out, const char *group);
/* `partitions` names those that need the old disk. */
void risk_of_disk_replacement(struct risks *out, const char *partitions);
void risk_of_schema_deletion(struct risks *out, bool permanent);

/* ---- access -------------------------------------------------------------- */
#define RISK_ACLS_SHOWN 3
struct risk_acls {
    int n;
    const struct acl *first[RISK_ACLS_SHOWN];
};
/* A role before a change. It points into the set of ACLs. */
struct risk_role {
    const char *principal; /* "Role:billing" */
    int n_members;
    struct risk_acls acls, denies; /* `acls` includes the Deny ACLs */
};
/* The role of a membership or of a role's ACL, as "Role:billing"; or NULL. */
const char *risk_role_named_by(const struct acl *acl);
/* Adds a membership or an ACL that names the role. */
void risk_role_count(struct risk_role *role, const struct acl *acl);
/* Reads all ACLs. Does not copy `principal`. */
struct risk_role risk_role_of(const struct acls *acls, const char *principal);

/* For an ACL or a membership. `role` is the one that it names, and is NULL if
 * it names none, or if the cluster has no roles. `remaining` are the ACLs after
 * the whole change. It is NULL if the brokers are known to deny access to
 * resources without ACLs. */
void risk_of_acl_removal(struct risks *out, const struct acl *acl,
                         const struct risk_role *role,
                         const struct acls *remaining);
/* For a new member of a role that super.users lists. */
void risk_of_super_member(struct risks *out, const struct acl *membership);
/* For a new member, which may be the role's first. */
void risk_of_first_member(struct risks *out, const struct acl *membership,
                          const struct risk_role *role);
/* The worst case, if the ACLs cannot be read. `open`: every user has access to
 * a resource without ACLs, or that is unknown too. */
void risk_of_unread_acl_removal(struct risks *out, bool may_be_deny, bool open);
/* For a topic's records that return under another name. `acls` is NULL if they
 * are unknown. `open`: every user may read a topic that has no ACL. */
void risk_of_new_name(struct risks *out, const struct acls *acls, bool open,
                      const char *from, const char *to);

#endif
