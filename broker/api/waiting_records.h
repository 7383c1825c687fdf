#ifndef API_WAITING_RECORDS_H
#define API_WAITING_RECORDS_H

/* Which clients see the records of a delayed topic that are not due (rule 10.8). The client id
 * decides, because that also works for mirrors and admin commands of earlier releases. */

#include "proto/kafka/codec.h"

/* A standby needs every acknowledged record, and an operator wants to see them. */
static inline bool api_reads_waiting_records(struct kw_str client_id)
{
    const struct kw_str mirror = KW_STR("kvorum-mirror-");
    return kw_str_is(client_id, "kvorum-console") || kw_str_is(client_id, "kvorum-cli") ||
           (client_id.size >= mirror.size &&
            kw_str_equal((struct kw_str){client_id.data, mirror.size}, mirror));
}

#endif
