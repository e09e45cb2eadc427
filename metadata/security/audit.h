/* Who changed the cluster, and how: what the metadata keep of the newest
 * administrative changes, each from the entry that made it. Secrets are never
 * in it.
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
    AUDIT_ACTION_COUNT
};
extern const char *const audit_action_names[AUDIT_ACTION_COUNT];

/* All texts; they live and end together. */
struct audit_texts {
    const char *user;     /* without "User:"; NULL: no user, a broker did it */
    const char *address;  /* where that came from; NULL: from inside */
    const char *action;   /* "create", "delete", "set", ... */
    const char *resource; /* "topic:orders", "broker:3", "acl", ... */
    const char *detail;   /* "retention.ms=1000"; "": there is nothing to say */
};
struct audit_event {
    struct audit_event *prev, *next;
    uint64_t index; /* of the entry that made the change */
    int64_t at_ms;  /* wall clock of the leader who decided */
    struct audit_texts texts;
    size_t bytes;
    /* NULL unless it is a reported event */
    struct audit_event *prev_reported, *next_reported;
    int n_repeated; /* newer ones of its user, action and resource */
};

/* The newest, oldest first; all zero has none. */
struct audit {
    struct audit_event *list;
    int n;
    size_t bytes;
    struct audit_event *reported; /* among them */
    int n_reported;
    size_t reported_bytes;
};
/* Copies the texts; the oldest go beyond LIMIT_AUDIT_EVENTS or _BYTES. Beyond
 * the share of reported events, the oldest of what is repeated most does. */
void audit_add(struct audit *audit, uint64_t index, int64_t at_ms,
               const struct audit_texts *texts);
void audit_drop_oldest(struct audit *audit);
void audit_clear(struct audit *audit);
/* A text that was cut at LIMIT_AUDIT_TEXT in the middle of a character ends
 * before it. */
void audit_trim_partial_character(char *text);

/* One line of the log; `what` comes before the action. */
void audit_log_one(const char *what, const struct audit_texts *texts);
/* The same for each event of this entry. */
void audit_log(const struct audit *audit, uint64_t index);
/* A text out of anybody's hands as a line of the log may have it, in quotes:
 * what would end them, or the line, is escaped. */
#define AUDIT_QUOTED 200
void audit_quote(const char *text, size_t size, char out[AUDIT_QUOTED]);

#endif
