#ifndef GROUP_CONSUMER_OPTIONS_H
#define GROUP_CONSUMER_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

enum consumer_assignor { CONSUMER_UNIFORM, CONSUMER_RANGE, CONSUMER_ASSIGNOR_COUNT };

/* The broker's group.consumer.* settings. A group config overrides each of the first three. */
struct consumer_options {
    uint32_t session_ms;
    uint32_t heartbeat_ms;
    uint32_t assignment_interval_ms;
    uint32_t members_max;
    enum consumer_assignor default_assignor;
    bool default_assignor_only;
    bool upgrade;   /* a classic group with members may become a consumer group */
    bool downgrade; /* and the reverse */
};

static inline struct consumer_options consumer_options_default(void)
{
    return (struct consumer_options){.session_ms = 45000,
                                     .heartbeat_ms = 5000,
                                     .members_max = INT32_MAX,
                                     .upgrade = true,
                                     .downgrade = true};
}

#endif
