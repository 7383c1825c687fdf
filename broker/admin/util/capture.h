#ifndef CLI_CAPTURE_H
#define CLI_CAPTURE_H

#include <stdio.h>

#include "proto/base/bytes.h"

/* A stream that appends to `to`, which is complete after fclose. It never fails: like every kb_buf,
 * it ends the process if memory runs out. open_memstream would drop the text, without an error. */
FILE *cli_capture(struct kb_buf *to);

#endif
