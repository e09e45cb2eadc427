/* The path of indexes by which a record names its message. Pure.
 *
 * Clients count the nested messages of a scope in three ways:
 * - protoc, and so the Python and Go clients, count all of them.
 * - The Java client counts the `message` statements of the text, which leaves
 *   out the messages that a map or group field implies.
 * - The JavaScript client, and the Java serializer with normalize.schemas,
 *   count no map entry. */
#ifndef REGISTRY_PROTOBUF_PATHS_H
#define REGISTRY_PROTOBUF_PATHS_H

#include "registry/protobuf/wire.h"

struct pb_path_reading {
    const struct pb_message *message; /* NULL: the file has no such message */
    /* Another message that the path can name and that the record fits as well,
     * or NULL. */
    const struct pb_message *rival;
};
/* Reads the path at the start of a record, and leaves `r` after it. */
struct pb_path_reading pb_read_path(const struct pb_file *file,
                                    struct pb_reader *r);
void pb_write_path(const struct pb_message *message, struct buffer *out);

/* The first implied message that clients count differently on the way to
 * `message`, or NULL. The file need not be linked. */
const struct pb_message *pb_uncounted_before(const struct pb_message *message,
                                             bool maps_only);

/* The files are equal apart from their map entries. */
enum schema_match pb_compare_paths(const struct pb_file *sent,
                                   bool skips_entries,
                                   const struct pb_file *stored);

#endif
