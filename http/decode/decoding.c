/* Copies the records of a page, and writes them once their schemas are known.
 */
#include "base/mem.h"
#include "http/decode/decoding_impl.h"
#include "http/decode/external.h"
#include "http/limits.h"

struct page_record {
    struct rest_read_record raw;
    const struct wanted_schema *schemas[RECORD_SIDES]; /* NULL: none */
    struct wire_bytes payloads[RECORD_SIDES];
    struct page_record *next;
};

void decoding_caches_free(struct decoding_caches *caches)
{
    if (caches != NULL) {
        record_decoder_free(caches->decoder);
        fetched_schemas_free(caches->fetched);
        mem_free(caches);
    }
}

/* Counts the page against the shard's limit while it waits. */
static void count_page(struct decoding *d, size_t bytes)
{
    d->home->fetched_bytes -= d->page.counted_bytes;
    d->home->fetched_bytes += bytes;
    d->page.counted_bytes = bytes;
}

static void drop_page(struct decoding *d)
{
    for (const struct wanted_schema *s = d->page.schemas; s != NULL;
         s = s->next) {
        registry_state_release(s->found.state);
    }
    registry_state_release(d->page.state);
    count_page(d, 0);
    arena_free(&d->page.arena);
    d->page = (struct decoding_page){0};
}

static void decoding_free(void *arg)
{
    struct decoding *d = arg;
    drop_page(d);
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        lookup_failures_free(&d->failures[side]);
    }
}

struct decoding *decoding_begin(struct rest_call *call, struct wire_str topic)
{
    struct rest_shard *home = call_of(call)->home;
    struct decoding *d = REST_NEW(call, struct decoding, 1);
    d->home = home;
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        d->subjects[side] = side_subject(topic, side, &call->arena);
    }
    call_of(call)->decoding = d;
    rest_on_free(call, decoding_free, d);
    if (home->decoding_caches == NULL) {
        home->decoding_caches = mem_alloc(sizeof *home->decoding_caches);
        *home->decoding_caches = (struct decoding_caches){
            record_decoder_new(), fetched_schemas_new()};
    }
    return d;
}

void rest_decoding_begin(struct rest_call *call, struct rest_read *read,
                         enum record_encoding encoding)
{
    struct decoding *d = decoding_begin(call, read->topic);
    d->read = read;
    d->encoding = encoding;
}

/* ---- copying, perhaps on a worker thread --------------------------------- */
const struct wanted_schema *decoding_want(struct decoding_page *page,
                                          const struct schema_id *id,
                                          enum record_side side)
{
    struct wanted_schema wanted = {.id = *id, .side = side};
    struct wire_str key = {(const char *)&wanted, sizeof *id + sizeof side};
    _Static_assert(offsetof(struct wanted_schema, side) == sizeof *id,
                   "the key has no padding");
    struct wanted_schema *s = name_table_get(&page->schemas_by_id, key);
    if (s == NULL) {
        s = arena_copy(&page->arena, &wanted, sizeof wanted);
        key.p = (const char *)s;
        (void)name_table_add(&page->schemas_by_id, key, s, &page->arena);
        *(page->schemas == NULL ? &page->schemas : &page->last_schema->next) =
            s;
        page->last_schema = s;
    }
    return s;
}

static const uint8_t *copy(struct decoding_page *page, const uint8_t *data,
                           int64_t size)
{
    return size > 0 ? arena_copy(&page->arena, data, (size_t)size)
                    : (const uint8_t *)"";
}

void rest_decoding_add(struct rest_call *call,
                       const struct rest_read_record *record)
{
    struct decoding_page *page = &decoding_of(call)->page;
    struct page_record *r = arena_zalloc(&page->arena, sizeof *r);
    struct batch_record *raw = &r->raw.record;
    r->raw = *record;
    r->raw.batch = NULL;
    raw->key = copy(page, raw->key, raw->key_size);
    raw->value = copy(page, raw->value, raw->value_size);
    raw->headers = copy(page, raw->headers, (int64_t)raw->headers_size);
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        struct schema_id id;
        struct framed_payload payload;
        if (framing_of_record(raw, side, &id, &payload)) {
            r->payloads[side] = framing_join(payload, &page->arena);
            r->schemas[side] = decoding_want(page, &id, side);
        }
    }
    *(page->unwritten == NULL ? &page->unwritten : &page->last->next) = r;
    page->last = r;
}

