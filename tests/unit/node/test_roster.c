/* Which directories a start opens, formats, leaves offline or refuses, and the file that tells it.
 * The node has had the directories 1, 2 and 3 at /a, /b and /c, with its metadata log in /a. */
#include <stdio.h>

#include "broker/node/base/roster.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "tests/unit/unit.h"

enum { NODE_ID = 7, DIRS_MAX = 4 };

/* A directory is a path and a word: a digit for its id, '-' if it is empty or '!' if unreadable,
 * then letters for what it has: r the roster, d a damaged one, m the metadata log, x the mark of a
 * replacement, b no cluster id, o another cluster's, n another node id, s no replicas, c a metadata
 * log from the last shutdown, e one from an earlier one, p other voters.
 *
 * A result has a word for each directory but the first: "open", or "offline" and its id. */
static const struct {
    const char *name;
    const char *dirs[DIRS_MAX][2];
    const char *result; /* or a part of the reason for a refusal, after '!' */
} cases[] = {
    {"a new node", {{"/a", "-"}, {"/b", "-"}}, "open"},
    {"a crash in the first start", {{"/a", "1b"}, {"/b", "2b"}, {"/c", "-"}}, "open open"},
    {"one directory gains a second", {{"/a", "1m"}, {"/b", "-"}}, "open"},
    {"the new one is listed first", {{"/b", "-"}, {"/a", "1m"}}, "!log is in /a, not in /b"},
    {"also after it was formatted", {{"/b", "2b"}, {"/a", "1m"}}, "!log is in /a, not in /b"},
    {"a restart", {{"/a", "1rm"}, {"/b", "2r"}, {"/c", "3r"}}, "open open"},
    {"a further disk", {{"/a", "1rm"}, {"/b", "2r"}, {"/d", "-"}}, "open open"},
    {"an unmounted disk", {{"/a", "1rm"}, {"/b", "-"}, {"/c", "3r"}}, "offline2 open"},
    {"an unreadable disk", {{"/a", "1rm"}, {"/b", "2r"}, {"/c", "!"}}, "open offline3"},
    {"an unreadable new disk", {{"/a", "1rm"}, {"/d", "!"}}, "!cannot be read"},
    {"a replaced disk", {{"/a", "1rm"}, {"/b", "-x"}}, "open"},
    {"a crash after it was formatted", {{"/a", "1rm"}, {"/b", "5bx"}}, "open"},
    {"a directory under the mount point", {{"/a", "1rm"}, {"/b", "5"}}, "offline2"},
    {"an old disk at a new path", {{"/a", "1rm"}, {"/b", "2r"}, {"/d", "5r"}}, "open open"},
    {"two disks changed places", {{"/a", "1rm"}, {"/b", "3r"}, {"/c", "2r"}}, "open open"},
    {"a disk left its path empty", {{"/a", "1rm"}, {"/b", "-"}, {"/d", "2r"}}, "offline0 open"},
    {"a damaged roster", {{"/a", "1dm"}, {"/b", "-"}, {"/c", "3r"}}, "offline2 open"},
    {"and no other copy", {{"/a", "1dm"}, {"/b", "-"}}, "offline0"},
    {"the metadata disk is unmounted", {{"/a", "-"}, {"/b", "2r"}}, "!Mount its disk"},
    {"before a roster was copied", {{"/a", "-"}, {"/b", "2"}}, "!Mount its disk"},
    {"the metadata disk is unreadable", {{"/a", "!"}, {"/b", "2r"}}, "!cannot be read"},
    {"the metadata disk is replaced", {{"/a", "-x"}, {"/b", "2r"}, {"/c", "-"}}, "open offline3"},
    {"log.dirs is reordered", {{"/b", "2r"}, {"/a", "1rm"}}, "!metadata.log.dir=/a"},
    {"the first one is dropped", {{"/b", "2r"}}, "!log is in /a, not in /b"},
    {"no mark makes up for that", {{"/b", "2rx"}}, "!log is in /a, not in /b"},
    {"the metadata log is moved", {{"/b", "2rc"}, {"/a", "1r"}}, "open"},
    {"and its disk is dropped", {{"/b", "2rc"}}, ""},
    {"it is moved to a new disk", {{"/d", "-c"}, {"/a", "1"}}, "open"},
    {"or to an empty mount point", {{"/b", "-c"}, {"/a", "1r"}}, "!Mount its disk"},
    {"it is copied", {{"/b", "2rc"}, {"/a", "1rc"}}, "!leave no copy"},
    {"it is stale", {{"/b", "2re"}, {"/a", "1r"}}, "!stale copy"},
    {"it has no origin", {{"/b", "2rm"}, {"/a", "1r"}}, "!stale copy"},
    {"it is deleted", {{"/b", "2rp"}, {"/a", "1r"}}, "open"},
    {"on a single node", {{"/b", "2r"}, {"/a", "1r"}}, "!no other node"},
    {"the others are dropped", {{"/a", "1rm"}}, ""},
    {"the last log directory is gone", {{"/a", "1rms"}, {"/b", "-"}}, "!no log directory"},
    {"a copy of a directory", {{"/a", "1rm"}, {"/b", "2r"}, {"/d", "2r"}}, "!same directory id"},
    {"another node's disk", {{"/a", "1rm"}, {"/b", "5n"}}, "!belongs to node 8"},
    {"another cluster's disk", {{"/a", "1rm"}, {"/b", "5o"}}, "!belongs to cluster other"},
};

