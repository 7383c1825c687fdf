#ifndef SRV_CATALOG_H
#define SRV_CATALOG_H

#include <jansson.h>

/* All configuration keys, for `kvorum config explain` and the reference page. Returns a new array
 * of objects with these members, each a string or, where it does not apply, null or absent:
 *
 *   kind           broker, topic, group, refused or ignored; the array is in this order
 *   name           may end in * for a prefix; the same name may occur in several kinds
 *   documentation  the meaning, the remedy (refused) or the reason (ignored)
 *   type, values, default, kafka_default
 *   broker_key     of a topic or group key: the broker key that sets its default
 *   dynamic_level  of a key that can change at run time: the kvorum.version that a change needs
 *   refused_if     of a refused key: when it stops the start */
json_t *srv_key_catalog(void);

#endif
