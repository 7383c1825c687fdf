/* kvorum mirror pause, resume, recopy and rm: one request each. */
#include "broker/cli/cmd/mirror/mirror.h"

int cli_mirror_report(const struct cli_mirror_run *run, const char *status, const char *sentence)
{
    if (run->args->json)
        cli_json_print(run->args, json_pack("{s:o, s:s}", "mirror", cli_text_json(run->name),
                                            "status", status));
    else
        cli_say(run->args, "mirror %s %s", run->name, sentence);
    return CLI_OK;
}

/* These actions are flags that share their place in the request. */
static int act(struct cli_mirror_run *run, Kvorum__MirrorRequest__ActionCase action,
               const char *status, const char *sentence)
{
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    request.action_case = action;
    request.pause = true;
    int r = cli_mirror_change(run, &request);
    return r == CLI_OK ? cli_mirror_report(run, status, sentence) : r;
}

static int pause_mirror(struct cli_mirror_run *run)
{
    if (run->args->dry_run)
        return cli_mirror_report(run, "planned", "would be paused.");
    return act(run, KVORUM__MIRROR_REQUEST__ACTION_PAUSE, "paused",
               "is paused. Resume it before the source deletes records that are not copied.");
}

int cli_mirror_pause(const struct cli_args *args)
{
    return cli_mirror_with(args, "cannot pause", true, pause_mirror, NULL);
}

static int send_resume(struct cli_mirror_run *run, Kvorum__MirrorRequest *request)
{
    if (run->topics != NULL && request->n_resumed_topics == 0) {
        cli_error("%s: no topic of the mirror matches --topics. See: %s", run->what,
                  KW_COMMAND("kvorum mirror status %s", run->name));
        return CLI_NOT_FOUND;
    }
    request->action_case = KVORUM__MIRROR_REQUEST__ACTION_RESUME;
    request->resume = true;
    request->has_skip_deleted = request->skip_deleted = run->args->mirror.skip_deleted;
    return run->args->dry_run ? CLI_OK : cli_mirror_change(run, request);
}

static int resume(struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    size_t halted = 0;
    request.resumed_topics = kb_calloc(m->n_topics + 1, sizeof(char *));
    for (size_t i = 0; i < m->n_topics; i++) {
        if (run->topics != NULL && cli_mirror_selects(run, m->topics[i]->name))
            request.resumed_topics[request.n_resumed_topics++] = m->topics[i]->name;
        else
            halted += cli_topic_progress(m->topics[i]).halted > 0;
    }
    int r = send_resume(run, &request);
    (void)kb_free(request.resumed_topics);
    if (r != CLI_OK)
        return r;
    if (halted > 0)
        cli_error("warning: %zu topic%s halted. Only a command that names a topic ends its halt",
                  halted, halted == 1 ? " stays" : "s stay");
    if (run->args->dry_run)
        return cli_mirror_report(run, "planned", "would be resumed.");
    return cli_mirror_report(run, "resumed",
                             kb_arena_printf(&run->arena, "is resumed. See: %s",
                                             KW_COMMAND("kvorum mirror status %s", run->name)));
}

int cli_mirror_resume(const struct cli_args *args)
{
    if (!args->mirror.skip_deleted || args->mirror.topic_pattern != NULL)
        return cli_mirror_with(args, "cannot resume", true, resume, NULL);
    cli_error("--skip-deleted needs --topics");
    return CLI_USAGE;
}

static int plan_removal(struct cli_mirror_run *run)
{
    for (size_t i = 0; i < run->mirror->n_topics; i++) {
        if (run->mirror->topics[i]->state == CLI_COPY_WRITABLE)
            continue;
        cli_error("%s: topic %s is not writable yet. See: %s", run->what,
                  run->mirror->topics[i]->name, KW_COMMAND("kvorum mirror status %s", run->name));
        return CLI_FAILED;
    }
    return cli_mirror_report(run, "planned", "would be removed. Its topics, groups and ACLs stay.");
}

static int remove_mirror(struct cli_mirror_run *run)
{
    return act(run, KVORUM__MIRROR_REQUEST__ACTION_REMOVE, "removed",
               "is removed. Its topics, groups and ACLs stay.");
}

int cli_mirror_rm(const struct cli_args *args)
{
    return cli_mirror_with(args, "cannot remove the mirror", true,
                           args->dry_run ? plan_removal : remove_mirror, NULL);
}

static bool is_listed(char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(names[i], name) == 0)
            return true;
    }
    return false;
}

