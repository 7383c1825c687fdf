/* Avro's messages, special cases and limits. tests/registry compares the rest with Apache Avro. */
#include "tests/unit/schema/cases.h"

#define ORDER(fields) "{'type':'record','name':'Order','fields':[" fields "]}"
#define FIELD(type) ORDER("{'name':'f','type':" type "}")
#define ENUM(symbols) "{'type':'enum','name':'E','symbols':[" symbols "]}"
#define DECIMAL "'logicalType':'decimal','precision':30,'scale':2"

START_TEST(parse__names_the_mistake)
{
    use_type(SCH_AVRO);
    parses("", "the schema is empty");
    parses("{\n'type':}", "invalid JSON at line 2");
    parses(FIELD("'strng'"), "Order.f: the type 'strng' is not defined");
    parses(FIELD("'\\u001b[2J'"), "the type '?[2J'");
    parses(FIELD("'array','items':'int'"), "Order.f: this type must be an object");
    parses(FIELD("['int','int']"), "Order.f: the union has int twice");
    parses(FIELD("[['int']]"), "cannot directly contain a union");
    parses(FIELD(ORDER("")), "Order is already defined");
    parses(FIELD("'int','default':'1'"), "Order.f.default: expected an int, not '1'");
    parses(FIELD("['null','int'],'default':1"), NULL);
    parses("{'type':'fixed','name':'F','size':-1}", "a number of bytes");
    parses(ENUM("'a-b'"), "the name 'a-b' must start");
    use_inherited();
    parses(ENUM("'a-b'"), NULL);
    parses(FIELD("'int','default':null"), NULL);
}
END_TEST

START_TEST(print__ignores_spelling)
{
    use_type(SCH_AVRO);
    prints("\xef\xbb\xbf{ // why\r\n'type': /* \" */ 'string'}\r\n", SCH_CANONICAL, "'string'");
    prints("['null',{'type':'int'}]", SCH_PRETTY, "[\n  'null',\n  'int'\n]");
    prints("[" FIELD("'E'") "," ENUM("'A'") "]", SCH_STORED, "[" FIELD(ENUM("'A'")) ",'E']");
    ck_assert(same(FIELD("'double','default':1.0,'a':1,'b':2"),
                   FIELD("'double','b':2,'a':1,'default':1")));
    ck_assert(!same(FIELD("'int','default':1"), FIELD("'int','default':2")));
    ck_assert(!same(FIELD("'int','doc':'a'"), FIELD("'int'")));
}
END_TEST

START_TEST(references__stay_names)
{
    use_type(SCH_AVRO);
    use_reference("E", ENUM("'A','B'"));
    use_reference("Order", FIELD("'E'"));
    use_reference("E", "ignored");
    prints("['Order']", SCH_CANONICAL, "['Order']");
    prints("['Order','E']", SCH_RESOLVED, "[" FIELD(ENUM("'A','B'")) ",'E']");
    converts("['Order']", "{'f':'B'}", "0002");
}
END_TEST

START_TEST(compare__names_the_field_and_the_rule)
{
    use_type(SCH_AVRO);
    evolves(ORDER(""), FIELD("'int'"),
            "Order.f: the new schema has this field without a default, and the old schema lacks it "
            "(READER_FIELD_MISSING_DEFAULT_VALUE)");
    evolves(FIELD("'int'"), FIELD("['null','double']"), NULL);
    evolves(FIELD("'long'"), FIELD("'int'"), "Order.f: the new schema's int cannot read");
    evolves(FIELD("['null'," ENUM("'A','B'") "]"), FIELD("['null'," ENUM("'A'") "]"),
            "Order.f: the new schema's enum E lacks the symbol B");
    evolves(text_of(ENUM("%s'A'"), repeated("'S%d',", 50)), ENUM("'A'"), "MISSING_ENUM_SYMBOLS");
    evolves(ORDER("{'name':'f','type':'int'},{'name':'g','type':'int'}"),
            FIELD("'int','aliases':['g']"), "AMBIGUOUS_ALIAS");
}
END_TEST

