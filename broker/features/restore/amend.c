/* Changes to a restore's private copy of the index. */
#include <stdarg.h>
#include <stdio.h>

#include "broker/features/restore/private.h"

enum { NOTES_MAX = META_RESTORE_OMISSIONS_MAX }; /* of each kind */

Kvorum__BackupIndex *restore_contents(struct backup_index *copy)
{
    return (Kvorum__BackupIndex *)(uintptr_t)copy->contents;
}

char *restore_strdup(struct backup_index *copy, const char *text)
{
    return memcpy(backup_index_alloc(copy, strlen(text) + 1), text, strlen(text) + 1);
}

/* Room for `capacity` pointers, which begin with those of the list. */
static void *grow(struct backup_index *copy, const void *list, size_t count, size_t capacity)
{
    void *grown = backup_index_alloc(copy, capacity * sizeof(void *));
    return count > 0 ? memcpy(grown, list, count * sizeof(void *)) : grown;
}

void restore_note(struct backup_index *copy, bool omission, const char *kind, const char *format,
                  ...)
{
    Kvorum__BackupIndex *index = restore_contents(copy);
    char text[RESTORE_TEXT_BYTES];
    size_t alike = 0;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    for (size_t i = 0; i < index->n_notes; i++) {
        if (strcmp(index->notes[i]->text, text) == 0)
            return;
        alike += index->notes[i]->omission == omission && strcmp(index->notes[i]->kind, kind) == 0;
    }
    if (alike == NOTES_MAX)
        return;
    Kvorum__BackupNote *note = backup_index_alloc(copy, sizeof(*note));
    kvorum__backup_note__init(note);
    note->omission = omission;
    note->kind = kc_str(kind);
    note->text =
        restore_strdup(copy, alike + 1 < NOTES_MAX
                                 ? text
                                 : "There are more such topics. --dry-run with --topic shows one.");
    index->notes = grow(copy, index->notes, index->n_notes, index->n_notes + 1);
    index->notes[index->n_notes++] = note;
}

void restore_reserve_topics(struct backup_index *copy, size_t count)
{
    Kvorum__BackupIndex *index = restore_contents(copy);
    index->topics = grow(copy, index->topics, index->n_topics, index->n_topics + count);
}

void restore_add_topic(struct backup_index *copy, Kvorum__BackupTopic *t)
{
    Kvorum__BackupIndex *index = restore_contents(copy);
    KB_ASSERT(backup_index_topic(index, t->name) == NULL);
    size_t at = index->n_topics++;
    for (; at > 0 && strcmp(index->topics[at - 1]->name, t->name) > 0; at--)
        index->topics[at] = index->topics[at - 1];
    index->topics[at] = t;
}

void restore_add_partitions(struct backup_index *copy, Kvorum__BackupTopic *t, size_t count)
{
    if (count <= t->n_partitions)
        return;
    t->partitions = grow(copy, t->partitions, t->n_partitions, count);
    while (t->n_partitions < count) {
        Kvorum__BackupPartition *p = backup_index_alloc(copy, sizeof(*p));
        kvorum__backup_partition__init(p);
        t->partitions[t->n_partitions++] = p;
    }
}

const Kvorum__BackupTopic *restore_same_topic(const Kvorum__BackupIndex *index,
                                              const Kvorum__BackupTopic *t)
{
    const Kvorum__BackupTopic *named = t->name != NULL ? backup_index_topic(index, t->name) : NULL;
    if (named != NULL && kb_view_equal(kc_view(&named->topic_id), kc_view(&t->topic_id)))
        return named;
    for (size_t i = 0; i < index->n_topics; i++) {
        if (kb_view_equal(kc_view(&index->topics[i]->topic_id), kc_view(&t->topic_id)))
            return index->topics[i];
    }
    return NULL;
}
