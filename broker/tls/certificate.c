#include "broker/tls/certificate.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "proto/base/assert.h"
#include "proto/base/bytes.h"

void tls_certificate_append_pem(const X509 *certificate, struct kb_buf *to)
{
    BIO *memory = BIO_new(BIO_s_mem());
    char *text = NULL;
    int written = memory != NULL ? PEM_write_bio_X509(memory, certificate) : 0;
    KB_ASSERT(written == 1);
    long size = BIO_get_mem_data(memory, &text);
    kb_buf_append(to, text, (size_t)size);
    BIO_free(memory);
}

/* Java prints all other attributes, even the e-mail address, as OID=#hex. */
static const char *keyword_of(int nid)
{
    switch (nid) {
    case NID_commonName:
    case NID_countryName:
    case NID_localityName:
    case NID_stateOrProvinceName:
    case NID_organizationName:
    case NID_organizationalUnitName:
    case NID_domainComponent:
    case NID_userId:
        return OBJ_nid2sn(nid);
    case NID_streetAddress:
        return "STREET";
    default:
        return NULL;
    }
}

static void append_escaped(struct kb_buf *to, const uint8_t *utf8, int size)
{
    int first = 0;
    int end = size;
    while (first < size && utf8[first] == ' ')
        first++;
    while (end > first && utf8[end - 1] == ' ')
        end--;
    for (int i = 0; i < size; i++) {
        if (utf8[i] == 0xc2 && i + 1 < size && utf8[i + 1] < 0xa0) /* a C1 control */
            kb_buf_printf(to, "\\c2\\%02x", utf8[++i]);
        else if (utf8[i] < ' ' || utf8[i] == 0x7f)
            kb_buf_printf(to, "\\%02x", utf8[i]);
        else if (i < first || i >= end || strchr(",=+<>#;\"\\", utf8[i]) != NULL)
            kb_buf_printf(to, "\\%c", utf8[i]);
        else
            kb_buf_append(to, &utf8[i], 1);
    }
}

static void append_attribute(struct kb_buf *to, const X509_NAME_ENTRY *entry)
{
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(OBJ_obj2nid(type));
    char oid[128] = "";
    uint8_t *bytes = NULL;
    (void)OBJ_obj2txt(oid, sizeof(oid), type, 1);
    kb_buf_printf(to, "%s=", keyword != NULL ? keyword : oid);
    int size = keyword != NULL ? ASN1_STRING_to_UTF8(&bytes, value) : -1;
    if (size >= 0) {
        append_escaped(to, bytes, size);
    } else {
        size = i2d_ASN1_PRINTABLE(value, &bytes);
        for (int i = 0; i < size; i++)
            kb_buf_printf(to, "%s%02x", i == 0 ? "#" : "", bytes[i]);
    }
    OPENSSL_free(bytes);
}

static int rdn_of(const X509_NAME *name, int index)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

/* The last RDN comes first, but the attributes of one RDN keep their order. */
char *tls_certificate_subject(const X509 *certificate)
{
    const X509_NAME *name = X509_get_subject_name(certificate);
    struct kb_buf text = {0};
    for (int end = X509_NAME_entry_count(name); end > 0;) {
        int start = end - 1;
        while (start > 0 && rdn_of(name, start - 1) == rdn_of(name, start))
            start--;
        for (int i = start; i < end; i++) {
            if (text.size > 0)
                kb_buf_append_str(&text, i == start ? "," : "+");
            append_attribute(&text, X509_NAME_get_entry(name, i));
        }
        end = start;
    }
    char *subject = kb_strndup((const char *)text.data, text.size);
    kb_buf_release(&text);
    return subject;
}

int64_t tls_certificate_expiry_ms(const X509 *certificate)
{
    struct tm utc = {0};
    (void)ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &utc);
    return (int64_t)timegm(&utc) * 1000;
}

bool tls_is_ip_address(const char *host)
{
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

bool tls_certificate_has_name(X509 *certificate, const char *name, bool always_common_name)
{
    unsigned flags = always_common_name ? X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT : 0;
    if (tls_is_ip_address(name))
        return X509_check_ip_asc(certificate, name, 0) == 1;
    return X509_check_host(certificate, name, 0, flags, NULL) == 1;
}

bool tls_certificate_same_subject(const X509 *a, const X509 *b)
{
    return X509_NAME_cmp(X509_get_subject_name(a), X509_get_subject_name(b)) == 0 &&
           X509_NAME_cmp(X509_get_issuer_name(a), X509_get_issuer_name(b)) == 0;
}

static bool contains_all(const GENERAL_NAMES *names, const GENERAL_NAMES *wanted)
{
    bool found = true;
    for (int i = 0; i < sk_GENERAL_NAME_num(wanted) && found; i++) {
        found = false;
        for (int k = 0; k < sk_GENERAL_NAME_num(names) && !found; k++)
            found = GENERAL_NAME_cmp(sk_GENERAL_NAME_value(wanted, i),
                                     sk_GENERAL_NAME_value(names, k)) == 0;
    }
    return found;
}

bool tls_certificate_same_alternative_names(const X509 *a, const X509 *b)
{
    GENERAL_NAMES *of_a = X509_get_ext_d2i(a, NID_subject_alt_name, NULL, NULL);
    GENERAL_NAMES *of_b = X509_get_ext_d2i(b, NID_subject_alt_name, NULL, NULL);
    bool same = contains_all(of_a, of_b) && contains_all(of_b, of_a);
    GENERAL_NAMES_free(of_a);
    GENERAL_NAMES_free(of_b);
    return same;
}

enum tls_binding tls_certificate_binding(const X509 *certificate, int32_t node_id)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    char *wanted = kb_asprintf(TLS_NODE_URI "%d", node_id);
    enum tls_binding binding = TLS_UNBOUND;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && binding != TLS_THIS_NODE; i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_URI)
            continue;
        struct kb_view uri = kb_view_of(name->d.ia5->data, (size_t)name->d.ia5->length);
        if (uri.size >= strlen(TLS_NODE_URI) &&
            memcmp(uri.data, TLS_NODE_URI, strlen(TLS_NODE_URI)) == 0)
            binding = kb_view_equal(uri, kb_view_str(wanted)) ? TLS_THIS_NODE : TLS_OTHER_NODE;
    }
    (void)kb_free(wanted);
    GENERAL_NAMES_free(names);
    return binding;
}
