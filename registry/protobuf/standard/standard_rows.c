/* The types of the standard files. standard.h describes the notation, and
 * test_protobuf_standard.py compares the rows with the published files. */
#include <stddef.h>

#include "registry/protobuf/standard/standard.h"

/* NOLINTBEGIN(bugprone-suspicious-missing-comma) */
const char *const pb_standard_rows[] = {
    "file google/protobuf/any.proto google.protobuf proto3",
    "message Any type_url:string value:bytes",

    "file google/protobuf/api.proto google.protobuf proto3 "
    "google/protobuf/source_context.proto google/protobuf/type.proto",
    "message Api name:string methods:*Method options:*Option version:string "
    "source_context:SourceContext mixins:*Mixin syntax:Syntax edition:string",
    "message Method name:string request_type_url:string "
    "request_streaming:bool response_type_url:string response_streaming:bool "
    "options:*Option syntax:Syntax edition:string",
    "message Mixin name:string root:string",

    "file google/protobuf/descriptor.proto google.protobuf proto2",
    "message FileDescriptorSet file:*FileDescriptorProto "
    "[536000000-536000000]",
    "message FileDescriptorProto name:string package:string "
    "dependency:*string message_type:*DescriptorProto "
    "enum_type:*EnumDescriptorProto service:*ServiceDescriptorProto "
    "extension:*FieldDescriptorProto options:FileOptions "
    "source_code_info:SourceCodeInfo public_dependency:*int32 "
    "weak_dependency:*int32 syntax:string edition=14:Edition "
    "option_dependency:*string",
    "message DescriptorProto name:string field:*FieldDescriptorProto "
    "nested_type:*DescriptorProto enum_type:*EnumDescriptorProto "
    "extension_range:*ExtensionRange extension:*FieldDescriptorProto "
    "options:MessageOptions oneof_decl:*OneofDescriptorProto "
    "reserved_range:*ReservedRange reserved_name:*string "
    "visibility:SymbolVisibility",
    "message DescriptorProto.ExtensionRange start:int32 end:int32 "
    "options:ExtensionRangeOptions",
    "message DescriptorProto.ReservedRange start:int32 end:int32",
    "message ExtensionRangeOptions declaration=2:*Declaration "
    "verification:VerificationState features=50:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message ExtensionRangeOptions.Declaration number:int32 full_name:string "
    "type:string reserved=5:bool repeated:bool",
    "enum ExtensionRangeOptions.VerificationState DECLARATION UNVERIFIED",
    "message FieldDescriptorProto name:string extendee:string number:int32 "
    "label:Label type:Type type_name:string default_value:string "
    "options:FieldOptions oneof_index:int32 json_name:string "
    "proto3_optional=17:bool",
    "enum FieldDescriptorProto.Type TYPE_DOUBLE=1 TYPE_FLOAT TYPE_INT64 "
    "TYPE_UINT64 TYPE_INT32 TYPE_FIXED64 TYPE_FIXED32 TYPE_BOOL TYPE_STRING "
    "TYPE_GROUP TYPE_MESSAGE TYPE_BYTES TYPE_UINT32 TYPE_ENUM TYPE_SFIXED32 "
    "TYPE_SFIXED64 TYPE_SINT32 TYPE_SINT64",
    "enum FieldDescriptorProto.Label LABEL_OPTIONAL=1 LABEL_REPEATED=3 "
    "LABEL_REQUIRED=2",
    "message OneofDescriptorProto name:string options:OneofOptions",
    "message EnumDescriptorProto name:string value:*EnumValueDescriptorProto "
    "options:EnumOptions reserved_range:*EnumReservedRange "
    "reserved_name:*string visibility:SymbolVisibility",
    "message EnumDescriptorProto.EnumReservedRange start:int32 end:int32",
    "message EnumValueDescriptorProto name:string number:int32 "
    "options:EnumValueOptions",
    "message ServiceDescriptorProto name:string method:*MethodDescriptorProto "
    "options:ServiceOptions",
    "message MethodDescriptorProto name:string input_type:string "
    "output_type:string options:MethodOptions client_streaming:bool "
    "server_streaming:bool",
    "message FileOptions java_package:string java_outer_classname=8:string "
    "optimize_for:OptimizeMode java_multiple_files:bool go_package:string "
    "cc_generic_services=16:bool java_generic_services:bool "
    "py_generic_services:bool java_generate_equals_and_hash=20:bool "
    "deprecated=23:bool java_string_check_utf8=27:bool "
    "cc_enable_arenas=31:bool objc_class_prefix=36:string "
    "csharp_namespace:string swift_prefix=39:string php_class_prefix:string "
    "php_namespace:string php_metadata_namespace=44:string "
    "ruby_package:string features=50:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "enum FileOptions.OptimizeMode SPEED=1 CODE_SIZE LITE_RUNTIME",
    "message MessageOptions message_set_wire_format:bool "
    "no_standard_descriptor_accessor:bool deprecated:bool map_entry=7:bool "
    "deprecated_legacy_json_field_conflicts=11:bool features:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message FieldOptions ctype:CType packed:bool deprecated:bool lazy=5:bool "
    "jstype:JSType weak=10:bool unverified_lazy=15:bool debug_redact:bool "
    "retention:OptionRetention targets=19:*OptionTargetType "
    "edition_defaults:*EditionDefault features:FeatureSet "
    "feature_support:FeatureSupport "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message FieldOptions.EditionDefault value=2:string edition:Edition",
    "message FieldOptions.FeatureSupport edition_introduced:Edition "
    "edition_deprecated:Edition deprecation_warning:string "
    "edition_removed:Edition removal_error:string",
    "enum FieldOptions.CType STRING CORD STRING_PIECE",
    "enum FieldOptions.JSType JS_NORMAL JS_STRING JS_NUMBER",
    "enum FieldOptions.OptionRetention RETENTION_UNKNOWN RETENTION_RUNTIME "
    "RETENTION_SOURCE",
    "enum FieldOptions.OptionTargetType TARGET_TYPE_UNKNOWN TARGET_TYPE_FILE "
    "TARGET_TYPE_EXTENSION_RANGE TARGET_TYPE_MESSAGE TARGET_TYPE_FIELD "
    "TARGET_TYPE_ONEOF TARGET_TYPE_ENUM TARGET_TYPE_ENUM_ENTRY "
    "TARGET_TYPE_SERVICE TARGET_TYPE_METHOD",
    "message OneofOptions features:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message EnumOptions allow_alias=2:bool deprecated:bool "
    "deprecated_legacy_json_field_conflicts=6:bool features:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message EnumValueOptions deprecated:bool features:FeatureSet "
    "debug_redact:bool feature_support:FieldOptions.FeatureSupport "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message ServiceOptions deprecated=33:bool features:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "message MethodOptions deprecated=33:bool "
    "idempotency_level:IdempotencyLevel features:FeatureSet "
    "uninterpreted_option=999:*UninterpretedOption [990-998] [1000-max]",
    "enum MethodOptions.IdempotencyLevel IDEMPOTENCY_UNKNOWN NO_SIDE_EFFECTS "
    "IDEMPOTENT",
    "message UninterpretedOption name=2:*NamePart identifier_value:string "
    "positive_int_value:uint64 negative_int_value:int64 double_value:double "
    "string_value:bytes aggregate_value:string",
    "message UninterpretedOption.NamePart name_part:!string "
    "is_extension:!bool",
    "message FeatureSet field_presence:FieldPresence enum_type:EnumType "
    "repeated_field_encoding:RepeatedFieldEncoding "
    "utf8_validation:Utf8Validation message_encoding:MessageEncoding "
    "json_format:JsonFormat enforce_naming_style:EnforceNamingStyle "
    "default_symbol_visibility:VisibilityFeature.DefaultSymbolVisibility "
    "[1000-10000]",
    "message FeatureSet.VisibilityFeature",
    "enum FeatureSet.VisibilityFeature.DefaultSymbolVisibility "
    "DEFAULT_SYMBOL_VISIBILITY_UNKNOWN EXPORT_ALL EXPORT_TOP_LEVEL LOCAL_ALL "
    "STRICT",
    "enum FeatureSet.FieldPresence FIELD_PRESENCE_UNKNOWN EXPLICIT IMPLICIT "
    "LEGACY_REQUIRED",
    "enum FeatureSet.EnumType ENUM_TYPE_UNKNOWN OPEN CLOSED",
    "enum FeatureSet.RepeatedFieldEncoding REPEATED_FIELD_ENCODING_UNKNOWN "
    "PACKED EXPANDED",
    "enum FeatureSet.Utf8Validation UTF8_VALIDATION_UNKNOWN VERIFY=2 NONE",
    "enum FeatureSet.MessageEncoding MESSAGE_ENCODING_UNKNOWN LENGTH_PREFIXED "
    "DELIMITED",
    "enum FeatureSet.JsonFormat JSON_FORMAT_UNKNOWN ALLOW LEGACY_BEST_EFFORT",
    "enum FeatureSet.EnforceNamingStyle ENFORCE_NAMING_STYLE_UNKNOWN "
    "STYLE2024 STYLE_LEGACY STYLE2026",
    "message FeatureSetDefaults defaults:*FeatureSetEditionDefault "
    "minimum_edition=4:Edition maximum_edition:Edition",
    "message FeatureSetDefaults.FeatureSetEditionDefault edition=3:Edition "
    "overridable_features:FeatureSet fixed_features:FeatureSet",
    "message SourceCodeInfo location:*Location [536000000-536000000]",
    "message SourceCodeInfo.Location path:*int32 span:*int32 "
    "leading_comments:string trailing_comments:string "
    "leading_detached_comments=6:*string",
    "message GeneratedCodeInfo annotation:*Annotation",
    "message GeneratedCodeInfo.Annotation path:*int32 source_file:string "
    "begin:int32 end:int32 semantic:Semantic",
    "enum GeneratedCodeInfo.Annotation.Semantic NONE SET ALIAS",
    "enum Edition EDITION_UNKNOWN EDITION_LEGACY=900 EDITION_PROTO2=998 "
    "EDITION_PROTO3 EDITION_2023 EDITION_2024 EDITION_2026 "
    "EDITION_UNSTABLE=9999 EDITION_1_TEST_ONLY=1 EDITION_2_TEST_ONLY "
    "EDITION_99997_TEST_ONLY=99997 EDITION_99998_TEST_ONLY "
    "EDITION_99999_TEST_ONLY EDITION_MAX=2147483647",
    "enum SymbolVisibility VISIBILITY_UNSET VISIBILITY_LOCAL "
    "VISIBILITY_EXPORT",

    "file google/protobuf/duration.proto google.protobuf proto3",
    "message Duration seconds:int64 nanos:int32",

    "file google/protobuf/empty.proto google.protobuf proto3",
    "message Empty",

    "file google/protobuf/field_mask.proto google.protobuf proto3",
    "message FieldMask paths:*string",

    "file google/protobuf/source_context.proto google.protobuf proto3",
    "message SourceContext file_name:string",

    "file google/protobuf/struct.proto google.protobuf proto3",
    "message Struct fields:%Value",
    "message Value (kind) null_value:|NullValue number_value:|double "
    "string_value:|string bool_value:|bool struct_value:|Struct "
    "list_value:|ListValue",
    "message ListValue values:*Value",
    "enum NullValue NULL_VALUE",

    "file google/protobuf/timestamp.proto google.protobuf proto3",
    "message Timestamp seconds:int64 nanos:int32",

    "file google/protobuf/type.proto google.protobuf proto3 "
    "google/protobuf/any.proto google/protobuf/source_context.proto",
    "message Type name:string fields:*Field oneofs:*string options:*Option "
    "source_context:SourceContext syntax:Syntax edition:string",
    "message Field kind:Kind cardinality:Cardinality number:int32 name:string "
    "type_url=6:string oneof_index:int32 packed:bool options:*Option "
    "json_name:string default_value:string",
    "enum Field.Kind TYPE_UNKNOWN TYPE_DOUBLE TYPE_FLOAT TYPE_INT64 "
    "TYPE_UINT64 TYPE_INT32 TYPE_FIXED64 TYPE_FIXED32 TYPE_BOOL TYPE_STRING "
    "TYPE_GROUP TYPE_MESSAGE TYPE_BYTES TYPE_UINT32 TYPE_ENUM TYPE_SFIXED32 "
    "TYPE_SFIXED64 TYPE_SINT32 TYPE_SINT64",
    "enum Field.Cardinality CARDINALITY_UNKNOWN CARDINALITY_OPTIONAL "
    "CARDINALITY_REQUIRED CARDINALITY_REPEATED",
    "message Enum name:string enumvalue:*EnumValue options:*Option "
    "source_context:SourceContext syntax:Syntax edition:string",
    "message EnumValue name:string number:int32 options:*Option",
    "message Option name:string value:Any",
    "enum Syntax SYNTAX_PROTO2 SYNTAX_PROTO3 SYNTAX_EDITIONS",

    "file google/protobuf/wrappers.proto google.protobuf proto3",
    "message DoubleValue value:double",
    "message FloatValue value:float",
    "message Int64Value value:int64",
    "message UInt64Value value:uint64",
    "message Int32Value value:int32",
    "message UInt32Value value:uint32",
    "message BoolValue value:bool",
    "message StringValue value:string",
    "message BytesValue value:bytes",

    "file google/type/calendar_period.proto google.type proto3",
    "enum CalendarPeriod CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH "
    "QUARTER HALF YEAR",

    "file google/type/color.proto google.type proto3 "
    "google/protobuf/wrappers.proto",
    "message Color red:float green:float blue:float "
    "alpha:google.protobuf.FloatValue",

    "file google/type/date.proto google.type proto3",
    "message Date year:int32 month:int32 day:int32",

    "file google/type/datetime.proto google.type proto3 "
    "google/protobuf/duration.proto",
    "message DateTime year:int32 month:int32 day:int32 hours:int32 "
    "minutes:int32 seconds:int32 nanos:int32 (time_offset) "
    "utc_offset:|google.protobuf.Duration time_zone:|TimeZone",
    "message TimeZone id:string version:string",

    "file google/type/dayofweek.proto google.type proto3",
    "enum DayOfWeek DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY "
    "FRIDAY SATURDAY SUNDAY",

    "file google/type/decimal.proto google.type proto3",
    "message Decimal value:string",

    "file google/type/expr.proto google.type proto3",
    "message Expr expression:string title:string description:string "
    "location:string",

    "file google/type/fraction.proto google.type proto3",
    "message Fraction numerator:int64 denominator:int64",

    "file google/type/interval.proto google.type proto3 "
    "google/protobuf/timestamp.proto",
    "message Interval start_time:google.protobuf.Timestamp "
    "end_time:google.protobuf.Timestamp",

    "file google/type/latlng.proto google.type proto3",
    "message LatLng latitude:double longitude:double",

    "file google/type/localized_text.proto google.type proto3",
    "message LocalizedText text:string language_code:string",

    "file google/type/money.proto google.type proto3",
    "message Money currency_code:string units:int64 nanos:int32",

    "file google/type/month.proto google.type proto3",
    "enum Month MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY "
    "AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER",

    "file google/type/phone_number.proto google.type proto3",
    "message PhoneNumber (kind) e164_number:|string short_code:|ShortCode "
    "extension:string",
    "message PhoneNumber.ShortCode region_code:string number:string",

    "file google/type/postal_address.proto google.type proto3",
    "message PostalAddress revision:int32 region_code:string "
    "language_code:string postal_code:string sorting_code:string "
    "administrative_area:string locality:string sublocality:string "
    "address_lines:*string recipients:*string organization:string",

    "file google/type/quaternion.proto google.type proto3",
    "message Quaternion x:double y:double z:double w:double",

    "file google/type/timeofday.proto google.type proto3",
    "message TimeOfDay hours:int32 minutes:int32 seconds:int32 nanos:int32",

    "file confluent/meta.proto confluent proto3 "
    "google/protobuf/descriptor.proto",
    "message Meta doc:string params:%string tags:*string rules:*Rule",
    "message Rule name:string doc:string expr:string sql:string",
    "extend google.protobuf.FileOptions file_meta=1088:Meta",
    "extend google.protobuf.MessageOptions message_meta=1088:Meta",
    "extend google.protobuf.FieldOptions field_meta=1088:Meta",
    "extend google.protobuf.EnumOptions enum_meta=1088:Meta",
    "extend google.protobuf.EnumValueOptions enum_value_meta=1088:Meta",

    "file confluent/type/decimal.proto confluent.type proto3",
    "message Decimal value:bytes precision:uint32 scale:int32",

    "file confluent/type/variant.proto confluent.type proto3",
    "message Variant metadata:bytes value:bytes",

    "file confluent/types/decimal.proto - proto3 "
    "+confluent/type/decimal.proto",

    NULL,
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */
