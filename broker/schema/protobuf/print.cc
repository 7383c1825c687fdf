/* A record names its message by position. Groups and explicit map entries have positions too.
 * libprotobuf's own printer moves them, so this one keeps the position of every message. */
#include "broker/schema/protobuf/protobuf.hh"

#include <cmath>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/text_format.h>
#include <memory>

namespace sch
{

bool is_utf8(const std::string &text)
{
    json_t *string = json_stringn(text.data(), text.size());
    bool valid = string != nullptr;
    json_decref(string);
    return valid;
}

std::string default_json_name(const std::string &name)
{
    std::string out;
    for (size_t i = 0; i < name.size(); i++)
        if (name[i] != '_')
            out += i > 0 && name[i - 1] == '_' ? (char)toupper(name[i]) : name[i];
    return out;
}

namespace
{

using std::string;
using std::to_string;
using Texts = std::vector<string>;

string quote(const string &text)
{
    bool utf8 = is_utf8(text);
    string out = "\"";
    for (unsigned char c : text) {
        if (c < ' ' || c == 0x7f || (c > 0x7f && !utf8))
            out += {'\\', char('0' + (c >> 6)), char('0' + (c >> 3 & 7)), char('0' + (c & 7))};
        else if (c == '"' || c == '\\')
            out += {'\\', char(c)};
        else
            out += char(c);
    }
    return out + "\"";
}

string bracketed(const Texts &options)
{
    string out;
    for (const string &option : options)
        out += (out.empty() ? " [" : ", ") + option;
    return out.empty() ? out : out + "]";
}

string range(int first, int last, int max)
{
    return to_string(first) +
           (last == first ? "" : " to " + (last == max ? "max" : to_string(last)));
}

string option_value(const pb::Message &options, const Field *field, int index)
{
    pb::TextFormat::Printer printer;
    string text;
    printer.SetSingleLineMode(true);
    printer.SetHideUnknownFields(true);
    for (bool utf8 : {true, false}) {
        printer.SetUseUtf8StringEscaping(utf8);
        printer.PrintFieldValueToString(options, field, index, &text);
        if (is_utf8(text))
            break;
    }
    return field->message_type() != nullptr ? "{ " + text + "}" : text;
}

/* One that no import defines. */
string unknown_option(const pb::UninterpretedOption &option)
{
    string out;
    for (const auto &part : option.name())
        out += (out.empty() ? "" : ".") +
               (part.is_extension() ? "(" + part.name_part() + ")" : part.name_part());
    out += " = ";
    if (option.has_identifier_value())
        return out + option.identifier_value();
    if (option.has_aggregate_value())
        return out + "{ " + option.aggregate_value() + " }";
    if (option.has_string_value())
        return out + quote(option.string_value());
    if (std::isinf(option.double_value()))
        return out + (option.double_value() < 0 ? "-1e999" : "1e999");
    std::vector<const Field *> set;
    pb::UninterpretedOption::GetReflection()->ListFields(option, &set);
    return set.back()->is_repeated() ? out : out + option_value(option, set.back(), -1);
}

void list_options(const pb::Message &options, bool custom, Texts *to)
{
    const pb::Reflection *reflection = options.GetReflection();
    std::vector<const Field *> fields;
    reflection->ListFields(options, &fields);
    for (const Field *field : fields) {
        if (field->is_extension() != custom)
            continue;
        string name = custom ? "(" + full_name_of(field) + ")" : name_of(field);
        int count = field->is_repeated() ? reflection->FieldSize(options, field) : 0;
        for (int i = count > 0 ? 0 : -1; i < count; i++) {
            if (name == "uninterpreted_option")
                to->push_back(unknown_option(static_cast<const pb::UninterpretedOption &>(
                    reflection->GetRepeatedMessage(options, field, i))));
            else
                to->push_back(name + " = " + option_value(options, field, i));
        }
    }
}

/* Confluent's tools write its options without importing confluent/meta.proto, and its clients read
 * their tags and parameters all the same. */
struct Meta {
    static constexpr int NUMBER = 1088; /* of each of that file's options */
    std::unique_ptr<Schema> importer = {};

