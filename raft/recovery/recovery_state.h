/* The states of a replica's recovery, and the only functions that change them.
 * Each transition asserts the states that it may start from. Pure: proof.c and
 * unusable.c observe the events and do the work. raft/README.md has the table.
 *
 * The log and the state machine's files are lost and recovered independently,
 * so each has its own state, and all nine pairs can occur. A replica may lead
 * only with an intact log and usable files, which is the zero value. */
#ifndef RAFT_RECOVERY_RECOVERY_STATE_H
#define RAFT_RECOVERY_RECOVERY_STATE_H

#include <stdbool.h>

enum replica_log {
    /* It has every committed entry that the replica acknowledged. */
    REPLICA_LOG_INTACT,
    /* It lost entries, and must reach a target: a term and an index. The
     * replica votes only for a log that reaches the target. */
    REPLICA_LOG_INCOMPLETE,
    /* It lost entries, and other replicas must supply the target. The replica
     * does not vote. */
    REPLICA_LOG_NO_TARGET
};

/* Unless its files are usable, a replica accepts no entries and no transfer. */
enum replica_files {
    REPLICA_FILES_USABLE,
    /* They are corrupt, but are kept because they may be the last copy. */
    REPLICA_FILES_UNUSABLE,
    /* They are corrupt, and another replica has every committed entry. */
    REPLICA_FILES_REPLACEABLE
};

struct recovery_state {
    enum replica_log log;
    enum replica_files files;
};

/* ---- the log ------------------------------------------------------------- */
/* Entries are lost. The target is known only if it is known for every loss. */
void recovery_entries_lost(struct recovery_state *state, bool target_is_known);
/* The leader, or a poll of the other replicas, has supplied a target. */
void recovery_target_found(struct recovery_state *state);
/* The durable log has reached the target. */
void recovery_target_reached(struct recovery_state *state);
/* A forced recovery gives up the lost entries, if there are any. */
void recovery_loss_accepted(struct recovery_state *state);

/* ---- the files ----------------------------------------------------------- */
/* The state machine found its files corrupt when the replica was opened. */
void recovery_files_lost(struct recovery_state *state);
/* Another replica has every committed entry. */
void recovery_copy_found(struct recovery_state *state);
/* The files were set aside, so the replica can start over without a log. */
void recovery_files_set_aside(struct recovery_state *state);
/* They could not be set aside. Another copy must be found before a retry. */
void recovery_set_aside_failed(struct recovery_state *state);
/* The state machine has rebuilt its files. */
void recovery_files_loaded(struct recovery_state *state);

#endif