START_TEST(records__convert_both_ways)
{
    use_type(SCH_AVRO);
    converts("'float'", "0.1", "cdcccc3d");
    converts("'long'", "-9223372036854775808", "ffffffffffffffffff01");
    converts("'bytes'", "'\\u0000\xc3\xbf'", "00ff");
    converts("['double','long']", "1", "0202");
    encodes("['int','long']", "{'long':1}", "0202");
    encodes(FIELD("['null','int'],'default':null"), "{}", "00");
    converts(FIELD("{'type':'bytes'," DECIMAL "}"), "{'f':'1.28'}", "040080");
    converts(FIELD("{'type':'bytes'," DECIMAL "}"), "{'f':'-1.28'}", "0280");
    converts("{'type':'fixed','name':'F','size':3," DECIMAL "}", "'-0.01'", "ffffff");
    converts("{'type':'bytes'," DECIMAL "}", "'184467440737095516.16'", "010000000000000000");
    encodes("{'type':'bytes'," DECIMAL "}", "19.9", "07c6");
    validates("{'type':'bytes'," DECIMAL "}", "'0.001'", "and 2 after it");
    validates("{'type':'bytes'," DECIMAL "}", "184467440737095516.16", "in a string");
    validates("{'type':'bytes'," DECIMAL "}", "100000000000000000000.01", "in a string");
    validates(FIELD("'int'"), "{}", "f: the field is missing");
    validates(FIELD("'int'"), "{'g':1}", "Order has no field 'g'");
    validates(FIELD("['null',{'type':'array','items':'int'}]"), "{'f':[1,2147483648]}",
              "f[1]: expected an int, not 2147483648");
    decodes(FIELD("'string'"), "0461", "!f: the record ends too early");
    decodes("'string'", "02ff", "!not UTF-8");
    decodes("'int'", "0000", "!1 bytes more");
    decodes("['int']", "01", "!-1 is out of range for the union");
}
END_TEST

START_TEST(limits__refuse_large_schemas)
{
    use_type(SCH_AVRO);
    for (int depth = 100; depth <= 101; depth++)
        parses(
            text_of("%s'int'%s",
                    repeated("{'type':'record','name':'R%d','fields':[{'name':'f','type':[", depth),
                    repeated("]}]}", depth)),
            depth == 100 ? NULL : "more than 100 levels");
    parses(text_of("%s'int'%s", repeated("{'type':'map','values':", 101), repeated("}", 101)),
           "more than 100 levels");
    parses(text_of("%*s", SCH_TEXT_BYTES_MAX, "'int'"), NULL);
    parses(text_of("%*s", SCH_TEXT_BYTES_MAX + 1, "'int'"), "larger than 1 MiB");
    parses(text_of(ENUM("'%s'"), repeated("a", 513)), "longer than 512 bytes");
    parses(text_of("[%s]", repeated("{},", 100000)), "100000 objects");
    for (int i = 0; i < SCH_REFERENCES_MAX; i++)
        use_reference(text_of("r%d", i), text_of("%5000s", "'int'"));
    parses("'int'", "larger than 4 MiB");
    use_reference("last", "'int'");
    parses("'int'", "more than 1000 references");
}
END_TEST

/* Each of 60 records has two fields of the one before it. */
static const char *doubling(const char *leaf)
{
    return text_of("[{'type':'record','name':'R0','fields':[{'name':'f','type':%s}]}%s]", leaf,
                   repeated(",{'type':'record','name':'R%2$d','fields':[{'name':'a','type':'R%1$d',"
                            "'default':{}},{'name':'b','type':'R%1$d','default':{}}]}",
                            60));
}

START_TEST(limits__bound_exponential_work)
{
    use_type(SCH_AVRO);
    parses(doubling("'null','default':null"), "more than 2000000 steps");
    use_inherited();
    evolves(doubling("'int'"), doubling("'long'"), NULL);
    evolves(doubling("'long'"), doubling("'int'"), "R0.f: the new schema's int");
    decodes(doubling("'null'"), "78", "!more than 32 MiB");
    decodes("{'type':'array','items':'null'}", "feffffffffffffff7f", "!more than 250000 values");
    decodes("{'type':'array','items':'null'}", repeated("fe7f", 100), "!more than 250000 values");
    decodes(FIELD("'Order'"), "", "!more than 100 levels");
    validates(FIELD("'Order','default':{}"), "{}", "more than 100 levels");
    const char *wide = text_of("[%s'int']",
                               repeated("{'type':'fixed','name':'F%d','size':1},", 2500));
    evolves(wide, wide, "more than 2000000 steps (NOT_COMPARABLE)");
}
END_TEST

UNIT_MAIN("schema_avro", parse__names_the_mistake, print__ignores_spelling, references__stay_names,
          compare__names_the_field_and_the_rule, records__convert_both_ways,
          limits__refuse_large_schemas, limits__bound_exponential_work)
