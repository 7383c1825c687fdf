/* Protobuf's rules, options and limits. tests/registry compares records with Google's library. */
#include "tests/unit/schema/cases.h"

#define PROTO3 "syntax = 'proto3';"
#define M(fields) PROTO3 "message M {" fields "}"
#define OPTIONS "import 'google/protobuf/descriptor.proto';"

START_TEST(parse__names_the_mistake)
{
    use_type(SCH_PROTOBUF);
    parses(M("\nint32 a = 1"), "line 2, column 12: Expected ';'");
    parses(M("Gone a = 1;"), "M.a: the type 'Gone' is not defined");
    parses(M("int32 a = 1; int32 b = 1;"), "M.b: Field number 1 has already been used");
    parses(M("A a = 1;") "import 'a.proto';", "no reference has the name of the import 'a.proto'");
    parses("import public 'a.proto';", "no reference has the name of the import 'a.proto'");
    parses("edition = '2023';", "editions are not supported");
    parses("import 'google/protobuf/api.proto'; import 'google/protobuf/empty.proto';"
           "import 'google/protobuf/field_mask.proto'; import 'confluent/types/decimal.proto';",
           NULL);
    use_reference("a.proto", "import 'a.proto';");
    parses("import 'a.proto';", "'a.proto' imports itself");
}
END_TEST

START_TEST(print__keeps_positions_and_options)
{
    use_type(SCH_PROTOBUF);
    prints("\xef\xbb\xbf" M(
               "// why\r\nmessage A {} map<string,A> m=1 [(x.y).z={a:1},(n)=-2]; message B {}"),
           SCH_CANONICAL,
           PROTO3 "\n\nmessage M {\n  map<string, A> m = 1 [(x.y).z = { a : 1 }, (n) = -2];\n\n"
                  "  message A {\n  }\n  message B {\n  }\n}\n");
    prints("\xef\xbb\xbf" M("// why\r\n"), SCH_STORED, M("// why\n"));
    ck_assert(same(M("M a = 1; int32 b = 2;"), M("int32 b = 2; .M a = 1;")));
    ck_assert(!same(M("message A {} message B {}"), M("message B {} message A {}")));
    ck_assert(same(M("map<string, int32> m = 1;"),
                   M("repeated MEntry m = 1; message MEntry { option map_entry = true; string key "
                     "= 1; int32 value = 2; }")));
    const char *tagged =
        M("string a = 1 [(confluent.field_meta).tags = 'PII']; confluent.type.Decimal d "
          "= 2;") "package io.confluent.shop; import 'confluent/meta.proto'; import "
                  "'confluent/type/decimal.proto';";
    ck_assert(same(tagged, printed(tagged, SCH_SERIALIZED)));
    ck_assert(
        strstr(printed(tagged, SCH_CANONICAL), "[(confluent.field_meta) = { tags: \"PII\" }]"));
    const char *old = "message M { required bytes b = 1 [default = '\\377\\n']; optional float f = "
                      "2 [default = -inf]; extensions 9 to max; }"
                      "extend M { optional E e = 9 [default = A]; } enum E { A = 1; reserved 2 to "
                      "3; } service S { rpc R (stream M) returns (M) {} }";
    prints(printed(old, SCH_CANONICAL), SCH_SERIALIZED, printed(old, SCH_SERIALIZED));
    converts(old, "{'b':'','[e]':'A'}", "000a004801");
}
END_TEST

START_TEST(print__keeps_confluents_options_without_their_import)
{
    use_type(SCH_PROTOBUF);
    const char *tagged = M("string a = 1 [(confluent.field_meta).tags = 'PII', (x.y) = 1, "
                           "(confluent.field_meta).tags = 'B'];");
    const char *scaled = M("option (confluent.message_meta).doc = 'd'; bytes a = 1 "
                           "[(confluent.field_meta) = {params: [{key: 'scale', value: '2'}]}];");
    prints(printed(tagged, SCH_SERIALIZED), SCH_STORED,
           PROTO3 "\n\nmessage M {\n  string a = 1 [(confluent.field_meta) = { tags : 'PII' tags : "
                  "'B' }];\n}\n");
    const char *descriptor = printed(scaled, SCH_SERIALIZED);
    ck_assert(same(scaled, descriptor));
    ck_assert(same(scaled, printed(descriptor, SCH_STORED)));
    prints(printed(descriptor, SCH_STORED), SCH_NORMALIZED, printed(descriptor, SCH_NORMALIZED));
    ck_assert(!same(descriptor, M("bytes a = 1;")));
    /* What earlier releases stored for a text, and for its descriptor. */
    ck_assert(strstr(printed(tagged, SCH_NORMALIZED), "(confluent.field_meta).tags = \"PII\""));
    prints(descriptor, SCH_ROUNDED, printed(M("bytes a = 1;"), SCH_ROUNDED));
    const char *invalid = M("string a = 1 [(confluent.field_meta).unknown = 1, "
                            "(confluent.file_meta).doc = 'd', (confluent.field_meta) = 5];");
    ck_assert(same(printed(invalid, SCH_SERIALIZED), M("string a = 1;")));
}
END_TEST

