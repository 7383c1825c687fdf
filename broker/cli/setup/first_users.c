#include "broker/cli/setup/first_users.h"

#include <openssl/rand.h>

#include "broker/admin/util/files.h"
#include "broker/admin/util/local.h"
#include "broker/cli/setup/template.h"
#include "proto/base/assert.h"
#include "proto/base/base64.h"
#include "proto/sasl/scram.h"

static void derive_keys(struct ks_credential *c, const char *password)
{
    uint8_t salted[KS_KEY_BYTES_MAX];
    ks_scram_salt_password(c, password, salted);
    ks_scram_set_keys(c, salted);
}

/* Appends a SCRAM verifier in the syntax of `kvorum format --add-scram`. A broker can check a login
 * with the verifier, but nobody can log in with it. */
static void append_verifier(enum ks_mechanism mechanism, const char *password, struct kb_buf *to)
{
    struct ks_credential c = {.mechanism = mechanism, .iterations = KS_ITERATIONS_MIN};
    uint8_t random[KS_RANDOM_BYTES];
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1);
    ks_scram_set_salt(&c, random);
    derive_keys(&c, password);
    kb_buf_printf(to, "%s=[name=admin,iterations=%d,salt=", ks_mechanism_name(mechanism),
                  c.iterations);
    kb_base64_encode(KB_BASE64, kb_view_of(c.salt, c.salt_size), to);
    kb_buf_printf(to, ",storedkey=");
    kb_base64_encode(KB_BASE64, kb_view_of(c.stored_key, ks_scram_size(mechanism)), to);
    kb_buf_printf(to, ",serverkey=");
    kb_base64_encode(KB_BASE64, kb_view_of(c.server_key, ks_scram_size(mechanism)), to);
    kb_buf_printf(to, "]\n");
}

static size_t line_size(const char *line)
{
    size_t size = strcspn(line, "\n");
    return size + (line[size] != '\0');
}

static bool parse_admin(const char *line, struct ks_credential *ret)
{
    char *text = kb_strndup(line, line_size(line));
    bool is_admin = cli_local_parse_credential(text, ret) && strcmp(ret->user, "admin") == 0;
    (void)kb_free(text);
    return is_admin;
}

void setup_first_users_format(const char *text, const char *password, struct kb_buf *to)
{
    struct ks_credential c;
    if (text == NULL)
        setup_template_render(SETUP_FIRST_USERS, NULL, to);
    for (const char *line = text; line != NULL && *line != '\0'; line += line_size(line)) {
        if (!parse_admin(line, &c))
            kb_buf_printf(to, "%.*s\n", (int)strcspn(line, "\n"), line);
    }
    append_verifier(KS_SCRAM_SHA_512, password, to);
    append_verifier(KS_SCRAM_SHA_256, password, to);
}

static bool has_password(const char *text, const char *password)
{
    struct ks_credential stored;
    size_t count = 0;
    for (const char *line = text; *line != '\0'; line += line_size(line)) {
        if (!parse_admin(line, &stored))
            continue;
        struct ks_credential wanted = stored;
        derive_keys(&wanted, password);
        if (memcmp(wanted.stored_key, stored.stored_key, ks_scram_size(stored.mechanism)) != 0)
            return false;
        count++;
    }
    return count > 0;
}

/* Returns admin's password as a new string. Returns NULL if the file is missing, or after printing
 * why it cannot be read. */
static char *read_password(const struct setup_cluster *s)
{
    char *path = kb_asprintf("%s/" SETUP_ADMIN_PASSWORD, s->dir);
    char *password = setup_exists(s->dir, SETUP_ADMIN_PASSWORD) ? cli_read_password(path) : NULL;
    (void)kb_free(path);
    return password;
}

bool setup_first_users_are_stale(const struct setup_cluster *s, size_t index)
{
    char *text = setup_host_read(s, index, SETUP_FIRST_USERS);
    char *password = text != NULL ? read_password(s) : NULL;
    bool stale = password != NULL && !has_password(text, password);
    (void)kb_free(password);
    (void)kb_free(text);
    return stale;
}

bool setup_first_users_renew(const struct setup_cluster *s, size_t index, struct setup_output *o)
{
    char *text = setup_host_read(s, index, SETUP_FIRST_USERS);
    char *password = read_password(s);
    bool ok = text != NULL && password != NULL;
    if (ok)
        setup_first_users_format(text, password,
                                 setup_output_add(o, SETUP_SECRET | SETUP_REPLACE,
                                                  "hosts/%s/" SETUP_FIRST_USERS,
                                                  setup_folder_of(s, index).text));
    (void)kb_free(password);
    (void)kb_free(text);
    return ok;
}
