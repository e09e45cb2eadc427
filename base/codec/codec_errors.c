/* Finds all error codes in a response, by walking its schema. */
#include "base/codec/codec.h"

/* The most fields in one struct that are, or contain, error codes. */
#define FIELDS_MAX 8

static bool has_errors(const struct codec_struct *s);

static bool is_error(const struct codec_field *f)
{
    return f->kind == CODEC_I16 && !f->array &&
           strcmp(f->name, "error_code") == 0;
}

static bool field_has_errors(const struct codec_field *f)
{
    return f->kind == CODEC_STRUCT ? has_errors(f->type) : is_error(f);
}

static bool has_errors(const struct codec_struct *s)
{
    for (int i = 0; i < s->n_fields; i++) {
        if (field_has_errors(&s->fields[i])) {
            return true;
        }
    }
    return false;
}

/* Visits the nonzero error codes in an array of `n` structs. */
static void visit_errors(const struct codec_struct *s, const uint8_t *at,
                         int32_t n, int version, codec_error_fn each, void *arg)
{
    const struct codec_field *fields[FIELDS_MAX];
    int n_fields = 0;
    for (int i = 0; i < s->n_fields && n_fields < FIELDS_MAX; i++) {
        if (codec_in(s->fields[i].present, version) &&
            field_has_errors(&s->fields[i])) {
            fields[n_fields++] = &s->fields[i];
        }
    }
    for (; n > 0; n--, at += s->size) {
        for (int i = 0; i < n_fields; i++) {
            const struct codec_field *f = fields[i];
            const uint8_t *value = at + f->offset;
            int32_t count = 1;
            if (is_error(f)) {
                int16_t code;
                memcpy(&code, value, sizeof code);
                if (code != 0) {
                    each(arg, code);
                }
                continue;
            }
            if (f->array) {
                memcpy(&count, at + f->count_offset, sizeof count);
            }
            if (f->array || f->pointer) {
                const void *to;
                memcpy(&to, value, sizeof to);
                value = to;
            }
            if (value != NULL && count > 0) {
                visit_errors(f->type, value, count, version, each, arg);
            }
        }
    }
}

void codec_errors(const struct codec_message *m, const void *in, int version,
                  codec_error_fn each, void *arg)
{
    visit_errors(m->body, in, 1, version, each, arg);
}
