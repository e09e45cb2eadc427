/* The schema formats, and the decoder of records. The input is one byte, whose
 * low bits choose the format and whose high bit makes parsing lenient, and five
 * parts that are separated by zero bytes: a referenced schema called "ref", a
 * schema, another version of it, a JSON value, and a payload.
 *
 * The JSON value also serves as a registry's response for the payload's id. */
#include <stdlib.h>

#include "registry/decode/fetched.h"
#include "registry/format/format.h"
#include "registry/limits.h"
#include "tests/fuzz/fuzz.h"

#define DECODED_MAX 65536
#define LENIENT 0x80U

enum part { REFERENCE, SCHEMA, OTHER, VALUE, PAYLOAD, PARTS };
static const char *const format_names[] = {"AVRO", "PROTOBUF", "JSON"};

struct input {
    const struct schema_format *format;
    bool strict;
    struct wire_str parts[PARTS];
    struct schema_import reference;
    struct arena arena;
};

static const struct parsed_schema *parse(struct input *in, struct wire_str text,
                                         bool strict)
{
    struct schema_source source = {text, &in->reference,
                                   in->reference.schema != NULL, strict, false};
    const char *error = NULL;
    const struct parsed_schema *schema =
        in->format->parse(&source, &in->arena, &error);
    if (schema == NULL && strict) {
        source.lax = true;
        schema = in->format->parse(&source, &in->arena, &error);
    }
    FUZZ_CHECK(schema != NULL || error != NULL);
    /* cppcheck-suppress returnDanglingLifetime ; it is in the arena */
    return schema;
}

static struct wire_str print(struct input *in,
                             const struct parsed_schema *schema,
                             enum schema_style style)
{
    struct buffer out = {0};
    (void)buffer_reserve(&out, 1);
    in->format->print(schema, style, &out);
    struct wire_str text = {arena_copy(&in->arena, out.data, out.size),
                            (int32_t)out.size};
    buffer_free(&out);
    return text;
}

/* A new schema is stored as printed, and must then be found again. */
static void check_printing(struct input *in, const struct parsed_schema *schema)
{
    struct wire_str identity = print(in, schema, SCHEMA_STYLE_IDENTITY);
    for (enum schema_style style = 0; style < SCHEMA_STYLE_IDENTITY; style++) {
        const struct parsed_schema *again =
            parse(in, print(in, schema, style), false);
        if (in->strict && style == SCHEMA_STYLE_STORED) {
            FUZZ_CHECK(again != NULL);
            FUZZ_CHECK(wire_str_equal(identity,
                                      print(in, again, SCHEMA_STYLE_IDENTITY)));
        }
    }
}

static void check_comparison(struct input *in,
                             const struct parsed_schema *reader,
                             const struct parsed_schema *writer)
{
    struct schema_findings findings = {.arena = &in->arena};
    bool has_error = false;
    in->format->check(reader, writer, &findings);
    for (int32_t i = 0; i < findings.n; i++) {
        const struct schema_finding *f = &findings.items[i];
        FUZZ_CHECK(f->rule != NULL && f->path != NULL && f->message != NULL &&
                   f->remedy != NULL);
        has_error |= !f->warning;
    }
    FUZZ_CHECK(has_error == findings.incompatible);
}

static void check_decoding(struct input *in, const struct parsed_schema *schema,
                           struct wire_bytes payload)
{
    struct buffer out = {0};
    struct json_in json;
    const char *error = NULL;
    if (in->format->decode(schema, payload, DECODED_MAX, &out, &in->arena,
                           &error)) {
        FUZZ_CHECK(out.size <= DECODED_MAX);
        FUZZ_CHECK(json_in_parse_with(
            out.data, out.size, LIMIT_SCHEMA_JSON_DEPTH, false, &json, NULL));
    } else {
        FUZZ_CHECK(error != NULL);
    }
    (void)in->format->record_name(schema, payload, &in->arena);
    buffer_free(&out);
}

static void check_encoding(struct input *in, const struct parsed_schema *schema,
                           struct json_in value)
{
    struct buffer out = {0};
    const char *error = NULL;
    if (in->format->encode(schema, NULL, value, &out, &in->arena, &error)) {
        check_decoding(in, schema,
                       (struct wire_bytes){out.data, (int32_t)out.size});
    } else {
        FUZZ_CHECK(error != NULL);
    }
    buffer_free(&out);
}

