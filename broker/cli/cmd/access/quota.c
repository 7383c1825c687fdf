/* kvorum quota ls, set and rm. */
#include "broker/cli/cmd/access/quota.h"

#include <float.h>
#include <stdlib.h>

#include "broker/cli/cmd/access/doubts.h"
#include "broker/cli/cmd/cmd.h"
#include "broker/admin/util/units.h"
#include "proto/base/scoped.h"

enum { USER, CLIENT, IP, PARTS };
/* The number of quota keys, and how they are ordered: two byte rates come first, then the request
 * percentage. The last key applies to an IP address, and the others to clients. */
enum { KEYS = 5, BYTE_KEYS = 2, PERCENT_KEY = 2, CLIENT_KEYS = 4 };

static const struct {
    const char *prefix; /* on the command line */
    const char *type;   /* in requests */
    const char *member; /* in JSON */
} parts[PARTS] = {
    {"user:", "user", "user"}, {"client:", "client-id", "client_id"}, {"ip:", "ip", "ip"}};

static const struct {
    const char *alias;
    const char *name;
} keys[KEYS] = {{"produce", "producer_byte_rate"},
                {"fetch", "consumer_byte_rate"},
                {"request", "request_percentage"},
                {"mutations", "controller_mutation_rate"},
                {"connections", "connection_creation_rate"}};

/* ---- requests ---- */

int cli_quotas_describe(struct cli_client *c, struct kb_arena *arena,
                        const struct kw_describe_client_quotas_request *request,
                        const struct kw_describe_client_quotas_response **ret)
{
    static const char failure[] = "cannot list quotas";
    struct cli_request call = {.api_key = KW_API_DESCRIBE_CLIENT_QUOTAS, .request = request};
    int r = cli_admin_checked(c, arena, failure, &call);
    *ret = call.response;
    return r;
}

int cli_quotas_alter(struct cli_client *c, struct kb_arena *arena,
                     struct kw_alter_client_quotas_request_entry *entry)
{
    static const char failure[] = "cannot change the quota";
    const struct kw_alter_client_quotas_request rq = {
        .entries = entry, .entries_count = 1, .validate_only = c->args->dry_run};
    struct cli_request call = {.api_key = KW_API_ALTER_CLIENT_QUOTAS, .request = &rq};
    return cli_admin_checked(c, arena, failure, &call);
}

/* ---- operands ---- */

struct operands {
    const char *names[PARTS]; /* NULL: not given */
    struct kw_alter_client_quotas_request_op ops[CLI_OPERANDS_MAX];
    int32_t ops_count;
};

static struct kw_str entity_name(const char *name)
{
    return kw_str_of(strcmp(name, "*") != 0 ? name : NULL);
}

/* Parses a limit such as "10M", or one as the console prints it: "1.5 MiB/s", "25 %" or "20/s". */
static bool parse_limit(const char *text, size_t key, double *ret)
{
    const char *suffix = key == PERCENT_KEY ? "%" : "/s";
    char *end = NULL;
    *ret = strtod(text, &end);
    end += strspn(end, " ");
    size_t size = strlen(end);
    if (size >= strlen(suffix) && strcmp(end + size - strlen(suffix), suffix) == 0)
        size -= strlen(suffix);
    char *name = kb_strndup(end, size);
    double unit = key < BYTE_KEYS ? (double)cli_size_unit(name) : 0;
    (void)kb_free(name);
    if (unit > 0 && *ret > 0 && *ret * unit < (double)INT64_MAX) {
        *ret = (double)(uint64_t)(*ret * unit);
        size = 0;
    }
    return size == 0 && *ret > 0 && *ret <= DBL_MAX;
}

/* KEYS if there is none. */
static size_t find_key(struct kw_str name)
{
    size_t k = 0;
    while (k < KEYS && !kw_str_is(name, keys[k].alias) && !kw_str_is(name, keys[k].name))
        k++;
    return k;
}

const char *cli_quota_parse(const char *name, const char *text, double *ret_limit)
{
    size_t k = find_key(kw_str_of(name));
    if (!parse_limit(text, k, ret_limit))
        *ret_limit = 0;
    return k < KEYS ? keys[k].name : NULL;
}

static bool read_op(const char *word, bool set, struct kw_alter_client_quotas_request_op *op)
{
    struct kw_str name = {word, (int32_t)strcspn(word, set ? "=" : "")};
    size_t k = find_key(name);
    if (k == KEYS) {
        cli_error("\"%.*s\" is not user:NAME, client:ID, ip:ADDRESS or one of the quotas produce, "
                  "fetch, request, mutations and connections",
                  CLI_STR(name));
        return false;
    }
    *op = (struct kw_alter_client_quotas_request_op){.key = kw_str_of(keys[k].name),
                                                     .remove = !set};
    if (!set || (word[name.size] == '=' && parse_limit(word + name.size + 1, k, &op->value)))
        return true;
    cli_error("\"%s\" needs a number above 0, as in %s=%s", word, keys[k].alias,
              k < BYTE_KEYS ? "10M (bytes per second, with K, M or G)" : "10");
    return false;
}