#define ENTRY                                                                                      \
    "repeated MEntry m = 1; message MEntry { option map_entry = true; bool key = 1; bool value = " \
    "2; }"
#define MAP "map<bool, bool> m = 1;"
#define NESTED "message A { int32 a = 1; } message B { int32 b = 1; }"

static uint64_t outline(const char *text)
{
    return sch_outline(SCH_PROTOBUF, kb_view_str(text));
}

START_TEST(outline__tells_apart_only_different_schemas)
{
    static const char *const texts[] = {
        M(MAP NESTED),
        M(ENTRY "M /* x = 1; */ a = 0x2 [json_name = 'b = 3;']; // c = 4;\n"),
        PROTO3 "// only CR\rmessage M { int32 a = 1; }",
        "option (x) = { a: 1 b { c: [1] } }; option (y).z = 5; enum E { A = -1 [(v) = [1, 2]]; }",
        ("message M { optional group G = 1 { optional int32 a = 2 [default = 3]; } extensions 9; }"
         "extend M { optional int32 e = 9; } service S { rpc R (M) returns (M); }"),
        "enum A { X = 0; } enum B { X = 0; }",
    };
    use_type(SCH_PROTOBUF);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        ck_assert_uint_ne(outline(texts[i]), 0);
        ck_assert_uint_eq(outline(texts[i]), outline(printed(texts[i], SCH_IDENTITY)));
    }
    ck_assert_uint_eq(outline(printed(M(MAP), SCH_SERIALIZED)), 0);
    ck_assert_uint_eq(outline("extend M { option a = 1; }"), 0);
    ck_assert_uint_ne(outline(M("int32 a = 1;")), outline(M("int32 b = 1;")));
}
END_TEST

START_TEST(positions__count_the_declarations_of_the_text)
{
    use_type(SCH_PROTOBUF);
    for (enum sch_form form = SCH_CANONICAL; form <= SCH_IDENTITY; form++) {
        decodes(printed(M(ENTRY NESTED), form), "0400020805", "{'a':5}");
        decodes(printed(M(MAP NESTED), form), "0400020805", "{'b':5}");
    }
    ck_assert(!same(M(ENTRY NESTED), M(MAP NESTED)));
    ck_assert(same(M(NESTED ENTRY), M(MAP NESTED)));
}
END_TEST

START_TEST(parse__accepts_what_other_registries_store)
{
    use_type(SCH_PROTOBUF);
    for (enum sch_form form = SCH_CANONICAL; form <= SCH_IDENTITY; form++) {
        converts(printed(M("int32 user_id = 1; int32 userId = 2; int32 userid = 3;"), form),
                 "{'user_id':1,'userId':2,'userid':3}", "00080110021803");
        converts(
            printed(
                M("enum A { N = 0; X = 1; } enum B { N = 0; X = 2; B_X = 3; } A a = 1; B b = 2;"),
                form),
            "{'a':'X','b':'X'}", "0008011002");
        ck_assert(!strstr(
            printed(
                "enum A { X = 1; } enum B { X = 1; } message M { optional B b = 1 [default = X]; }",
                form),
            "kvorum"));
    }
    ck_assert(same(M("option (a) = [{b: [1, 2]}, {}]; M m = 1 [(c).d = ['x', 'y'], (e) = 1];"),
                   M("option (a) = {b: [1, 2]}; option (a) = {}; M m = 1 [(c).d = 'x', (c).d = "
                     "'y', (e) = 1];")));
    ck_assert(same(printed(M("M m = 1 [(v.rules).min = 1];") "import 'v.proto';", SCH_SERIALIZED),
                   M("M m = 1;")));
    parses(M("int32 a = 1; int32 a = 2;"), "already defined");
    parses(M("int32 a = 1 [deprecated = 7];"), "boolean option");
    use_inherited();
    converts(M("repeated int32 a = 1 [deprecated = 7, packed = false];"), "{'a':[1]}", "000801");
}
END_TEST