/* The registry gives the same response to every request. */
static void check_decoder(struct input *in, struct json_in response,
                          struct wire_bytes data)
{
    struct schema_lookup lookup = {.arena = &in->arena};
    struct framed_payload framed;
    if (!framing_read(data, (struct wire_bytes){NULL, -1}, &lookup.id,
                      &framed)) {
        return;
    }
    struct wire_bytes payload = framing_join(framed, &in->arena);
    struct fetched_schemas *fetched = fetched_schemas_new();
    struct record_decoder *decoder = record_decoder_new();
    struct buffer out = {0};
    for (bool ended = fetched_schemas_find(fetched, &lookup, 0); !ended;) {
        ended = fetched_schemas_add(fetched, &lookup, response);
    }
    FUZZ_CHECK((lookup.found.version == NULL) != (lookup.found.error == NULL));
    (void)record_decode(decoder, &lookup.found, payload, DECODED_MAX, &out);
    buffer_free(&out);
    record_decoder_free(decoder);
    fetched_schemas_free(fetched);
}

static void run(struct input *in)
{
    struct wire_bytes payload = {(const uint8_t *)in->parts[PAYLOAD].p,
                                 in->parts[PAYLOAD].n};
    struct json_in value;
    (void)json_in_parse(in->parts[VALUE].p, (size_t)in->parts[VALUE].n, &value,
                        NULL);
    check_decoder(in, value, payload);
    if (in->parts[REFERENCE].n > 0) {
        in->reference.schema = parse(in, in->parts[REFERENCE], in->strict);
    }
    const struct parsed_schema *schema =
        parse(in, in->parts[SCHEMA], in->strict);
    const struct parsed_schema *other = parse(in, in->parts[OTHER], false);
    if (schema == NULL) {
        return;
    }
    check_printing(in, schema);
    check_comparison(in, schema, other != NULL ? other : schema);
    check_comparison(in, other != NULL ? other : schema, schema);
    check_decoding(in, schema, payload);
    if (value.p != NULL) {
        check_encoding(in, schema, value);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in rest = {data, size};
    unsigned flags = (unsigned)fuzz_uint(&rest, 1);
    struct input in = {.format = schema_format_find(
                           wire_str_of(format_names[(flags & ~LENIENT) % 3])),
                       .strict = (flags & LENIENT) == 0,
                       .reference.name = WIRE_STR("ref")};
    uint8_t *copies[PARTS];
    for (enum part part = 0; part < PARTS; part++) {
        size_t n = part == PAYLOAD ? rest.left
                                   : strnlen((const char *)rest.p, rest.left);
        const uint8_t *bytes = fuzz_bytes(&rest, n, &n);
        copies[part] = fuzz_copy(bytes, n);
        in.parts[part] = (struct wire_str){(char *)copies[part], (int32_t)n};
        (void)fuzz_uint(&rest, 1);
    }
    if (in.format != NULL) {
        run(&in);
    }
    arena_free(&in.arena);
    for (enum part part = 0; part < PARTS; part++) {
        free(copies[part]);
    }
    return 0;
}

/* The samples have ' in place of ". */
static void seed(const char *name, const char *text, size_t size)
{
    char *input = (char *)fuzz_copy((const uint8_t *)text, size);
    for (size_t i = 0; i < size; i++) {
        input[i] = input[i] == '\'' ? '"' : input[i];
    }
    fuzz_seed(name, input, size);
    free(input);
}
#define SEED(name, text) seed(name, text, sizeof(text) - 1)

void fuzz_seeds(void)
{
    SEED("avro",
         "\0{'type':'enum','name':'n.E','symbols':['A','B'],'default':'A'}\0"
         "// a\n{'type':'record','name':'R','namespace':'n','aliases':['Q'],"
         "'fields':[{'name':'e','type':'E','aliases':['x'],'order':'ignore'},"
         "{'name':'r','type':['null','R','float'],'default':null,'p':[1.5]},"
         "{'name':'m','type':{'type':'map','values':{'type':'array','items':"
         "'string'}},'default':{'k':['v']}},{'name':'d','type':{'type':'fixed',"
         "'name':'D','size':2,'logicalType':'decimal','scale':1}},{'name':'t',"
         "'type':{'type':'long','logicalType':'timestamp-millis'}}]}\0"
         "{'type':'record','name':'n.Q','fields':[{'name':'x','type':'E'},"
         "{'name':'r','type':['Q','int','bytes']},{'name':'t','type':'int'}]}\0"
         "{'e':'B','r':{'float':1},'d':-1.5,'t':'2026-01-31T12:00:00.5Z'}\0"
         "\2\0\2\2k\2\2v\0\0\377\1\4");
    SEED("protobuf",
         "\1syntax='proto3';package n;enum E{A=0;B=1;}\0"
         "syntax='proto3';package n;import 'ref';"
         "import 'google/protobuf/timestamp.proto';option java_package='n';"
         "message M{E e=1;oneof o{string s=2;M m=3;}map<string,sint64> c=4;"
         "repeated double d=5[packed=false];google.protobuf.Timestamp t=6;"
         "message N{optional bytes b=1;}reserved 9 to 11;}\0"
         "syntax='proto2';package n;message M{required int32 e=1[default=2];"
         "optional string s=2;optional group G=7{optional float f=1;}}\0"
         "{'e':'B','m':{'s':'a'},'c':{'k':-1},'d':[1.5]}\0"
         "\0\10\1\32\3\22\1a\42\5\12\1k\20\1");
    SEED("protobuf-options",
         "\1\0syntax='proto2';import 'google/protobuf/descriptor.proto';"
         "message R{repeated sint32 a=1[packed=true];map<string,R> m=2;"
         "optional group G=3{optional float f=1[default=-inf];}extensions 9;}"
         "extend R{optional bytes x=9[default='\\377'];}"
         "extend google.protobuf.FileOptions{optional R r=5000;}"
         "option(r)={a:[1,-2] m{key:'k'} G<f:1e3> [x]:'\\u00e9'};"
         "option(confluent.file_meta).doc='d';/* c */"
         "service S{rpc C(stream R)returns(R){option deprecated=true;}}\0\0"
         "{'a':['1'],'g':{'f':'NaN'},'[x]':'-_8'}\0\0\12\1\3\33\34\112\1x");
    SEED("protobuf-well-known",
         "\1\0syntax='proto3';package google.protobuf;"
         "import 'google/protobuf/any.proto';"
         "import 'google/protobuf/struct.proto';"
         "import 'google/protobuf/duration.proto';"
         "import 'google/protobuf/field_mask.proto';"
         "message M{Any a=1;Value v=2;Duration d=3;FieldMask f=4;}\0\0"
         "{'a':{'@type':'x/google.protobuf.M','d':'-1.5s'},"
         "'v':{'k':[null,1,'s',true]},'f':'aB,c'}\0\0\32\2\10\1");
    SEED("protobuf-descriptor",
         "\1\0"
         "CgdkZWZhdWx0IoUBCgFNEhUKAWEYASABKAVCAhgBSABSAWGIAQESFwoBbRgCIAMo"
         "CzIJLk0uTUVudHJ5UgFtGjgKBk1FbnRyeRIQCgNrZXkYASABKAhSA2tleRIYCgV2"
         "YWx1ZRgCIAEoCzICLk1SBXZhbHVlOgI4ASIKCgFFEgUKAUEQAEIECgJfYUoECAMQ"
         "BGIGcHJvdG8z"
         "\0\0{'a':0,'m':{'true':{}}}\0\0\10\1");
    SEED("json",
         "\2{'type':'string','pattern':'^a+$','maxLength':3}\0"
         "{'type':'object','properties':{'a':{'$ref':'ref'},'b':{'$ref':'#'},"
         "'c':{'anyOf':[{'enum':[1,null]},{'items':{'minimum':0.5}}]}},"
         "'patternProperties':{'^x':{'type':'integer'}},'required':['a'],"
         "'additionalProperties':false}\0"
         "{'properties':{'a':{'type':'string'},'x1':{'oneOf':[true]}}}\0"
         "{'a':'aa','c':[1]}\0{'a':\n'a'}");
    SEED("json-keywords",
         "\2{'$id':'urn:r','x':[{'$anchor':'n','multipleOf':1.5e-1}]}\0"
         "{'$id':'http://a/b/','allOf':[{'$ref':'urn:r#/x/0'},{'$ref':'../c#"
         "n'}],'$defs':{'c':{'$id':'/c','$anchor':'n','not':{'const':{}}}},'"
         "if':{'type':'array'},'then':{'prefixItems':[{'format':'date'}],'co"
         "ntains':{'exclusiveMaximum':2},'maxContains':1,'uniqueItems':true}"
         ",'else':{'propertyNames':{'minLength':1},'dependentRequired':{'a':"
         "['b']}},'unevaluatedItems':{'$dynamicRef':'#n'}}\0"
         "{'$schema':'http://json-schema.org/draft-04/schema#','oneOf':[{'it"
         "ems':[{}],'additionalItems':false},{'dependencies':{'a':{'maximum'"
         ":1,'exclusiveMaximum':true}}}]}\0"
         "[3,1,4]\0"
         "[]");
    SEED("decoder",
         "\0\0\0\0{'schema':'[\\'int\\']','version':1}\0"
         "\0\0\0\0\7\0\2");
    SEED("cycle",
         "\0\0\0\0{'schema':'[]','version':1,'references':[{'name':"
         "'a','subject':':.c:a','version':-1}]}\0\1"
         "0123456789abcdef");
}
