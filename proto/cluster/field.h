#ifndef KC_FIELD_H
#define KC_FIELD_H

/* Sets an optional field of a protobuf message together with its has_ flag, without which the
 * encoder would drop the field. `message` is a pointer, and is evaluated once. */
#define KC_SET(message, field, ...)                                                                \
    do {                                                                                           \
        typeof(*(message)) *const kc_message_ = (message);                                         \
        kc_message_->field = (__VA_ARGS__);                                                        \
        kc_message_->has_##field = true;                                                           \
    } while (0)

#endif
