/* A build without libprotobuf. */
#include "tests/unit/schema/cases.h"

START_TEST(parse__refuses_only_protobuf)
{
    use_type(SCH_PROTOBUF);
    parses("message M {}", "built without libprotobuf");
    use_type(SCH_AVRO);
    parses("'int'", NULL);
}
END_TEST

START_TEST(type__stays_known_for_stored_schemas)
{
    enum sch_type type = SCH_AVRO;
    ck_assert(sch_type_parse("PROTOBUF", &type));
    ck_assert_int_eq(type, SCH_PROTOBUF);
}
END_TEST

UNIT_MAIN("schema_absent", parse__refuses_only_protobuf, type__stays_known_for_stored_schemas)
