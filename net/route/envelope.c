#include "net/route/envelope.h"

#include "schema/header.h"

/* Replaces the enum client_view in an envelope, to mark a client inside a
 * broker. Such a client always has VIEW_DIRECT. */
#define VIEW_INTERNAL 127
#define VIEW_HAS_LIBRARY 0x80
#define FLAG_HURRIED 1
#define FLAG_HAS_GROUPS 2

void envelope_write(struct wire_writer *w, const struct envelope *e)
{
    wire_write_i8(w, (int8_t)e->kind);
    wire_write_i64(w, (int64_t)e->incarnation);
    wire_write_i64(w, (int64_t)e->connection);
    wire_write_i64(w, (int64_t)e->generation);
    if (e->kind != ENVELOPE_REQUEST) {
        return;
    }
    struct wire_bytes principal = {(const uint8_t *)e->client.principal.p,
                                   e->client.principal.n};
    wire_write_i64(w, (int64_t)e->sequence);
    wire_write_i8(w, (int8_t)((e->hurried ? FLAG_HURRIED : 0) |
                              (e->has_groups ? FLAG_HAS_GROUPS : 0)));
    bool has_library = e->client.library[0] != '\0';
    int view = e->client.internal ? VIEW_INTERNAL : (int)e->client.view;
    wire_write_i8(w, (int8_t)(view | (has_library ? VIEW_HAS_LIBRARY : 0)));
    wire_write_bytes(w, principal, false, false);
    wire_write_string(w, wire_str_of(e->client.host), false, false);
    wire_write_string(w, wire_str_of(e->client.listener), false, false);
    if (has_library) {
        wire_write_string(w, wire_str_of(e->client.library), false, false);
    }
    if (e->has_groups) {
        struct wire_bytes groups = {(const uint8_t *)e->client.groups.p,
                                    (int32_t)e->client.groups.size};
        wire_write_bytes(w, groups, false, false);
    }
}

static struct name_list read_groups(struct wire_reader *r)
{
    struct wire_bytes bytes = wire_read_bytes(r, false, false);
    struct name_list groups = {(const char *)bytes.p,
                               bytes.n > 0 ? (size_t)bytes.n : 0};
    if (!name_list_is_valid(groups)) {
        wire_fail(r, ERR_INVALID);
    }
    return groups;
}

/* The caller must have zeroed `out`. */
static void read_text(struct wire_reader *r, char *out, size_t size)
{
    struct wire_str s = wire_read_string(r, false, false);
    if ((size_t)s.n >= size) {
        wire_fail(r, ERR_INVALID);
    } else if (s.n > 0) {
        memcpy(out, s.p, (size_t)s.n);
    }
}

static int read_enum(struct wire_reader *r, int count)
{
    uint8_t value = (uint8_t)wire_read_i8(r);
    if (value >= count) {
        wire_fail(r, ERR_INVALID);
        return 0;
    }
    return value;
}

/* Returns whether the envelope has a library. */
static bool read_view(struct wire_reader *r, struct request_client *client)
{
    uint8_t byte = (uint8_t)wire_read_i8(r);
    int view = byte & ~VIEW_HAS_LIBRARY;
    if (view < VIEW_COUNT) {
        client->view = (enum client_view)view;
    } else if (view == VIEW_INTERNAL) {
        client->internal = true;
    } else {
        wire_fail(r, ERR_INVALID);
    }
    return (byte & VIEW_HAS_LIBRARY) != 0;
}

bool envelope_read(struct wire_reader *r, struct envelope *e)
{
    memset(e, 0, sizeof *e);
    e->kind = (enum envelope_kind)read_enum(r, ENVELOPE_KINDS);
    e->incarnation = (uint64_t)wire_read_i64(r);
    e->connection = (uint64_t)wire_read_i64(r);
    e->generation = (uint64_t)wire_read_i64(r);
    if (e->kind == ENVELOPE_REQUEST) {
        e->sequence = (uint64_t)wire_read_i64(r);
        int flags = read_enum(r, (FLAG_HURRIED | FLAG_HAS_GROUPS) + 1);
        e->hurried = (flags & FLAG_HURRIED) != 0;
        e->has_groups = (flags & FLAG_HAS_GROUPS) != 0;
        bool has_library = read_view(r, &e->client);
        struct wire_bytes user = wire_read_bytes(r, false, false);
        e->client.principal = (struct wire_str){(const char *)user.p, user.n};
        read_text(r, e->client.host, sizeof e->client.host);
        read_text(r, e->listener, sizeof e->listener);
        e->client.listener = e->listener;
        if (has_library) {
            read_text(r, e->client.library, sizeof e->client.library);
        }
        if (e->has_groups) {
            e->client.groups = read_groups(r);
        }
    }
    return r->err == ERR_OK;
}

void envelope_begin_request(struct wire_writer *w, const struct codec_api *api,
                            int16_t version, struct wire_str client_id)
{
    struct request_header header = {.request_api_key = api->key,
                                    .request_api_version = version,
                                    .client_id = client_id};
    request_header_encode(w, &header, codec_request_header(api, version));
}

void *envelope_read_response(const struct codec_api *api, int16_t version,
                             const uint8_t *frame, size_t size,
                             struct arena *arena)
{
    struct wire_reader r;
    struct response_header header;
    void *body = arena_alloc(arena, api->response->body->size);
    wire_reader_init(&r, frame, size);
    (void)wire_read_i32(&r);
    response_header_decode(&r, codec_response_header(api, version), arena,
                           &header);
    codec_decode(api->response, &r, version, arena, body);
    return r.err == ERR_OK ? body : NULL;
}
