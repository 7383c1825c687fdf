#ifndef KERB_LIBRARY_PRIVATE_H
#define KERB_LIBRARY_PRIVATE_H

/* MIT's GSSAPI library, loaded at its first use. Most brokers never need it, so the program is not
 * linked against it. Call it only through this table. */

#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>

#include "proto/base/bytes.h"

#define KERB_SYMBOLS(X)                                                                            \
    X(gss_accept_sec_context)                                                                      \
    X(gss_acquire_cred_from)                                                                       \
    X(gss_delete_sec_context)                                                                      \
    X(gss_display_name)                                                                            \
    X(gss_display_status)                                                                          \
    X(gss_import_name)                                                                             \
    X(gss_init_sec_context)                                                                        \
    X(gss_inquire_context)                                                                         \
    X(gss_release_buffer)                                                                          \
    X(gss_release_cred)                                                                            \
    X(gss_release_name)                                                                            \
    X(gss_unwrap)                                                                                  \
    X(gss_wrap)                                                                                    \
    X(krb5_free_context)                                                                           \
    X(krb5_free_default_realm)                                                                     \
    X(krb5_free_error_message)                                                                     \
    X(krb5_get_error_message)                                                                      \
    X(krb5_get_default_realm)                                                                      \
    X(krb5_init_context)                                                                           \
    X(gss_mech_krb5)                                                                               \
    X(GSS_C_NT_HOSTBASED_SERVICE)                                                                  \
    X(GSS_KRB5_NT_PRINCIPAL_NAME)

struct kerb_library {
#define KERB_MEMBER(name) __typeof__(name) *(name);
    KERB_SYMBOLS(KERB_MEMBER)
#undef KERB_MEMBER
};

/* The library, which stays loaded. The first call may set KRB5_CONFIG, so it must precede other
 * threads. On failure, returns NULL and a static sentence with the remedy. */
const struct kerb_library *kerb_library(const char **ret_why);

/* NULL, or a new error message if the library cannot load krb5.conf. */
char *kerb_check_configuration(const struct kerb_library *k);

/* The name of this process's replay cache, as a static string. NULL if it cannot be created. */
const char *kerb_replay_cache(void);

struct kerb_status {
    OM_uint32 major;
    OM_uint32 minor;
};
/* The words for the last failure on this thread, in a new string. */
char *kerb_describe(const struct kerb_library *k, struct kerb_status status);

/* principal may be NULL, for whichever the store has. The caller releases *ret. */
struct kerb_status kerb_acquire(const struct kerb_library *k, const char *principal,
                                gss_cred_usage_t usage, const gss_key_value_set_desc *store,
                                gss_cred_id_t *ret);

/* The library only reads the result. */
static inline gss_buffer_desc kerb_buffer_of(struct kb_view bytes)
{
    return (gss_buffer_desc){bytes.size, (void *)bytes.data};
}
/* Append a buffer of the library, and release it. */
void kerb_take_buffer(const struct kerb_library *k, gss_buffer_desc *buffer, struct kb_buf *to);

/* The last exchange of RFC 4752: the server offers security layers, and the client chooses. Both
 * sides here name only "no layer". These two write and read that message. */
struct kerb_status kerb_write_layers(const struct kerb_library *k, gss_ctx_id_t context,
                                     struct kb_buf *to);
/* Whether the message is authentic and includes "no layer". */
bool kerb_read_layers(const struct kerb_library *k, gss_ctx_id_t context, struct kb_view message);

#endif
