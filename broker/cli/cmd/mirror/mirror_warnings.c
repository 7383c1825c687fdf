/* Warns of what applications would meet after a switch: old offsets, repeated records and Deny
 * ACLs. Also warns of the data that applications which stayed on the source have written there. */
#include "broker/cli/cmd/mirror/mirror.h"

void cli_mirror_add_offsets_json(const Kvorum__MirrorSyncStatus *s, json_t *o)
{
    const Kvorum__MirrorSyncStatus__Topic *held = s->offsets_held;
    (void)json_object_set_new(o, "offsets_age_ms",
                              cli_number_json(s->has_offsets_age_ms, (int64_t)s->offsets_age_ms));
    (void)json_object_set_new(
        o, "offsets_wait_for",
        held != NULL ? cli_mirror_reason_json(kw_str_of(held->name), held->reason) : json_null());
}

void cli_mirror_print_held(const struct cli_mirror_run *run)
{
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    const Kvorum__MirrorSyncStatus__Topic *held = s != NULL ? s->offsets_held : NULL;
    if (held != NULL)
        cli_say(run->args, "group offsets wait for %.*s: %.*s (since %s)",
                CLI_STR(kw_str_of(held->name != NULL ? held->name : "the source")),
                CLI_STR(kw_str_of(held->reason)), CLI_AGE_TEXT((int64_t)s->offsets_held_ms));
}

void cli_mirror_add_promoted_json(const Kvorum__MirrorPromotedStatus *s, json_t *o)
{
    (void)json_object_set_new(
        o, "late_topics", s != NULL ? cli_mirror_reasons_json(s->late, s->n_late) : json_array());
    (void)json_object_set_new(o, "unchecked_topics",
                              s != NULL ? cli_mirror_reasons_json(s->unchecked, s->n_unchecked)
                                        : json_array());
}

void cli_mirror_print_late(struct cli_mirror_run *run, const Kvorum__MirrorPromotedStatus *s)
{
    if (s == NULL || s->late_count == 0)
        return;
    json_t *late = cli_mirror_reasons_json(s->late, s->n_late);
    cli_mirror_print_reasons(run->args, "not copied", late);
    json_decref(late);
    if (s->late_count > s->n_late)
        cli_say(run->args,
                "not copied: %zu topics that you may not describe, or that do not fit "
                "into the list",
                s->late_count - s->n_late);
    cli_say(run->args, "Stop the applications that still use these topics on the source. To switch "
                       "again, see \"A second attempt\" in the manual's page on migration.");
}

void cli_mirror_add_access_json(const Kvorum__MirrorAccessStatus *s, json_t *o)
{
    (void)json_object_set_new(o, "access_differences",
                              s != NULL ? cli_mirror_reasons_json(s->differences, s->n_differences)
                                        : json_array());
}

void cli_mirror_print_access(const struct cli_mirror_run *run, const Kvorum__MirrorAccessStatus *s)
{
    if (s == NULL || s->differences_count == 0)
        return;
    json_auto_t *list = cli_mirror_reasons_json(s->differences, s->n_differences);
    cli_mirror_print_reasons(run->args, "access differs", list);
    if (s->differences_count > s->n_differences)
        cli_say(run->args, "access differs: %zu more that do not fit into the list",
                s->differences_count - s->n_differences);
    if (s->switched)
        cli_say(run->args, "Since the switch, the mirror changes no ACL here. To take over a "
                           "change, see \"ACLs\" in the manual's page on mirrors.");
}

void cli_mirror_warn_of_switch(struct cli_mirror_run *run)
{
    const Kvorum__MirrorSyncStatus *s = run->mirror->sync;
    (void)fflush(run->args->out);
    for (size_t i = 0; s != NULL && i < s->n_repeating_groups; i++)
        cli_error("warning: share group %s: %s",
                  cli_mirror_text(run, cli_bytes_str(s->repeating_groups[i]->name)),
                  cli_mirror_text(run, kw_str_of(s->repeating_groups[i]->reason)));
    for (size_t i = 0; s != NULL && i < s->n_write_denials; i++)
        cli_error("warning: a copied ACL stops producers here: %s. If it was meant only for the "
                  "source, remove it after the switch with: kvorum acl rm",
                  cli_mirror_text(run, kw_str_of(s->write_denials[i])));
}
