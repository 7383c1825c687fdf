#include "broker/server/config/initial_users.h"

#include <errno.h>
#include <openssl/rand.h>
#include <string.h>

#include "broker/node/base/sasl.h"
#include "broker/server/config/config_steps.h"
#include "proto/base/assert.h"
#include "proto/base/blank_crc.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"

#define FILE_BYTES_MAX ((size_t)SRV_INITIAL_CREDENTIALS_MAX * 1024)

enum field { NAME, PASSWORD, SALT, SALTED_PASSWORD, ITERATIONS, STORED_KEY, SERVER_KEY, FIELDS };
static const char *const field_names[FIELDS] = {
    "name", "password", "salt", "saltedpassword", "iterations", "storedkey", "serverkey"};

/* As in Kafka, every comma ends a field, and quotes around a whole value are dropped. */
static const char *split_fields(char *list, const char *ret[FIELDS])
{
    while (list != NULL && *list != '\0') {
        char *value = strsep(&list, ",");
        const char *key = strsep(&value, "=");
        enum field f = NAME;
        if (value == NULL)
            return "a field has no '='. Values cannot contain commas";
        while (f < FIELDS && strcmp(key + strspn(key, " "), field_names[f]) != 0)
            f++;
        if (f == FIELDS)
            return "the fields are name, password, salt, saltedpassword and iterations";
        size_t size = strlen(value);
        if (size >= 2 && value[0] == '"' && value[size - 1] == '"') {
            value[size - 1] = '\0';
            value++;
        }
        ret[f] = value;
    }
    return NULL;
}

/* The number of bytes, or 0 if text is not Base64 of 1 to size_max bytes. */
static size_t decode(const char *text, uint8_t *ret, size_t size_max)
{
    struct kb_buf bytes = {0};
    bool fits = text != NULL && kb_base64_decode(KB_BASE64, kb_view_str(text), &bytes) &&
                bytes.size <= size_max;
    size_t size = fits ? bytes.size : 0;
    if (size > 0)
        memcpy(ret, bytes.data, size);
    kb_buf_release(&bytes);
    return size;
}

static const char *set_salt(const char *const fields[FIELDS], struct ks_credential *c)
{
    uint8_t random[KS_RANDOM_BYTES];
    if (fields[SALT] != NULL) {
        c->salt_size = decode(fields[SALT], c->salt, sizeof(c->salt));
        return c->salt_size > 0 ? NULL : "salt must be 1 to 128 bytes in Base64";
    }
    if (fields[PASSWORD] == NULL)
        return "give a password, or a salt and a saltedpassword";
    int done = RAND_bytes(random, sizeof(random));
    KB_ASSERT(done == 1);
    ks_scram_set_salt(c, random);
    return NULL;
}

static const char *set_keys(const char *const fields[FIELDS], struct ks_credential *c)
{
    uint8_t salted[KS_KEY_BYTES_MAX];
    size_t size = ks_scram_size(c->mechanism);
    if (fields[PASSWORD] != NULL) {
        if (fields[PASSWORD][0] == '\0') /* usually a variable that was not set */
            return "the password is empty";
        ks_scram_salt_password(c, fields[PASSWORD], salted);
    } else if (fields[SALTED_PASSWORD] != NULL) {
        if (decode(fields[SALTED_PASSWORD], salted, size) != size)
            return "saltedpassword must be Base64 of 32 bytes for SCRAM-SHA-256, or of 64 bytes "
                   "for SCRAM-SHA-512";
    } else {
        bool stored = decode(fields[STORED_KEY], c->stored_key, size) == size &&
                      decode(fields[SERVER_KEY], c->server_key, size) == size;
        return stored ? NULL : "give a password, or a salt and a saltedpassword";
    }
    ks_scram_set_keys(c, salted);
    return NULL;
}

static const char *parse(char *text, struct ks_credential *c)
{
    const char *fields[FIELDS] = {0};
    int64_t iterations = KS_ITERATIONS_MIN;
    c->mechanism = ks_mechanism_find(kb_view_str(strsep(&text, "=")));
    if (c->mechanism != KS_SCRAM_SHA_256 && c->mechanism != KS_SCRAM_SHA_512)
        return "it must start with SCRAM-SHA-256= or SCRAM-SHA-512=";
    if (text == NULL || text[0] != '[' || text[strlen(text) - 1] != ']')
        return "the fields must be in brackets, as in 'SCRAM-SHA-512=[name=alice,password=secret]'";
    text[strlen(text) - 1] = '\0';
    const char *why = split_fields(text + 1, fields);
    if (why != NULL)
        return why;
    if (fields[NAME] == NULL || !ks_name_copy(kb_view_str(fields[NAME]), c->user))
        return KS_NAME_RULE;
    if ((fields[ITERATIONS] != NULL && !srv_parse_int(fields[ITERATIONS], &iterations)) ||
        iterations < KS_ITERATIONS_MIN || iterations > KS_ITERATIONS_MAX)
        return "iterations must be from 4096 to 16384";
    c->iterations = (int32_t)iterations;
    why = set_salt(fields, c);
    return why != NULL ? why : set_keys(fields, c);
}

