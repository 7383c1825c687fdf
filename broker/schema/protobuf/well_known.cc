/* The special JSON of the types in google.protobuf. A schema may define those names in its own way,
 * so this only converts JSON to JSON, and assumes nothing about their fields. */
#include "broker/schema/protobuf/protobuf.hh"

#include <google/protobuf/util/time_util.h>

namespace sch
{
namespace
{

using pb::util::TimeUtil;

enum { NANOS_MAX = 999999999 };

bool is(const pb::Descriptor *type, const char *name)
{
    return type->name() == name && type->file()->package() == "google.protobuf";
}

/* Whether the type is a well-known wrapper, whose JSON form is that of its only field. */
bool is_wrapper(const pb::Descriptor *type)
{
    static const char names[][12] = {"DoubleValue", "FloatValue",  "Int64Value", "UInt64Value",
                                     "Int32Value",  "UInt32Value", "BoolValue",  "StringValue",
                                     "BytesValue",  "ListValue",   "Struct"};
    return type->field_count() == 1 &&
           std::any_of(std::begin(names), std::end(names),
                       [type](const char *name) { return is(type, name); });
}

template <class Time> json_t *time_text(int64_t seconds, int64_t nanos)
{
    Time value;
    value.set_seconds(seconds);
    value.set_nanos((int32_t)nanos);
    return json_string(TimeUtil::ToString(value).c_str());
}

json_t *time_fields(int64_t seconds, int nanos)
{
    return json_pack("{sIsi}", "seconds", (json_int_t)seconds, "nanos", nanos);
}

/* TimeUtil accepts malformed durations. */
json_t *parse_duration(const char *text)
{
    int sign = *text == '-' ? -1 : 1;
    text += sign < 0;
    size_t whole = strspn(text, "0123456789");
    const char *fraction = text + whole + (text[whole] == '.');
    size_t places = strspn(fraction, "0123456789");
    int64_t seconds = strtoll(text, nullptr, 10);
    if (whole == 0 || places > 9 || strcmp(fraction + places, "s") != 0 ||
        seconds > TimeUtil::kDurationMaxSeconds)
        return nullptr;
    int nanos = 0;
    for (size_t i = 0; i < 9; i++)
        nanos = nanos * 10 + (i < places ? fraction[i] - '0' : 0);
    return time_fields(sign * seconds, sign * nanos);
}

json_t *parse_timestamp(const char *text)
{
    pb::Timestamp value;
    return TimeUtil::FromString(text, &value) ? time_fields(value.seconds(), value.nanos())
                                              : nullptr;
}

} // namespace

bool holds_null(const Field *field)
{
    if (field->enum_type() != nullptr)
        return field->enum_type()->full_name() == "google.protobuf.NullValue";
    return field->message_type() != nullptr && is(field->message_type(), "Value");
}

json_t *to_well_known(const pb::Descriptor *type, json_t *fields)
{
    if ((is_wrapper(type) || is(type, "Value")) && json_object_size(fields) <= 1) {
        json_t *only = json_object_iter_value(json_object_iter(fields));
        return only != nullptr ? json_incref(only) : json_null();
    }
    const char *text = sch_text(json_object_get(fields, "seconds"));
    int64_t seconds = text != nullptr ? strtoll(text, nullptr, 10) : INT64_MAX;
    int64_t nanos = json_integer_value(json_object_get(fields, "nanos"));
    /* A time that is out of range keeps its fields. */
    if (is(type, "Timestamp") && seconds >= TimeUtil::kTimestampMinSeconds &&
        seconds <= TimeUtil::kTimestampMaxSeconds && nanos >= 0 && nanos <= NANOS_MAX)
        return time_text<pb::Timestamp>(seconds, nanos);
    if (is(type, "Duration") && seconds >= TimeUtil::kDurationMinSeconds &&
        seconds <= TimeUtil::kDurationMaxSeconds && nanos >= (seconds > 0 ? 0 : -NANOS_MAX) &&
        nanos <= (seconds < 0 ? 0 : NANOS_MAX))
        return time_text<pb::Duration>(seconds, nanos);
    return json_incref(fields);
}

json_t *from_well_known(sch_walk *w, const pb::Descriptor *type, json_t *value)
{
    /* In the order of json_type. */
    static const char kinds[][16] = {"struct_value", "list_value", "string_value", "number_value",
                                     "number_value", "bool_value", "bool_value",   "null_value"};
    bool is_timestamp = is(type, "Timestamp");
    if (is_wrapper(type))
        return json_pack("{sO}", name_of(type->field(0)).c_str(), value);
    if (is(type, "Value"))
        return json_pack("{sO}", kinds[json_typeof(value)], value);
    if (json_is_object(value) || (!is_timestamp && !is(type, "Duration")))
        return json_incref(value);
    const char *text = sch_text(value) != nullptr ? sch_text(value) : "";
    json_t *fields = is_timestamp ? parse_timestamp(text) : parse_duration(text);
    if (fields == nullptr)
        sch_expected(w,
                     is_timestamp ? "a time such as \"2026-01-31T12:00:00Z\""
                                  : "a duration such as \"1.5s\"",
                     value);
    return fields;
}

} // namespace sch
