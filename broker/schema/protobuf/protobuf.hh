#ifndef SCH_PROTOBUF_HH
#define SCH_PROTOBUF_HH

/* A Protobuf schema, parsed and linked by libprotobuf, which has no C interface. */

#include <algorithm>
#include <functional>
#include <jansson.h>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/schema/protobuf/versions.hh"

extern "C" {
#include "broker/schema/format.h"
#include "proto/base/base64.h"
}

namespace sch
{

using Field = pb::FieldDescriptor;

struct Schema {
    pb::DescriptorPool pool;
    const pb::FileDescriptor *file = nullptr;
    std::map<const Field *, std::string> written_types; /* as the text spells them */
    std::set<const pb::Descriptor *> implicit_entries;  /* of the fields that it spells map<> */
    std::string source;                                 /* empty if it came as a descriptor */
    std::string warning;
    bool is_proto3 = false;
};

enum Wire { VARINT, FIXED64, SIZED, GROUP, GROUP_END, FIXED32 };

/* Extends the walk's path while it exists. */
struct At {
    sch_walk *w;
    size_t mark;
    At(sch_walk *walk, const std::string &name) : w(walk), mark(sch_push(w, name.c_str()))
    {
    }
    At(sch_walk *walk, size_t index) : w(walk), mark(sch_push_index(w, index))
    {
    }
    At(const At &) = delete;
    ~At()
    {
        sch_pop(w, mark);
    }
};

/* Of one value that is not packed. */
Wire wire_of(const Field *field);
bool is_map_entry(const pb::Descriptor *type);
/* A file without messages stands for its only public import. */
const pb::FileDescriptor *with_messages(const pb::FileDescriptor *file);
bool is_utf8(const std::string &text);
std::string default_json_name(const std::string &name);
/* The text of an import that needs no reference, or "". */
std::string builtin(const std::string &path);

/* ---- dialect.cc: what other registries accept, and libprotobuf does not ---- */

/* Turns `name = [a, b]` into one option for each value. Marks `map_entry` unless PARSES_MAP_ENTRY.
 */
std::string adapt_options(sch_walk *w, const std::string &text);
/* Appends a mark to the names of fields and enum values that would clash. */
void mark_clashes(pb::FileDescriptorProto *file);
/* A name, or any text with names, as its author wrote it. */
std::string unmarked(const std::string &text);
/* Applies a change, such as the next two, to a part of a descriptor, and to all within it. */
void for_each_element(pb::Message *element, const std::function<void(pb::Message *)> &change);
void unmark(pb::Message *element);
/* Drops the options that are not linked, except those that decide how a record is read. */
void drop_unlinked_options(pb::Message *element);

/* ---- records ---- */

/* Between a message's fields and the special JSON of a well-known type. Both return a new
 * reference, which is the argument for other types. The second returns NULL after a failure. */
json_t *to_well_known(const pb::Descriptor *type, json_t *fields);
json_t *from_well_known(sch_walk *w, const pb::Descriptor *type, json_t *value);
/* Whether JSON's null is a value of the field, instead of its absence. */
bool holds_null(const Field *field);

/* The members of struct sch_format. */
void print(const void *schema, sch_form form, kb_buf *to);
bool compare(sch_comparison *c, const void *reader, const void *writer);
json_t *decode(sch_walk *w, const void *schema, kb_view in);
bool encode(sch_walk *w, const void *schema, const sch_input *input, kb_buf *to);

} // namespace sch

#endif
