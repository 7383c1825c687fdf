#include "broker/node/base/notices.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/node/base/state.h"

enum { TEXT_BYTES_MAX = 2048 };

/* The pointer to the notice with this key, or the list's final pointer. */
static struct node_notice **find(struct node *n, const char *key)
{
    struct node_notice **link = &n->notices;
    while (*link != NULL && strcmp((*link)->key, key) != 0)
        link = &(*link)->next;
    return link;
}

static size_t count_of(const struct node *n, enum node_notice_severity severity)
{
    size_t count = 0;
    for (const struct node_notice *notice = n->notices; notice != NULL; notice = notice->next)
        count += notice->severity == severity;
    return count;
}

static void unlink_notice(struct node_notice **link)
{
    struct node_notice *notice = *link;
    *link = notice->next;
    (void)kb_free(notice->key);
    (void)kb_free(notice->text);
    (void)kb_free(notice);
}

bool node_notice_set(struct node *n, const char *key, enum node_notice_severity severity,
                     const char *format, ...)
{
    char text[TEXT_BYTES_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    struct node_notice **link = find(n, key);
    if (*link == NULL) {
        if (count_of(n, severity) >= NODE_NOTICES_MAX)
            return false;
        *link = kb_new(struct node_notice);
        (*link)->key = kb_strdup(key);
    }
    struct node_notice *notice = *link;
    notice->severity = severity;
    if (notice->text != NULL && strcmp(notice->text, text) == 0)
        return false;
    (void)kb_free(notice->text);
    notice->text = kb_strdup(text);
    return true;
}

bool node_notice_clear(struct node *n, const char *key)
{
    struct node_notice **link = find(n, key);
    if (*link == NULL)
        return false;
    unlink_notice(link);
    return true;
}

void node_notices_free(struct node *n)
{
    while (n->notices != NULL)
        unlink_notice(&n->notices);
}
