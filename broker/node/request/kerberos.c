#include "broker/node/request/kerberos.h"

#include "broker/node/request/private.h"
#include "proto/base/assert.h"

struct node_kerberos {
    struct kb_job job; /* first */
    struct node *node;
    TAILQ_HEAD(, node_kerberos_step) waiting;
    struct node_kerberos_step *running; /* NULL also once it is cancelled */

    /* The following members belong to the job. login is NULL while no job runs. */
    struct ks_gssapi_login *login;
    struct kb_buf message;
    struct kb_buf reply;
    enum ks_step result;
};

static int run_job(struct kb_job *job, struct kb_fs *fs)
{
    struct node_kerberos *k = (struct node_kerberos *)job;
    k->result = k->login->acceptor->step(k->login, ks_view(&k->message), &k->reply);
    return 0;
}

static void finish_job(struct kb_job *job, int result);

static void start_next(struct node_kerberos *k)
{
    struct node_kerberos_step *step = TAILQ_FIRST(&k->waiting);
    if (step == NULL || k->login != NULL)
        return;
    TAILQ_REMOVE(&k->waiting, step, entries_);
    k->running = step;
    k->login = step->login;
    step->login = NULL;
    kb_buf_append(&k->message, step->message.data, step->message.size);
    k->job = (struct kb_job){.run = run_job, .done = finish_job};
    kb_env_job(k->node->env, &k->job);
}

static void finish_job(struct kb_job *job, int result)
{
    struct node_kerberos *k = (struct node_kerberos *)job;
    struct node_kerberos_step *step = k->running;
    struct kb_buf reply = k->reply;
    if (step != NULL)
        step->login = k->login;
    else
        (void)ks_gssapi_login_free(k->login);
    k->running = NULL;
    k->login = NULL;
    k->reply = (struct kb_buf){0};
    kb_buf_release(&k->message);
    if (step != NULL)
        step->done(step, k->result, ks_view(&reply));
    kb_buf_release(&reply);
    start_next(k);
}

void node_kerberos_submit(struct node *n, struct node_kerberos_step *step)
{
    struct node_kerberos *k = n->clients->kerberos;
    KB_ASSERT(step->login != NULL);
    if (k == NULL) {
        k = n->clients->kerberos = kb_new(struct node_kerberos);
        k->node = n;
        TAILQ_INIT(&k->waiting);
    }
    /* Logins with a verified ticket go first. Otherwise a crowd would time out together. */
    if (step->login->principal[0] != '\0')
        TAILQ_INSERT_HEAD(&k->waiting, step, entries_);
    else
        TAILQ_INSERT_TAIL(&k->waiting, step, entries_);
    start_next(k);
}

void node_kerberos_cancel(struct node *n, struct node_kerberos_step *step)
{
    struct node_kerberos *k = n->clients->kerberos;
    if (k->running == step)
        k->running = NULL;
    else
        TAILQ_REMOVE(&k->waiting, step, entries_);
    step->login = ks_gssapi_login_free(step->login);
}

struct node_kerberos *node_kerberos_free(struct node_kerberos *k)
{
    if (k == NULL)
        return NULL;
    KB_ASSERT(k->running == NULL);
    KB_ASSERT(TAILQ_EMPTY(&k->waiting));
    (void)ks_gssapi_login_free(k->login);
    kb_buf_release(&k->message);
    kb_buf_release(&k->reply);
    return kb_free(k);
}