/* ---- writing, on a worker thread ----------------------------------------- */
static void write_side(struct rest_call *call, const struct page_record *r,
                       enum record_side side, struct buffer *json)
{
    struct decoding *d = decoding_of(call);
    const struct wanted_schema *s = r->schemas[side];
    struct record_decoder *decoder = d->home->decoding_caches->decoder;
    buffer_clear(json);
    const char *error = record_decode(decoder, &s->found, r->payloads[side],
                                      LIMIT_REST_DECODED, json);
    schema_id_write(
        &call->out, side, &s->id, found_schema_type(&s->found), error,
        error == NULL ? record_notes_of(decoder, &s->found, r->payloads[side])
                      : (struct record_notes){0});
    if (error != NULL) {
        d->page.discarded_bytes += json->size;
        return;
    }
    json_out_value(&call->out,
                   side == SIDE_KEY ? "key_decoded" : "value_decoded",
                   (struct json_in){(const char *)json->data, json->size});
}

/* Stops after a few schemas, to let the other calls of the queue run. */
static void write_records(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    struct decoding_page *page = &d->page;
    struct record_decoder *decoder = d->home->decoding_caches->decoder;
    struct buffer json = {0};
    page->full = call_of(call)->work.congested;
    for (; page->unwritten != NULL && !page->full &&
           !record_decoder_is_full(decoder);
         page->unwritten = page->unwritten->next) {
        json_out_object(&call->out, NULL);
        record_json_write(&call->out, &page->unwritten->raw, d->encoding);
        for (enum record_side side = 0; side < RECORD_SIDES; side++) {
            if (page->unwritten->schemas[side] != NULL) {
                write_side(call, page->unwritten, side, &json);
            }
        }
        json_out_end(&call->out);
        page->full =
            call->out.text.size + page->discarded_bytes >= LIMIT_REST_DECODED;
    }
    record_decoder_release(decoder);
    buffer_free(&json);
}

/* ---- the steps ----------------------------------------------------------- */
static void end_page(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    for (const struct page_record *r = d->page.unwritten; r != NULL;
         r = r->next) {
        struct rest_position *p = rest_read_position(d->read, r->raw.partition);
        if (p != NULL && r->raw.offset < p->offset) {
            p->offset = r->raw.offset;
        }
        d->read->n_records--;
    }
    drop_page(d);
    d->done(call);
}

static void decoding_write_records(struct rest_call *call)
{
    struct decoding *d = decoding_of(call);
    if (d->page.unwritten == NULL || d->page.full) {
        end_page(call);
        return;
    }
    count_page(d, d->page.arena.held + call->out.text.size);
    rest_work(call, SIZE_MAX, write_records, decoding_write_records);
}

void decoding_found(struct decoding *d, struct found_schema found)
{
    if (found.version != NULL) {
        (void)registry_state_retain(found.state);
    }
    d->page.searching->found = found;
    d->page.searching = d->page.searching->next;
}

void decoding_not_found(struct decoding *d, const char *why)
{
    decoding_found(
        d, (struct found_schema){.error = arena_strdup(&d->page.arena, why)});
}

void decoding_find(struct rest_call *call, rest_step next)
{
    struct decoding *d = decoding_of(call);
    d->after_search = next;
    d->page.searching = d->page.schemas;
    count_page(d, d->page.arena.held);
    if (d->page.searching == NULL) {
        next(call);
    } else if (external_registry_is_configured(call)) {
        decoding_find_external(call);
    } else {
        decoding_find_built_in(call);
    }
}

void rest_decoding_write(struct rest_call *call, rest_step done)
{
    decoding_of(call)->done = done;
    decoding_find(call, decoding_write_records);
}
