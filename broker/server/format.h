#ifndef SRV_FORMAT_H
#define SRV_FORMAT_H

/* `kvorum format`, which takes the arguments of `kafka-storage format`. A data directory needs no
 * formatting, so it only stores the users of --add-scram. argv[0] is skipped. Returns the exit
 * status: 0, 1 if the file cannot be written, or 2 for a mistake in the arguments or settings. */
int srv_format_main(int argc, char *const *argv, char *const *environment);

#endif
