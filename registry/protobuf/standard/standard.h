/* The files that Confluent's serializers import without registering them,
 * described by the names, numbers and types that a registry needs. Pure.
 *
 * A row is words that single spaces separate. The first word is its kind:
 *
 *   file PATH PACKAGE SYNTAX IMPORT...   starts a file; - is no package,
 *                                        and +IMPORT is public
 *   message NAME FIELD...                NAME may be OUTER.INNER
 *   enum NAME VALUE...                   VALUE is NAME, or NAME=NUMBER
 *   extend MESSAGE FIELD...
 *
 * A FIELD is NAME:TYPE, or NAME=NUMBER:TYPE. A number that is left out is the
 * previous one plus 1. Before the type, * means repeated, ! required, % a map
 * from strings, and | a member of the oneof that the last word (NAME) began. A
 * word [FIRST-LAST] is an extension range. */
#ifndef REGISTRY_PROTOBUF_STANDARD_H
#define REGISTRY_PROTOBUF_STANDARD_H

/* Ended by NULL. */
extern const char *const pb_standard_rows[];

#endif
