/* The audit log: the latest administrative changes and their users. Each event
 * is stored in the metadata entry that made the change. It never contains
 * secrets.
 *
 * A reported event describes an action that bypasses the controller, such as
 * deleting records. The broker that performed it reports it afterwards
 * (metadata_report_audit_event). */
#ifndef METADATA_SECURITY_AUDIT_H
#define METADATA_SECURITY_AUDIT_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"

/* The actions of reported events. */
enum audit_action {
    AUDIT_TRIM,
    AUDIT_DELETE_GROUP,
    AUDIT_DELETE_OFFSETS,
    AUDIT_ABORT,
    AUDIT_COMMIT,
    AUDIT_ELECT,
    AUDIT_MOVE_DIR,
    AUDIT_BACKUP,
    AUDIT_RESTORE,
    AUDIT_HOLD_COMMITS,
    AUDIT_BACKUP_DONE,
    AUDIT_WARNING, /* from LEVEL_AUDIT_WARNINGS on */
    AUDIT_ACTION_COUNT
};
extern const char *const audit_action_names[AUDIT_ACTION_COUNT];

/* Each class has a reserved share of the log, within which the events of other
 * classes cannot evict its own. The class follows from an event's texts, so it
 * is not stored. */
enum audit_class {
    AUDIT_CLASS_ACCESS, /* users and ACLs */
    AUDIT_CLASS_TOKENS,
    AUDIT_CLASS_QUOTAS,
    /* brokers, their settings, features, links and forced recoveries */
    AUDIT_CLASS_CLUSTER,
    AUDIT_CLASS_TOPICS, /* topics and the settings of groups */
    AUDIT_CLASS_REPORTED,
    AUDIT_CLASS_COUNT
};

/* The strings of an event, which share one lifetime. */
struct audit_texts {
    const char *user;     /* without "User:"; NULL for a broker's own action */
    const char *address;  /* the client's address; NULL if internal */
    const char *action;   /* "create", "delete", "set", ... */
    const char *resource; /* "topic:orders", "broker:3", "acl", ... */
    const char *detail;   /* "retention.ms=1000", or "" */
};
struct audit_event {
    struct audit_event *prev, *next;
    uint64_t index; /* the log entry that made the change */
    int64_t at_ms;  /* the controller's wall clock */
    struct audit_texts texts;
    size_t bytes;
    struct audit_event *prev_in_class, *next_in_class;
    enum audit_class class_id;
    int n_repeated; /* later events with the same user, action and resource */
};

/* The audit log: the most recent events, oldest first. A zeroed struct is
 * empty. */
struct audit {
    struct audit_event *list;
    int n;
    size_t bytes;
    struct audit_class_events {
        struct audit_event *list; /* oldest first */
        int n;
        size_t bytes;
    } classes[AUDIT_CLASS_COUNT];
    /* The last AUDIT_BACKUP_DONE event, or NULL. It is never evicted, because
     * the alert for an old backup depends on it. */
    const struct audit_event *last_backup;
};
/* Adds an event with a copy of the texts. Beyond LIMIT_AUDIT_EVENTS or
 * LIMIT_AUDIT_BYTES, evicts the oldest events of the classes that exceed their
 * reserved share. Beyond the limits of reported events, evicts the oldest of
 * the most repeated. */
void audit_add(struct audit *audit, uint64_t index, int64_t at_ms,
               const struct audit_texts *texts);
/* A time since which the log has every ACL event; 0 if the log is empty. */
int64_t audit_acls_complete_since(const struct audit *audit);
void audit_drop_oldest(struct audit *audit);
void audit_clear(struct audit *audit);
/* Drops the last UTF-8 character if truncation at LIMIT_AUDIT_TEXT may have cut
 * it. */
void audit_trim_partial_character(char *text);

/* A membership is stored as an ACL, and so is its event, because a failback
 * looks for those texts. This rewrites such an event for people, with the
 * action "add-member" or "remove-member", the resource "role:NAME", and the
 * member as its detail. It returns other events unchanged. */
#define AUDIT_ROLE_PREFIX "role:"
struct audit_texts audit_name_roles(struct audit_texts texts,
                                    struct arena *arena);

/* Writes one event to the broker's log, with `what` before the action. */
void audit_log_one(const char *what, const struct audit_texts *texts);
/* Writes the events of metadata entry `index` to the broker's log. */
void audit_log(const struct audit *audit, uint64_t index);
/* Quotes untrusted text for a log line. Escapes anything that would end the
 * quotes or the line. */
#define AUDIT_QUOTED 200
void audit_quote(const char *text, size_t size, char out[AUDIT_QUOTED]);

#endif
