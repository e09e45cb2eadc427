#include "metadata/member/stored_files.h"

#include "metadata/metadata_impl.h"

log_index metadata_snapshot_index(const struct metadata *m)
{
    return m->snapshot.index;
}

bool metadata_copy_snapshot(const struct metadata *m, struct buffer *bytes,
                            struct snapshot_ref *ref)
{
    const struct buffer *kept = &m->snapshot_bytes;
    if (snapshot_parse(kept->data, kept->size, &m->snapshot, NULL, NULL) !=
        ERR_OK) {
        return false;
    }
    buffer_append(bytes, kept->data, kept->size);
    *ref = m->snapshot;
    return true;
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
