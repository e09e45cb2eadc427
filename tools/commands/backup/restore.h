/* The state of `backup restore`, shared by its steps. The cluster alone records
 * the progress, and every step can be repeated. Blocking. A step that returns
 * false has set `brokers.status`. */
#ifndef TOOLS_COMMANDS_BACKUP_RESTORE_H
#define TOOLS_COMMANDS_BACKUP_RESTORE_H

#include <jansson.h>

#include "base/hash.h"
#include "net/api/backup/backup_api.h"
#include "registry/format/name_table.h"
#include "tools/commands/backup/brokers.h"
#include "tools/commands/backup/directory.h"
#include "tools/commands/backup/tier_objects.h"
#include "tools/query/risks.h"

struct target_topic {
    /* As in the snapshot, but with the settings of --config. */
    struct backup_manifest_topic source;
    struct backup_manifest_topic original; /* without them */
    struct wire_str name;
    struct uuid id;
    int16_t replicas;
    /* An earlier run finished the topic, so clients may be using it. */
    bool was_finished;
    /* By partition, the offset up to which earlier runs copied records. NULL
     * unless restore_locate has read it. */
    int64_t *reached;
    struct found_sources tier;
    struct newer_objects *newer;   /* by partition; NULL without that option */
    UT_hash_handle by_name, by_id; /* keyed by the name and id in `source` */
};

struct restore {
    struct brokers brokers;
    struct directory directory;
    struct backup_manifest manifest;
    struct tier_objects tier;
    bool attach, after_snapshot;
    bool topic_is_unknown; /* the only topic is not in the snapshot */
    int64_t newer_offsets; /* beyond the snapshot, in all partitions */
    struct arena arena;
    struct target_topic *topics;
    int32_t n_topics;
    struct target_topic *by_name, *by_id;         /* uthash */
    int64_t groups, settings, acls, role_members; /* how many were restored */
    json_t *skipped_offsets;
    /* The snapshot's groups that have settings, by name. */
    struct name_table group_settings;
    struct risk_preview risks;        /* a change for each topic, or none */
    struct risk_preview member_risks; /* one for each new member of a role */
    bool incomplete;                  /* something was skipped, and reported */
};

/* restore.c */
/* Whether the cluster is the one that the snapshot was taken of. */
bool restore_is_in_origin(const struct restore *r);

/* restore_metadata.c */
bool restore_topics(struct restore *r, enum restore_action action);
/* Asks the cluster whether the generations in `tier` can be attached. */
bool restore_check_attach(struct restore *r);
/* Fills `group_settings`. */
void restore_index_groups(struct restore *r);
/* Restores a group's settings, if it has any. Later calls do nothing. */
bool restore_group_settings(struct restore *r, struct wire_str group);
/* Notes that the snapshot has an offset of the group, or its deletion. */
void restore_note_group(const struct restore *r, struct wire_str group,
                        bool has_offset);
/* With --topic, names the groups whose settings were left out. */
void restore_report_other_groups(struct restore *r);
/* Restores users, quotas and the settings of the other groups. */
bool restore_settings(struct restore *r);

/* restore_acls.c */
/* Fails if the cluster could not enforce the snapshot's roles, and warns of
 * ACLs whose meaning would change. Call before anything is restored. */
bool restore_check_roles(struct restore *r);
/* Warns of the access that the new members of roles get in this cluster, and
 * sets `member_risks`. */
void restore_show_member_risks(struct restore *r);
/* Restores the ACLs and the members of roles. */
bool restore_acls(struct restore *r);

/* restore_newer.c */
/* Sets `newer`, and extends the partitions in `source` with those objects. */
bool restore_find_newer(struct restore *r);

/* restore_risks.c */
/* Warns of what --as and --config would expose or delete, and sets `risks`. */
void restore_show_risks(struct restore *r);

/* restore_resume.c */
/* Goes back to the snapshot's files in each partition whose earlier run the
 * newer objects cannot continue. Call after restore_locate. */
bool restore_check_resume(struct restore *r);

/* restore_schemas.c */
/* Fails if a record's schema id would not name the same schema. Call after the
 * tiered objects were found. */
bool restore_check_schemas(struct restore *r);

/* restore_records.c */
/* Sets `reached` for the topics that an earlier run left unfinished. */
bool restore_locate(struct restore *r);
bool restore_records(struct restore *r);
/* Waits until the partitions accept writes. Call after RESTORE_FINISH. */
bool restore_await_writable(struct restore *r);

/* restore_groups.c */
bool restore_group_offsets(struct restore *r);

/* restore_commit.c */
struct group_offset {
    struct wire_str group, metadata;
    const struct target_topic *topic;
    int32_t partition;
    int64_t offset;
    /* The group's offset in the cluster; -1 if missing or not read. */
    int64_t current;
};
enum offsets_kind { OFFSETS_CONSUMER, OFFSETS_SHARE };
/* Commits the offsets in `list`, an array of struct group_offset, and frees the
 * list. */
bool restore_commit_offsets(struct restore *r, struct buffer *list,
                            enum offsets_kind kind);

#endif
