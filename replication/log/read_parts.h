#ifndef LOG_READ_PARTS_H
#define LOG_READ_PARTS_H

/* Between read.c (what is at hand) and read_cold.c (what must be fetched). */

#include "replication/log/impl.h"

#define READ_WINDOW_BYTES (16u << 10)
#define READ_SENDFILE_MIN (256u << 10) /* from here on a file range is cheaper */

/* Heads of the batches of one segment file, through a window. */
struct heads {
    int64_t (*read)(struct heads *hs, uint64_t position, void *ret, size_t size);
    struct kb_env *env; /* on the loop: resident pages only */
    struct kb_file *file;
    const struct log *log; /* on the loop: heads that contradict it end the search, -KB_EAGAIN */
    const struct log_index
        *index;           /* on the loop: the search may skip to its entries; may be NULL */
    int64_t segment_base; /* with an index */
    struct kb_fs *fs;     /* in a job */
    struct kb_fd *fd;
    uint64_t end;      /* in a job: no byte from here on is read */
    size_t cost_bytes; /* on the loop: of its reads so far, which are limited */
    uint64_t start;
    size_t size;
    size_t batch_bytes; /* of the last header found */
    bool skipped_pages; /* the headers were too far apart to show that the range is resident */
    uint8_t window[READ_WINDOW_BYTES];
};
/* 0, -KB_ECORRUPT when no batch begins there, or another error. */
int log_heads_at(struct heads *hs, uint64_t position, struct log_head *ret);

struct want {
    int64_t offset;
    int64_t bound;
    size_t max_bytes; /* of this answer */
    bool min_one;
};
struct range {
    uint64_t position;
    uint64_t size; /* 0: nothing below the bound, or the first batch does not fit */
    int64_t first_offset, next_offset;
    /* The batches up to and including the one that begins after so many bytes follow each other
     * without a gap, in one epoch. 0 if that is not known. */
    uint64_t run_bytes;
    bool has_empty; /* a batch without records */
    bool blocked;   /* empty: this batch, the first one wanted, reaches the bound */
    int64_t blocked_base, blocked_last;
};
/* The wanted batches, looked for from `position` (a batch's start at or before the offset). */
int log_heads_find(struct heads *hs, uint64_t position, const struct want *w, struct range *ret);

/* NULL: the budget refuses. */
struct kb_block *log_read_block(struct log *log, const struct log_read *r, size_t size);
/* One more try of a read whose log changed, or that needs a larger block (0: default). Results as
 * log_read. */
int log_read_try(struct log *log, struct log_read *r, unsigned tries, size_t block_bytes);

/* These whole batches, next to others that are, were checked. */
void log_segment_is_sound(struct log_segment *s, const struct range *g);

/* read_skip.c: the index by which a consumer's read of this segment may skip headers, or NULL. For
 * a closed segment, the first call only starts to load it. Borrowed until the next event. */
const struct log_index *log_skip_index(struct log *log, size_t segment);
/* Frees a closed segment's index that no read has used for a while. */
void log_skip_expire(struct log *log);
/* Extends g, which has at least one batch, over the batches before the last wanted index entry. */
int log_heads_skip(struct heads *hs, const struct want *w, struct range *g);

/* The bytes of a segment between the corrupt ranges around an offset. No walk from batch to batch
 * can cross a range, and its sectors may be unreadable. */
struct intact {
    uint64_t position;
    uint64_t end; /* UINT64_MAX: no range follows */
};

/* Fetch from the disk, checking CRCs (rule 10.4). known: position is a batch's start at or shortly
 * before the offset; else the index file is asked. LOG_READ_PENDING or -KB_ELIMIT. */
struct cold_read {
    size_t segment;
    bool known;
    uint64_t position;
    struct intact intact;
    unsigned tries;
    size_t block_bytes;
};
int log_read_cold(struct log *log, struct log_read *r, const struct want *w,
                  const struct cold_read *c);

#endif
