#ifndef TLS_PRINCIPAL_H
#define TLS_PRINCIPAL_H

/* ssl.principal.mapping.rules: a comma-separated list of DEFAULT and RULE:pattern/replacement/[LU].
 * Parsed rules are immutable, and any thread may apply them. */
struct tls_rules;

#define TLS_PRINCIPAL_SIZE_MAX 1024

/* An empty list means DEFAULT. On failure, returns NULL and a message that the caller frees. */
struct tls_rules *tls_rules_parse(const char *text, char **ret_why);
/* A sentence about a rule that Kafka would refuse, owned by the rules, or NULL. Accepts NULL. */
const char *tls_rules_warning(const struct tls_rules *rules);
/* Accepts NULL; returns NULL. */
struct tls_rules *tls_rules_free(struct tls_rules *rules);
/* The name that the first matching rule gives a subject, in a new string. NULL if none matches, if
 * matching takes too many steps, or if the name is empty, too long or refused by letter_case.h. */
char *tls_rules_apply(const struct tls_rules *rules, const char *subject);

#endif