static bool read_operands(const struct cli_args *args, bool set, struct operands *o)
{
    *o = (struct operands){0};
    for (size_t i = 0; i < args->operands_count; i++) {
        const char *word = args->operands[i];
        size_t p = 0;
        while (p < PARTS && strncmp(word, parts[p].prefix, strlen(parts[p].prefix)) != 0)
            p++;
        if (p == PARTS) {
            if (!read_op(word, set, &o->ops[o->ops_count++]))
                return false;
        } else if (o->names[p] != NULL || word[strlen(parts[p].prefix)] == '\0') {
            cli_error("give %s once, followed by a name or by * for the default", parts[p].prefix);
            return false;
        } else {
            o->names[p] = word + strlen(parts[p].prefix);
        }
    }
    return true;
}

/* ---- ls ---- */

static int describe(struct cli_client *c, struct kb_arena *arena, const struct operands *o,
                    bool strict, const struct kw_describe_client_quotas_response **ret)
{
    struct kw_describe_client_quotas_request_component components[PARTS];
    struct kw_describe_client_quotas_request rq = {.components = components, .strict = strict};
    for (size_t p = 0; p < PARTS; p++) {
        if (o->names[p] == NULL)
            continue;
        struct kw_str name = entity_name(o->names[p]);
        components[rq.components_count++] = (struct kw_describe_client_quotas_request_component){
            kw_str_of(parts[p].type),
            name.data != NULL ? CLI_QUOTA_MATCH_EXACT : CLI_QUOTA_MATCH_DEFAULT, name};
    }
    return cli_quotas_describe(c, arena, &rq, ret);
}

/* Null if the entity has no such part. */
static struct kw_str part_of(const struct kw_describe_client_quotas_response_entry *e, size_t p)
{
    for (int32_t i = 0; i < e->entity_count; i++) {
        if (kw_str_is(e->entity[i].entity_type, parts[p].type))
            return e->entity[i].entity_name.data != NULL ? e->entity[i].entity_name : KW_STR("*");
    }
    return kw_str_null();
}

static double limit_of(const struct kw_describe_client_quotas_response_entry *e, size_t k)
{
    for (int32_t i = 0; i < e->values_count; i++) {
        if (kw_str_is(e->values[i].key, keys[k].name))
            return e->values[i].value;
    }
    return 0;
}

/* Only the entries of addresses have their members. */
static json_t *entry_json(const struct kw_describe_client_quotas_response_entry *e)
{
    json_t *o = json_object();
    bool is_address = part_of(e, IP).data != NULL;
    for (size_t p = 0; p < (is_address ? PARTS : IP); p++)
        (void)json_object_set_new(o, parts[p].member, cli_str_json(part_of(e, p)));
    for (size_t k = 0; k < (is_address ? KEYS : CLIENT_KEYS); k++) {
        double limit = limit_of(e, k);
        (void)json_object_set_new(o, keys[k].name, limit > 0 ? json_real(limit) : json_null());
    }
    return o;
}

static void limit_cell(const json_t *limit, struct kb_buf *ret)
{
    kb_buf_printf(ret, "%g", json_real_value(limit));
}

int cli_quota_ls(struct cli_client *c, struct kb_arena *arena)
{
    const struct kw_describe_client_quotas_response *got = NULL;
    struct operands o;
    if (!read_operands(c->args, false, &o))
        return CLI_USAGE;
    if (o.ops_count > 0) {
        cli_error("quota ls takes only user:NAME, client:ID and ip:ADDRESS");
        return CLI_USAGE;
    }
    int r = describe(c, arena, &o, false, &got);
    if (r != CLI_OK)
        return r;
    bool addresses = false;
    json_t *rows = json_array();
    for (int32_t i = 0; i < got->entries_count; i++) {
        addresses |= part_of(&got->entries[i], IP).data != NULL;
        (void)json_array_append_new(rows, entry_json(&got->entries[i]));
    }
    const struct cli_column columns[] = {
        {"USER", "user"},
        {"CLIENT", "client_id"},
        {"IP", "ip", .hidden = !addresses},
        {">PRODUCE/S", "producer_byte_rate", cli_cell_bytes},
        {">FETCH/S", "consumer_byte_rate", cli_cell_bytes},
        {">REQUEST%", "request_percentage", limit_cell},
        {">MUTATIONS/S", "controller_mutation_rate", limit_cell},
        {">CONNECTIONS/S", "connection_creation_rate", limit_cell, .hidden = !addresses},
        {NULL}};
    cli_list_print(c->args, "quotas", columns, rows);
    return CLI_OK;
}

/* ---- set and rm ---- */

