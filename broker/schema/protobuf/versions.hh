#ifndef SCH_VERSIONS_HH
#define SCH_VERSIONS_HH

/* One interface to libprotobuf 3.21, which Debian has, and to its later versions. */

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/tokenizer.h>
#include <string>
#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include <absl/log/globals.h>
#endif

namespace sch
{

namespace pb = google::protobuf;

/* Since version 30, a descriptor's names are views. */
template <class Descriptor> std::string name_of(const Descriptor *d)
{
    return std::string(d->name());
}

template <class Descriptor> std::string full_name_of(const Descriptor *d)
{
    return std::string(d->full_name());
}

/* Serializers write `option map_entry`, but later parsers refuse it. */
constexpr bool PARSES_MAP_ENTRY = GOOGLE_PROTOBUF_VERSION < 4022000;

/* Takes the errors of the tokenizer, the parser and the pool. By itself, it ignores them. */
struct ErrorSink : pb::io::ErrorCollector, pb::DescriptorPool::ErrorCollector {
    virtual void report(const std::string & /* where */, const std::string & /* text */)
    {
    }

    static std::string position(int line, int column)
    {
        return "line " + std::to_string(line + 1) + ", column " + std::to_string(column + 1);
    }

#if GOOGLE_PROTOBUF_VERSION >= 4022000
    void RecordError(int line, int column, absl::string_view text) override
    {
        report(position(line, column), std::string(text));
    }

    void RecordError(absl::string_view, absl::string_view element, const pb::Message *,
                     ErrorLocation, absl::string_view text) override
    {
        report(std::string(element), std::string(text));
    }
#else
    void AddError(int line, int column, const std::string &text) override
    {
        report(position(line, column), text);
    }

    void AddError(const std::string &, const std::string &element, const pb::Message *,
                  ErrorLocation, const std::string &text) override
    {
        report(element, text);
    }
#endif
};

/* Keeps the library from writing to stderr while it exists. */
#if GOOGLE_PROTOBUF_VERSION >= 4022000
struct LogSilencer {
    absl::LogSeverityAtLeast before = absl::MinLogLevel();
    LogSilencer()
    {
        absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
    }
    ~LogSilencer()
    {
        absl::SetMinLogLevel(before);
    }
};
#else
using pb::LogSilencer;
#endif

} // namespace sch

#endif
