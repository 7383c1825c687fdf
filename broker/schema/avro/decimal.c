#include "broker/schema/avro/avro.h"

#include <math.h>
#include <openssl/bn.h>
#include <stdlib.h>

#include "proto/base/assert.h"

/* Conversion takes quadratic time. PostgreSQL has the same limit. */
enum { DIGITS_MAX = 1000, BYTES_MAX = 512 };

static json_int_t property(const struct avro_type *type, const char *key)
{
    return json_integer_value(json_object_get(type->json, key));
}

/* The specification says to ignore an invalid logical type. */
bool sch_avro_is_decimal(const struct avro_type *type)
{
    json_int_t precision = property(type, "precision");
    json_int_t scale = property(type, "scale");
    return sch_text_is(json_object_get(type->json, "logicalType"), "decimal") && precision > 0 &&
           precision <= DIGITS_MAX && scale >= 0 && scale <= precision &&
           (type->kind == AVRO_BYTES || (type->count > 0 && type->count <= BYTES_MAX));
}

static void negate(uint8_t *bytes, size_t size)
{
    for (unsigned carry = 1; size-- > 0; carry >>= 8) {
        carry += (uint8_t)~bytes[size];
        bytes[size] = (uint8_t)carry;
    }
}

json_t *sch_avro_decimal_text(struct sch_walk *w, const struct avro_type *type,
                              struct kb_view bytes)
{
    uint8_t magnitude[BYTES_MAX];
    if (bytes.size > BYTES_MAX) {
        sch_fail(w, "a decimal has more than %d bytes", BYTES_MAX);
        return NULL;
    }
    bool negative = bytes.size > 0 && bytes.data[0] > 0x7f;
    memcpy(magnitude, bytes.data, bytes.size);
    if (negative)
        negate(magnitude, bytes.size);
    BIGNUM *number = BN_bin2bn(magnitude, (int)bytes.size, NULL);
    char *digits = number != NULL ? BN_bn2dec(number) : NULL;
    KB_ASSERT(digits != NULL);
    int scale = (int)property(type, "scale");
    int whole = (int)strlen(digits) - scale;
    const char *sign = negative ? "-" : "";
    json_t *text = whole > 0 ? json_sprintf("%s%.*s%s%s", sign, whole, digits, scale > 0 ? "." : "",
                                            digits + whole)
                             : json_sprintf("%s0.%.*d%s", sign, -whole, 0, digits);
    OPENSSL_free(digits);
    BN_free(number);
    return text;
}

/* Appends the digits of text * 10^scale. False if that is no integer. */
static bool unscale(const char *text, long scale, struct kb_buf *digits)
{
    size_t whole = strspn(text, "0123456789");
    const char *fraction = text + whole + (text[whole] == '.');
    size_t places = strspn(fraction, "0123456789");
    char *end = (char *)fraction + places;
    long exponent = (*end == 'e' || *end == 'E') && end[1] != '\0' ? strtol(end + 1, &end, 10) : 0;
    if (whole == 0 || *end != '\0' || exponent < -DIGITS_MAX || exponent > DIGITS_MAX)
        return false;
    kb_buf_append(digits, text, whole);
    kb_buf_append(digits, fraction, places);
    for (scale += exponent - (long)places; scale < 0 && digits->size > 0; scale++)
        if (digits->data[--digits->size] != '0')
            return false;
    for (; scale > 0 || digits->size == 0; scale--)
        kb_buf_append_str(digits, "0");
    kb_buf_append(digits, "", 1);
    return true;
}

static bool put_integer(const struct avro_type *type, const char *digits, bool negative,
                        struct kb_buf *to)
{
    uint8_t bytes[BYTES_MAX];
    BIGNUM *number = NULL;
    while (digits[0] == '0' && digits[1] != '\0')
        digits++;
    bool ok = (json_int_t)strlen(digits) <= property(type, "precision") &&
              BN_dec2bn(&number, digits) > 0 && BN_bn2binpad(number, bytes, BYTES_MAX) > 0;
    BN_free(number);
    if (!ok)
        return false;
    if (negative)
        negate(bytes, BYTES_MAX);
    size_t size = BYTES_MAX;
    for (const uint8_t *at = bytes; size > 1 && at[0] == (at[1] > 0x7f ? 0xff : 0); at++)
        size--;
    if (type->kind == AVRO_FIXED && size < type->count)
        size = type->count;
    kb_buf_append(to, bytes + BYTES_MAX - size, size);
    return true;
}

bool sch_avro_decimal_bytes(struct sch_walk *w, const struct avro_type *type, const json_t *value,
                            struct kb_buf *to)
{
    struct kb_buf number = {0};
    struct kb_buf digits = {0};
    json_int_t scale = property(type, "scale");
    if (json_is_number(value))
        sch_json_print(value, 0, &number);
    /* A double holds 15 digits, so the parser may have rounded a longer number. */
    bool exact = !json_is_real(value) || (number.size <= 16 && fabs(json_real_value(value)) < 1e13);
    kb_buf_append(&number, "", 1);
    const char *text = sch_text(value) != NULL ? sch_text(value) : (const char *)number.data;
    bool ok = exact && sch_step(w, BYTES_MAX / 4) &&
              unscale(text + (*text == '-'), scale, &digits) &&
              put_integer(type, (const char *)digits.data, *text == '-', to);
    kb_buf_release(&number);
    kb_buf_release(&digits);
    return ok || sch_fail(w,
                          "expected a decimal in a string, with at most %lld digits before the "
                          "point and %lld after it",
                          property(type, "precision") - scale, scale);
}
