#ifndef TIER_PLACEHOLDER_H
#define TIER_PLACEHOLDER_H

/* A placeholder is the entry of a page that never existed. It stands for lost objects. */

#include "replication/tier/manifest.h"

enum { TIER_PLACEHOLDER_BYTES = 1024 };

/* The entry's name for a message, so that nobody searches for a placeholder. Borrows from e. */
static inline const char *tier_entry_label(const struct tier_entry *e)
{
    bool is_placeholder = e->is_page && e->size_bytes == TIER_PLACEHOLDER_BYTES && e->crc == 0;
    return is_placeholder ? "a tiered object of unknown name" : e->name;
}

#endif
