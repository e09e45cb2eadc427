/* The steps from a schema's text to a linked model, and back. Pure. A step that
 * fails sets the context's error. */
#ifndef REGISTRY_PROTOBUF_SCHEMA_H
#define REGISTRY_PROTOBUF_SCHEMA_H

#include "registry/protobuf/model.h"

#define PB_NO_EDITIONS                                                 \
    "Protobuf editions are not supported. Use syntax = \"proto3\" or " \
    "\"proto2\"."

/* parse.c and descriptor_read.c. The result is not linked yet. */
struct pb_file *pb_parse(struct pb_context *c, struct wire_str text);
struct pb_file *pb_read_descriptor(struct pb_context *c, struct wire_str bytes);

/* standard.c: a linked file that clients import without a reference, or
 * NULL. */
const struct pb_file *pb_standard_file(struct pb_context *c, const char *path);
/* Checks the fields too, because a reference can replace a standard file. */
enum pb_well_known pb_well_known_kind(const struct pb_message *message);

/* link.c: resolves imports and names, and rejects what no reader could use. */
void pb_link(struct pb_context *c, struct pb_file *file,
             const struct schema_source *source);
/* imports.c, a part of linking: finds the imported files, and adds their
 * symbols to the file's table. Those that the file may use are also added to
 * `visible`. */
void pb_link_imports(struct pb_context *c, struct pb_file *file,
                     const struct schema_source *source,
                     struct name_table *visible);
/* options.c, a part of linking: reads options and default values, and applies
 * the built-in options. */
struct pb_interpreter *pb_read_options(struct pb_context *c,
                                       struct pb_file *file,
                                       struct name_table *visible);
/* Stores the canonical forms, which depend on the options and maps of the
 * options' own types. */
void pb_store_options(struct pb_interpreter *in, struct pb_file *file);
/* The value of a built-in option of a linked declaration. */
bool pb_find_option(const struct pb_decl *decl, int32_t number,
                    uint64_t *value);

/* validate.c: the remaining rules of protoc, for new schemas. */
void pb_validate(struct pb_context *c, const struct pb_file *file);
/* The one of them that Confluent's registry applies too. */
void pb_validate_maps(struct pb_context *c, const struct pb_file *file);

/* print.c and descriptor_write.c */
void pb_print(const struct pb_file *file, enum schema_style style,
              enum schema_entries entries, struct buffer *out);
void pb_write_descriptor(const struct pb_file *file, struct buffer *out);
void pb_write_identity(const struct pb_file *file, bool ignore_entries,
                       struct buffer *out);

/* check.c */
void pb_check(const struct pb_file *reader, const struct pb_file *writer,
              struct schema_findings *findings);

#endif
