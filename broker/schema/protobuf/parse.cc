/* libprotobuf trusts a schema: it recurses without a limit, and several of its checks are
 * quadratic. So the text is screened before it is parsed, and the result before it is linked. */
#include "broker/schema/protobuf/protobuf.hh"

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/wire_format_lite.h>

namespace sch
{
namespace
{

enum {
    MESSAGES_MAX = 10000,
    RANGES_MAX = 1000, /* of one message or enum; also the options of one element */
    /* Each message in an option's value takes memory for all fields of its type. */
    OPTION_FIELDS_MAX = 4000000,
};

struct Errors : ErrorSink {
    sch_walk *w;
    explicit Errors(sch_walk *walk) : w(walk)
    {
    }

    void report(const std::string &where, const std::string &text) override
    {
        int size = (int)text.size() - (!text.empty() && text.back() == '.');
        sch_stop(w, "%.200s: %.*s", where.c_str(), size, text.c_str());
    }
};

bool screen_text(sch_walk *w, kb_view text)
{
    Errors errors(w);
    pb::io::ArrayInputStream stream(text.data, (int)text.size);
    pb::io::Tokenizer tokens(&stream, &errors);
    int braces = 0;
    int angles = 0;
    for (bool first = true; !w->stopped && tokens.Next(); first = false) {
        const std::string &token = tokens.current().text;
        if (first && token == "edition")
            return sch_stop(w, "editions are not supported; use proto2 or proto3");
        braces = std::max(0, braces + (token == "{") - (token == "}"));
        angles = std::max(0, angles + (token == "<") - (token == ">"));
        if (braces + angles > SCH_DEPTH_MAX)
            return sch_stop(w, "nested more than %d levels deep", SCH_DEPTH_MAX);
        if (++w->values > (size_t)2 * SCH_VALUES_MAX)
            return sch_stop(w, "the schema has more than %d tokens", 2 * SCH_VALUES_MAX);
    }
    return !w->stopped;
}

std::string with_line_feeds(kb_view text)
{
    /* If all lines end with CR, the first comment would hide the rest of the file. */
    bool only_cr = std::count(text.data, text.data + text.size, '\n') == 0;
    std::string lines;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '\n' && i > 0 && text.data[i - 1] == '\r')
            lines.pop_back();
        lines += only_cr && text.data[i] == '\r' ? '\n' : (char)text.data[i];
    }
    return lines;
}

