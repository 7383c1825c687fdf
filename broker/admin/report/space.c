#include "broker/admin/report/space.h"

#include "proto/cluster/room.h"

/* One piece of advice covers reassignments and moves between directories, because both are
 * cancelled in the same way. */
static void advise_cancelling(const Kvorum__StatusResponse *s, struct kb_buf *text)
{
    const char *last = "";
    for (enum kc_copy_kind kind = 0; kind < KC_COPY_KINDS_; kind++) {
        struct kc_copy_words words = kc_copy_words(kind);
        for (size_t i = 0; i < s->n_notices; i++) {
            if (!kw_str_is(kw_str_of(s->notices[i]->key), words.key) ||
                strcmp(last, words.remedy) == 0)
                continue;
            kb_buf_printf(text, "Some of the space is taken by %s. %s ", words.name, words.remedy);
            last = words.remedy;
        }
    }
}

/* Retention of a tiered topic needs the bucket. While that fails, a shorter one frees nothing, and
 * deletes the history afterwards. A follower may not know that its leader cannot upload. */
void cli_space_remedy(const Kvorum__StatusResponse *s, struct kb_buf *text)
{
    bool tiering = s != NULL && s->bucket != NULL && s->bucket->tiering;
    bool failing = tiering && s->bucket->last_error != NULL;
    if (s != NULL)
        advise_cancelling(s, text);
    if (failing)
        kb_buf_append_str(text, "The bucket fails, so tiered topics keep their records on the "
                                "disk. Repair the bucket, and they free their space. ");
    else if (tiering)
        kb_buf_append_str(text, "Tiered topics free their space once they are uploaded, so check "
                                "the bucket and the upload lag first. ");
    kb_buf_append_str(text, "To keep all records, enlarge the volume or move replicas off it. ");
    if (s != NULL && s->stray_logs > 0)
        kb_buf_append_str(text, "Stray logs take space too, but may be the only copy of their "
                                "records (kvorum stray ls). ");
    if (!failing)
        kb_buf_printf(text,
                      "Otherwise find a large topic%s (kvorum topic ls), and delete its older "
                      "records for good (kvorum config set topic NAME retention.ms=MS). ",
                      tiering ? " that is not tiered" : "");
    if (tiering)
        kb_buf_append_str(text, "Do not shorten the retention of a tiered topic: that deletes its "
                                "history in the bucket. ");
    kb_buf_append_str(text, "Never delete log segments.");
}

void cli_full_remedy(const Kvorum__StatusResponse *s, const Kvorum__StatusVolume *v,
                     struct kb_buf *text)
{
    if (v != NULL && v->reason != NULL)
        kb_buf_printf(text, "%s Never delete log segments.", v->reason);
    else
        cli_space_remedy(s, text);
}
