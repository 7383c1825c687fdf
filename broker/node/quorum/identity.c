/* Founding and joining (rule 11): who the first voters are, by directory id.
 *
 * A blank voter founds only when the hellos of this process life show every configured voter blank
 * and of the same list. It persists that list with the directory ids (kvorum.founding) before its
 * Raft core exists, and so before it can vote. A node that has met a cluster joins it as an
 * observer instead. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/node/peer/discovery.h"
#include "broker/node/peer/hello.h"
#include "broker/node/quorum/history.h"
#include "broker/node/quorum/private.h"
#include "broker/node/quorum/identity.h"
#include "broker/node/quorum/witnesses.h"
#include "proto/base/blank_crc.h"
#include "proto/base/mutant.h"

/* Later formats of the founding file start with this and their number. Format 1 has no header. */
#define FOUNDING_HEADER "kvorum-founding "

enum founding_state { FOUNDING_NONE, FOUNDING_WRITING, FOUNDING_DONE };

/* What a configured voter's hello said in this process life. */
struct voter_hello {
    bool seen;
    bool blank;
    bool same_list;
    bool broker_only;
    char *configured_cluster_id; /* NULL = none */
    char *listed_ids;            /* for the log */
    struct kb_uuid directory_id;
};

struct node_identity {
    struct node *node;
    enum founding_state founding;
    bool joined; /* a hello of a cluster was seen, or we belong to one */
    struct voter_hello hellos[NODE_VOTERS_MAX]; /* in the order of node_config.voters */
    struct node_founding_voter voters[NODE_VOTERS_MAX];
    size_t voters_count;
    struct kb_timer *solo_delay;        /* NULL until the delay starts */
    struct quorum_witnesses *witnesses; /* NULL until the probes start */
    struct kb_log_rate rate;
};

/* A node that is listed under several addresses has the entry of the first. */
static struct voter_hello *hello_of(struct node_identity *d, int32_t id)
{
    const struct node_voter_config *v = node_configured_voter(d->node, id);
    return v != NULL ? &d->hellos[v - d->node->config.voters] : NULL;
}

/* ---- the founding file: a checksum, and one line "id directory-id" per voter ---- */

static int founding_parse(struct node_identity *d, const char *text)
{
    size_t count = 0;
    int id = 0;
    char uuid[KB_UUID_TEXT_SIZE];
    int used = 0;
    if (strncmp(text, FOUNDING_HEADER, strlen(FOUNDING_HEADER)) == 0)
        return -KB_EUNSUPPORTED;
    if (!kb_blank_crc_holds(kb_view_str(text)) && !KB_MUTANT("founding-crc-ignored"))
        return -KB_ECORRUPT;
    while (sscanf(text, "%d %22s\n%n", &id, uuid, &used) == 2) {
        if (count == NODE_VOTERS_MAX || kb_uuid_parse(uuid, &d->voters[count].directory_id) < 0)
            return -KB_ECORRUPT;
        d->voters[count++].id = id;
        text += used;
    }
    if (*text != '\0' || count == 0)
        return -KB_ECORRUPT;
    d->voters_count = count;
    return 0;
}

static void founding_written(void *arg, int result)
{
    struct node_identity *d = arg;
    if (result < 0)
        return; /* the directory has reported it and ends the process */
    d->founding = FOUNDING_DONE;
    kb_log_info("identity", "event=founding voters=%zu", d->voters_count);
    node_quorum_begin(d->node);
}

static void founding_persist(struct node_identity *d)
{
    struct node *n = d->node;
    struct kb_buf lines = {0};
    struct kb_buf text = {0};
    for (size_t i = 0; i < d->voters_count; i++) {
        char uuid[KB_UUID_TEXT_SIZE];
        kb_uuid_format(&d->voters[i].directory_id, uuid);
        kb_buf_printf(&lines, "%d %s\n", d->voters[i].id, uuid);
    }
    kb_blank_crc_format(kb_view_of(lines.data, lines.size), &text);
    kb_buf_release(&lines);
    d->founding = FOUNDING_WRITING;
    log_dir_write_file(node_metadata_store(n), NODE_FOUNDING_FILE, text.data, text.size,
                       founding_written, d);
    kb_buf_release(&text);
}

