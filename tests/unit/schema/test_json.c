/* JSON Schema's references, messages and limits. tests/registry compares it with a validator. */
#include "tests/unit/schema/cases.h"

#define OPEN(properties) "{'type':'object','properties':{" properties "}}"
#define CLOSED(properties) "{'additionalProperties':false,'properties':{" properties "}}"
#define NULLABLE(schema) "{'oneOf':[{'type':'null'}," schema "]}"
#define INTEGER "{'type':'integer'}"

START_TEST(parse__names_the_mistake)
{
    use_type(SCH_JSON);
    parses("[]", "expected a schema, not []");
    parses(OPEN("'a':{'type':'int'}"), "properties.a.type: expected null, boolean");
    parses(OPEN("'a':{'required':true}"), "properties.a.required: expected an array of names");
    parses("{'$ref':'https://schemas.invalid/a.json'}", "URLs are never fetched");
    parses("{'$ref':'#'}", "leads only to more of them");
    prints("\xef\xbb\xbf{'title': 'a b',\r\n 'maximum': 18446744073709551615}", SCH_CANONICAL,
           "{'title':'a b','maximum':18446744073709551615}");
    prints("{'title':'a','multipleOf':0.01}", SCH_NORMALIZED, "{'multipleOf':0.01,'title':'a'}");
    parses("{'items':{'$id':'ignored','$ref':'#/n'},'n':{}}", NULL);
    parses("{'$defs':{'$comment':'x','a':{'$ref':'#/$defs/b'},'b':{'not':{'$ref':'gone'}}}}", NULL);
    parses("{'$ref':'#/$defs/a','$defs':{'a':{'$ref':'#/$defs/b'},'b':{'not':{'$ref':'gone'}}}}",
           "'gone' is not in the schema");
    use_inherited();
    decodes("{'$ref':'gone','type':7}", "5b315d", "[1]");
    evolves("{'$ref':'gone'}", INTEGER, "NOT_COMPARABLE");
}
END_TEST

START_TEST(references__resolve_by_name_id_and_anchor)
{
    static const char *const refs[] = {
        "n.json",
        "./n.json#",
        "../a/n.json",
        "/a/n.json",
        "https://x.invalid/a/n.json",
        "urn:defs#/x/a~1b%20c/0",
        "defs#/$defs/n",
        "defs#anchor",
        "#old",
    };
    use_type(SCH_JSON);
    use_reference("n.json", INTEGER);
    use_reference("defs",
                  "{'$id':'urn:defs','x':{'a/b "
                  "c':[{'$ref':'#/$defs/n'}]},'$defs':{'n':{'$anchor':'anchor','$ref':'n.json'}}}");
    for (size_t i = 0; i < sizeof(refs) / sizeof(refs[0]); i++)
        validates(text_of("{'$id':'https://x.invalid/a/"
                          "top.json','items':{'$ref':'%s'},'definitions':{'o':{'id':'#old','type':'"
                          "integer'}}}",
                          refs[i]),
                  "[1,'2']", "[1]: expected integer, not '2'");
}
END_TEST