START_TEST(compare__names_the_field_and_the_rule)
{
    use_type(SCH_PROTOBUF);
    evolves(M("int32 a = 1; string b = 2;"), M("int64 c = 1; repeated bytes b = 2; M m = 3;"),
            NULL);
    evolves(M("int32 a = 1;"), M("sint32 a = 1;"),
            "M.a: field 1 is int32 in the old schema, and sint32 in the new schema "
            "(FIELD_SCALAR_KIND_CHANGED)");
    evolves(M("int32 a = 1;"), M("enum E { A = 0; } E a = 1;"), NULL);
    evolves(M("bytes a = 1;"), M("M a = 1;"), "FIELD_KIND_CHANGED");
    evolves(M("M a = 1;"), M("message N {} N a = 1;"), "FIELD_NAMED_TYPE_CHANGED");
    evolves(M("int32 a = 1;"), M("repeated int32 a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED");
    evolves(M(""), M("") "package p;", "PACKAGE_CHANGED");
    evolves(M("message N {}"), M(""), "M.N: the old schema has this message");
    evolves(M("map<string, M> a = 1; optional int32 b = 2;"), M(""), NULL);
    evolves(M("map<string, M> a = 1;"), M("map<string, M> b = 1;"), NULL);
    evolves(M("map<string, M> a = 1;"), M("map<int32, M> a = 1;"), "M.AEntry.key: field 1");
    evolves(M("M a = 1;"), M("oneof o { M a = 1; M b = 2; }"), NULL);
    evolves(M("M a = 1; M b = 2;"), M("oneof o { M a = 1; M b = 2; }"),
            "M.o: the old schema may set both a and b");
    evolves(M("oneof o { M a = 1; M b = 2; }"), M("oneof o { M a = 1; }"), "ONEOF_FIELD_REMOVED");
    evolves("message M {}", "message M { required M a = 1; }", "REQUIRED_FIELD_ADDED");
    evolves("message M { required M a = 1; }", "message M {}", "REQUIRED_FIELD_REMOVED");
    use_reference("1", PROTO3 "message N { int32 n = 1; }");
    use_reference("2", PROTO3 "message N { string n = 1; }");
    evolves(M("N a = 1;") "import '1';", M("N a = 1;") "import '2';", "N.n: field 1");
    use_reference("3", PROTO3 "package v2; message N { int64 n = 1; }");
    evolves(M("N a = 1;") "import '1';", M("v2.N a = 1;") "import '3';", NULL);
    evolves(M("N a = 1;") "import '2';", M("v2.N a = 1;") "import '3';", "N.n: field 1");
}
END_TEST

START_TEST(records__convert_both_ways)
{
    const char *timed =
        M("google.protobuf.Duration d = 1;") "import 'google/protobuf/duration.proto';";
    use_type(SCH_PROTOBUF);
    converts(M("int32 a = 1; optional int32 b = 2; M c = 3;"), "{'a':0,'b':0}", "001000");
    converts(timed, "{'d':'-0.000000001s'}", "000a0b10ffffffffffffffffff01");
    converts(timed, "{'d':{'seconds':'1','nanos':-1}}", "000a0d080110ffffffffffffffffff01");
    validates(timed, "{'d':'1m'}", "d: expected a duration");
    validates(M("repeated uint32 a = 1;"), "{'a':[-1]}",
              "a[0]: expected a value of uint32, not -1");
    validates(M("uint64 a = 1;"), "{'a':18446744073709551615}", "in a string");
    validates(M("oneof o { M a = 1; M b = 2; }"), "{'a':{},'b':{}}", "more than one field");
    validates(M(""), "{'a':1}", "M has no field 'a'");
    decodes(M("int32 a = 1;"), "0800", "{'a':0}"); /* without positions */
    decodes(M("string a = 1;"), "0a0178", "{'a':'x'}");
    decodes(M(""), "0202", "!no message at the position");
    decodes(M("M a = 1;"), "000a0108", "!a: the record ends too early");
    use_message("M.N");
    converts(M("map<bool, M> m = 1; message N {}") "package p;", "{}", "040000");
    validates(M(""), "{}", "the schema has no message M.N");
}
END_TEST

START_TEST(limits__protect_the_library)
{
    use_type(SCH_PROTOBUF);
    parses(repeated("message M {", 50000), "more than 100 levels");
    parses(text_of("option (a) = {%s", repeated("a <", 50000)), "more than 100 levels");
    parses(text_of("option (a)%s = 1;", repeated(".a", 200)), "more than 100 levels");
    parses(text_of("package a%s;", repeated(".a", 50000)), "longer than 512 bytes");
    parses(repeated("message M%d {}", 10001), "more than 10000 messages");
    parses(text_of(M("reserved 1%s;"), repeated(",1%d", 1000)), "more than 1000 ranges");
    const char *wide = text_of(M("%s repeated M m = 5000;"), repeated("int32 f%d = %d;", 3000));
    parses(text_of("%s" OPTIONS
                   "extend google.protobuf.FileOptions { M o = 5000; } option (o) = {%s};",
                   wide, repeated("m {}", 2000)),
           "the values of options");
    decodes(wide, text_of("00%s", repeated("c2b80200", 1000)), "!more than 250000 values");
    decodes(M(""), text_of("00%s", repeated("0b", 50000)), "!more than 100 levels");
    parses(text_of(M("%s") "package %s;", repeated("M f%d = %d;", 3000), repeated("p", 400)),
           "in the form that a registry stores, the schema is larger");
}
END_TEST

UNIT_MAIN("schema_protobuf", parse__names_the_mistake, print__keeps_positions_and_options,
          print__keeps_confluents_options_without_their_import,
          positions__count_the_declarations_of_the_text, parse__accepts_what_other_registries_store,
          compare__names_the_field_and_the_rule, records__convert_both_ways,
          limits__protect_the_library, outline__tells_apart_only_different_schemas)
