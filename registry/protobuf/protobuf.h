/* The Protobuf format: proto2 and proto3, as text or as a FileDescriptorProto
 * in base64. README.md describes the files. Pure. */
#ifndef REGISTRY_PROTOBUF_PROTOBUF_H
#define REGISTRY_PROTOBUF_PROTOBUF_H

#include "registry/format/format.h"

extern const struct schema_format protobuf_format;

struct protobuf_imports {
    const char **paths;
    int32_t n;
};
/* Lists the imports of a .proto file, except those that Confluent's serializers
 * do not register. Returns NULL, or a syntax error; the list then has the
 * imports before the error. */
const char *protobuf_list_imports(struct wire_str text, struct arena *arena,
                                  struct protobuf_imports *out);

/* The messages of a .proto file whose index differs between clients. */
struct protobuf_ambiguity {
    const char **messages; /* their names, without the package */
    int32_t n;
    bool after_map; /* one follows a map field, and not only a group */
};
/* Returns NULL, or a syntax error. */
const char *protobuf_find_ambiguous(struct wire_str text, struct arena *arena,
                                    struct protobuf_ambiguity *out);

#endif