/* ---- decisions ---- */

static char *describe_other_list(const struct node *n, const struct voter_hello *h)
{
    struct kb_buf text = {0};
    kb_buf_printf(&text,
                  "has another controller.quorum.%s: it lists nodes [%.200s], and this node [",
                  node_discovery_enabled(n) ? "bootstrap.servers" : "voters",
                  h->listed_ids != NULL ? h->listed_ids : "");
    for (size_t i = 0; i < n->config.voters_count; i++)
        kb_buf_printf(&text, "%s%d", i > 0 ? "," : "", n->config.voters[i].id);
    kb_buf_printf(&text,
                  "]. Give all controllers the same list, and restart those that you change");
    return (char *)text.data;
}

/* Logs why this voter's hello forbids a bootstrap, if it does. */
static bool forbids_founding(struct node_identity *d, int32_t id, const struct voter_hello *h)
{
    struct node *n = d->node;
    const char *agreed = node_identity_agreed_id(n);
    char *why = NULL;
    if (!h->blank)
        why = kb_strdup("belongs to a cluster, and this node's data directory is empty");
    else if (!h->same_list)
        why = describe_other_list(n, h);
    else if (agreed != NULL && h->configured_cluster_id != NULL &&
             strcmp(h->configured_cluster_id, agreed) != 0)
        why = kb_asprintf("has cluster.id %.64s, another voter has %.64s", h->configured_cluster_id,
                          agreed);
    else
        return false;
    kb_log_rate_warn(&d->rate, node_now(n), "identity", "event=not_founding why=\"node %d %s\"", id,
                     why);
    (void)kb_free(why);
    return true;
}

