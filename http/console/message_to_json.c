#include "base/kafka_error.h"
#include "http/console/message_json.h"

static void write_struct(struct json_out *o, const char *name,
                         const struct codec_struct *type, int version,
                         const void *object);

static void write_int16(struct json_out *o, const char *name, int16_t value)
{
    json_out_int(o, name, value);
    if (value != KAFKA_NONE && name != NULL &&
        strcmp(name, "error_code") == 0) {
        json_out_text(o, "error", kafka_error_name(value));
    }
}

static void write_value(struct json_out *o, const char *name,
                        const struct codec_field *f, int version,
                        const void *value)
{
    switch ((enum codec_kind)f->kind) {
        case CODEC_BOOL:
            json_out_bool(o, name, *(const bool *)value);
            break;
        case CODEC_I8:
            json_out_int(o, name, *(const int8_t *)value);
            break;
        case CODEC_I16:
            write_int16(o, name, *(const int16_t *)value);
            break;
        case CODEC_U16:
            json_out_int(o, name, *(const uint16_t *)value);
            break;
        case CODEC_I32:
            json_out_int(o, name, *(const int32_t *)value);
            break;
        case CODEC_I64:
            json_out_int64(o, name, *(const int64_t *)value);
            break;
        case CODEC_F64:
            json_out_double(o, name, *(const double *)value);
            break;
        case CODEC_UUID:
            json_out_uuid(o, name, value);
            break;
        case CODEC_STRING:
            json_out_str(o, name, *(const struct wire_str *)value);
            break;
        case CODEC_BYTES:
            json_out_base64(o, name, *(const struct wire_bytes *)value);
            break;
        case CODEC_RECORDS:
            json_out_null(o, name);
            break;
        case CODEC_STRUCT:
            write_struct(o, name, f->type, version, value);
            break;
    }
}

static void write_array(struct json_out *o, const struct codec_field *f,
                        int version, const uint8_t *object)
{
    const uint8_t *elements = NULL;
    int32_t n = 0;
    memcpy(&elements, object + f->offset, sizeof elements);
    memcpy(&n, object + f->count_offset, sizeof n);
    if (n < 0) {
        json_out_null(o, f->name);
        return;
    }
    size_t size = codec_element_size(f);
    json_out_array(o, f->name);
    for (size_t i = 0; i < (size_t)n; i++) {
        write_value(o, NULL, f, version, elements + i * size);
    }
    json_out_end(o);
}

static void write_field(struct json_out *o, const struct codec_field *f,
                        int version, const uint8_t *object)
{
    const void *value = object + f->offset;
    if (f->pointer) {
        memcpy(&value, object + f->offset, sizeof value);
    }
    if (f->array) {
        write_array(o, f, version, object);
    } else if (value == NULL) {
        json_out_null(o, f->name);
    } else {
        write_value(o, f->name, f, version, value);
    }
}

static void write_struct(struct json_out *o, const char *name,
                         const struct codec_struct *type, int version,
                         const void *object)
{
    json_out_object(o, name);
    for (int i = 0; i < type->n_fields; i++) {
        if (codec_in(type->fields[i].present, version)) {
            write_field(o, &type->fields[i], version, object);
        }
    }
    json_out_end(o);
}

void message_to_json(const struct codec_message *m, int version,
                     const void *message, struct json_out *out)
{
    write_struct(out, NULL, m->body, version, message);
}
