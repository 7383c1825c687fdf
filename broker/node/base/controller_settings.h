#ifndef NODE_BASE_CONTROLLER_SETTINGS_H
#define NODE_BASE_CONTROLLER_SETTINGS_H

/* The settings for which only the active controller's value has an effect. A node receives them
 * when it registers, which it does with every new controller, and shows them instead of its own.
 * It shows its own until then, and under a controller of a release that does not send them. */

#include "broker/node/base/state.h"
#include "coordinator/metadata/topic_config.h"
#include "proto/cluster/peer.pb-c.h"

/* On the controller. The response borrows from the arena and the node's configuration. */
void node_controller_settings_fill(const struct node *n, struct kb_arena *arena,
                                   Kvorum__RegisterResponse *response);
/* Replaces those of the previous controller with a copy. */
void node_controller_settings_take(struct node *n, int32_t controller_id,
                                   const Kvorum__RegisterResponse *response);
void node_controller_settings_free(struct node *n);

/* These results are valid until the next registration. */

/* As node_setting. *ret_node_id is the node whose setting and dynamic configs apply. */
const struct node_setting *node_setting_in_effect(const struct node *n, const char *name,
                                                  int32_t *ret_node_id);
/* As node_static_configs. */
struct meta_static_configs node_static_configs_in_effect(const struct node *n);

#endif