static int voter_order(const void *a, const void *b)
{
    const struct node_founding_voter *x = a;
    const struct node_founding_voter *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* A list of addresses may name a node twice, a broker-only node, or an even number of nodes. Every
 * founder has the same list, so all choose the same voters. */
static void choose_voters(struct node_identity *d)
{
    struct node *n = d->node;
    d->voters_count = 0;
    for (size_t i = 0; i < n->config.voters_count; i++) {
        int32_t id = n->config.voters[i].id;
        const struct voter_hello *h = &d->hellos[i];
        if (hello_of(d, id) == h && !(node_discovery_enabled(n) && h->broker_only))
            d->voters[d->voters_count++] = (struct node_founding_voter){
                .id = id,
                .directory_id = id == n->config.node_id ? n->directory_id : h->directory_id};
    }
    if (!node_discovery_enabled(n))
        return;
    qsort(d->voters, d->voters_count, sizeof(d->voters[0]), voter_order);
    if (d->voters_count % 2 != 0)
        return;
    d->voters_count--;
    kb_log_warn("identity",
                "event=even_voters without_vote=%d why=\"an even number of voters tolerates no "
                "more failures than one less\"",
                d->voters[d->voters_count].id);
}

static void on_solo_delay(void *node)
{
    node_identity_check(node);
}

/* The first node of a cluster that has grown may still list only itself. If it loses its data, the
 * only sign of that cluster is that the other nodes keep dialling it (rule 11.6). */
static bool waits_for_cluster(struct node_identity *d)
{
    struct node *n = d->node;
    if (n->config.voters_count > 1 || n->config.solo_bootstrap_delay_ms == 0)
        return false;
    if (d->solo_delay == NULL) {
        d->solo_delay = kb_timer_new(n->env, on_solo_delay, n);
        kb_timer_arm(d->solo_delay, n->config.solo_bootstrap_delay_ms);
    }
    return kb_timer_armed(d->solo_delay) || n->state != NODE_JOINING;
}

static bool waits_for_witnesses(struct node_identity *d)
{
    if (d->node->config.witnesses_count == 0)
        return false;
    if (d->witnesses == NULL)
        d->witnesses = quorum_witnesses_new(d->node, node_identity_check);
    return !quorum_witnesses_are_empty(d->witnesses);
}

static void founding_check(struct node_identity *d)
{
    struct node *n = d->node;
    size_t absent = 0;
    if (d->founding != FOUNDING_NONE || d->joined || n->config.observer ||
        !node_discovery_complete(n))
        return;
    if (hello_of(d, n->config.node_id) == NULL)
        return; /* not listed: it joins the cluster that the listed nodes form */
    if (waits_for_witnesses(d))
        return;
    for (size_t i = 0; i < n->config.voters_count; i++) {
        int32_t id = n->config.voters[i].id;
        const struct voter_hello *h = &d->hellos[i];
        if (id == n->config.node_id || hello_of(d, id) != h)
            continue;
        if (!h->seen)
            absent++;
        else if (forbids_founding(d, id, h))
            return;
    }
    if (absent > 0 && (node_discovery_enabled(n) || !n->config.found_without_absent_voters ||
                       absent * 2 >= n->config.voters_count))
        return;
    if (waits_for_cluster(d))
        return;
    choose_voters(d);
    founding_persist(d);
}

static bool lists_voter(const Kvorum__PeerHello *h, int32_t id)
{
    for (size_t i = 0; i < h->n_voters; i++) {
        if (h->voters[i]->node_id == id)
            return true;
    }
    return false;
}

static bool same_voters(const struct node *n, const Kvorum__PeerHello *h)
{
    for (size_t i = 0; i < h->n_voters; i++) {
        if (node_configured_voter(n, h->voters[i]->node_id) == NULL)
            return false;
    }
    for (size_t i = 0; i < n->config.voters_count; i++) {
        if (!lists_voter(h, n->config.voters[i].id))
            return false;
    }
    return true;
}

/* A new string, or NULL for an empty list. */
static char *listed_ids(const Kvorum__PeerHello *h)
{
    struct kb_buf text = {0};
    for (size_t i = 0; i < h->n_voters && i < NODE_VOTERS_MAX; i++)
        kb_buf_printf(&text, "%s%d", i > 0 ? "," : "", h->voters[i]->node_id);
    return (char *)text.data;
}

void node_identity_hello(struct node *n, struct node_peer *p, const Kvorum__PeerHello *h)
{
    struct node_identity *d = n->identity;
    if (d->joined || d->founding == FOUNDING_NONE)
        node_history_hello(n, h);
    if (!n->blank && h->voter && h->cluster_id != NULL) {
        n->quorum->controller_heard = true;
        node_quorum_begin(n);
    }
    if (h->cluster_id != NULL && n->cluster_id == NULL && !d->joined &&
        d->founding == FOUNDING_NONE) {
        d->joined = true;
        kb_log_info("identity", "event=joining cluster=%.40s through=%d", h->cluster_id, p->id);
        node_quorum_begin(n);
        return;
    }
    struct voter_hello *v = hello_of(d, p->id);
    if (v == NULL || !node_discovery_complete(n) || lists_voter(h, -1))
        return; /* each side dials when its list is complete, so another hello follows */
    (void)kb_free(v->configured_cluster_id);
    v->configured_cluster_id = h->configured_cluster_id != NULL
                                   ? kb_strdup(h->configured_cluster_id)
                                   : NULL;
    (void)kb_free(v->listed_ids);
    v->listed_ids = listed_ids(h);
    v->broker_only = !h->voter;
    v->seen = true;
    v->blank = h->cluster_id == NULL;
    v->same_list = same_voters(n, h);
    v->directory_id = p->directory;
    founding_check(d);
}

bool node_identity_founded(const struct node *n)
{
    return n->identity->founding == FOUNDING_DONE;
}

size_t node_identity_voters(const struct node *n, const struct node_founding_voter **ret)
{
    *ret = n->identity->voters;
    return n->identity->founding == FOUNDING_DONE ? n->identity->voters_count : 0;
}

const char *node_identity_agreed_id(const struct node *n)
{
    const char *id = n->config.cluster_id;
    for (size_t i = 0; id == NULL && i < n->config.voters_count; i++)
        id = n->identity->hellos[i].configured_cluster_id;
    return id;
}

void node_identity_founding_levels(struct node *n, struct meta_records *ret)
{
    const struct node_identity *d = n->identity;
    struct meta_supported own = node_config_supported(&n->config);
    for (int id = 0; id < META_FEATURE_COUNT; id++) {
        int16_t level = own.range[id].max;
        for (size_t i = 0; i < d->voters_count; i++) {
            const struct node_peer *p = node_peer_find(n, d->voters[i].id);
            if (p != NULL && p->incarnation != 0 && p->supported.range[id].max < level)
                level = p->supported.range[id].max;
        }
        if (level > meta_feature_table[id].level_min)
            meta_records_add_feature(ret, (enum meta_feature_id)id, level);
    }
}

static void adopted(void *arg, int result)
{
    (void)arg;
    (void)result; /* the directory reports failures itself */
}

void node_identity_adopt(struct node *n, const char *cluster_id)
{
    if (n->cluster_id != NULL)
        return;
    n->cluster_id = kb_strdup(cluster_id);
    n->blank = false;
    n->identity->joined = true;
    log_dir_set_cluster_id(node_metadata_store(n), cluster_id, adopted, n);
    node_links_recheck(n);
    kb_log_info("identity", "event=cluster cluster=%s", cluster_id);
}

/* ---- start ---- */

int node_identity_start(struct node *n, const char *founding_text)
{
    struct node_identity *d = kb_new(struct node_identity);
    d->node = n;
    n->identity = d;
    if (founding_text != NULL) {
        int r = founding_parse(d, founding_text);
        if (r == -KB_EUNSUPPORTED || (r < 0 && n->blank))
            return r; /* who may have voted in that set must not forget it */
        if (r < 0)    /* the log's sets rule (11.2) */
            kb_log_error("identity", "event=founding_damaged file=%s/" NODE_FOUNDING_FILE,
                         n->config.log_dir);
        else
            d->founding = FOUNDING_DONE;
    }
    if (!n->blank || n->quorum->founding_id != 0) /* the node has rejoined a cluster */
        d->joined = true;
    return 0;
}

bool node_identity_ready(const struct node *n)
{
    return n->identity->joined || n->identity->founding == FOUNDING_DONE;
}

void node_identity_check(struct node *n)
{
    founding_check(n->identity);
}

void node_identity_free(struct node *n)
{
    for (size_t i = 0; n->identity != NULL && i < NODE_VOTERS_MAX; i++) {
        (void)kb_free(n->identity->hellos[i].configured_cluster_id);
        (void)kb_free(n->identity->hellos[i].listed_ids);
    }
    if (n->identity != NULL) {
        (void)kb_timer_free(n->identity->solo_delay);
        (void)quorum_witnesses_free(n->identity->witnesses);
    }
    n->identity = kb_free(n->identity);
}

/* Rule 11.2: what the first leader of a new cluster writes first. */
void node_founding_records(struct node *n, struct meta_records *ret)
{
    const struct node_founding_voter *list = NULL;
    size_t count = node_identity_voters(n, &list);
    struct meta_voter *voters = kb_new_array(struct meta_voter, count);
    char made[KB_UUID_TEXT_SIZE];
    struct kb_uuid id;
    uint8_t random[16];
    kb_env_random(n->env, random, sizeof(random));
    kb_uuid_from_random(&id, random);
    kb_uuid_format(&id, made);
    for (size_t i = 0; i < count; i++) {
        voters[i].id = list[i].id;
        voters[i].directory = list[i].directory_id;
        voters[i].host = n->controller_listener->advertised_host;
        voters[i].port = n->controller_listener->advertised_port;
        for (size_t k = 0; k < n->config.voters_count; k++) {
            if (n->config.voters[k].id != list[i].id)
                continue;
            voters[i].host = n->config.voters[k].host;
            voters[i].port = n->config.voters[k].port;
        }
    }
    const char *agreed = node_identity_agreed_id(n);
    struct meta_founding f = {
        .cluster_id = agreed != NULL ? agreed : made,
        .founding_id = n->process_id,
        .voters = voters,
        .voters_count = count,
        .topic_configs = n->static_configs,
        .topic_configs_count = n->static_configs_count,
    };
    meta_records_add_founding(ret, &f);
    node_identity_founding_levels(n, ret);
    (void)kb_free(voters);
}
