/* Other registries parse Protobuf without protoc, and have stored files that it refuses. These
 * functions adapt such a file to libprotobuf without changing how its records are read. */
#include "broker/schema/protobuf/protobuf.hh"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

namespace sch
{
namespace
{

using std::string;

constexpr std::string_view MARK = "_kvorumclash"; /* a number follows */

/* libprotobuf compares names without their case and underscores. */
string folded(const string &name)
{
    string out;
    for (unsigned char c : name)
        if (c != '_')
            out += (char)tolower(c);
    return out;
}

struct Marker {
    int count = 0;
    std::map<string, string> values = {}; /* the marked names, by ENUM.VALUE */

    void mark(string *name)
    {
        name->append(MARK).append(std::to_string(++count));
    }

    /* To libprotobuf, an enum's values belong to the scope around it. */
    void enumeration(pb::EnumDescriptorProto *type, std::set<string> *scope)
    {
        const string prefix = folded(type->name());
        std::set<string> own;
        std::set<string> alike;
        for (auto &value : *type->mutable_value()) {
            const string name = value.name();
            string key = folded(name);
            if (key.size() > prefix.size() && key.compare(0, prefix.size(), prefix) == 0)
                key.erase(0, prefix.size());
            bool is_unique = alike.insert(key).second;
            if (own.insert(name).second && (!scope->insert(name).second || !is_unique))
                mark(value.mutable_name());
            values[type->name() + "." + name] = value.name();
        }
    }

    template <class Scope, class Types>
    void types(Scope *scope, Types *nested, std::set<string> names)
    {
        for (const auto &type : *nested)
            names.insert(type.name());
        for (const auto &type : scope->enum_type())
            names.insert(type.name());
        for (auto &type : *scope->mutable_enum_type())
            enumeration(&type, &names);
        for (auto &type : *nested)
            message(&type);
    }

    /* Since version 22, libprotobuf also compares the values of `json_name`. */
    void json_names(pb::DescriptorProto *type)
    {
        std::set<string> taken;
        for (const auto &f : type->field())
            if (!f.has_json_name())
                taken.insert(default_json_name(f.name()));
        for (auto &f : *type->mutable_field())
            if (f.has_json_name() && !taken.insert(f.json_name()).second)
                mark(f.mutable_json_name());
    }

    void message(pb::DescriptorProto *type)
    {
        std::set<string> names;
        std::set<string> alike;
        /* A map or a group must have the name of its type, so other fields give way. */
        for (bool fixed : {true, false}) {
            for (auto &f : *type->mutable_field()) {
                bool names_type = f.type() == pb::FieldDescriptorProto::TYPE_GROUP ||
                                  folded(last_part(f.type_name())) == folded(f.name()) + "entry";
                if (names_type == fixed && names.insert(f.name()).second &&
                    !alike.insert(folded(f.name())).second && !fixed) {
                    if (!f.has_json_name())
                        f.set_json_name(default_json_name(f.name()));
                    mark(f.mutable_name());
                }
            }
        }
        json_names(type);
        types(type, type->mutable_nested_type(), names);
        for (auto &f : *type->mutable_field()) {
            auto found = values.find(last_part(f.type_name()) + "." + f.default_value());
            if (found != values.end())
                f.set_default_value(found->second);
        }
    }

    static string last_part(const string &name)
    {
        return name.substr(name.rfind('.') + 1);
    }
};

bool is_dispensable(const pb::UninterpretedOption &option)
{
    if (option.name_size() != 1 || option.name(0).is_extension())
        return true;
    const string &name = option.name(0).name_part();
    return name != "map_entry" && name != "packed" && name != "allow_alias";
}

} // namespace

string adapt_options(sch_walk *w, const string &text)
{
    ErrorSink ignored;
    pb::io::ArrayInputStream stream(text.data(), (int)text.size());
    pb::io::Tokenizer tokens(&stream, &ignored);
    string out;
    string head;    /* what starts a repeat of the current option */
    int depth = 0;  /* within a list */
    int braces = 0; /* within a message value, which stays as it is */
    bool changed = false;
    while (tokens.Next() && out.size() <= SCH_TOTAL_BYTES_MAX) {
        const string &token = tokens.current().text;
        out.append(tokens.current().line - tokens.previous().line, '\n');
        if (depth > 0) {
            depth += (token == "[" || token == "{") - (token == "]" || token == "}");
            out += depth == 0 ? "" : depth == 1 && token == "," ? head : token + " ";
        } else if (braces > 0 || (token == "{" && tokens.previous().text == "=")) {
            braces += (token == "{") - (token == "}");
            out += token + " ";
        } else if (token == "[" && tokens.previous().text == "=") {
            depth = 1;
            changed = true;
        } else if (!PARSES_MAP_ENTRY && token == "map_entry" &&
                   tokens.previous().text == "option") {
            out.append(token).append(MARK) += ' ';
            changed = true;
        } else {
            if (token == "[" || token == ",")
                head = ", ";
            else if (token == ";" || token == "{" || token == "}")
                head = "; ";
            else
                head += token + " ";
            out += token + " ";
        }
    }
    if (changed && out.size() > SCH_TOTAL_BYTES_MAX)
        sch_stop(w, "the lists in options are too long");
    return changed ? out : text;
}

void mark_clashes(pb::FileDescriptorProto *file)
{
    Marker().types(file, file->mutable_message_type(), {});
}

string unmarked(const string &text)
{
    string out;
    for (size_t at = 0; at < text.size();) {
        size_t mark = std::min(text.find(MARK, at), text.size());
        out.append(text, at, mark - at);
        at = text.find_first_not_of("0123456789", mark + MARK.size());
    }
    return out;
}

void drop_unlinked_options(pb::Message *element)
{
    const pb::Reflection *reflection = element->GetReflection();
    const Field *list = element->GetDescriptor()->FindFieldByName("uninterpreted_option");
    int count = list != nullptr ? reflection->FieldSize(*element, list) : 0;
    for (int i = count; i-- > 0;) {
        if (is_dispensable(static_cast<const pb::UninterpretedOption &>(
                reflection->GetRepeatedMessage(*element, list, i)))) {
            reflection->SwapElements(element, list, i, --count);
            reflection->RemoveLast(element, list);
        }
    }
}

void unmark(pb::Message *element)
{
    if (auto *part = dynamic_cast<pb::UninterpretedOption::NamePart *>(element))
        part->set_name_part(unmarked(part->name_part()));
    if (auto *value = dynamic_cast<pb::EnumValueDescriptorProto *>(element))
        value->set_name(unmarked(value->name()));
    if (auto *field = dynamic_cast<pb::FieldDescriptorProto *>(element)) {
        field->set_name(unmarked(field->name()));
        if (field->has_json_name())
            field->set_json_name(unmarked(field->json_name()));
        if (field->has_default_value())
            field->set_default_value(unmarked(field->default_value()));
    }
}

void for_each_element(pb::Message *element, const std::function<void(pb::Message *)> &change)
{
    const pb::Reflection *reflection = element->GetReflection();
    std::vector<const Field *> parts;
    change(element);
    reflection->ListFields(*element, &parts);
    for (const Field *part : parts) {
        if (part->message_type() != nullptr && !part->is_repeated())
            for_each_element(reflection->MutableMessage(element, part), change);
        else if (part->message_type() != nullptr)
            for (int i = 0; i < reflection->FieldSize(*element, part); i++)
                for_each_element(reflection->MutableRepeatedMessage(element, part, i), change);
    }
}

} // namespace sch