bool parse_text(sch_walk *w, kb_view text, pb::FileDescriptorProto *ret)
{
    std::string lines = adapt_options(w, with_line_feeds(text));
    text = kb_view_of(lines.data(), lines.size());
    Errors errors(w);
    pb::io::ArrayInputStream stream(text.data, (int)text.size);
    pb::io::Tokenizer tokens(&stream, &errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    if (!screen_text(w, text) || !parser.Parse(&tokens, ret))
        return sch_stop(w, "invalid syntax");
    ret->clear_source_code_info();
    if (!PARSES_MAP_ENTRY)
        for_each_element(ret, unmark);
    return true;
}

bool parse_binary(kb_view text, pb::FileDescriptorProto *ret)
{
    kb_buf bytes = {};
    while (text.size > 0 && isspace(text.data[text.size - 1]))
        text.size--;
    bool ok = kb_base64_decode(KB_BASE64, text, &bytes) &&
              ret->ParseFromArray(bytes.data, (int)bytes.size);
    kb_buf_release(&bytes);
    if (!ok)
        ret->Clear();
    return ok;
}

bool is_explicit_entry(const pb::DescriptorProto &type)
{
    const auto &options = type.options().uninterpreted_option();
    return std::any_of(options.begin(), options.end(), [](const auto &option) {
        return option.name(0).name_part() == "map_entry" && option.identifier_value() == "true";
    });
}

/* Later versions decide which fields are maps before they interpret options. */
void interpret_map_entry(pb::Message *element)
{
    auto *type = dynamic_cast<pb::DescriptorProto *>(element);
    if (type == nullptr || !is_explicit_entry(*type))
        return;
    auto *options = type->mutable_options()->mutable_uninterpreted_option();
    for (int i = options->size(); i-- > 0;)
        if (options->Get(i).name(0).name_part() == "map_entry")
            options->DeleteSubrange(i, 1);
    type->mutable_options()->set_map_entry(true);
}

struct Loader {
    sch_walk *w;
    const sch_source *source;
    Schema *schema;
    std::set<std::string> started = {};
    std::string missing_import = {};
    size_t messages = 0;
    size_t widest = 0;          /* the most fields in a message */
    size_t widest_option = 0;   /* the same, when the last file with an extension was read */
    size_t option_messages = 0; /* an upper bound */
    bool is_binary = false;     /* these two describe the file that is being screened */
    bool has_extension = false;

    const pb::FileDescriptor *load(const std::string &path, kb_view text);
    bool load_import(const std::string &path);
    void move_entries_last(pb::DescriptorProto *type, bool is_own);
    const pb::FileDescriptor *link(pb::FileDescriptorProto *proto, bool strict);
    bool screen(pb::Message *element, size_t name_bytes);
    void screen_option(pb::UninterpretedOption *option);
    void screen_field(pb::FieldDescriptorProto *field);
    template <class Type> void check_defined(const Type *type);
    void check_field(const Field *field, const pb::FieldDescriptorProto &written);
    void check_message(const pb::Descriptor *type, const pb::DescriptorProto &written);
    void check_file(const pb::FileDescriptor *file, const pb::FileDescriptorProto &written);
};

/* In the package io.confluent.x, protoc looks for confluent.field_meta only below "io". Java's
 * serializers write such names all the same, so this and the next function make them absolute. */
void Loader::screen_option(pb::UninterpretedOption *option)
{
    const std::string &value = option->aggregate_value();
    option_messages += option->name_size() + std::count(value.begin(), value.end(), '{') +
                       std::count(value.begin(), value.end(), '<');
    if (option->name_size() > SCH_DEPTH_MAX)
        sch_stop(w, "nested more than %d levels deep", SCH_DEPTH_MAX);
    if (!is_utf8(value))
        sch_stop(w, "an option is not UTF-8");
    for (auto &part : *option->mutable_name())
        if (part.is_extension() && part.name_part().find('.') != std::string::npos &&
            schema->pool.FindExtensionByName(part.name_part()) != nullptr)
            part.set_name_part("." + part.name_part());
}

void Loader::screen_field(pb::FieldDescriptorProto *field)
{
    has_extension = has_extension || field->has_extendee();
    if (field->type_name() == "confluent.type.Decimal" ||
        field->type_name() == "confluent.type.Variant")
        field->set_type_name("." + field->type_name());
}

bool Loader::screen(pb::Message *element, size_t name_bytes)
{
    const pb::Reflection *reflection = element->GetReflection();
    const pb::UnknownFieldSet &custom_options = reflection->GetUnknownFields(*element);
    std::string bytes;
    if (!custom_options.empty() && custom_options.SerializeToString(&bytes))
        option_messages += bytes.size() / 2;
    if (auto *option = dynamic_cast<pb::UninterpretedOption *>(element))
        screen_option(option);
    if (auto *field = dynamic_cast<pb::FieldDescriptorProto *>(element))
        screen_field(field);
    if (auto *message = dynamic_cast<pb::DescriptorProto *>(element)) {
        widest = std::max(widest, (size_t)message->field_size());
        if (++messages > MESSAGES_MAX)
            return sch_stop(w, "the schema has more than %d messages", MESSAGES_MAX);
    }
    std::vector<const Field *> parts;
    reflection->ListFields(*element, &parts);
    for (const Field *part : parts) {
        const std::string name = name_of(part);
        bool is_options = name == "uninterpreted_option";
        if (part->type() == Field::TYPE_STRING && !part->is_repeated()) {
            size_t size = reflection->GetStringReference(*element, part, &bytes).size();
            name_bytes += name == "name" || name == "package" ? size + 1 : 0;
        } else if (is_options && is_binary) { /* screen_text has not seen them */
            reflection->ClearField(element, part);
        } else if (part->message_type() != nullptr && !part->is_repeated()) {
            screen(reflection->MutableMessage(element, part), 0);
        } else if (part->message_type() != nullptr) {
            int count = reflection->FieldSize(*element, part);
            if (count > RANGES_MAX && (is_options || name.find("_range") != std::string::npos))
                return sch_stop(w, "an element has more than %d ranges or options", RANGES_MAX);
            for (int i = 0; i < count && !w->stopped; i++)
                screen(reflection->MutableRepeatedMessage(element, part, i), name_bytes);
        }
    }
    return sch_count_element(w, name_bytes - (name_bytes > 0));
}

/* The pool allows unknown names, so that it keeps unknown options. Unknown types are errors. */
template <class Type> void Loader::check_defined(const Type *type)
{
    if (type == nullptr || !type->file()->is_placeholder())
        return;
    if (!missing_import.empty())
        sch_stop(w,
                 "the type \"%.200s\" is not defined, and no reference has the name of the import "
                 "\"%.200s\"",
                 full_name_of(type).c_str(), missing_import.c_str());
    else
        sch_stop(w, "the type \"%.200s\" is not defined in the file or its imports",
                 full_name_of(type).c_str());
}

void Loader::check_field(const Field *field, const pb::FieldDescriptorProto &written)
{
    At at(w, full_name_of(field));
    check_defined(field->message_type());
    check_defined(field->enum_type());
    check_defined(field->containing_type());
    if (field->type() == Field::TYPE_GROUP && field->is_extension())
        sch_stop(w, "an extension cannot be a group");
    if (written.has_type_name())
        schema->written_types[field] = written.type_name();
}

void Loader::check_message(const pb::Descriptor *type, const pb::DescriptorProto &written)
{
    int declared = 0; /* the nested types up to the last group's */
    if (!is_binary && written.options().map_entry())
        schema->implicit_entries.insert(type);
    for (int i = 0; i < type->field_count(); i++) {
        const Field *field = type->field(i);
        check_field(field, written.field(i));
        if (w->stopped || field->type() != Field::TYPE_GROUP)
            continue;
        const pb::Descriptor *own = field->message_type();
        bool named_alike = strcasecmp(name_of(own).c_str(), name_of(field).c_str()) == 0 &&
                           field->name() == field->lowercase_name();
        if (!named_alike || own->containing_type() != type || own->index() < declared)
            sch_stop(w, "no text can describe the group %s", full_name_of(field).c_str());
        declared = std::max(declared, own->index() + 1);
    }
    for (int i = 0; i < type->extension_count(); i++)
        check_field(type->extension(i), written.extension(i));
    for (int i = 0; i < type->nested_type_count(); i++)
        check_message(type->nested_type(i), written.nested_type(i));
}

void Loader::check_file(const pb::FileDescriptor *file, const pb::FileDescriptorProto &written)
{
    for (int i = 0; source->strict && i < file->public_dependency_count(); i++)
        if (file->public_dependency(i)->is_placeholder())
            sch_stop(w, "no reference has the name of the import \"%.200s\"",
                     name_of(file->public_dependency(i)).c_str());
    for (int i = 0; i < file->message_type_count(); i++)
        check_message(file->message_type(i), written.message_type(i));
    for (int i = 0; i < file->extension_count(); i++)
        check_field(file->extension(i), written.extension(i));
    for (int i = 0; i < file->service_count(); i++) {
        for (int k = 0; k < file->service(i)->method_count(); k++) {
            check_defined(file->service(i)->method(k)->input_type());
            check_defined(file->service(i)->method(k)->output_type());
        }
    }
}

bool Loader::load_import(const std::string &path)
{
    if (schema->pool.FindFileByName(path) != nullptr)
        return true;
    if (!started.insert(path).second)
        return sch_stop(w, "\"%.200s\" imports itself", path.c_str());
    for (size_t i = 0; i < source->reference_count; i++)
        if (path == source->references[i].name)
            return load(path, source->references[i].text) != nullptr;
    if (path == "google/protobuf/descriptor.proto") {
        pb::FileDescriptorProto proto;
        pb::FileDescriptorProto::descriptor()->file()->CopyTo(&proto);
        return schema->pool.BuildFile(proto) != nullptr ||
               sch_stop(w, "a reference defines a name of %s", path.c_str());
    }
    std::string text = builtin(path);
    if (!text.empty())
        return load(path, kb_view_str(text.c_str())) != nullptr;
    /* A missing import is tolerated here, because the file may define only options. check_defined
     * finds the types that are missing. */
    started.erase(path);
    missing_import = path;
    return true;
}

/* A record's positions count the messages that the text declares. protoc also counts each map<>. */
void Loader::move_entries_last(pb::DescriptorProto *type, bool is_own)
{
    auto *nested = type->mutable_nested_type();
    auto counts = [&](const pb::DescriptorProto *t) {
        return !t->options().map_entry() && !(source->skips_map_entries && is_explicit_entry(*t));
    };
    auto entry = std::find_if_not(nested->pointer_begin(), nested->pointer_end(), counts);
    auto moved = std::find_if(entry, nested->pointer_end(), counts);
    if (is_own && moved != nested->pointer_end() && schema->warning.empty())
        schema->warning =
            type->name() + "." + (*moved)->name() +
            " is declared after a map, so a record of that type may be read as another message" +
            (source->counts_maps ? ""
                                 : ". A serializer with auto.register.schemas=false may not find "
                                   "this version for any type");
    if (!source->counts_maps)
        std::stable_partition(entry, nested->pointer_end(), counts);
    for (auto &inner : *nested)
        move_entries_last(&inner, is_own);
}

/* A file is adapted only as far as it must be. A failed attempt leaves nothing in the pool. */
const pb::FileDescriptor *Loader::link(pb::FileDescriptorProto *proto, bool strict)
{
    Errors errors(w);
    pb::FileDescriptorProto copy; /* check_message must still see which entries were explicit */
    if (!PARSES_MAP_ENTRY) {
        copy = *proto;
        proto = &copy;
        for_each_element(proto, interpret_map_entry);
    }
    if (const pb::FileDescriptor *file = schema->pool.BuildFile(*proto))
        return file;
    mark_clashes(proto);
    if (!strict) {
        if (const pb::FileDescriptor *file = schema->pool.BuildFile(*proto))
            return file;
        for_each_element(proto, drop_unlinked_options);
    }
    return schema->pool.BuildFileCollectingErrors(*proto, &errors);
}

/* The path of the schema itself is "". */
const pb::FileDescriptor *Loader::load(const std::string &path, kb_view text)
{
    pb::FileDescriptorProto proto;
    At at(w, path.empty() ? path : "[" + path + "]");
    bool binary = parse_binary(text, &proto);
    if ((!binary && !parse_text(w, text, &proto)) || !sch_descend(w))
        return nullptr;
    if (proto.syntax() == "editions")
        sch_stop(w, "editions are not supported; use proto2 or proto3");
    proto.clear_source_code_info();
    proto.clear_name();
    for (const std::string &import : proto.dependency())
        if (!sch_count_element(w, import.size()) || !load_import(import))
            return nullptr;
    w->depth--;
    is_binary = binary;
    has_extension = false;
    screen(&proto, 0);
    widest_option = has_extension ? widest : widest_option;
    if (option_messages * widest_option > OPTION_FIELDS_MAX)
        sch_stop(w, "the values of options may have more than %d fields", OPTION_FIELDS_MAX);
    if (w->stopped)
        return nullptr;
    if (path.empty())
        schema->is_proto3 = proto.syntax() == "proto3";
    if (!binary && path.empty())
        schema->source = with_line_feeds(text);
    bool moves = !binary || (path.empty() && source->skips_descriptor_entries);
    for (int i = 0; moves && i < proto.message_type_size(); i++)
        move_entries_last(proto.mutable_message_type(i), path.empty());
    proto.set_name(path.empty() ? "default" : path);
    const pb::FileDescriptor *file = link(&proto, source->strict && path.empty());
    if (file != nullptr)
        check_file(file, proto);
    return w->stopped ? nullptr : file;
}

void *parse(sch_walk *w, const sch_source *source)
{
    LogSilencer no_warnings;
    Loader loader{w, source, new Schema};
    loader.schema->pool.AllowUnknownDependencies();
    loader.schema->file = loader.load("", source->text);
    if (loader.schema->file == nullptr)
        sch_stop(w, "libprotobuf refuses the schema");
    return loader.schema;
}

const char *warning(const void *schema)
{
    const std::string &text = static_cast<const Schema *>(schema)->warning;
    return text.empty() ? nullptr : text.c_str();
}

/* Implements sch_outline: adds up hashes of the names of fields and enum values. The implicit "key"
 * and "value" of a map<> are left out. */
uint64_t outline(kb_view text)
{
    if (std::count(text.data, text.data + text.size, ';') == 0)
        return 0; /* a text without a statement may be an encoded descriptor */
    const std::string lines = with_line_feeds(text);
    ErrorSink ignored;
    pb::io::ArrayInputStream stream(lines.data(), (int)lines.size());
    pb::io::Tokenizer tokens(&stream, &ignored);
    enum { START, OPTION, DECLARATION, REST } state = START; /* of the statement */
    uint64_t sum = 1;
    int braces = 0; /* the depth of braces within an option's value */
    while (tokens.Next()) {
        const std::string_view token = tokens.current().text;
        const std::string_view before = tokens.previous().text;
        if (braces > 0 || (token == "{" && (before == "=" || before == "[" || before == ","))) {
            braces += (token == "{") - (token == "}");
        } else if (token == ";" || token == "{" || token == "}") {
            state = START;
        } else if (state == START) {
            state = token == "option" ? OPTION : DECLARATION;
        } else if (state == OPTION && before == "=" && isdigit((unsigned char)token[0])) {
            return 0; /* within `extend`, this is a field of the type "option" */
        } else if (state == OPTION ? token == "(" : token == "[") {
            state = REST;
        } else if (state == DECLARATION && token == "=") {
            const std::string name = unmarked(std::string(before));
            if (name != "syntax" && name != "key" && name != "value")
                sum += std::hash<std::string>()(name);
            state = REST;
        }
    }
    return sum;
}

void destroy(void *schema)
{
    delete static_cast<Schema *>(schema);
}

} // namespace

bool is_map_entry(const pb::Descriptor *type)
{
    return type->options().map_entry();
}

const pb::FileDescriptor *with_messages(const pb::FileDescriptor *file)
{
    while (file->message_type_count() == 0 && file->public_dependency_count() == 1)
        file = file->public_dependency(0);
    return file;
}

Wire wire_of(const Field *field)
{
    using Lite = pb::internal::WireFormatLite;
    return (Wire)Lite::WireTypeForFieldType((Lite::FieldType)field->type());
}

} // namespace sch

const struct sch_format sch_protobuf = {
    "PROTOBUF",  sch::parse,  sch::destroy, sch::print,   sch::compare,
    sch::decode, sch::encode, sch::warning, sch::outline,
};