const char *srv_credential_parse(const char *text, struct ks_credential *ret)
{
    char *copy = srv_trimmed(text, strlen(text));
    *ret = (struct ks_credential){0};
    const char *why = parse(copy, ret);
    (void)kb_free(copy);
    return why;
}

static void append_bytes(enum field f, const uint8_t *bytes, size_t size, struct kb_buf *to)
{
    kb_buf_printf(to, ",%s=", field_names[f]);
    kb_base64_encode(KB_BASE64, kb_view_of(bytes, size), to);
}

void srv_credential_format(const struct ks_credential *c, struct kb_buf *to)
{
    kb_buf_printf(to, "%s=[name=\"%s\",iterations=%d", ks_mechanism_name(c->mechanism), c->user,
                  (int)c->iterations);
    append_bytes(SALT, c->salt, c->salt_size, to);
    append_bytes(STORED_KEY, c->stored_key, ks_scram_size(c->mechanism), to);
    append_bytes(SERVER_KEY, c->server_key, ks_scram_size(c->mechanism), to);
    kb_buf_printf(to, "]\n");
}

/* ---- the file ---- */

static void add_lines(struct srv_config *c, const char *path, char *text, const char *remedy)
{
    struct node_sasl *s = c->sasl;
    size_t count = 0;
    for (unsigned number = 1; text != NULL; number++) {
        const char *line = strsep(&text, "\n");
        struct ks_credential credential;
        if (line[strspn(line, " \t\r")] == '\0' || line[strspn(line, " \t")] == '#')
            continue;
        const char *why = ++count <= SRV_INITIAL_CREDENTIALS_MAX
                              ? srv_credential_parse(line, &credential)
                              : "there are more than 10000 credentials";
        if (why != NULL) {
            srv_config_error(c, "%s:%u: %s. %s", path, number, why, remedy);
            return;
        }
        kb_array_reserve(s->initial, s->initial_count, s->initial_capacity);
        s->initial[s->initial_count++] = credential;
    }
}

static void load_formatted(struct srv_config *c)
{
    struct kb_buf text = {0};
    if (!srv_host_has_file(c->host, c->log_dir, SRV_INITIAL_USERS_FILE))
        return;
    char *path = kb_asprintf("%s/" SRV_INITIAL_USERS_FILE, c->log_dir);
    int error = srv_host_read(c->host, path, FILE_BYTES_MAX, &text);
    if (error == 0 && !kb_blank_crc_holds(kb_view_str((char *)text.data)) &&
        !KB_MUTANT("initial-users-crc-ignored"))
        srv_config_error(
            c, "%s:1: the checksum is wrong. Run kvorum format again, or remove the file", path);
    else if (error == 0)
        add_lines(c, path, (char *)text.data, "Run kvorum format again, or remove the file");
    else
        srv_config_error(c, "cannot read %s: %s. Run kvorum format as the broker's user", path,
                         strerror(error));
    kb_buf_release(&text);
    (void)kb_free(path);
}

static void load_named(struct srv_config *c)
{
    static const char key[] = "kvorum.initial.users.file";
    struct kb_buf text = {0};
    if (!srv_config_has(c, key))
        return;
    const char *path = srv_config_text(c, key);
    int error = srv_host_read(c->host, path, FILE_BYTES_MAX, &text);
    size_t mark = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    size_t before = c->sasl->initial_count + c->errors_count;
    if (error != 0)
        srv_config_error(c, "%s: cannot read %s: %s", key, path, strerror(error));
    else if (text.size > 0)
        add_lines(c, path, (char *)text.data + mark, "Correct the line");
    if (c->sasl->initial_count + c->errors_count == before)
        srv_config_error(c, "%s: %s has no user", key, path);
    kb_buf_release(&text);
}

void srv_config_load_initial_users(struct srv_config *c)
{
    load_formatted(c);
    load_named(c);
}
