#ifndef KC_STATUS_H
#define KC_STATUS_H

/* A StatusResponse with so many notices of one severity may have omitted further ones. */
enum { KC_STATUS_NOTICES_MAX = 64 };

/* The prefix of the key of a notice about background work that keeps failing. The work's name
 * follows it. */
#define KC_NOTICE_FAILING "failing:"

#endif