/* t is NULL if the copy has been deleted. */
static const char *recopy_plan(struct cli_mirror_run *run, const Kvorum__MirrorTopicStatus *t)
{
    const char *topic = run->args->operands[1];
    char size[16];
    if (t == NULL)
        return kb_arena_printf(&run->arena, "Topic %s is created again and copied from the source.",
                               topic);
    const struct cli_copy_progress p = cli_topic_progress(t);
    cli_bytes_text(p.size_bytes, size);
    return kb_arena_printf(
        &run->arena,
        "The copy of %s (%zu partition%s, %s) moves to the trash, and the topic is copied again. "
        "Records that the source no longer has are then only in the trash.",
        topic, p.partitions, p.partitions == 1 ? "" : "s", size);
}

static void warn_of_source(const struct cli_mirror_run *run, const Kvorum__MirrorTopicStatus *t)
{
    bool is_doubtful = cli_mirror_error(run->mirror) != NULL;
    for (size_t i = 0; i < t->n_partitions; i++) {
        struct kw_str reason = kw_str_of(t->partitions[i]->halt_reason);
        is_doubtful |= kw_str_is(reason, "deleted") || kw_str_is(reason, "cluster_changed");
    }
    if (is_doubtful)
        cli_error("warning: the source does not serve this topic now, so this may be its only "
                  "copy. See: %s",
                  KW_COMMAND("kvorum mirror status %s", run->name));
}

/* Warns of the groups that have been handed over. The source's offsets of such a group are out of
 * date, so the mirror does not copy them again. */
static void warn_of_handovers(struct cli_mirror_run *run, const char *topic)
{
    for (size_t i = 0; i < run->mirror->n_groups; i++) {
        const Kvorum__MirrorStatus__Group *g = run->mirror->groups[i];
        if (g->promoted)
            cli_error("warning: group %s has been handed over. If it reads %s, it loses those "
                      "offsets: note them first, and set them again with kvorum group reset",
                      cli_mirror_text(run, cli_bytes_str(g->name)), topic);
    }
}

static int recopy(struct cli_mirror_run *run)
{
    const Kvorum__MirrorStatus *m = run->mirror;
    const char *topic = run->args->operands[1];
    const Kvorum__MirrorTopicStatus *t = cli_mirror_topic(m, topic);
    Kvorum__MirrorRequest request = KVORUM__MIRROR_REQUEST__INIT;
    Kvorum__MirrorRequest__Recopy change = KVORUM__MIRROR_REQUEST__RECOPY__INIT;
    if (t == NULL && !is_listed(m->deleted_topics, m->n_deleted_topics, topic) &&
        !is_listed(m->recopied_topics, m->n_recopied_topics, topic)) {
        cli_error("%s: mirror %s has no topic \"%s\". See: %s", run->what, m->name, topic,
                  KW_COMMAND("kvorum mirror status %s", m->name));
        return CLI_NOT_FOUND;
    }
    if (t != NULL && t->state >= CLI_COPY_SEALING) {
        cli_error("%s: topic %s is no longer mirrored, and may have records of its own", run->what,
                  topic);
        if (m->phase != CLI_MIRROR_ENDED)
            cli_error("to give those up, delete it here and repeat this command: %s",
                      KW_COMMAND("kvorum topic rm %s", topic));
        return CLI_FAILED;
    }
    if (!run->args->json)
        cli_say(run->args, "%s", recopy_plan(run, t));
    (void)fflush(run->args->out);
    if (t != NULL) {
        warn_of_source(run, t);
        warn_of_handovers(run, topic);
    }
    if (run->args->dry_run)
        return cli_mirror_report(run, "planned", "is not changed.");
    change.topic = kc_str(topic);
    change.has_topic_id = t != NULL;
    if (t != NULL)
        change.topic_id = t->topic_id;
    request.action_case = KVORUM__MIRROR_REQUEST__ACTION_RECOPY;
    request.recopy = &change;
    int r = cli_confirm(run->args, "This replaces the topic's records.");
    if (r == CLI_OK)
        r = cli_mirror_change(run, &request);
    if (r != CLI_OK)
        return r;
    return cli_mirror_report(run, "recopying",
                             kb_arena_printf(&run->arena, "copies %s again. See: %s", topic,
                                             KW_COMMAND("kvorum mirror status %s", m->name)));
}

int cli_mirror_recopy(const struct cli_args *args)
{
    return cli_mirror_with(args, "cannot copy the topic again", true, recopy, NULL);
}
