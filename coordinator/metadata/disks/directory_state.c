/* Marks directories as failed or stalled (rule 9.12). The mark is recorded first. The ticks then
 * move leaders and ISRs, so a new controller continues from the image alone. */
#include "coordinator/metadata/controller_private.h"
#include "proto/base/assert.h"
#include "proto/base/quote.h"
#include "proto/cluster/unpack.h"

void meta_emit_directory_change(struct meta_result *result, const struct meta_broker *b,
                                const struct meta_directory *d, Kc__BrokerDirectory change)
{
    Kc__BrokerChangeRecord broker = KC__BROKER_CHANGE_RECORD__INIT;
    KB_ASSERT(meta_broker_directory(b, &d->id) == d);
    KC_SET(&change, id, kc_uuid_field(&d->id));
    KC_SET(&broker, broker_id, b->id);
    KC_SET(&broker, broker_epoch, b->epoch);
    broker.directory = &change;
    meta_records_add(&result->records, META_RECORD(BROKER_CHANGE, .broker_change = &broker));
}

bool meta_directories_heartbeat(struct meta_controller *c, const struct meta_broker *b,
                                const struct meta_heartbeat_request *req,
                                struct meta_result *result)
{
    bool has_failed = false;
    for (size_t i = 0; i < req->directories_count; i++) {
        const struct meta_directory_health *h = &req->directories[i];
        const struct meta_directory *d = meta_broker_directory(b, &h->id);
        Kc__BrokerDirectory change = KC__BROKER_DIRECTORY__INIT;
        bool stalled = !h->failed && (h->full || h->stall_ms >= c->config.disk_stall_ms);
        if (d == NULL || d->path == NULL || d->failed || (!h->failed && stalled == d->stalled))
            continue;
        change.has_failed = change.failed = h->failed;
        KC_SET(&change, stalled, stalled);
        meta_emit_directory_change(result, b, d, change);
        if (h->failed)
            meta_note(result, "event=directory_offline broker=%d dir=%s", b->id, KB_QUOTE(d->path));
        else
            meta_note(result, "event=broker_disk_%s broker=%d broker_epoch=%llu dir=%s",
                      stalled ? "stalls" : "syncs_again", b->id, (unsigned long long)b->epoch,
                      KB_QUOTE(d->path));
        has_failed |= h->failed;
        c->recheck_stall = true; /* this replica may now relieve a stalled one, too */
    }
    return has_failed;
}

void meta_directories_recheck(struct meta_controller *c, const struct meta_broker *b)
{
    for (size_t i = 0; b != NULL && i < b->directories_count; i++) {
        c->recheck_all |= b->directories[i].failed;
        c->recheck_stall |= b->directories[i].stalled;
    }
}
