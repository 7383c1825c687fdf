/* A schema's GUID is the MD5 of its parts in a fixed order. */
#include <openssl/evp.h>

#include "proto/cluster/guid.h"
#include "proto/cluster/unpack.h"
#include "tests/unit/unit.h"

static void expect_hash_of(const Kvorum__RegistrySchema *s, const char *input, size_t size)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    struct kb_uuid guid;
    ck_assert_int_eq(EVP_Digest(input, size, digest, NULL, EVP_md5(), NULL), 1);
    ck_assert(kc_guid_of(s, &guid));
    ck_assert_mem_eq(guid.bytes, digest, sizeof(guid.bytes));
}

START_TEST(guid__covers_text_references_metadata_and_rules)
{
    static const char whole[] = "text"
                                "namesubject\0\0\1\2"
                                "\1fieldABowner7secret"
                                "\1up"
                                "TRANSFORM"
                                "WRITEREAD"
                                "JSONATA"
                                "checkdocCONDITIONWRITECELPIIkeyvalueexprNONEERROR\1"
                                "CLIENT";
    Kvorum__RegistrySchema s = KVORUM__REGISTRY_SCHEMA__INIT;
    Kvorum__RegistryReference reference = KVORUM__REGISTRY_REFERENCE__INIT;
    Kvorum__RegistryReference *references[] = {&reference};
    s.text = kc_str("text");
    expect_hash_of(&s, "text", 4);
    reference.name = kc_str("name");
    reference.subject = kc_str("subject");
    reference.version = 0x102;
    s.references = references;
    s.n_references = 1;
    s.metadata = kc_str("{\"properties\":{\"owner\":7},\"sensitive\":[\"secret\"],"
                        "\"tags\":{\"field\":[\"B\",\"A\",\"B\"]}}");
    s.rule_set = kc_str(
        "{\"domainRules\":[{\"name\":\"check\",\"doc\":\"doc\",\"kind\":\"CONDITION\","
        "\"mode\":\"WRITE\",\"type\":\"CEL\",\"tags\":[\"PII\"],\"params\":{\"key\":\"value\"},"
        "\"expr\":\"expr\",\"onSuccess\":\"NONE\",\"onFailure\":\"ERROR\",\"disabled\":true}],"
        "\"enableAt\":\"CLIENT\",\"migrationRules\":[{\"name\":\"up\",\"type\":\"JSONATA\"}]}");
    expect_hash_of(&s, whole, sizeof(whole) - 1);
}

START_TEST(text__has_only_the_usual_form)
{
    static const char *const bad[] = {"", "01234567-89ab-cdef-0123-456789abcde",
                                      "01234567+89ab-cdef-0123-456789abcdef",
                                      "01234567-89ab-cdef-0123-456789abcdeg"};
    struct kb_uuid guid;
    char text[KC_GUID_TEXT_SIZE];
    ck_assert(kc_guid_parse("01234567-89ab-cdef-0123-456789abcdef", &guid));
    ck_assert_uint_eq(guid.bytes[4], 0x89);
    kc_guid_format(&guid, text);
    ck_assert_str_eq(text, "01234567-89ab-cdef-0123-456789abcdef");
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        ck_assert(!kc_guid_parse(bad[i], &guid));
}

UNIT_MAIN("cluster_guid", guid__covers_text_references_metadata_and_rules,
          text__has_only_the_usual_form)
