/* Progress: a bar on a terminal, otherwise an occasional line or JSON object. */
#include "broker/cli/scale/private.h"
#include "proto/base/scoped.h"

static void describe(const struct scale_progress *p, struct kb_buf *text)
{
    int64_t percent = p->bytes_total > 0 && p->done < p->total
                          ? p->bytes_done * 99 / p->bytes_total
                          : (int64_t)(p->done * 100 / p->total);
    cli_progress_bar(percent, text);
    if (p->bytes_total > 0)
        kb_buf_printf(text, " of %s", CLI_BYTES_TEXT((uint64_t)p->bytes_total));
    kb_buf_printf(text, ", %zu/%zu %s", p->done, p->total, p->things);
    if (p->waiting_for >= 0) {
        kb_buf_printf(text, ", node %d is down", p->waiting_for);
    } else if (p->crowded != NULL) {
        kb_buf_printf(text, ", waiting for space on node %d", p->crowded_node);
    } else if (p->bytes_per_s > 0 && p->done < p->total) {
        int64_t left_s = (p->bytes_total - p->bytes_done) / p->bytes_per_s + 1;
        kb_buf_printf(text, ", %s/s, ~%" PRId64 " %s left",
                      CLI_BYTES_TEXT((uint64_t)p->bytes_per_s), left_s < 120 ? left_s : left_s / 60,
                      left_s < 120 ? "s" : "min");
    }
}

static json_t *crowded_json(const struct scale_progress *p)
{
    return p->crowded != NULL ? json_pack("{s:i, s:o}", "node_id", p->crowded_node, "path",
                                          cli_str_json(p->crowded->path))
                              : json_null();
}

void scale_progress(struct scale *s, const struct scale_progress *p)
{
    KB_SCOPED_BUF text = {0};
    if (s->args->quiet || p->total == 0)
        return;
    if (s->args->json_lines) {
        cli_json_print(s->args,
                       json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:o, s:o}", "status", "running",
                                 "unit", p->things, "done", (json_int_t)p->done, "total",
                                 (json_int_t)p->total, "bytes_done", (json_int_t)p->bytes_done,
                                 "bytes_total", (json_int_t)p->bytes_total, "waiting_for",
                                 p->waiting_for >= 0 ? json_integer(p->waiting_for) : json_null(),
                                 "waiting_for_space", crowded_json(p)));
        (void)fflush(s->args->out);
        return;
    }
    if (p->crowded != NULL && !s->told_of_space)
        scale_note(s,
                   "Moves wait, because the rest of %.*s on node %d is kept for live records. Free "
                   "space on it, or cancel them: kvorum rebalance --cancel",
                   CLI_STR(p->crowded->path), p->crowded_node);
    s->told_of_space |= p->crowded != NULL;
    describe(p, &text);
    cli_progress_draw(&s->line, &text);
}

void scale_progress_end(struct scale *s)
{
    cli_progress_end(&s->line);
}
