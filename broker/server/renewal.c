#include "broker/server/renewal.h"

#include <string.h>

#include "proto/base/mem.h"

static bool same_digests(const struct tls_digests *a, const struct tls_digests *b)
{
    return memcmp(a->of, b->of, sizeof(a->of)) == 0;
}

static bool is_new(const struct srv_renewal *part, size_t file)
{
    return part->tried.of[file] != 0 && part->tried.of[file] != part->in_use.of[file];
}

/* Contents are compared, because listeners may reach one file by different paths or links. */
static bool share_new_file(const struct srv_renewal *a, const struct srv_renewal *b)
{
    for (size_t i = 0; i < TLS_FILES; i++) {
        for (size_t k = 0; k < TLS_FILES; k++) {
            if (is_new(a, i) && is_new(b, k) && a->tried.of[i] == b->tried.of[k])
                return true;
        }
    }
    return false;
}

/* A listener that is held back holds back those that share its other new files. */
static void hold_back_sharers(struct srv_renewal *parts, size_t count,
                              const struct srv_renewal *refusing, const char *origin)
{
    for (size_t i = 0; i < count; i++) {
        struct srv_renewal *part = &parts[i];
        if (part->load.loaded == NULL || part->independent || !share_new_file(part, refusing))
            continue;
        srv_store_load_discard(&part->load);
        part->load.error = kb_asprintf("listener %s refuses the new files", origin);
        hold_back_sharers(parts, count, part, origin);
    }
}

bool srv_renewal_run(struct srv_renewal *parts, size_t count)
{
    bool any_loaded = false;
    for (size_t i = 0; i < count; i++)
        parts[i].tried = srv_store_load_digests(&parts[i].load);
    for (size_t i = 0; i < count; i++) {
        if (parts[i].forced || !same_digests(&parts[i].tried, &parts[i].in_use))
            srv_store_load_run(&parts[i].load);
        any_loaded |= parts[i].load.loaded != NULL;
    }
    /* Otherwise the listeners may have checked different contents. */
    for (size_t i = 0; any_loaded && i < count; i++) {
        const struct tls_digests now = srv_store_load_digests(&parts[i].load);
        if (!same_digests(&now, &parts[i].tried))
            return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (parts[i].load.error != NULL)
            hold_back_sharers(parts, count, &parts[i], parts[i].load.setting->name);
    }
    return true;
}