static struct kb_uuid id_of(int number)
{
    return (struct kb_uuid){{(uint8_t)number}};
}

static struct node_roster usual_roster(void)
{
    static const char *const paths[] = {"/a", "/b", "/c"};
    struct node_roster r = {0};
    for (int i = 0; i < 3; i++) {
        struct kb_uuid id = id_of(i + 1);
        node_roster_add(&r, &id, paths[i]);
    }
    return r;
}

static struct node_dir_survey survey_of(const char *path, const char *word)
{
    struct node_dir_survey s = {
        .path = path,
        .holds_replicas = strchr(word, 's') == NULL,
        .result = word[0] == '-'   ? -KB_ENOENT
                  : word[0] == '!' ? -KB_EIO
                                   : 0,
        .why = "it cannot be read",
        .has_metadata_log = strpbrk(word, "mce") != NULL,
        .has_peers = strchr(word, 'p') != NULL,
        .replaced = strchr(word, 'x') != NULL,
        .roster_damaged = strchr(word, 'd') != NULL,
    };
    if (strpbrk(word, "ce") != NULL)
        s.metadata_origin = (struct log_origin){.node_id = NODE_ID,
                                                .directory_id = id_of(1),
                                                .broker_epoch = strchr(word, 'c') != NULL ? 20
                                                                                          : 10};
    if (s.result != 0)
        return s;
    s.broker_epoch = 20;
    s.meta.directory_id = id_of(word[0] - '0');
    s.meta.node_id = strchr(word, 'n') != NULL ? NODE_ID + 1 : NODE_ID;
    if (strchr(word, 'b') == NULL)
        (void)snprintf(s.meta.cluster_id, sizeof(s.meta.cluster_id), "%s",
                       strchr(word, 'o') != NULL ? "other" : "ours");
    if (strchr(word, 'r') != NULL)
        s.roster = usual_roster();
    return s;
}