    const pb::DescriptorPool &pool();
    bool encode(const pb::Message &options, const pb::UninterpretedOption &option, string *ret);
    void link(pb::Message *element);
};

/* Few schemas need it, so it is built on first use. */
const pb::DescriptorPool &Meta::pool()
{
    sch_walk walk = {};
    sch_source source = {};
    source.text = kb_view_str("syntax = 'proto3'; import 'confluent/meta.proto';");
    if (importer == nullptr)
        importer.reset(static_cast<Schema *>(sch_protobuf.parse(&walk, &source)));
    kb_buf_release(&walk.path);
    return importer->pool;
}

/* The encoded value of an option of confluent/meta.proto. False for any other, or an invalid one.
 */
bool Meta::encode(const pb::Message &options, const pb::UninterpretedOption &option, string *ret)
{
    const string &name = option.name(0).name_part();
    if (!option.name(0).is_extension() || name.find("confluent.") > 1)
        return false;
    const Field *meta = pool().FindExtensionByName(name.substr(name[0] == '.'));
    if (meta == nullptr || meta->containing_type()->full_name() != options.GetTypeName())
        return false;
    string text = option.aggregate_value();
    if (option.name_size() > 1 || !option.has_aggregate_value()) {
        text = unknown_option(option);
        text = ":" + text.substr(text.find(" = ") + strlen(" ="));
    }
    for (int i = option.name_size() - 1; i > 0; i--) {
        if (i + 1 < option.name_size())
            text.insert(0, "{").append("}");
        text.insert(0, option.name(i).name_part());
    }
    pb::DynamicMessageFactory factory;
    std::unique_ptr<pb::Message> value(factory.GetPrototype(meta->message_type())->New());
    pb::TextFormat::Parser parser;
    ErrorSink ignored;
    parser.RecordErrorsTo(&ignored);
    return parser.ParseFromString(text, value.get()) && value->SerializeToString(ret);
}

/* Encodes the options of confluent/meta.proto that are not linked, as its import would have. */
void Meta::link(pb::Message *element)
{
    const pb::Reflection *reflection = element->GetReflection();
    const Field *list = element->GetDescriptor()->FindFieldByName("uninterpreted_option");
    int count = list != nullptr ? reflection->FieldSize(*element, list) : 0;
    int kept = 0;
    for (int i = 0; i < count; i++) {
        string bytes;
        const auto &option = reflection->GetRepeatedMessage(*element, list, i);
        if (encode(*element, static_cast<const pb::UninterpretedOption &>(option), &bytes))
            reflection->MutableUnknownFields(element)->AddLengthDelimited(NUMBER, bytes);
        else
            reflection->SwapElements(element, list, i, kept++);
    }
    for (; count > kept; count--)
        reflection->RemoveLast(element, list);
}

/* Respells NAME = { VALUE } as unknown_option does, so that the printed text prints alike. */
string as_unlinked(const string &option)
{
    size_t start = option.find('{') + 1;
    pb::io::ArrayInputStream stream(option.data() + start, (int)(option.size() - start - 1));
    ErrorSink ignored;
    pb::io::Tokenizer tokens(&stream, &ignored);
    string value;
    while (tokens.Next())
        value += (value.empty() ? "" : " ") + tokens.current().text;
    return option.substr(0, start) + " " + value + " }";
}

struct Printer {
    const Schema &schema;
    sch_form form;
    bool normalize = form == SCH_NORMALIZED || form == SCH_IDENTITY || form == SCH_ROUNDED;
    Meta meta = {}; /* outlives the factory */
    pb::DynamicMessageFactory factory{};
    string out = {};
    size_t indent = 0;
    std::map<const pb::Descriptor *, int> printed = {}; /* how many of its nested types */
    std::set<const pb::Descriptor *> folded = {};       /* the entries that it prints as map<> */

