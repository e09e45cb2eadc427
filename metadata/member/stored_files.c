#include "metadata/member/stored_files.h"

#include "metadata/metadata_impl.h"
#include "raft/recovery/divergence.h"

log_index metadata_snapshot_index(const struct metadata *m)
{
    return m->snapshot.index;
}

enum err metadata_remake_snapshot(const struct metadata *m,
                                  struct buffer *bytes,
                                  struct snapshot_ref *ref)
{
    if (image_version(m->image).v != m->snapshot.index.v) {
        (void)group_flush_applied(m->group);
        return ERR_NOT_READY;
    }
    snapshot_make(m->image, bytes, ref);
    /* Another release may have written the same image with other bytes. */
    return ref->crc == m->snapshot.crc && ref->size == m->snapshot.size
               ? ERR_OK
               : ERR_UNSUPPORTED;
}

const struct identity *metadata_stored_identity(const struct metadata *m)
{
    return &m->identity;
}

enum err metadata_rewrite_snapshot(struct env *env, const char *dir,
                                   const struct buffer *bytes,
                                   const struct snapshot_ref *ref)
{
    char path[LIMIT_PATH];
    snapshot_path(dir, ref->index, path);
    enum err e = env_file_write_whole(env, path, bytes->data, bytes->size);
    return e == ERR_OK ? snapshot_write_copy(env, dir, ref, bytes->data) : e;
}
