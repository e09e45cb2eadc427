/* What the files of this folder share. A page is copied, then its schemas are
 * found, and then a worker thread decodes it. */
#ifndef HTTP_DECODE_DECODING_IMPL_H
#define HTTP_DECODE_DECODING_IMPL_H

#include "http/call/call_impl.h"
#include "http/decode/decoding.h"
#include "registry/decode/failures.h"
#include "registry/decode/fetched.h"
#include "registry/format/name_table.h"

/* One per shard. Only the running call of the shard's work queue uses them. */
struct decoding_caches {
    struct record_decoder *decoder;
    struct fetched_schemas *fetched;
};

/* A schema that the page needs. */
struct wanted_schema {
    struct schema_id id;
    enum record_side side;     /* with `id`, the key of schemas_by_id */
    struct found_schema found; /* its state is retained */
    struct wanted_schema *next;
};

struct decoding_page {
    struct arena arena;
    struct page_record *unwritten, *last;
    struct name_table schemas_by_id;
    struct wanted_schema *schemas, *last_schema;
    struct wanted_schema *searching;    /* the first without a result */
    const struct registry_state *state; /* the built-in one, retained */
    size_t discarded_bytes;             /* the output of failed attempts */
    bool full;
    size_t counted_bytes; /* in the shard's fetched_bytes */
};

struct decoding {
    struct rest_shard *home;
    struct wire_str subjects[RECORD_SIDES]; /* they select an id's context */
    rest_step after_search;
    /* Only for a read: */
    struct rest_read *read;
    enum record_encoding encoding;
    rest_step done;

    struct decoding_page page;
    /* By side, so that binary keys do not stop the lookups of values. */
    struct lookup_failures failures[RECORD_SIDES];
    void *search; /* in the page's arena, for the function that finds schemas */
};

static inline struct decoding *decoding_of(struct rest_call *call)
{
    return call_of(call)->decoding;
}

/* decoding.c */
struct decoding *decoding_begin(struct rest_call *call, struct wire_str topic);
const struct wanted_schema *decoding_want(struct decoding_page *page,
                                          const struct schema_id *id,
                                          enum record_side side);
/* Finds the page's schemas, and runs `next`. */
void decoding_find(struct rest_call *call, rest_step next);
/* Set the result of page.searching, and move on to the next schema. */
void decoding_found(struct decoding *d, struct found_schema found);
void decoding_not_found(struct decoding *d, const char *why);

/* find_external.c, find_built_in.c. They end with `after_search`. */
void decoding_find_external(struct rest_call *call);
void decoding_find_built_in(struct rest_call *call);

#endif
