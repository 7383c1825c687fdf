#ifndef HTTP_REGISTRY_INPUT_H
#define HTTP_REGISTRY_INPUT_H

/* Parsers for the parts of a request. They send nothing, and record a failure in the registry. */

#include "broker/admin/registry/candidate.h"

/* One request, whose path has been matched. */
struct http_rest {
    struct cli_registry *registry;
    const json_t *params;
    json_t *body; /* an object for POST and PUT, and otherwise NULL */
    /* From the path; NULL or 0 if it has none. */
    const char *subject;
    int32_t version;
    int32_t id;
    const struct kb_uuid *guid;
    bool from_java;        /* the client is Confluent's for Java */
    int64_t offset, limit; /* the page of a list; a limit of -1 is all */
    bool is_unique;        /* this response must not be shared, although the route allows sharing */
};

/* In a pattern, the segments S, V, N and G stand for a subject, a version, an id and a GUID, and *
 * for the rest of the path. Empty segments of the path are ignored. */
bool http_rest_matches(const char *pattern, const char *path);
/* Fills in the subject, version and id from a path that matches. */
bool http_rest_read_path(struct http_rest *q, const char *pattern, const char *path);
bool http_rest_read_page(struct http_rest *q);
/* Sets q->body, which the caller frees in any case. */
bool http_rest_read_body(struct http_rest *q, const char *text);
/* The candidate borrows from q->body. Its text is empty if only metadata or rules were sent. */
bool http_rest_read_schema(struct http_rest *q, struct cli_candidate *c);

bool http_rest_flag(const struct http_rest *q, const char *name);
/* The parameter subjectPrefix, or NULL for all subjects. */
const char *http_rest_prefix(const struct http_rest *q);
/* A value as JSON in the arena, sorted as the broker stores it. NULL unless it is an object. */
char *http_rest_object_text(struct http_rest *q, const json_t *value);

#endif
