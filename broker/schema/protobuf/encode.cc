/* JSON to the wire format. Fields are written by number and without zero values, as serializers
 * do, so that a key goes to the same partition. */
#include "broker/schema/protobuf/protobuf.hh"

#include <charconv>

namespace sch
{
namespace
{

bool encode_message(sch_walk *w, const pb::Descriptor *type, json_t *value, kb_buf *to);

void put_tag(const Field *f, Wire wire, kb_buf *to)
{
    sch_put_varint((uint64_t)f->number() << 3 | wire, to);
}

void insert_size(size_t start, kb_buf *to)
{
    size_t end = to->size;
    sch_put_varint(end - start, to);
    std::rotate(to->data + start, to->data + end, to->data + to->size);
}

template <class Integer>
bool put_integer(sch_walk *w, const Field *f, const json_t *value, kb_buf *to)
{
    int64_t number;
    std::string text = sch_integer(value, &number)  ? std::to_string(number)
                       : sch_text(value) != nullptr ? sch_text(value)
                                                    : "";
    Integer n = 0;
    auto [end, error] = std::from_chars(text.c_str(), text.c_str() + text.size(), n);
    if (error != std::errc() || *end != '\0') {
        text = std::string("a value of ") +
               (f->enum_type() != nullptr ? name_of(f->enum_type()) : std::string(f->type_name()));
        return sch_expected(w, (sizeof(n) == 8 ? text + " in a string" : text).c_str(), value);
    }
    if (wire_of(f) != VARINT)
        kb_buf_append(to, &n, sizeof(n));
    else if (f->type() == Field::TYPE_SINT32 || f->type() == Field::TYPE_SINT64)
        sch_put_zigzag((int64_t)n, to);
    else
        sch_put_varint((uint64_t)n, to);
    return true;
}

bool put_enum(sch_walk *w, const Field *f, const json_t *value, kb_buf *to)
{
    const char *name = json_is_null(value) && holds_null(f) ? "NULL_VALUE" : sch_text(value);
    const auto *named = name != nullptr ? f->enum_type()->FindValueByName(name) : nullptr;
    for (int i = 0;
         name != nullptr && named == nullptr && i < f->enum_type()->value_count() && sch_step(w, 0);
         i++)
        if (unmarked(name_of(f->enum_type()->value(i))) == name)
            named = f->enum_type()->value(i);
    if (named != nullptr)
        sch_put_varint((uint64_t)named->number(), to);
    return named != nullptr || put_integer<int32_t>(w, f, value, to);
}

bool put_string(sch_walk *w, const Field *f, const json_t *value, kb_buf *to)
{
    kb_view text = sch_string_view(value);
    if (!json_is_string(value))
        return sch_expected(w, "a string", value);
    if (f->type() == Field::TYPE_STRING) {
        kb_buf_append(to, text.data, text.size);
        return true;
    }
    bool is_url = strpbrk(json_string_value(value), "-_") != nullptr;
    return kb_base64_decode(is_url ? KB_BASE64_URL : KB_BASE64, text, to) ||
           sch_expected(w, "bytes in base64", value);
}

/* Without a tag or a size. */
bool put_value(sch_walk *w, const Field *f, json_t *value, kb_buf *to)
{
    switch (f->cpp_type()) {
    case Field::CPPTYPE_INT32:
        return put_integer<int32_t>(w, f, value, to);
    case Field::CPPTYPE_UINT32:
        return put_integer<uint32_t>(w, f, value, to);
    case Field::CPPTYPE_INT64:
        return put_integer<int64_t>(w, f, value, to);
    case Field::CPPTYPE_UINT64:
        return put_integer<uint64_t>(w, f, value, to);
    case Field::CPPTYPE_FLOAT:
        return sch_put_float(w, value, sizeof(float), to);
    case Field::CPPTYPE_DOUBLE:
        return sch_put_float(w, value, sizeof(double), to);
    case Field::CPPTYPE_BOOL: /* a map's key is a string */
        sch_put_varint(json_is_true(value) || sch_text_is(value, "true"), to);
        return json_is_boolean(value) || sch_text_is(value, "true") ||
               sch_text_is(value, "false") || sch_expected(w, "true or false", value);
    case Field::CPPTYPE_ENUM:
        return put_enum(w, f, value, to);
    case Field::CPPTYPE_STRING:
        return put_string(w, f, value, to);
    default:
        return encode_message(w, f->message_type(), value, to);
    }
}

bool put_item(sch_walk *w, const Field *f, json_t *value, kb_buf *to)
{
    size_t before = to->size;
    put_tag(f, wire_of(f), to);
    size_t start = to->size;
    if (!put_value(w, f, value, to) || !sch_step(w, (to->size - start) / 16))
        return false;
    if (wire_of(f) == SIZED)
        insert_size(start, to);
    if (wire_of(f) == GROUP)
        put_tag(f, GROUP_END, to);
    if (!f->has_presence() && !f->is_repeated() && !is_map_entry(f->containing_type()) &&
        std::all_of(to->data + start, to->data + to->size, [](uint8_t byte) { return byte == 0; }))
        to->size = before;
    return true;
}

bool put_map(sch_walk *w, const Field *f, json_t *map, kb_buf *to)
{
    const char *key;
    json_t *value;
    json_object_foreach (map, key, value) {
        At at(w, key);
        json_t *name = json_string(key);
        put_tag(f, SIZED, to);
        size_t start = to->size;
        bool ok = put_item(w, f->message_type()->field(0), name, to) &&
                  put_item(w, f->message_type()->field(1), value, to);
        json_decref(name);
        if (!ok)
            return false;
        insert_size(start, to);
    }
    return json_is_object(map) || sch_expected(w, "an object", map);
}

bool put_field(sch_walk *w, const Field *f, json_t *value, kb_buf *to)
{
    At in_field(w, unmarked(name_of(f)));
    if (f->is_map())
        return put_map(w, f, value, to);
    if (!f->is_repeated())
        return put_item(w, f, value, to);
    bool packed = f->is_packed() && json_array_size(value) > 0;
    if (packed)
        put_tag(f, SIZED, to);
    size_t start = to->size;
    for (size_t i = 0; i < json_array_size(value); i++) {
        At at(w, i);
        if (!(packed ? put_value : put_item)(w, f, json_array_get(value, i), to))
            return false;
    }
    if (packed)
        insert_size(start, to);
    return json_is_array(value) || sch_expected(w, "an array", value);
}

const Field *find_field(sch_walk *w, const pb::Descriptor *type, const std::string &key)
{
    const Field *f = type->FindFieldByName(key);
    for (bool json : {false, true})
        for (int i = 0; f == nullptr && i < type->field_count() && (i % 32 != 0 || sch_step(w, 0));
             i++)
            if (json ? type->field(i)->json_name().rfind(key, 0) == 0 &&
                           unmarked(std::string(type->field(i)->json_name())) == key
                     : type->field(i)->name().rfind(key, 0) == 0 &&
                           unmarked(name_of(type->field(i))) == key)
                f = type->field(i);
    if (f == nullptr && key[0] == '[' && key.back() == ']')
        f = type->file()->pool()->FindExtensionByName(key.substr(1, key.size() - 2));
    return f != nullptr && f->containing_type() == type ? f : nullptr;
}

bool put_fields(sch_walk *w, const pb::Descriptor *type, json_t *object, kb_buf *to)
{
    std::map<int, std::pair<const Field *, json_t *>> given;
    std::set<const pb::OneofDescriptor *> chosen;
    const char *key;
    json_t *value;
    if (!json_is_object(object))
        return sch_expected(w, "an object", object);
    json_object_foreach (object, key, value) {
        const Field *f = find_field(w, type, key);
        if (f == nullptr)
            return sch_fail(w, "%s has no field \"%.80s\"", name_of(type).c_str(), key);
        if (json_is_null(value) && (f->is_repeated() || !holds_null(f)))
            continue;
        if (!given.insert({f->number(), {f, value}}).second)
            return sch_fail(w, "the field %s is given twice", name_of(f).c_str());
        if (f->containing_oneof() != nullptr && !chosen.insert(f->containing_oneof()).second)
            return sch_fail(w, "more than one field of the oneof %s is given",
                            name_of(f->containing_oneof()).c_str());
    }
    for (int i = 0; i < type->field_count(); i++)
        if (type->field(i)->is_required() && given.count(type->field(i)->number()) == 0)
            return sch_fail(w, "the required field %s is missing", name_of(type->field(i)).c_str());
    for (const auto &[number, member] : given)
        if (!put_field(w, member.first, member.second, to))
            return false;
    return true;
}

bool encode_message(sch_walk *w, const pb::Descriptor *type, json_t *value, kb_buf *to)
{
    if (!sch_step(w, type->field_count()) || !sch_descend(w))
        return false;
    json_t *fields = from_well_known(w, type, value);
    bool ok = fields != nullptr && put_fields(w, type, fields, to);
    json_decref(fields);
    w->depth--;
    return ok;
}

const pb::Descriptor *find_type(const pb::FileDescriptor *file, const char *name)
{
    if (name == nullptr)
        return file->message_type_count() > 0 ? file->message_type(0) : nullptr;
    const pb::Descriptor *type =
        file->pool()->FindMessageTypeByName(std::string(file->package()) + "." + name);
    if (type == nullptr)
        type = file->pool()->FindMessageTypeByName(name);
    return type != nullptr && type->file() == file && !is_map_entry(type) ? type : nullptr;
}

} // namespace

bool encode(sch_walk *w, const void *schema, const sch_input *input, kb_buf *to)
{
    const pb::Descriptor *type = find_type(with_messages(static_cast<const Schema *>(schema)->file),
                                           input->message);
    if (type == nullptr)
        return sch_fail(w, "the schema has no message %.200s",
                        input->message != nullptr ? input->message : "at all");
    std::vector<int> positions;
    for (const pb::Descriptor *inner = type; inner != nullptr; inner = inner->containing_type())
        positions.push_back(inner->index());
    if (positions.size() == 1 && positions[0] == 0)
        positions.clear();
    sch_put_zigzag((int64_t)positions.size(), to);
    for (size_t i = positions.size(); i-- > 0;)
        sch_put_zigzag(positions[i], to);
    return encode_message(w, type, input->value, to);
}

} // namespace sch
