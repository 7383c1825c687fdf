#ifndef CLI_CAPTURE_H
#define CLI_CAPTURE_H

#include <stdio.h>

#include "proto/base/bytes.h"

/* Opens a stream that appends to `to`, which is complete after fclose. Writes never fail: like
 * every kb_buf, `to` ends the process if memory runs out. open_memstream would instead drop the
 * text without an error. */
FILE *cli_capture(struct kb_buf *to);

#endif
