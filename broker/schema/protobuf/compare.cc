/* Messages are matched by name, and fields by number. Each pair of messages is compared once. */
#include "broker/schema/protobuf/protobuf.hh"

namespace sch
{
namespace
{

/* The same for types that can read each other. */
Field::Type encoding_of(const Field *f)
{
    switch (f->type()) {
    case Field::TYPE_SINT32:
    case Field::TYPE_SINT64:
        return Field::TYPE_SINT64;
    case Field::TYPE_SFIXED32:
        return Field::TYPE_FIXED32;
    case Field::TYPE_SFIXED64:
        return Field::TYPE_FIXED64;
    case Field::TYPE_STRING:
        return Field::TYPE_BYTES;
    default:
        return wire_of(f) == VARINT ? Field::TYPE_INT64 : f->type();
    }
}

std::string type_name(const Field *f)
{
    return f->message_type() != nullptr ? full_name_of(f->message_type())
                                        : std::string(f->type_name());
}

/* A record does not name the package of a field's type, so an import may move to another. */
std::string name_in_package(const pb::Descriptor *type)
{
    size_t size = type->file()->package().size();
    return full_name_of(type).substr(size > 0 ? size + 1 : 0);
}

struct Comparer {
    using Pair = std::pair<const pb::Descriptor *, const pb::Descriptor *>;
    sch_comparison *c;
    std::set<Pair> seen = {};
    std::vector<Pair> queue = {};
    bool ok = true;

    void add(const pb::Descriptor *r, const pb::Descriptor *w);
    void declared(const pb::DescriptorPool &reader, const pb::Descriptor *w);
    void field(const Field *r, const Field *w);
    void oneof(const pb::OneofDescriptor *r, const pb::Descriptor *w);
    void message(const pb::Descriptor *r, const pb::Descriptor *w);
};

void Comparer::add(const pb::Descriptor *r, const pb::Descriptor *w)
{
    if (seen.insert({r, w}).second)
        queue.emplace_back(r, w);
}

/* Any message of the writer's file may be a record. */
void Comparer::declared(const pb::DescriptorPool &reader, const pb::Descriptor *w)
{
    if (is_map_entry(w))
        return;
    const pb::Descriptor *r = reader.FindMessageTypeByName(w->full_name());
    if (r == nullptr) {
        At at(&c->walk, full_name_of(w));
        ok = sch_differ(c, "MESSAGE_REMOVED",
                        "the %s schema has this message, and the %s schema lacks it", c->writer,
                        c->reader);
        return;
    }
    add(r, w);
    for (int i = 0; i < w->nested_type_count(); i++)
        declared(reader, w->nested_type(i));
}

void Comparer::field(const Field *r, const Field *w)
{
    int messages = (r->message_type() != nullptr) + (w->message_type() != nullptr);
    const char *rule = nullptr;
    if (encoding_of(r) != encoding_of(w))
        rule = messages > 0 ? "FIELD_KIND_CHANGED" : "FIELD_SCALAR_KIND_CHANGED";
    else if (messages > 0 && !(r->is_map() && w->is_map()) &&
             name_in_package(r->message_type()) != name_in_package(w->message_type()))
        rule = "FIELD_NAMED_TYPE_CHANGED";
    if (rule != nullptr)
        ok = sch_differ(c, rule, "field %d is %s in the %s schema, and %s in the %s schema",
                        r->number(), type_name(w).c_str(), c->writer, type_name(r).c_str(),
                        c->reader);
    else if (messages > 0)
        add(r->message_type(), w->message_type());
    else if (r->is_repeated() != w->is_repeated() && wire_of(r) != SIZED)
        ok = sch_differ(c, "FIELD_NUMERIC_LABEL_CHANGED",
                        "this numeric field is repeated only in the %s schema",
                        r->is_repeated() ? c->reader : c->writer);
}

/* Of two fields that the writer may set together, the reader would lose one. */
void Comparer::oneof(const pb::OneofDescriptor *r, const pb::Descriptor *w)
{
    const Field *first = nullptr;
    At at(&c->walk, name_of(r));
    for (int i = 0; i < r->field_count(); i++) {
        const Field *f = w->FindFieldByNumber(r->field(i)->number());
        if (first == nullptr)
            first = f;
        else if (f != nullptr && (f->containing_oneof() == nullptr ||
                                  f->containing_oneof() != first->containing_oneof()))
            ok = sch_differ(
                c, "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                "the %s schema may set both %s and %s, and the %s schema has them in this oneof",
                c->writer, name_of(first).c_str(), name_of(f).c_str(), c->reader);
    }
}

void Comparer::message(const pb::Descriptor *r, const pb::Descriptor *w)
{
    At in_message(&c->walk, full_name_of(r));
    for (int i = 0; i < r->field_count() && sch_step(&c->walk, 0); i++) {
        const Field *written = w->FindFieldByNumber(r->field(i)->number());
        At at(&c->walk, unmarked(name_of(r->field(i))));
        if (written != nullptr)
            field(r->field(i), written);
        if (r->field(i)->is_required() && (written == nullptr || !written->is_required()))
            ok = sch_differ(c, "REQUIRED_FIELD_ADDED",
                            "the %s schema requires this field, and the %s schema does not",
                            c->reader, c->writer);
    }
    for (int i = 0; i < w->field_count() && sch_step(&c->walk, 0); i++) {
        const Field *kept = r->FindFieldByNumber(w->field(i)->number());
        const pb::OneofDescriptor *group = w->field(i)->real_containing_oneof();
        At at(&c->walk, unmarked(name_of(w->field(i))));
        if (kept == nullptr && w->field(i)->is_required())
            ok = sch_differ(c, "REQUIRED_FIELD_REMOVED",
                            "the %s schema requires this field, and the %s schema lacks it",
                            c->writer, c->reader);
        group = group != nullptr ? r->FindOneofByName(group->name()) : nullptr;
        if (group != nullptr && (kept == nullptr || kept->containing_oneof() != group))
            ok = sch_differ(c, "ONEOF_FIELD_REMOVED",
                            "only the %s schema has this field in the oneof %s", c->writer,
                            name_of(group).c_str());
    }
    for (int i = 0; i < r->real_oneof_decl_count(); i++)
        oneof(r->oneof_decl(i), w);
}

} // namespace

bool compare(sch_comparison *c, const void *reader, const void *writer)
{
    const pb::FileDescriptor *r = static_cast<const Schema *>(reader)->file;
    const pb::FileDescriptor *w = static_cast<const Schema *>(writer)->file;
    if (r->package() != w->package())
        return sch_differ(c, "PACKAGE_CHANGED",
                          "the package is \"%s\" in the %s schema, and \"%s\" in the %s schema",
                          std::string(w->package()).c_str(), c->writer,
                          std::string(r->package()).c_str(), c->reader);
    Comparer comparer{c};
    w = with_messages(w);
    for (int i = 0; i < w->message_type_count(); i++)
        comparer.declared(*r->pool(), w->message_type(i));
    for (size_t i = 0; i < comparer.queue.size() && !c->walk.stopped; i++)
        comparer.message(comparer.queue[i].first, comparer.queue[i].second);
    return comparer.ok;
}

} // namespace sch
