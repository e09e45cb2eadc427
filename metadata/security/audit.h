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
    AUDIT_ACTION_COUNT
};
extern const char *const audit_action_names[AUDIT_ACTION_COUNT];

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
    /* Links in audit.reported; NULL unless the event is a reported event. */
    struct audit_event *prev_reported, *next_reported;
    int n_repeated; /* later events with the same user, action and resource */
};

/* The audit log: the most recent events, oldest first. A zeroed struct is
 * empty. */
struct audit {
    struct audit_event *list;
    int n;
    size_t bytes;
    struct audit_event *reported; /* the reported events within `list` */
    int n_reported;
    size_t reported_bytes;
    /* The last AUDIT_BACKUP_DONE event, or NULL. It is never evicted, because
     * the alert for an old backup depends on it. */
    const struct audit_event *last_backup;
};
/* Adds an event with a copy of the texts. Evicts the oldest events beyond
 * LIMIT_AUDIT_EVENTS or LIMIT_AUDIT_BYTES. When reported events exceed their
 * share, evicts the oldest of the most repeated. */
void audit_add(struct audit *audit, uint64_t index, int64_t at_ms,
               const struct audit_texts *texts);
void audit_drop_oldest(struct audit *audit);
void audit_clear(struct audit *audit);
/* Drops the last UTF-8 character if truncation at LIMIT_AUDIT_TEXT may have cut
 * it. */
void audit_trim_partial_character(char *text);

/* Writes one event to the broker's log, with `what` before the action. */
void audit_log_one(const char *what, const struct audit_texts *texts);
/* Writes the events of metadata entry `index` to the broker's log. */
void audit_log(const struct audit *audit, uint64_t index);
/* Quotes untrusted text for a log line. Escapes anything that would end the
 * quotes or the line. */
#define AUDIT_QUOTED 200
void audit_quote(const char *text, size_t size, char out[AUDIT_QUOTED]);

#endif