static void print_change(const struct cli_args *args, const struct operands *o, const char *status)
{
    json_t *names = json_array();
    json_auto_t *report = json_pack("{s:s, s:o}", "status", args->dry_run ? "planned" : status,
                                    "keys", names);
    KB_SCOPED_BUF entity = {0};
    for (size_t p = 0; p < PARTS; p++) {
        if (p != IP || o->names[p] != NULL)
            (void)json_object_set_new(report, parts[p].member, cli_text_json(o->names[p]));
        if (o->names[p] != NULL) {
            kb_buf_printf(&entity, " %s", parts[p].prefix);
            kw_escape_controls(kw_str_of(o->names[p]), &entity);
        }
    }
    for (int32_t i = 0; i < o->ops_count; i++) {
        (void)json_array_append_new(names, cli_str_json(o->ops[i].key));
        if (args->json)
            continue;
        cli_print(args->out, "%s %.*s", status, CLI_STR(o->ops[i].key));
        if (!o->ops[i].remove)
            (void)fprintf(args->out, "=%.15g", o->ops[i].value);
        cli_print(args->out, " for%.*s\n", (int)entity.size, (const char *)entity.data);
    }
    if (args->json)
        cli_json_print(args, json_incref(report));
}

static int alter(struct cli_client *c, struct kb_arena *arena, struct operands *o,
                 const char *status)
{
    struct kw_alter_client_quotas_request_entity entity[PARTS];
    struct kw_alter_client_quotas_request_entry entry = {
        .entity = entity, .ops = o->ops, .ops_count = o->ops_count};
    for (size_t p = 0; p < PARTS; p++) {
        if (o->names[p] != NULL)
            entity[entry.entity_count++] = (struct kw_alter_client_quotas_request_entity){
                kw_str_of(parts[p].type), entity_name(o->names[p])};
    }
    int r = cli_quotas_alter(c, arena, &entry);
    if (r == CLI_OK)
        print_change(c->args, o, status);
    return r;
}

static bool read_change(const struct cli_args *args, bool set, struct operands *o)
{
    if (!read_operands(args, set, o))
        return false;
    if (o->names[USER] == NULL && o->names[CLIENT] == NULL && o->names[IP] == NULL)
        cli_error(
            "give user:NAME, client:ID or both, or ip:ADDRESS. The name * stands for the default");
    else if (set && o->ops_count == 0)
        cli_error("give a quota, as in produce=10M");
    else
        return true;
    return false;
}

static void warn_if_overridden(const struct operands *o,
                               const struct kw_describe_client_quotas_response_entry *e)
{
    for (int32_t i = 0;
         part_of(e, USER).data != NULL && part_of(e, CLIENT).data != NULL && i < o->ops_count;
         i++) {
        size_t k = find_key(o->ops[i].key);
        if (limit_of(e, k) > 0)
            cli_error(
                "warning: user:%.*s client:%.*s has its own %s quota, which applies to it instead",
                CLI_STR(part_of(e, USER)), CLI_STR(part_of(e, CLIENT)), keys[k].alias);
    }
}

/* A quota for a user together with a client id takes precedence over one for either alone, so this
 * looks for such quotas. A default ("*") is skipped, because it is meant to be overridden. */
static void check_precedence(struct cli_client *c, struct kb_arena *arena, const struct operands *o)
{
    const struct kw_describe_client_quotas_response *got = NULL;
    const char *name = o->names[USER] != NULL ? o->names[USER] : o->names[CLIENT];
    if ((o->names[USER] != NULL) == (o->names[CLIENT] != NULL) || strcmp(name, "*") == 0 ||
        describe(c, arena, o, false, &got) != CLI_OK)
        return;
    for (int32_t i = 0; i < got->entries_count; i++)
        warn_if_overridden(o, &got->entries[i]);
}

int cli_quota_set(struct cli_client *c, struct kb_arena *arena)
{
    struct operands o;
    if (!read_change(c->args, true, &o))
        return CLI_USAGE;
    const char *doubt = cli_quota_doubt(o.names[USER], o.names[CLIENT]);
    if (doubt != NULL)
        cli_error("warning: the quota " CLI_DOUBT ": %s", doubt);
    int r = alter(c, arena, &o, c->args->dry_run ? "would set" : "set");
    if (r == CLI_OK)
        check_precedence(c, arena, &o);
    return r;
}

int cli_quota_rm(struct cli_client *c, struct kb_arena *arena)
{
    const struct kw_describe_client_quotas_response *got = NULL;
    struct operands o;
    int r = read_change(c->args, false, &o) ? describe(c, arena, &o, true, &got) : CLI_USAGE;
    if (r != CLI_OK)
        return r;
    if (got->entries_count <= 0) {
        cli_error("no quota is set for exactly this %s. List: kvorum quota ls",
                  o.names[IP] != NULL ? "address" : "user and client id");
        return CLI_NOT_FOUND;
    }
    bool all = o.ops_count == 0;
    for (size_t k = 0; all && k < KEYS; k++) {
        if (limit_of(&got->entries[0], k) > 0)
            (void)read_op(keys[k].name, false, &o.ops[o.ops_count++]);
    }
    return alter(c, arena, &o, c->args->dry_run ? "would remove" : "removed");
}
