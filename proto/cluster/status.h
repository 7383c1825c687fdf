#ifndef KC_STATUS_H
#define KC_STATUS_H

/* A StatusResponse with so many notices of one severity may have omitted further ones. */
enum { KC_STATUS_NOTICES_MAX = 64 };

#endif
