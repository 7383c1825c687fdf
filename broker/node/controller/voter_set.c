#include "broker/node/controller/voter_set.h"

#include <string.h>

#include "proto/base/assert.h"

void node_voter_set_init(struct node_voter_set *s, const struct meta_image *image)
{
    const struct meta_voter *voters = NULL;
    const struct meta_voter *retired = NULL;
    s->voters_count = meta_image_voters(image, &voters);
    s->retired_count = meta_image_retired(image, &retired);
    KB_ASSERT(s->voters_count <= RAFT_VOTERS_MAX && s->retired_count <= META_RETIRED_MAX);
    for (size_t i = 0; i < s->voters_count; i++)
        s->voters[i] = voters[i];
    for (size_t i = 0; i < s->retired_count; i++)
        s->retired[i] = retired[i];
}

const struct meta_voter *node_voter_set_find(const struct node_voter_set *s, int32_t id)
{
    for (size_t i = 0; i < s->voters_count; i++) {
        if (s->voters[i].id == id)
            return &s->voters[i];
    }
    return NULL;
}

void node_voter_set_add(struct node_voter_set *s, struct meta_voter voter)
{
    KB_ASSERT(s->voters_count < RAFT_VOTERS_MAX);
    size_t at = s->voters_count++;
    for (; at > 0 && s->voters[at - 1].id > voter.id; at--)
        s->voters[at] = s->voters[at - 1];
    s->voters[at] = voter;
}

/* Returns the new count. */
static size_t erase(struct meta_voter *list, size_t count, int32_t id)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (list[i].id != id)
            list[kept++] = list[i];
    }
    return kept;
}

void node_voter_set_retire(struct node_voter_set *s, int32_t id)
{
    const struct meta_voter *voter = node_voter_set_find(s, id);
    KB_ASSERT(voter != NULL);
    if (s->retired_count == META_RETIRED_MAX)
        memmove(s->retired, s->retired + 1, --s->retired_count * sizeof(s->retired[0]));
    s->retired[s->retired_count++] = (struct meta_voter){.id = id, .directory = voter->directory};
    s->voters_count = erase(s->voters, s->voters_count, id);
}

bool node_voter_set_remove(struct node_voter_set *s, int32_t id)
{
    size_t before = s->voters_count + s->retired_count;
    s->voters_count = erase(s->voters, s->voters_count, id);
    s->retired_count = erase(s->retired, s->retired_count, id);
    return s->voters_count + s->retired_count < before;
}

void node_voter_set_write(const struct node_voter_set *s, struct meta_records *ret)
{
    meta_records_add_voters(ret, s->voters, s->voters_count, s->retired, s->retired_count);
}
