/* Reads and writes the schema ids of records. */
#include "registry/decode/framing.h"

#include <stdio.h>

#include "base/codec/be.h"

enum { MAGIC_NUMBER, MAGIC_GUID };
#define NUMBER_PREFIX_SIZE 5
#define GUID_PREFIX_SIZE 17

const char *const record_side_names[RECORD_SIDES] = {"key", "value"};
const char *const schema_id_headers[RECORD_SIDES] = {"__key_schema_id",
                                                     "__value_schema_id"};

/* Returns the size of the id that starts the bytes, or 0. No registry assigns
 * the number 0, whose bytes also start any small 64-bit integer. */
static int32_t read_id(struct wire_bytes bytes, struct schema_id *id)
{
    *id = (struct schema_id){0};
    if (bytes.n >= NUMBER_PREFIX_SIZE && bytes.p[0] == MAGIC_NUMBER) {
        id->number = get_i32(bytes.p + 1);
        return id->number > 0 ? NUMBER_PREFIX_SIZE : 0;
    }
    if (bytes.n >= GUID_PREFIX_SIZE && bytes.p[0] == MAGIC_GUID) {
        memcpy(id->guid.b, bytes.p + 1, sizeof id->guid.b);
        return GUID_PREFIX_SIZE;
    }
    return 0;
}

bool framing_read(struct wire_bytes data, struct wire_bytes header,
                  struct schema_id *id, struct framed_payload *payload)
{
    *payload = (struct framed_payload){.in_data = data};
    if (data.n < 0) {
        return false;
    }
    int32_t size = read_id(header, id);
    if (size > 0) {
        payload->in_header =
            (struct wire_bytes){header.p + size, header.n - size};
        return true;
    }
    size = read_id(data, id);
    if (size > 0) {
        payload->in_data = (struct wire_bytes){data.p + size, data.n - size};
    }
    return size > 0;
}

struct wire_bytes framing_join(struct framed_payload payload,
                               struct arena *arena)
{
    struct wire_bytes first = payload.in_header, second = payload.in_data;
    if (first.n <= 0 || second.n <= 0) {
        return first.n > 0 ? first : second;
    }
    uint8_t *whole = arena_alloc(arena, (size_t)first.n + (size_t)second.n);
    memcpy(whole, first.p, (size_t)first.n);
    memcpy(whole + first.n, second.p, (size_t)second.n);
    return (struct wire_bytes){whole, first.n + second.n};
}

bool framing_of_record(const struct batch_record *record, enum record_side side,
                       struct schema_id *id, struct framed_payload *payload)
{
    struct wire_bytes header = {NULL, -1};
    struct record_header h;
    for (const uint8_t *at = record->headers;
         batch_record_header(record, &at, &h);) {
        if (wire_str_is((struct wire_str){(const char *)h.key, h.key_size},
                        schema_id_headers[side])) {
            header = (struct wire_bytes){h.value, h.value_size};
        }
    }
    return framing_read(
        side == SIDE_KEY
            ? (struct wire_bytes){record->key, record->key_size}
            : (struct wire_bytes){record->value, record->value_size},
        header, id, payload);
}

void framing_write(int32_t id, struct buffer *out)
{
    uint8_t prefix[NUMBER_PREFIX_SIZE] = {MAGIC_NUMBER};
    put_i32(prefix + 1, id);
    buffer_append(out, prefix, sizeof prefix);
}

void framing_write_id(const struct schema_id *id, struct buffer *out)
{
    if (id->number > 0) {
        framing_write(id->number, out);
    } else {
        buffer_append(out, &(uint8_t){MAGIC_GUID}, 1);
        buffer_append(out, id->guid.b, sizeof id->guid.b);
    }
}

struct wire_str side_subject(struct wire_str topic, enum record_side side,
                             struct arena *arena)
{
    return wire_str_of(arena_printf(arena, "%.*s-%s", REGISTRY_STR(topic),
                                    record_side_names[side]));
}

void schema_id_format(const struct schema_id *id, char out[SCHEMA_ID_TEXT_SIZE])
{
    if (id->number > 0) {
        snprintf(out, SCHEMA_ID_TEXT_SIZE, "%d", id->number);
    } else {
        registry_guid_format(&id->guid, out);
    }
}

void schema_id_write(struct json_out *out, enum record_side side,
                     const struct schema_id *id, const char *type,
                     const char *error, struct record_notes notes)
{
    json_out_object(out, side == SIDE_KEY ? "key_schema" : "value_schema");
    if (id->number > 0) {
        json_out_int(out, "id", id->number);
    } else {
        registry_guid_write(out, &id->guid);
    }
    if (type != NULL) {
        json_out_text(out, "type", type);
    }
    if (error != NULL) {
        json_out_text(out, "error", error);
    }
    if (notes.message != NULL) {
        json_out_text(out, "message", notes.message);
    }
    if (notes.warning != NULL) {
        json_out_text(out, "warning", notes.warning);
    }
    json_out_end(out);
}
