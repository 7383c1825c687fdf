"""Generates the end of messages.c: every message behind void pointers, with a JSON dump."""
from kw_schema import NUMBERS, camel

# Not topic_config_error_code: the topic has been created, and only its configs are hidden.
ERROR_FIELDS = ('error_code', 'partition_error_code', 'acknowledge_error_code')


def put_element(c, f, x, nullable):
    if f.is_struct:
        c.add(f'dump_{f.struct.stem}(out, version, {x if f.pointer else "&" + x});')
    elif f.base in NUMBERS or f.base == 'bool':
        c.add(f'kw_dump_{f.base if f.base in ("bool", "float64") else "number"}(out, {x});')
    elif f.base == 'uuid':
        c.add(f'kw_dump_uuid(out, &{x});')
    elif f.base == 'string':
        c.add(f'kw_dump_str(out, {x}, {nullable});')
    else:
        c.add(f'kw_dump_bytes(out, {x}, {nullable});')


def dump_field(c, f):
    x, name = f'm->{f.name}', camel(f.name)
    nullable = 'false'
    if f.null:
        nullable = f.null.condition(f.versions) or 'true'
    if f.base == 'records':
        c.add(f'kw_dump_records(out, "{name}", {x});')
        return
    c.add(f'kw_dump_name(out, "{name}");')
    if f.array:
        c.open(f'if ({x}_count < 0 && ({nullable})) {{')
        c.add('kb_buf_append_str(out, "null");')
        c.depth -= 1
        c.open('} else {')
        c.add('kb_buf_append_str(out, "[");')
        c.open(f'for (int32_t i = 0; i < {x}_count; i++) {{')
        c.add('kw_dump_comma(out);')
        put_element(c, f, f'{x}[i]', 'false')
        c.close()
        c.add('kb_buf_append_str(out, "]");')
        c.close()
    elif f.pointer:
        c.open(f'if ({x} == NULL)')
        c.add('kb_buf_append_str(out, "null");')
        c.depth -= 1
        c.open('else')
        put_element(c, f, x, 'true')
        c.depth -= 1
    else:
        put_element(c, f, x, nullable)


def define_dump(c, s, is_set):
    c.open(f'static void dump_{s.stem}(struct kb_buf *out, int16_t version, '
           f'const struct {s.c_name} *m)\n{{')
    c.add('kb_buf_append_str(out, "{");')
    for f in s.fields:
        conditions = [f.versions.condition(s.versions)]
        if f.tag is not None:
            conditions.append(is_set(f))
        condition = ' && '.join(x for x in conditions if x)
        if condition:
            c.open(f'if ({condition}) {{')
        dump_field(c, f)
        if condition:
            c.close()
    c.add('kb_buf_append_str(out, "}");')
    c.close()
    c.add()


def has_errors(s):
    return any(f.name in ERROR_FIELDS or (f.is_struct and has_errors(f.struct)) for f in s.fields)


def define_errors(c, s):
    c.open(f'static void errors_{s.stem}(const void *any, struct kw_str name, kw_error_fn *fn, void *arg)\n{{')
    c.add(f'const struct {s.c_name} *m = any;')
    names = [f.name for f in s.fields if f.base == 'string' and not f.array and 'error' not in f.name]
    if names and s.name:
        c.add(f'name = name.size > 0 ? name : m->{names[0]};')
    for f in s.fields:
        x = f'm->{f.name}'
        if f.name in ERROR_FIELDS:
            text = next((f'm->{o.name}' for o in s.fields if o.name == f.name.replace('code', 'message')), 'kw_str_null()')
            c.add(f'if ({x} != 0) fn(arg, {x}, {text}, name);')
        elif f.is_struct and has_errors(f.struct):
            count = f'{x}_count' if f.array else f'({x} != NULL)' if f.pointer else '1'
            item = f'&{x}[i]' if f.array or f.pointer else f'&{x}'
            c.add(f'for (int32_t i = 0; i < {count}; i++) errors_{f.struct.stem}({item}, name, fn, arg);')
    c.close()
    c.add()


def define_wrappers(c, m):
    root = m.root.c_name
    c.add(f'''static void any_{m.stem}_init(void *m)
{{
    {root}_init(m);
}}

static int any_{m.stem}_read(struct kw_reader *rd, int16_t version, struct kb_arena *arena,
                             void *ret)
{{
    return {root}_read(rd, version, arena, ret);
}}

static void any_{m.stem}_write(struct kw_writer *w, int16_t version, const void *m)
{{
    {root}_write(w, version, m);
}}

static void any_{m.stem}_dump(struct kb_buf *out, int16_t version, const void *m)
{{
    dump_{m.stem}(out, version, m);
}}
''')


def make_messages_table(schemas, code, is_set):
    c = code
    c.add('#include "proto/kafka/messages.h"')
    c.add('#include "proto/kafka/dump.h"')
    c.add('#include "proto/kafka/messages_table.h"\n')
    rows, by_key = [], []
    for schema in schemas:
        for m in schema.messages:
            for s in m.structs:
                define_dump(c, s, is_set)
                if has_errors(s):
                    define_errors(c, s)
            define_wrappers(c, m)
            kind = {'request': 'KW_MESSAGE_REQUEST', 'response': 'KW_MESSAGE_RESPONSE',
                    None: 'KW_MESSAGE_DATA'}[m.direction]
            key = schema.api['key'] if schema.api else -1
            if m.direction:
                by_key.append(f'[{key}][{kind}] = &messages[{len(rows)}],')
            rows.append(f'{{"{m.name}", {key}, {kind}, {m.versions.low}, {m.versions.high}, '
                        f'sizeof(struct {m.root.c_name}), any_{m.stem}_init, any_{m.stem}_read, '
                        f'any_{m.stem}_write, any_{m.stem}_dump, '
                        f'{f"errors_{m.root.stem}" if has_errors(m.root) else "NULL"}}},')
    c.open('static const struct kw_message messages[] = {')
    for row in rows:
        c.add(row)
    c.close('};')
    c.open('static const struct kw_message *const by_key[][2] = {')
    for row in by_key:
        c.add(row)
    c.close('};')
    c.add('''
const struct kw_message *kw_message_of(int16_t api_key, enum kw_message_kind kind)
{
    bool known = api_key >= 0 && (size_t)api_key < sizeof(by_key) / sizeof(by_key[0]);
    return known && kind != KW_MESSAGE_DATA ? by_key[api_key][kind] : NULL;
}

const struct kw_message *kw_message_table(size_t *ret_count)
{
    *ret_count = sizeof(messages) / sizeof(messages[0]);
    return messages;
}''')
    return c.text()
