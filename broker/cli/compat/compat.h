#ifndef CLI_COMPAT_H
#define CLI_COMPAT_H

#include <stdio.h>

/* Front ends that stand in for Apache Kafka's shell tools. Each translates Kafka's flags into an
 * admin command and prints the result in Kafka's format. */

struct compat_tool;

/* The tool that a path such as "/opt/kafka/bin/kafka-topics.sh" names, or NULL. */
const struct compat_tool *compat_find(const char *path);
/* Run the tool that argv[0] names; it must exist. Returns 0, 1 for any failure, or 130 after a
 * signal. */
int compat_main(int argc, char *const *argv);
/* The flags and properties of all tools, as Markdown. */
void compat_print_reference(FILE *out);

#endif
