#include "metadata/member/stored_files.h"

#include "metadata/metadata_impl.h"

log_index metadata_snapshot_index(const struct metadata *m)
{
    return m->snapshot.index;
}

enum err metadata_rewrite_snapshot(const struct metadata *m)
{
    struct buffer bytes = {0};
    struct snapshot_ref ref;
    char path[LIMIT_PATH];
    if (image_version(m->image).v != m->snapshot.index.v) {
        return ERR_NOT_READY;
    }
    snapshot_make(m->image, &bytes, &ref);
    snapshot_path(m->options.dir, ref.index, path);
    /* Another release may have written the same image with other bytes. */
    enum err e =
        ref.crc == m->snapshot.crc && ref.size == m->snapshot.size
            ? env_file_write_whole(m->env, path, bytes.data, bytes.size)
            : ERR_UNSUPPORTED;
    if (e == ERR_OK) {
        e = snapshot_write_copy(m->env, m->options.dir, &ref, bytes.data);
    }
    buffer_free(&bytes);
    return e;
}

enum err metadata_rewrite_identity(const struct metadata *m)
{
    return identity_save(m->env, m->options.dir, &m->identity);
}