START_TEST(compare__names_the_field_and_the_rule)
{
    use_type(SCH_JSON);
    evolves(OPEN(""), OPEN("'a':" INTEGER), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL");
    evolves(OPEN(""), OPEN("'a':{'title':'anything'}"), NULL);
    evolves(OPEN("'a':" INTEGER), OPEN(""), NULL);
    evolves(CLOSED(""), CLOSED("'a':" INTEGER), NULL);
    evolves(CLOSED("'a':" INTEGER), CLOSED(""), "a: the old schema has this property");
    evolves(OPEN(""), CLOSED(""), "ADDITIONAL_PROPERTIES_NARROWED");
    evolves(OPEN(""), "{'unevaluatedProperties':false}", "ADDITIONAL_PROPERTIES_NARROWED");
    evolves("{}", "{'required':['a']}", "a: the new schema requires this property");
    evolves("{}", "{'required':['a'],'properties':{'a':{'default':1}}}", NULL);
    evolves("{'type':['null','integer']}", NULLABLE("{'type':'number'}"), NULL);
    evolves(NULLABLE(INTEGER), "{'type':['null','integer']}", NULL);
    evolves(NULLABLE(INTEGER), INTEGER, "the old schema allows the type null");
    evolves(NULLABLE(OPEN("'a':{'items':{'maxLength':5}}")),
            NULLABLE(OPEN("'a':{'items':{'maxLength':4}}")),
            "a[]: the new schema's 'maxLength' refuses");
    evolves("{'enum':['a','b']}", "{'enum':['a','c']}", "the old schema allows 'b'");
    evolves("{'enum':['a','b']}", "{'type':'string'}", NULL);
    evolves("{'maximum':5,'exclusiveMaximum':true}", "{'exclusiveMaximum':5}", NULL);
    evolves("{'maximum':5}", "{'exclusiveMaximum':5}", "MAXIMUM_DECREASED");
    evolves("{'multipleOf':0.3}", "{'multipleOf':0.1}", NULL);
    evolves("{'contains':{},'minContains':5,'maxContains':6}", "{'contains':{},'maxContains':7}",
            NULL);
    evolves("{'contains':{},'minContains':0}", "{'contains':{}}", "KEYWORD_NARROWED");
    evolves("{'contains':{}}", "{'contains':{},'maxContains':7}", "KEYWORD_NARROWED");
    const char *tagged = "{'%s':[{'type':'null'},{'type':'object','required':['k'],'properties':{'"
                         "k':{'const':1}}}," OPEN("'k':{'enum':[%d,3]}") "]}";
    evolves(text_of(tagged, "anyOf", 2), text_of(tagged, "oneOf", 2), NULL);
    evolves(text_of(tagged, "anyOf", 1), text_of(tagged, "oneOf", 1), "COMBINED_TYPE_CHANGED");
}
END_TEST

/* B passes while A is assumed to. Then A fails, but only as one alternative. */
START_TEST(compare__forgets_what_rests_on_a_wrong_assumption)
{
    const char *format =
        "{'properties':{'p':{'anyOf':[{'$ref':'#/A'}%s]},'q':{'$ref':'#/B'}},"
        "'A':" OPEN("'b':{'$ref':'#/B'},'n':{'type':'%s'}") ",'B':" OPEN("'a':{'$ref':'#/A'}") "}";
    use_type(SCH_JSON);
    evolves(text_of(format, "", "number"), text_of(format, ",{'type':'object'}", "integer"),
            "q.a.n: the old schema allows");
}
END_TEST

START_TEST(encode__validates)
{
    use_type(SCH_JSON);
    encodes("{'items':{'multipleOf':0.01}}", "[ 19.90 ]\r\n", "5b31392e39305d");
    validates(CLOSED(""), "{'a':1}", "a: the schema allows no value here");
    validates(NULLABLE(OPEN("'a':{'minimum':1}")), "{'a':0}", "a: the value breaks 'minimum': 1");
    validates("{'maximum':18446744073709551615}", "18446744073709551615", NULL);
    validates("{'maximum':18446744073709551615}", "18446744073709551616", "breaks 'maximum'");
    validates("{'exclusiveMaximum':18446744073709551616}", "18446744073709551615", NULL);
    validates("{'exclusiveMaximum':18446744073709551616}", "1.8446744073709551616e19", "breaks");
    validates("{'items':{'minimum':-9223372036854775808}}", "[0,-9223372036854775809]", "breaks");
    validates("{'minimum':0.1}", "0.09999999999999999999999", "breaks 'minimum'");
    validates("{'minimum':0.1,'maximum':1e-1}", "0.100", NULL);
    validates("{'pattern':'('}", "'a'", "the pattern '(' is invalid");
    validates("{'pattern':'^[\\\\w-.][+-\\\\d]\\\\d-[a-c]$'}", "'--1-b'", NULL);
    validates("{}", "1 2", "invalid JSON");
    use_message("M");
    validates("{}", "1", "only a Protobuf schema");
}
END_TEST

static const char *doubling(const char *keyword, const char *type)
{
    const char *format = text_of("'d%%1$d':{'%s':[{'$ref':'#/d%%2$d'},{'$ref':'#/d%%2$d'}]},",
                                 keyword);
    return text_of("{'$ref':'#/d0',%s'd50':{'type':'%s'}}", repeated(format, 50), type);
}

START_TEST(limits__bound_exponential_work)
{
    use_type(SCH_JSON);
    parses(text_of("%s{}%s", repeated("{'not':", 100), repeated("}", 100)), "more than 100 levels");
    evolves(doubling("anyOf", "integer"), doubling("anyOf", "number"), NULL);
    evolves(doubling("allOf", "number"), doubling("allOf", "integer"), "TYPE_NARROWED");
    validates(doubling("allOf", "integer"), "1", "more than 2000000 steps");
    validates("{'pattern':'^(a+)+$'}", text_of("'%s!'", repeated("a", 60)), "2000000 steps");
    validates("{'not':{'$ref':'#'}}", "1", "refers to itself");
    decodes("{}", repeated("5b", 101), "!more than 100 levels");
    const char *chain = text_of("{'$ref':'#/d0',%s'd2000':{}}",
                                repeated("'d%d':" OPEN("'a':{'$ref':'#/d%d'}") ",", 2000));
    evolves(chain, chain, "NOT_COMPARABLE");
}
END_TEST

START_TEST(limits__allow_large_ordinary_schemas)
{
    use_type(SCH_JSON);
    const char *wide = text_of(OPEN("%s'e':{'enum':[%s0]}"),
                               repeated("'p%d':" NULLABLE(INTEGER) ",", 5000),
                               repeated("'v%d',", 10000));
    evolves(wide, wide, NULL);
}
END_TEST

UNIT_MAIN("schema_json", parse__names_the_mistake, references__resolve_by_name_id_and_anchor,
          compare__names_the_field_and_the_rule, compare__forgets_what_rests_on_a_wrong_assumption,
          encode__validates, limits__bound_exponential_work, limits__allow_large_ordinary_schemas)
