#ifndef CLI_ACL_WORDS_H
#define CLI_ACL_WORDS_H

/* How `kvorum acl` reads and shows ACLs: allow User:app read,write topic:orders group:app-* */

#include "broker/admin/util/util.h"
#include "proto/kafka/acl.h"

/* The operands, which may come in any order. Texts are borrowed from them. */
struct cli_acl_words {
    int8_t permission;                         /* KW_ACL_ANY if not given */
    struct kw_str principal;                   /* null if not given */
    struct kw_str host;                        /* likewise */
    uint32_t operations;                       /* bit n is operation n */
    struct kw_acl resources[CLI_OPERANDS_MAX]; /* resource, pattern and name */
    size_t resources_count;
    bool exact; /* no name is a prefix */
};
/* With complete, a principal, operations and a resource are required, and the operations must fit
 * the resources. CLI_OK, or CLI_USAGE after printing the reason. */
int cli_acl_words_parse(const struct cli_args *args, bool complete, struct cli_acl_words *ret);

/* The operation with this name, in any case and with or without dashes; 0 if there is none. */
int8_t cli_acl_operation_find(struct kw_str word);
/* The same for a type of resource. */
int8_t cli_acl_resource_find(struct kw_str word);
/* An address or a subnet. A host name never matches, so a Deny ACL with one protects nothing. */
bool cli_acl_is_address(const char *host);

/* The text with its control characters and invalid UTF-8 escaped, in the arena. */
const char *cli_acl_escape(struct kb_arena *arena, struct kw_str text);
/* The resource pattern as an operand, escaped, in the arena. */
const char *cli_acl_resource_text(struct kb_arena *arena, const struct kw_acl *acl);
json_t *cli_acl_json(const struct kw_acl *acl);

#endif