START_TEST(plan__follows_the_table)
{
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct node_dir_survey surveys[DIRS_MAX];
        struct node_dir_plan plans[DIRS_MAX] = {0};
        struct kb_buf got = {0};
        char *reason = NULL;
        size_t count = 0;
        for (; count < DIRS_MAX && cases[i].dirs[count][0] != NULL; count++)
            surveys[count] = survey_of(cases[i].dirs[count][0], cases[i].dirs[count][1]);
        int r = node_roster_plan(surveys, count, NODE_ID, NULL, plans, &reason);
        kb_buf_printf(&got, "%s", r < 0 ? reason : "");
        for (size_t k = 1; k < count && r == 0; k++) {
            kb_buf_printf(&got, "%s%s", k > 1 ? " " : "", plans[k].offline ? "offline" : "open");
            if (plans[k].offline != NULL)
                kb_buf_printf(&got, "%d", plans[k].id.bytes[0]);
        }
        kb_buf_append(&got, "", 1);
        const char *want = cases[i].result;
        const char *text = (const char *)got.data;
        ck_assert_msg(want[0] == '!' ? r < 0 && strstr(text, want + 1) != NULL
                                     : r == 0 && strcmp(text, want) == 0,
                      "%s: %s", cases[i].name, text);
        for (size_t k = 0; k < count; k++) {
            node_roster_release(&surveys[k].roster);
            (void)kb_free(plans[k].offline);
        }
        (void)kb_free(reason);
        kb_buf_release(&got);
    }
}
END_TEST

/* Otherwise a typing error in log.dirs would let the next start format an unmounted disk. */
START_TEST(merge__keeps_paths_that_are_no_longer_listed)
{
    struct node_roster old = usual_roster();
    struct node_roster r = {0};
    node_roster_add(&r, &old.entries[0].id, "/a");
    node_roster_add(&r, &old.entries[1].id, "/moved");
    node_roster_merge(&r, &old);
    ck_assert_uint_eq(r.count, 4);
    ck_assert_str_eq(r.entries[2].path, "/b");
    ck_assert(kb_uuid_is_zero(&r.entries[2].id));
    ck_assert_str_eq(r.entries[3].path, "/c");
    ck_assert(kb_uuid_equal(&r.entries[3].id, &old.entries[2].id));
    node_roster_release(&r);
    node_roster_release(&old);
}
END_TEST

START_TEST(parse__reads_what_was_written_and_nothing_damaged)
{
    struct node_roster r = usual_roster();
    struct node_roster read = {0};
    struct kb_buf text = {0};
    node_roster_add(&r, &(struct kb_uuid){{0}}, "/with blanks/and\ra return ");
    node_roster_format(&r, &text);
    for (size_t i = 0; i < text.size; i++) {
        ck_assert_int_eq(node_roster_parse(kb_view_of(text.data, i), &read), -KB_ECORRUPT);
        text.data[i] ^= 1;
        ck_assert_int_eq(node_roster_parse(kb_view_of(text.data, text.size), &read), -KB_ECORRUPT);
        text.data[i] ^= 1;
    }
    ck_assert_int_eq(node_roster_parse(kb_view_of(text.data, text.size), &read), 0);
    ck_assert(node_roster_equal(&r, &read));
    node_roster_release(&read);
    node_roster_release(&r);
    kb_buf_release(&text);
}
END_TEST

START_TEST(origin__is_read_back_only_if_no_bit_has_changed)
{
    const struct log_origin written = {NODE_ID, id_of(1), 20, 100, 90, 5000};
    struct log_origin read;
    struct kb_buf text = {0};
    log_origin_format(&written, &text);
    ck_assert_int_eq(log_origin_parse(kb_view_of(text.data, text.size), &read), 0);
    ck_assert(read.broker_epoch == 20 && read.end_offset == 100 && read.size_bytes == 5000);
    for (size_t bit = 0; bit < text.size * 8; bit++) {
        text.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
        ck_assert_int_eq(log_origin_parse(kb_view_of(text.data, text.size), &read), -KB_ECORRUPT);
        text.data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    }
    kb_buf_release(&text);
}
END_TEST

UNIT_MAIN("roster", origin__is_read_back_only_if_no_bit_has_changed, plan__follows_the_table,
          merge__keeps_paths_that_are_no_longer_listed,
          parse__reads_what_was_written_and_nothing_damaged)
