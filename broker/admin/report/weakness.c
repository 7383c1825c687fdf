#include "broker/admin/report/weakness.h"

bool cli_waits_for_vote(const Kvorum__StatusResponse *s, const Kvorum__StatusBroker *b)
{
    return (b->controller_role || b->controller_only) && !b->fenced && !b->stopping &&
           !b->cordoned && !cli_ids_contain(s->voters, s->n_voters, b->node_id);
}

size_t cli_missing_voters(const Kvorum__StatusResponse *s)
{
    size_t candidates = s->n_voters;
    for (size_t i = 0; i < s->n_notices; i++) {
        if (kw_str_is(kw_str_of(s->notices[i]->key), "voter_replacement"))
            return 0;
    }
    for (size_t i = 0; i < s->n_brokers; i++)
        candidates += cli_waits_for_vote(s, s->brokers[i]);
    bool is_weak = s->n_voters > 0 && s->n_voters < CLI_VOTERS_MIN && candidates >= CLI_VOTERS_MIN;
    return is_weak ? CLI_VOTERS_MIN - s->n_voters : 0;
}

/* Ranks a node as a future voter; lower is better. A dedicated controller comes first, and then a
 * node in a zone with few voters. */
static size_t rank_of(const Kvorum__StatusResponse *s, const Kvorum__StatusBroker *b,
                      const int32_t *voters, size_t voters_count)
{
    size_t rank = b->controller_only ? 0 : voters_count + 1;
    for (size_t i = 0; i < s->n_brokers; i++)
        rank += cli_ids_contain(voters, voters_count, s->brokers[i]->node_id) &&
                kw_str_equal(kw_str_of(s->brokers[i]->rack), kw_str_of(b->rack));
    return rank;
}

const Kvorum__StatusBroker *cli_next_voter(const Kvorum__StatusResponse *s, const int32_t *voters,
                                           size_t voters_count, const int32_t *excluded,
                                           size_t excluded_count)
{
    const Kvorum__StatusBroker *best = NULL;
    size_t best_rank = SIZE_MAX;
    for (size_t i = 0; i < s->n_brokers; i++) {
        const Kvorum__StatusBroker *b = s->brokers[i];
        if (!cli_waits_for_vote(s, b) || cli_ids_contain(voters, voters_count, b->node_id) ||
            cli_ids_contain(excluded, excluded_count, b->node_id))
            continue;
        size_t rank = rank_of(s, b, voters, voters_count);
        if (rank < best_rank) {
            best = b;
            best_rank = rank;
        }
    }
    return best;
}

size_t cli_brokers_count(const Kvorum__StatusResponse *s)
{
    size_t count = 0;
    for (size_t i = 0; i < s->n_brokers; i++)
        count += !s->brokers[i]->controller_only;
    return count;
}

bool cli_warn_of_weak_quorum(const Kvorum__StatusResponse *s, json_t *list)
{
    struct kb_buf text = {0};
    int32_t voters[CLI_VOTERS_MIN];
    if (cli_missing_voters(s) == 0)
        return false;
    kb_buf_printf(&text,
                  "the quorum has %zu voter%s and survives no failure, although enough nodes are "
                  "running. To give it three: kvorum quorum add",
                  s->n_voters, CLI_PLURAL(s->n_voters));
    memcpy(voters, s->voters, s->n_voters * sizeof(voters[0]));
    for (size_t count = s->n_voters; count < CLI_VOTERS_MIN; count++) {
        const Kvorum__StatusBroker *b = cli_next_voter(s, voters, count, NULL, 0);
        if (b == NULL) /* only if the response lists a node twice */
            break;
        voters[count] = b->node_id;
        kb_buf_printf(&text, " %d", b->node_id);
    }
    cli_sentence_add(list, &text);
    return true;
}
