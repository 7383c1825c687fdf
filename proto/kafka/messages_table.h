#ifndef KW_MESSAGES_TABLE_H
#define KW_MESSAGES_TABLE_H

#include "proto/base/bytes.h"
#include "proto/kafka/codec.h"

typedef void kw_error_fn(void *arg, int16_t error, struct kw_str message, struct kw_str name);

/* Every generated message behind void pointers, for code that treats all alike. */
enum kw_message_kind { KW_MESSAGE_REQUEST, KW_MESSAGE_RESPONSE, KW_MESSAGE_DATA };
struct kw_message {
    const char *name; /* "FetchRequest" */
    int16_t api_key;  /* -1 for data messages */
    enum kw_message_kind kind;
    int16_t version_min;
    int16_t version_max;
    size_t size; /* of its struct */
    void (*init)(void *m);
    int (*read)(struct kw_reader *rd, int16_t version, struct kb_arena *arena, void *ret);
    void (*write)(struct kw_writer *w, int16_t version, const void *m);
    /* Append the JSON that Kafka's own JsonConverter prints for the message, on one line. */
    void (*dump)(struct kb_buf *out, int16_t version, const void *m);
    /* Calls fn for each error code in the message that is not 0, with `name`, or if that is empty
     * with the name of the topic, group or other item. NULL if the message has no error code. */
    void (*errors)(const void *m, struct kw_str name, kw_error_fn *fn, void *arg);
};
const struct kw_message *kw_message_table(size_t *ret_count);
/* The request or response of an API, in constant time; NULL when it has no schema. */
const struct kw_message *kw_message_of(int16_t api_key, enum kw_message_kind kind);
/* By "FetchRequest"; NULL when there is none. */
const struct kw_message *kw_message_find(const char *name);

#endif
