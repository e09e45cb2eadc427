#include "raft/recovery/recovery_state.h"

#include "base/assert.h"

/* ---- the log ------------------------------------------------------------- */
void recovery_entries_lost(struct recovery_state *s, bool target_is_known)
{
    ASSERT(s->files == REPLICA_FILES_USABLE);
    s->log = target_is_known && s->log != REPLICA_LOG_NO_TARGET
                 ? REPLICA_LOG_INCOMPLETE
                 : REPLICA_LOG_NO_TARGET;
}

void recovery_target_found(struct recovery_state *s)
{
    ASSERT(s->log == REPLICA_LOG_NO_TARGET || s->log == REPLICA_LOG_INCOMPLETE);
    s->log = REPLICA_LOG_INCOMPLETE;
}

void recovery_target_reached(struct recovery_state *s)
{
    ASSERT(s->log == REPLICA_LOG_INCOMPLETE);
    s->log = REPLICA_LOG_INTACT;
}

void recovery_loss_accepted(struct recovery_state *s)
{
    ASSERT(s->files == REPLICA_FILES_USABLE);
    s->log = REPLICA_LOG_INTACT;
}

/* ---- the files ----------------------------------------------------------- */
void recovery_files_lost(struct recovery_state *s)
{
    ASSERT(s->files == REPLICA_FILES_USABLE);
    s->files = REPLICA_FILES_UNUSABLE;
}

void recovery_copy_found(struct recovery_state *s)
{
    ASSERT(s->files != REPLICA_FILES_USABLE);
    s->files = REPLICA_FILES_REPLACEABLE;
}

void recovery_files_set_aside(struct recovery_state *s)
{
    ASSERT(s->files == REPLICA_FILES_REPLACEABLE);
    s->files = REPLICA_FILES_USABLE;
}

void recovery_set_aside_failed(struct recovery_state *s)
{
    ASSERT(s->files == REPLICA_FILES_REPLACEABLE);
    s->files = REPLICA_FILES_UNUSABLE;
}

void recovery_files_loaded(struct recovery_state *s)
{
    ASSERT(s->files != REPLICA_FILES_USABLE);
    s->files = REPLICA_FILES_USABLE;
}
