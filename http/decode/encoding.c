/* Reads the request, finds its schemas as for a page, and encodes on a worker.
 */
#include "http/decode/encoding.h"

#include "http/decode/decoding_impl.h"
#include "http/records/topic.h"

/* In the order of enum record_side. */
#define FIELDS "key_decoded|value_decoded|key_schema|value_schema"

struct encoded_side {
    struct json_in json; /* absent: the request lacks this side */
    struct schema_id id;
    struct wire_str message;
    const struct wanted_schema *schema;
};

struct encoding {
    struct wire_str topic;
    struct encoded_side sides[RECORD_SIDES];
};

/* ---- on a worker thread -------------------------------------------------- */
static bool read_schema(struct rest_call *call, enum record_side which,
                        struct json_in schema, struct encoded_side *side)
{
    const char *name = record_side_names[which];
    struct wire_str guid = WIRE_NULL_STR;
    int64_t id = 0;
    if (side->json.p == NULL || json_in_type(schema) != JSON_IN_OBJECT) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `%s_decoded` and the object `%s_schema` must be "
                  "given together.",
                  name, name);
        return false;
    }
    if (!rest_fields_are(call, schema, "id|guid|type|message") ||
        !rest_field_int(call, schema, "id", REST_OPTIONAL, 1, INT32_MAX, &id) ||
        !rest_field_str(call, schema, "guid", REST_OPTIONAL, &guid) ||
        !rest_field_str(call, schema, "message", REST_OPTIONAL,
                        &side->message)) {
        return false;
    }
    side->id.number = (int32_t)id;
    if (id == 0 ? guid.n < 0 || !registry_guid_read(guid, &side->id.guid)
                : guid.n >= 0) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The field `%s_schema` needs either an `id` or a valid "
                  "`guid`.",
                  name);
        return false;
    }
    return true;
}

static void read_request(struct rest_call *call)
{
    struct encoding *e = call->state;
    struct json_in fields[2 * RECORD_SIDES] = {{0}};
    if (!rest_fields(call, call->json, FIELDS, fields)) {
        return;
    }
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        struct json_in schema = fields[RECORD_SIDES + side];
        e->sides[side].json = fields[side];
        if ((fields[side].p != NULL || schema.p != NULL) &&
            !read_schema(call, side, schema, &e->sides[side])) {
            return;
        }
    }
}

static bool encode_side(struct rest_call *call, enum record_side which,
                        const struct encoded_side *side)
{
    struct record_decoder *decoder =
        decoding_of(call)->home->decoding_caches->decoder;
    const char *name = record_side_names[which];
    struct buffer bytes = {0};
    framing_write_id(&side->id, &bytes);
    const char *error = record_encode(
        decoder, &side->schema->found,
        side->message.n > 0 ? side->message.p : NULL, side->json, &bytes);
    if (error != NULL) {
        char id[SCHEMA_ID_TEXT_SIZE];
        schema_id_format(&side->id, id);
        rest_fail(call, HTTP_UNPROCESSABLE,
                  "Cannot encode the %s with schema %s. %s", name, id, error);
    } else {
        json_out_base64(&call->out, name,
                        (struct wire_bytes){bytes.data, (int32_t)bytes.size});
        json_out_text(&call->out,
                      arena_printf(&call->arena, "%s_encoding", name),
                      "base64");
    }
    buffer_free(&bytes);
    record_decoder_release(decoder);
    return error == NULL;
}

static void encode_sides(struct rest_call *call)
{
    const struct encoding *e = call->state;
    json_out_object(&call->out, NULL);
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        if (e->sides[side].schema != NULL &&
            !encode_side(call, side, &e->sides[side])) {
            return;
        }
    }
}

/* ---- the steps ----------------------------------------------------------- */
static void on_schemas(struct rest_call *call)
{
    rest_work(call, SIZE_MAX, encode_sides, rest_respond_ok);
}

/* The lookup has shown that the user may use a topic, which reading a shared
 * subject needs. */
static void on_topic(struct rest_call *call,
                     const struct metadata_response_topic *topic)
{
    struct encoding *e = call->state;
    if (rest_failed(call, topic->error_code, WIRE_NULL_STR,
                    "encode a record for topic %s", e->topic.p)) {
        return;
    }
    struct decoding *d = decoding_begin(call, e->topic);
    for (enum record_side side = 0; side < RECORD_SIDES; side++) {
        if (e->sides[side].json.p != NULL) {
            e->sides[side].schema =
                decoding_want(&d->page, &e->sides[side].id, side);
        }
    }
    decoding_find(call, on_schemas);
}

static void find_topic(struct rest_call *call)
{
    const struct encoding *e = call->state;
    rest_topic_find(
        call, &(struct rest_topic_lookup){.name = e->topic, .done = on_topic});
}

void rest_encode(struct rest_call *call)
{
    struct encoding *e = call->state = REST_NEW(call, struct encoding, 1);
    e->topic = rest_path(call, "topic");
    rest_work(call, call->body.size, read_request, find_topic);
}
