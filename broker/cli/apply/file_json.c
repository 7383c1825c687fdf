#include "broker/cli/apply/file.h"
#include "broker/cli/cmd/access/doubts.h"

/* Printing finds text that is not UTF-8. An escaped name would be another name. */
static json_t *text_json(const char *text)
{
    return json_string_nocheck(text);
}

static json_t *settings_json(const struct apply_item *item)
{
    json_t *o = json_object();
    for (size_t i = 0; i < item->settings_count; i++) {
        if (item->settings[i].value != NULL)
            (void)json_object_set_new_nocheck(o, item->settings[i].key,
                                              text_json(item->settings[i].value));
    }
    return o;
}

static void add_topic(json_t *rows, const struct apply_item *t)
{
    cli_row_add(rows, "{s:o, s:o*, s:o*, s:o*}", "name", text_json(t->name), "partitions",
                t->topic.partitions > 0 ? json_integer(t->topic.partitions) : NULL,
                "replication-factor", t->topic.factor > 0 ? json_integer(t->topic.factor) : NULL,
                "config", t->settings_count > 0 ? settings_json(t) : NULL);
}

/* A user's entry owns the user's own quotas, so it has to list them. */
static void add_quota(json_t *rows, json_t *users, const struct apply_state *s,
                      const struct apply_item *q)
{
    bool of_user = q->entity[APPLY_CLIENT] == NULL && q->entity[APPLY_IP] == NULL;
    const struct apply_item *user = of_user ? apply_find(s, APPLY_USERS, q->entity[APPLY_USER])
                                            : NULL;
    json_t *row = user != NULL ? json_array_get(users, (size_t)(user - s->lists[APPLY_USERS].items))
                               : cli_row_add(rows, "{}");
    for (size_t p = 0; user == NULL && p < APPLY_PARTS; p++) {
        if (q->entity[p] != NULL)
            (void)json_object_set_new(row, apply_part_keys[p], text_json(q->entity[p]));
    }
    (void)json_object_set_new(row, "quotas", settings_json(q));
    if (user == NULL && cli_quota_doubt(q->entity[APPLY_USER], q->entity[APPLY_CLIENT]) != NULL)
        (void)json_object_set_new(row, "unchecked", json_true());
}

static bool share_an_entry(const struct kw_acl *a, const struct kw_acl *b)
{
    return a->resource == b->resource && a->pattern == b->pattern &&
           a->permission == b->permission && kw_str_equal(a->name, b->name) &&
           kw_str_equal(a->principal, b->principal) && kw_str_equal(a->host, b->host);
}

static void add_acls(json_t *rows, struct apply_state *s)
{
    const struct apply_list *list = &s->lists[APPLY_ACLS];
    json_t *row = NULL;
    for (size_t i = 0; i < list->count; i++) {
        const struct kw_acl *a = &list->items[i].acl;
        if (i == 0 || !share_an_entry(a, &list->items[i - 1].acl))
            row = cli_row_add(rows, "{s:[o], s:[], s:[o], s:o*, s:o*, s:o*}", "principals",
                              text_json(a->principal.data), "operations", "resources",
                              text_json(apply_acl_resource(&s->arena, a)), "deny",
                              a->permission == KW_ACL_DENY ? json_true() : NULL, "host",
                              kw_str_is(a->host, "*") ? NULL : text_json(a->host.data), "exact",
                              apply_acl_needs_exact(a) ? json_true() : NULL);
        cli_row_add(json_object_get(row, "operations"), "s",
                    apply_acl_word(&s->arena, kw_acl_operation_name(a->operation)));
        if (cli_acl_doubt(a) != NULL)
            (void)json_object_set_new(row, "unchecked", json_true());
    }
}

json_t *apply_file_json(struct apply_state *s, unsigned kinds)
{
    json_t *root = json_object();
    json_t *rows[] = {json_array(), json_array(), json_array(), json_array()};
    for (size_t i = 0; i < s->lists[APPLY_TOPICS].count; i++)
        add_topic(rows[APPLY_TOPICS], &s->lists[APPLY_TOPICS].items[i]);
    for (size_t i = 0; i < s->lists[APPLY_USERS].count; i++)
        cli_row_add(rows[APPLY_USERS], "{s:o}", "name",
                    text_json(s->lists[APPLY_USERS].items[i].name));
    for (size_t i = 0; i < s->lists[APPLY_QUOTAS].count; i++)
        add_quota(rows[APPLY_QUOTAS], rows[APPLY_USERS], s, &s->lists[APPLY_QUOTAS].items[i]);
    add_acls(rows[APPLY_ACLS], s);
    if ((kinds >> APPLY_ACLS & 1) != 0) /* without its ACLs, the file would revoke them all */
        (void)json_object_set_new(root, "owns", json_pack("[s]", "*"));
    for (size_t kind = 0; kind < APPLY_PRINCIPALS; kind++) {
        if ((kinds >> kind & 1) != 0)
            (void)json_object_set(root, apply_sections[kind], rows[kind]);
        json_decref(rows[kind]);
    }
    return root;
}