    void line(const string &text);
    void lines(Texts texts);
    void gap();
    void begin(const string &head);
    void end();
    Texts custom_options(const pb::Message &from, const pb::DescriptorPool &pool);
    Texts options(const pb::Message &written);
    void option_lines(const pb::Message &from);
    template <class Type> void reserved(const Type *type, int end_offset, int max);
    template <class Scope> void enums_and_extensions(const Scope *scope);
    string type_name(const Field *f) const;
    void nested_types(const pb::Descriptor *type, int count);
    void fold_entries(const pb::Descriptor *type);
    bool declares_type(const Field *f);
    void field(const Field *f);
    void oneof(const pb::OneofDescriptor *group, const std::vector<const Field *> &members);
    void message(const pb::Descriptor *type, const string &head);
    void enumeration(const pb::EnumDescriptor *type);
    void service(const pb::ServiceDescriptor *s);
    void file(const pb::FileDescriptor *f);
};

void Printer::line(const string &text)
{
    out.append(indent, ' ').append(text) += '\n';
}

/* Prints lines whose order has no meaning, so the normalized form sorts them. */
void Printer::lines(Texts texts)
{
    if (normalize)
        std::sort(texts.begin(), texts.end());
    for (const string &text : texts)
        line(text);
}

void Printer::gap()
{
    if (out[out.size() - 2] == ';')
        out += '\n';
}

void Printer::begin(const string &head)
{
    gap();
    line(head + " {");
    indent += 2;
}

void Printer::end()
{
    indent -= 2;
    line("}");
}

Texts Printer::custom_options(const pb::Message &from, const pb::DescriptorPool &pool)
{
    Texts texts;
    const pb::Descriptor *type = pool.FindMessageTypeByName(from.GetTypeName());
    if (type == nullptr || type->extension_range_count() == 0)
        return texts;
    std::unique_ptr<pb::Message> custom(factory.GetPrototype(type)->New());
    if (custom->ParsePartialFromString(from.SerializeAsString()))
        list_options(*custom, true, &texts);
    return texts;
}

Texts Printer::options(const pb::Message &written)
{
    Texts texts;
    std::unique_ptr<pb::Message> from(written.New());
    from->CopyFrom(written);
    if (form == SCH_IDENTITY) /* so that a text equals its descriptor */
        meta.link(from.get());
    list_options(*from, false, &texts);
    if (from->GetReflection()->GetUnknownFields(*from).empty())
        return texts;
    /* Only the schema's own pool knows its custom options. */
    const pb::Descriptor *own = schema.pool.FindMessageTypeByName(from->GetTypeName());
    if (form != SCH_ROUNDED &&
        (own == nullptr || !schema.pool.FindExtensionByNumber(own, Meta::NUMBER))) {
        for (const string &option : custom_options(*from, meta.pool()))
            texts.push_back(as_unlinked(option));
    }
    for (const string &option : custom_options(*from, schema.pool))
        texts.push_back(option);
    return texts;
}

void Printer::option_lines(const pb::Message &from)
{
    for (const string &option : options(from))
        line("option " + option + ";");
}

template <class Type> void Printer::reserved(const Type *type, int end_offset, int max)
{
    Texts texts;
    texts.reserve(type->reserved_range_count() + type->reserved_name_count());
    for (int i = 0; i < type->reserved_range_count(); i++) {
        const auto *r = type->reserved_range(i);
        texts.push_back("reserved " + range(r->start, (int)((int64_t)r->end - end_offset), max) +
                        ";");
    }
    for (int i = 0; i < type->reserved_name_count(); i++)
        texts.push_back("reserved " + quote(string(type->reserved_name(i))) + ";");
    lines(texts);
}

template <class Scope> void Printer::enums_and_extensions(const Scope *scope)
{
    for (int i = 0; i < scope->enum_type_count(); i++)
        enumeration(scope->enum_type(i));
    for (int i = 0; i < scope->extension_count(); i++) {
        begin("extend ." + full_name_of(scope->extension(i)->containing_type()));
        field(scope->extension(i));
        end();
    }
}

string Printer::type_name(const Field *f) const
{
    if (f->message_type() == nullptr && f->enum_type() == nullptr)
        return string(f->type_name());
    if (!normalize)
        return schema.written_types.at(f);
    return "." + (f->enum_type() != nullptr ? full_name_of(f->enum_type())
                                            : full_name_of(f->message_type()));
}

void Printer::nested_types(const pb::Descriptor *type, int count)
{
    for (int &next = printed[type]; next < count; next++)
        if (folded.count(type->nested_type(next)) == 0)
            message(type->nested_type(next), "message " + name_of(type->nested_type(next)));
}

/* An entry that is followed by a message must stay explicit, or that message would move. */
void Printer::fold_entries(const pb::Descriptor *type)
{
    std::map<const pb::Descriptor *, int> uses;
    for (int i = 0; i < type->field_count(); i++)
        uses[type->field(i)->message_type()] += type->field(i)->is_map();
    for (int i = type->nested_type_count(); i-- > 0 && uses[type->nested_type(i)] == 1;)
        if (normalize || schema.implicit_entries.count(type->nested_type(i)) > 0)
            folded.insert(type->nested_type(i));
}

/* If so, it first prints the types before that one. */
bool Printer::declares_type(const Field *f)
{
    if (f->is_extension() || f->type() != Field::TYPE_GROUP)
        return false;
    nested_types(f->containing_type(), f->message_type()->index());
    return printed[f->containing_type()] == f->message_type()->index();
}

void Printer::field(const Field *f)
{
    pb::FieldDescriptorProto proto;
    f->CopyTo(&proto);
    Texts all = options(f->options());
    if (f->has_json_name() &&
        unmarked(string(f->json_name())) != default_json_name(unmarked(name_of(f))))
        all.push_back("json_name = " + quote(string(f->json_name())));
    if (f->has_default_value())
        all.push_back("default = " + (f->cpp_type() == Field::CPPTYPE_STRING
                                          ? quote(string(f->default_value_string()))
                                          : proto.default_value()));
    string tail = " = " + to_string(f->number()) + bracketed(all);
    bool says_optional = schema.is_proto3 ? proto.proto3_optional()
                                          : f->containing_oneof() == nullptr;
    string label = f->is_repeated()   ? "repeated "
                   : f->is_required() ? "required "
                   : says_optional    ? "optional "
                                      : "";
    const pb::Descriptor *type = f->message_type();
    bool declares = declares_type(f);
    printed[f->containing_type()] += declares;
    if (declares)
        message(type, label + "group " + name_of(type) + tail);
    else if (folded.count(type) > 0 && !f->is_extension())
        line("map<" + type_name(type->field(0)) + ", " + type_name(type->field(1)) + "> " +
             name_of(f) + tail + ";");
    else
        line(label + type_name(f) + " " + name_of(f) + tail + ";");
}

void Printer::oneof(const pb::OneofDescriptor *group, const std::vector<const Field *> &members)
{
    for (const Field *f : members)
        if (declares_type(f)) /* a oneof cannot contain the types before it */
            break;
    begin("oneof " + name_of(group));
    option_lines(group->options());
    for (const Field *f : members)
        field(f);
    end();
}

void Printer::message(const pb::Descriptor *type, const string &head)
{
    std::vector<const Field *> fields;
    std::map<const pb::OneofDescriptor *, std::vector<const Field *>> members;
    bool sorted = normalize;
    for (int i = 0; i < type->field_count(); i++) {
        fields.push_back(type->field(i));
        sorted = sorted && type->field(i)->type() != Field::TYPE_GROUP;
    }
    if (sorted)
        std::sort(fields.begin(), fields.end(),
                  [](const Field *a, const Field *b) { return a->number() < b->number(); });
    for (const Field *f : fields)
        members[f->real_containing_oneof()].push_back(f);
    fold_entries(type);
    begin(head);
    option_lines(type->options());
    reserved(type, 1, Field::kMaxNumber);
    for (const Field *f : fields) {
        const pb::OneofDescriptor *group = f->real_containing_oneof();
        if (group == nullptr)
            field(f);
        else if (f == members[group][0])
            oneof(group, members[group]);
    }
    for (int i = 0; i < type->extension_range_count(); i++) {
        pb::DescriptorProto::ExtensionRange r;
        type->extension_range(i)->CopyTo(&r);
        line("extensions " + range(r.start(), r.end() - 1, Field::kMaxNumber) +
             bracketed(options(r.options())) + ";");
    }
    nested_types(type, type->nested_type_count());
    enums_and_extensions(type);
    end();
}

void Printer::enumeration(const pb::EnumDescriptor *type)
{
    std::vector<const pb::EnumValueDescriptor *> values(type->value_count());
    for (int i = 0; i < type->value_count(); i++)
        values[i] = type->value(i);
    if (normalize) /* the first is the default */
        std::sort(values.begin() + 1, values.end(), [](auto *a, auto *b) {
            return std::pair(a->number(), a->index()) < std::pair(b->number(), b->index());
        });
    begin("enum " + name_of(type));
    option_lines(type->options());
    reserved(type, 0, INT32_MAX);
    for (const auto *value : values)
        line(name_of(value) + " = " + to_string(value->number()) +
             bracketed(options(value->options())) + ";");
    end();
}

void Printer::service(const pb::ServiceDescriptor *s)
{
    begin("service " + name_of(s));
    option_lines(s->options());
    for (int i = 0; i < s->method_count(); i++) {
        const pb::MethodDescriptor *m = s->method(i);
        begin("rpc " + name_of(m) + (m->client_streaming() ? " (stream ." : " (.") +
              full_name_of(m->input_type()) +
              (m->server_streaming() ? ") returns (stream ." : ") returns (.") +
              full_name_of(m->output_type()) + ")");
        option_lines(m->options());
        end();
    }
    end();
}

void Printer::file(const pb::FileDescriptor *f)
{
    std::set<const pb::FileDescriptor *> exported;
    Texts imports(f->dependency_count());
    for (int i = 0; i < f->public_dependency_count(); i++)
        exported.insert(f->public_dependency(i));
    for (int i = 0; i < f->dependency_count(); i++)
        imports[i] = (exported.count(f->dependency(i)) > 0 ? "import public " : "import ") +
                     quote(name_of(f->dependency(i))) + ";";
    line("syntax = " + quote(schema.is_proto3 ? "proto3" : "proto2") + ";");
    if (!f->package().empty())
        line("package " + string(f->package()) + ";");
    gap();
    lines(imports);
    gap();
    option_lines(f->options());
    for (int i = 0; i < f->message_type_count(); i++)
        message(f->message_type(i), "message " + name_of(f->message_type(i)));
    enums_and_extensions(f);
    for (int i = 0; i < f->service_count(); i++)
        service(f->service(i));
}

/* Clients link the descriptor, and would refuse options and imports that nothing defines. */
string serialized(const pb::FileDescriptor *file)
{
    pb::FileDescriptorProto proto;
    file->CopyTo(&proto);
    file->CopyJsonNameTo(&proto);
    Meta meta;
    for_each_element(&proto, [&](pb::Message *element) { meta.link(element); });
    for_each_element(&proto, drop_unlinked_options);
    for_each_element(&proto, unmark);
    const std::set<int> exported(proto.public_dependency().begin(),
                                 proto.public_dependency().end());
    proto.clear_dependency();
    proto.clear_public_dependency();
    proto.clear_weak_dependency();
    for (int i = 0; i < file->dependency_count(); i++) {
        if (file->dependency(i)->is_placeholder())
            continue;
        if (exported.count(i) > 0)
            proto.add_public_dependency(proto.dependency_size());
        proto.add_dependency(name_of(file->dependency(i)));
    }
    return proto.SerializeAsString();
}

} // namespace

void print(const void *schema, sch_form form, kb_buf *to)
{
    LogSilencer no_warnings;
    const Schema &s = *static_cast<const Schema *>(schema);
    if (form == SCH_SERIALIZED) {
        string bytes = serialized(s.file);
        kb_base64_encode(KB_BASE64, kb_view_of(bytes.data(), bytes.size()), to);
    } else if (form == SCH_STORED && !s.source.empty() && is_utf8(s.source)) {
        kb_buf_append_str(to, s.source.c_str());
    } else {
        Printer printer{s, form};
        printer.file(s.file);
        kb_buf_append_str(to, unmarked(printer.out).c_str());
    }
}

} // namespace sch
