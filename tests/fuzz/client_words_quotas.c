/* Requests about quotas and config resources. */
#include <math.h>

#include "tests/fuzz/client_words_private.h"

static struct kw_str entity_type(struct words *w)
{
    return TEXT(w, "user", "client-id", "ip", "");
}

static struct kw_str entity_name(struct words *w)
{
    return TEXT(w, NULL, "f", "ANONYMOUS", "other", "");
}

void words_describe_quotas(struct words *w, void *message)
{
    struct kw_describe_client_quotas_request *m = message;
    m->strict = words_flag(w);
    EACH(w, i, m->components, false)
    {
        m->components[i].entity_type = entity_type(w);
        m->components[i].match_type = (int8_t)words_pick(w, 4);
        m->components[i].match = entity_name(w);
    }
}

void words_alter_quotas(struct words *w, void *message)
{
    static const double limits[] = {1000, 1, 0.001, 5e-324, 9e18, 1.7e308, 0, -1, NAN, INFINITY};
    struct kw_alter_client_quotas_request *m = message;
    m->validate_only = words_flag(w);
    EACH(w, i, m->entries, false)
    {
        struct kw_alter_client_quotas_request_entry *e = &m->entries[i];
        EACH(w, k, e->entity, false)
        {
            e->entity[k].entity_type = entity_type(w);
            e->entity[k].entity_name = entity_name(w);
        }
        EACH(w, k, e->ops, false)
        {
            e->ops[k].key = TEXT(w, "producer_byte_rate", "consumer_byte_rate",
                                 "request_percentage", "controller_mutation_rate");
            e->ops[k].value = limits[words_pick(w, sizeof(limits) / sizeof(limits[0]))];
            e->ops[k].remove = words_flag(w);
        }
    }
}

void words_list_config_resources(struct words *w, void *message)
{
    struct kw_list_config_resources_request *m = message;
    if (w->version == 0)
        return;
    EACH(w, i, m->resource_types, false)
    m->resource_types[i] = (int8_t)(1U << words_pick(w, 8));
}
