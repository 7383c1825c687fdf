#ifndef NODE_CONTROLLER_LOG_SURVEY_H
#define NODE_CONTROLLER_LOG_SURVEY_H

/* The active controller's LogInfo requests, which fill the surveys of unclean elections. */

#include "broker/node/base/state.h"
#include "coordinator/metadata/survey.h"

/* result 0: the survey is complete, and this node is still the active controller. -KB_ETIMEDOUT:
 * the deadline came first. -KB_ECLOSED: the node has resigned or is being freed. The survey is
 * borrowed for the call, and is NULL unless result is 0. */
typedef void node_log_survey_fn(void *arg, int result, const struct meta_survey *survey);

/* Take over a survey of the active controller and complete it. 0: fn is called once, in a later
 * event. -KB_ELIMIT: too many are running; the survey is freed and fn is not called. */
int node_log_survey_start(struct node *n, struct meta_survey *survey, uint64_t deadline_ms,
                          node_log_survey_fn *fn, void *arg);
/* Ask the replicas that have not responded, also for the controller's own survey, and end the
 * surveys that are complete. The node may have resigned when this returns. */
void node_log_surveys_tick(struct node *n, uint64_t now_ms);

struct node_log_surveys;
/* End all with -KB_ECLOSED, after they were detached from the node. Accepts NULL; returns NULL. */
struct node_log_surveys *node_log_surveys_free(struct node_log_surveys *all);

#endif
