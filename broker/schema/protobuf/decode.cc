/* The wire format to JSON. libprotobuf's DynamicMessage has no memory limit: two bytes of input
 * allocate a whole message. After a failure, a function may return part of a value; sch_decoded
 * discards it. */
#include "broker/schema/protobuf/protobuf.hh"

namespace sch
{
namespace
{

struct Item {
    int number = 0;
    Wire wire = VARINT;
    uint64_t bits = 0;
    kb_view bytes = {};
};
using Items = std::vector<Item>;

json_t *decode_message(sch_walk *w, const pb::Descriptor *type, const Items &parts);
bool take_item(sch_walk *w, kb_view *in, Item *ret);

bool take_group(sch_walk *w, kb_view *in, Item *group)
{
    Item item;
    if (!sch_descend(w))
        return false;
    group->bytes = kb_view_of(in->data, 0);
    while (take_item(w, in, &item) && item.wire != GROUP_END)
        group->bytes.size = in->data - group->bytes.data;
    w->depth--;
    return (w->why == nullptr && item.number == group->number) || sch_fail(w, "a group has no end");
}

bool take_value(sch_walk *w, kb_view *in, Item *item)
{
    item->bits = 0;
    if (item->wire == GROUP || item->wire == GROUP_END)
        return item->wire == GROUP_END || take_group(w, in, item);
    if (item->wire == VARINT || item->wire == SIZED)
        return sch_take_varint(w, in, &item->bits) &&
               (item->wire == VARINT || sch_take(w, in, item->bits, &item->bytes));
    if (!sch_take(w, in, item->wire == FIXED32 ? 4 : 8, &item->bytes))
        return false;
    memcpy(&item->bits, item->bytes.data, item->bytes.size);
    return true;
}

bool take_item(sch_walk *w, kb_view *in, Item *ret)
{
    uint64_t tag;
    /* An item may be kept until its message is decoded. */
    if (!sch_step(w, 2 * sizeof(Item)) || !sch_take_varint(w, in, &tag))
        return false;
    if (tag < 8 || tag > UINT32_MAX || (tag & 7) > FIXED32)
        return sch_fail(w, "%llu is not a field's tag", (unsigned long long)tag);
    *ret = {(int)(tag >> 3), (Wire)(tag & 7)};
    return take_value(w, in, ret);
}

json_t *decode_bytes(sch_walk *w, kb_view bytes)
{
    kb_buf text = {};
    kb_base64_encode(KB_BASE64, bytes, &text);
    json_t *string = sch_decode_string(w, kb_view_of(text.data, text.size));
    kb_buf_release(&text);
    return string;
}

json_t *decode_value(sch_walk *w, const Field *f, const Item &item)
{
    uint64_t bits = item.bits;
    switch (f->cpp_type()) {
    case Field::CPPTYPE_INT32:
        return json_integer(f->type() == Field::TYPE_SINT32 ? sch_unzigzag((uint32_t)bits)
                                                            : (int32_t)bits);
    case Field::CPPTYPE_UINT32:
        return json_integer((uint32_t)bits);
    case Field::CPPTYPE_INT64:
        return json_sprintf("%lld",
                            f->type() == Field::TYPE_SINT64 ? sch_unzigzag(bits) : (long long)bits);
    case Field::CPPTYPE_UINT64:
        return json_sprintf("%llu", (unsigned long long)bits);
    case Field::CPPTYPE_FLOAT:
        return sch_decode_float(kb_view_of(&bits, sizeof(float)));
    case Field::CPPTYPE_DOUBLE:
        return sch_decode_float(kb_view_of(&bits, sizeof(double)));
    case Field::CPPTYPE_BOOL:
        return json_boolean(bits != 0);
    case Field::CPPTYPE_ENUM:
        if (const pb::EnumValueDescriptor *value = f->enum_type()->FindValueByNumber((int)bits))
            return holds_null(f) ? json_null() : json_string(unmarked(name_of(value)).c_str());
        return json_integer((int32_t)bits);
    case Field::CPPTYPE_STRING:
        return f->type() == Field::TYPE_BYTES ? decode_bytes(w, item.bytes)
                                              : sch_decode_string(w, item.bytes);
    default:
        return decode_message(w, f->message_type(), {item});
    }
}

void decode_entry(sch_walk *w, const Field *f, const Item &item, json_t *map)
{
    json_t *entry = decode_value(w, f, item);
    const json_t *key = json_object_get(entry, "key");
    kb_buf text = {};
    if (w->why == nullptr) {
        if (!json_is_string(key))
            sch_json_print(key, 0, &text);
        kb_view name = json_is_string(key) ? sch_string_view(key)
                                           : kb_view_of(text.data, text.size);
        (void)json_object_setn_nocheck(map, (const char *)name.data, name.size,
                                       json_object_get(entry, "value"));
    }
    kb_buf_release(&text);
    json_decref(entry);
}

json_t *decode_field(sch_walk *w, const Field *f, const Items &items)
{
    if (!f->is_repeated() && f->message_type() != nullptr)
        return decode_message(w, f->message_type(), items);
    if (!f->is_repeated())
        return decode_value(w, f, items.empty() ? Item() : items.back());
    json_t *out = f->is_map() ? json_object() : json_array();
    auto append = [&](const Item &item) {
        At at(w, json_array_size(out));
        (void)json_array_append_new(out, sch_decoded(w, decode_value(w, f, item), 0));
    };
    for (size_t i = 0; i < items.size() && w->why == nullptr; i++) {
        Item element = {f->number(), wire_of(f)};
        kb_view packed = items[i].bytes;
        if (f->is_map())
            decode_entry(w, f, items[i], out);
        else if (items[i].wire == element.wire)
            append(items[i]);
        else
            while (packed.size > 0 && w->why == nullptr && take_value(w, &packed, &element))
                append(element);
    }
    return out;
}

/* By field number. As in libprotobuf, the parts of a message are merged, the last member of a oneof
 * wins, and a field with another encoding counts as unknown. */
std::map<int, Items> collect(sch_walk *w, const pb::Descriptor *type, const Items &parts)
{
    std::map<int, Items> found;
    std::map<const pb::OneofDescriptor *, int> chosen;
    Item item;
    for (const Item &part : parts) {
        for (kb_view in = part.bytes;
             in.size > 0 && w->why == nullptr && take_item(w, &in, &item);) {
            const Field *f = type->FindFieldByNumber(item.number);
            if (f == nullptr)
                f = type->file()->pool()->FindExtensionByNumber(type, item.number);
            if (item.wire == GROUP_END)
                sch_fail(w, "a group has no start");
            if (f == nullptr ||
                (item.wire != wire_of(f) && !(item.wire == SIZED && f->is_packable())))
                continue;
            if (f->containing_oneof() != nullptr) {
                int &last = chosen[f->containing_oneof()];
                if (last != item.number)
                    found.erase(last);
                last = item.number;
            }
            found[item.number].push_back(item);
        }
    }
    return found;
}

json_t *decode_message(sch_walk *w, const pb::Descriptor *type, const Items &parts)
{
    if (!sch_step(w, 4 * (size_t)type->field_count()) || !sch_descend(w))
        return nullptr;
    std::map<int, Items> found = collect(w, type, parts);
    json_t *fields = json_object();
    auto put = [&](const Field *f, const std::string &name) {
        At at(w, name);
        (void)json_object_set_new(
            fields, name.c_str(),
            sch_decoded(w, decode_field(w, f, found[f->number()]), name.size()));
        found.erase(f->number());
    };
    for (int i = 0; i < type->field_count() && w->why == nullptr; i++) {
        const Field *f = type->field(i);
        if (!f->has_presence() || found.count(f->number()) > 0 || is_map_entry(type))
            put(f, unmarked(name_of(f)));
    }
    while (!found.empty() && w->why == nullptr) {
        const Field *f = type->file()->pool()->FindExtensionByNumber(type, found.begin()->first);
        put(f, "[" + full_name_of(f) + "]");
    }
    w->depth--;
    json_t *out = to_well_known(type, fields);
    json_decref(fields);
    return out;
}

/* A count and that many positions, from the file inwards. No positions mean the first message. */
const pb::Descriptor *take_type(sch_walk *w, const pb::FileDescriptor *file, kb_view *in)
{
    const pb::Descriptor *type = nullptr;
    int64_t count;
    int64_t index = 0;
    if (!sch_take_zigzag(w, in, &count) || count < 0)
        return nullptr;
    do {
        if ((count > 0 && !sch_take_zigzag(w, in, &index)) || index < 0 ||
            index >= (type != nullptr ? type->nested_type_count() : file->message_type_count()))
            return nullptr;
        type = type != nullptr ? type->nested_type((int)index) : file->message_type((int)index);
    } while (--count > 0);
    return is_map_entry(type) ? nullptr : type;
}

} // namespace

json_t *decode(sch_walk *w, const void *schema, kb_view in)
{
    const pb::FileDescriptor *file = with_messages(static_cast<const Schema *>(schema)->file);
    kb_view rest = in;
    w->quiet++;
    const pb::Descriptor *type = take_type(w, file, &rest);
    w->quiet--;
    /* @kafkajs/confluent-schema-registry writes no positions. A field's tag is at least 8, which as
     * a count would name a message that is nested four deep. */
    if (type != nullptr)
        in = rest;
    else if (in.size > 0 && in.data[0] >= 8 && file->message_type_count() > 0)
        type = file->message_type(0);
    if (type != nullptr)
        return decode_message(w, type, {Item{0, SIZED, 0, in}});
    sch_fail(w, "the schema has no message at the position that the record names");
    return nullptr;
}

} // namespace sch
