#include "coordinator/metadata/deletion_private.h"

#include <string.h>

#include "coordinator/metadata/controller_private.h"
#include "coordinator/metadata/disks/directory.h"
#include "proto/base/assert.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/mutant.h"
#include "proto/cluster/unpack.h"

/* ---- the image ---- */

static size_t size_for(size_t files_count)
{
    return sizeof(struct meta_deletion) + files_count * sizeof(struct meta_deletion_file);
}

static struct meta_deletion_file *find_file(struct meta_deletion *d, int32_t id)
{
    for (size_t i = 0; d != NULL && i < d->files_count; i++) {
        if (d->files[i].node_id == id)
            return &d->files[i];
    }
    return NULL;
}

bool meta_deletion_key_concerns(const struct meta_image *image, const struct meta_broker *node,
                                enum meta_deletion_key key)
{
    return key == META_DELETION_TRASH_MS ? meta_image_is_voter(image, node->id)
                                         : !node->controller_only;
}

const struct meta_deletion_defaults *meta_cluster_defaults(const struct meta_image *image)
{
    return image->deletion != NULL ? &image->deletion->cluster : NULL;
}

const struct meta_deletion_defaults *meta_file_defaults(const struct meta_image *image, int32_t id)
{
    const struct meta_deletion_file *file = find_file(image->deletion, id);
    return file != NULL ? &file->defaults : NULL;
}

bool meta_own_file_suffices(const struct meta_image *image)
{
    return image->deletion != NULL && image->deletion->own_file_only;
}

int64_t meta_confirmed_ms(const struct meta_image *image)
{
    return image->confirmed_ms;
}

struct meta_deletion *meta_deletion_copy(const struct meta_deletion *d)
{
    return d != NULL ? kb_memdup(d, size_for(d->files_count)) : NULL;
}

/* ---- records ---- */

static bool read_values(const int64_t *values, size_t count, struct meta_deletion_defaults *ret)
{
    bool valid = count == META_DELETION_KEYS;
    for (size_t key = 0; valid && key < count; key++) {
        ret->values[key] = values[key];
        valid = values[key] >= 0;
    }
    return valid;
}

static int apply_defaults(struct meta_image *image, const Kc__DeletionDefaultsRecord *r)
{
    if (r->n_files > image->brokers_count)
        return -KB_ECORRUPT;
    struct meta_deletion *d = kb_calloc(1, size_for(r->n_files));
    bool valid = read_values(r->cluster, r->n_cluster, &d->cluster);
    d->own_file_only = r->own_file_only;
    for (size_t i = 0; valid && i < r->n_files; i++) {
        const Kc__DeletionDefaultsRecord__File *from = r->files[i];
        struct meta_deletion_file *to = &d->files[d->files_count++];
        to->node_id = from->node_id;
        to->edited = from->edited;
        valid = meta_image_broker(image, to->node_id) != NULL &&
                (i == 0 || to[-1].node_id < to->node_id) &&
                kc_uuid_get(from->has_directory_id, &from->directory_id, &to->directory) == 0 &&
                read_values(from->values, from->n_values, &to->defaults);
    }
    if (!valid) {
        (void)kb_free(d);
        return -KB_ECORRUPT;
    }
    (void)kb_free(image->deletion);
    image->deletion = d;
    return 0;
}

int meta_deletion_apply(const struct meta_replay *replay)
{
    const Kc__Record *record = replay->record;
    if (record->kind_case == KC__RECORD__KIND_CONFIRMED_MS) {
        if (record->confirmed_ms <= 0)
            return -KB_ECORRUPT;
        replay->image->confirmed_ms = record->confirmed_ms;
        return 0;
    }
    int r = apply_defaults(replay->image, record->deletion_defaults);
    if (r == 0 && replay->delta != NULL)
        replay->delta->deletion_defaults = true;
    return r;
}

void meta_deletion_forget_node(struct meta_image *image, int32_t id)
{
    struct meta_deletion *d = image->deletion;
    const struct meta_deletion_file *file = find_file(d, id);
    if (file == NULL)
        return;
    size_t at = (size_t)(file - d->files);
    meta_array_remove(d->files, at, d->files_count);
}

static void emit_defaults(struct meta_deletion *d, meta_emit_fn *emit, void *arg)
{
    Kc__DeletionDefaultsRecord r = KC__DELETION_DEFAULTS_RECORD__INIT;
    Kc__DeletionDefaultsRecord__File *files = kb_new_array(Kc__DeletionDefaultsRecord__File,
                                                           d->files_count);
    r.cluster = d->cluster.values;
    r.n_cluster = META_DELETION_KEYS;
    r.has_own_file_only = r.own_file_only = d->own_file_only;
    r.files = kb_new_array(Kc__DeletionDefaultsRecord__File *, d->files_count);
    for (size_t i = 0; i < d->files_count; i++) {
        kc__deletion_defaults_record__file__init(&files[i]);
        KC_SET(&files[i], node_id, d->files[i].node_id);
        KC_SET(&files[i], directory_id, kc_uuid_field(&d->files[i].directory));
        files[i].values = d->files[i].defaults.values;
        files[i].n_values = META_DELETION_KEYS;
        files[i].edited = d->files[i].edited;
        files[i].has_edited = files[i].edited != 0;
        r.files[r.n_files++] = &files[i];
    }
    emit(arg, META_RECORD(DELETION_DEFAULTS, .deletion_defaults = &r));
    (void)kb_free((void *)r.files);
    (void)kb_free(files);
}

void meta_deletion_emit(const struct meta_image *image, meta_emit_fn *emit, void *arg)
{
    if (image->deletion != NULL)
        emit_defaults(image->deletion, emit, arg);
    if (image->confirmed_ms != 0)
        emit(arg, META_RECORD(CONFIRMED_MS, .confirmed_ms = image->confirmed_ms));
}

/* ---- the controller ---- */

/* What the files that have a say on one key contain. */
struct file_range {
    int64_t lowest, highest; /* META_KEEP_ALL and 0 without a file */
    size_t count;
    bool complete; /* no node's file is unknown */
    bool edited;   /* an operator's edit has lowered one of the values */
};

static struct file_range range_of(const struct meta_image *image, struct meta_deletion *next,
                                  enum meta_deletion_key key)
{
    struct file_range range = {.lowest = META_KEEP_ALL, .complete = true};
    for (size_t i = 0; i < image->brokers_count; i++) {
        const struct meta_broker *b = image->brokers[i];
        const struct meta_deletion_file *file = find_file(next, b->id);
        if (!meta_deletion_key_concerns(image, b, key))
            continue;
        range.complete &= file != NULL;
        if (file == NULL)
            continue;
        int64_t value = file->defaults.values[key];
        range.lowest = value < range.lowest ? value : range.lowest;
        range.highest = value > range.highest ? value : range.highest;
        range.count++;
        range.edited |= (file->edited >> key & 1) != 0;
    }
    return range;
}

/* Returns the cluster's default for one key, given its values in the nodes' config files (rule
 * 19.6). The default falls only if all files are equal, and one of them was edited. */
static int64_t decide(const struct meta_image *image, int64_t recorded, struct file_range files)
{
    if (files.count == 0 || !files.complete)
        return recorded;
    /* Before the first topic, the order in which the nodes started must not matter. */
    if (image->deletion == NULL || image->topics_count + image->trash.count == 0)
        return files.highest;
    if ((files.lowest == files.highest || KB_MUTANT("defaults-follow-one-edit")) &&
        (files.edited || KB_MUTANT("defaults-follow-remaining-nodes")) &&
        !KB_MUTANT("defaults-never-shorten"))
        return files.lowest;
    int64_t least = KB_MUTANT("defaults-follow-longest-file") ? files.highest : files.lowest;
    return least > recorded ? least : recorded;
}

/* Returns the bits of the keys that an operator has edited in this node's config file. A node with
 * a new data directory may be another machine, so its different value does not count as an edit. */
static uint32_t edits_of(const struct meta_broker *b, const struct meta_deletion_file *old,
                         const struct meta_deletion_defaults *heard)
{
    uint32_t changed = 0;
    if (old == NULL)
        return 0;
    for (size_t key = 0; key < META_DELETION_KEYS; key++)
        changed |= (uint32_t)(old->defaults.values[key] != heard->values[key]) << key;
    return meta_broker_directory(b, &old->directory) != NULL ? old->edited | changed
                                                             : old->edited & ~changed;
}

static struct meta_deletion *gather_files(const struct meta_image *image, meta_file_fn *file_of,
                                          void *arg)
{
    struct meta_deletion *next = kb_calloc(1, size_for(image->brokers_count));
    for (size_t i = 0; i < image->brokers_count; i++) {
        const struct meta_broker *b = image->brokers[i];
        const struct meta_deletion_defaults *heard = file_of(arg, b);
        const struct meta_deletion_file *old = find_file(image->deletion, b->id);
        if (heard != NULL)
            next->files[next->files_count++] = (struct meta_deletion_file){
                b->id, b->directories[0].id, *heard, edits_of(b, old, heard)};
        else if (old != NULL)
            next->files[next->files_count++] = *old;
    }
    return next;
}

static bool is_same(const struct meta_deletion *a, const struct meta_deletion *b)
{
    bool same = a != NULL && a->files_count == b->files_count &&
                a->own_file_only == b->own_file_only &&
                memcmp(&a->cluster, &b->cluster, sizeof(a->cluster)) == 0;
    for (size_t i = 0; same && i < a->files_count; i++) {
        const struct meta_deletion_file *x = &a->files[i];
        const struct meta_deletion_file *y = &b->files[i];
        same = x->node_id == y->node_id && x->edited == y->edited &&
               kb_uuid_equal(&x->directory, &y->directory) &&
               memcmp(&x->defaults, &y->defaults, sizeof(x->defaults)) == 0;
    }
    return same;
}

static void add_record(void *records, const Kc__Record *record)
{
    meta_records_add(records, record);
}

void meta_controller_record_defaults(struct meta_controller *c, meta_file_fn *file_of, void *arg,
                                     struct meta_result *result)
{
    const struct meta_image *image = c->image;
    const struct meta_deletion *old = image->deletion;
    struct meta_deletion *next = gather_files(image, file_of, arg);
    next->own_file_only = true;
    bool converts = !meta_own_file_suffices(image);
    bool ready = true;
    bool shortened = false;
    for (enum meta_deletion_key key = 0; key < META_DELETION_KEYS; key++) {
        struct file_range files = range_of(image, next, key);
        int64_t recorded = old != NULL ? old->cluster.values[key] : 0;
        /* The first record must keep what any file keeps, also that of a node that is down. */
        ready &= old != NULL || (files.complete && files.count > 0);
        int64_t value = decide(image, recorded, files);
        /* From this record on, nodes ignore each other's config files, so the cluster's value must
         * protect what those files did. */
        if (converts && value < files.highest && !KB_MUTANT("defaults-upgrade-drops-files"))
            value = files.highest;
        next->cluster.values[key] = value;
        shortened |= value < recorded;
        for (struct meta_deletion_file *f = next->files; f < next->files + next->files_count; f++) {
            if (f->defaults.values[key] >= value || KB_MUTANT("defaults-forget-edit"))
                f->edited &= ~(1U << key);
        }
    }
    if (ready && !is_same(old, next)) {
        emit_defaults(next, add_record, &result->records);
        if (shortened)
            meta_note(result, "event=deletion_defaults_shortened");
    }
    (void)kb_free(next);
}

void meta_controller_confirm_time(struct meta_controller *c, int64_t wall_ms,
                                  struct meta_result *result)
{
    const struct meta_image *image = c->image;
    KB_ASSERT(wall_ms > 0);
    /* With more voters, a broker whose metadata is current hears a majority of their clocks. */
    if (image->voters_count != 1 || image->brokers_count < 2)
        return;
    const struct meta_broker *voter = meta_image_broker(image, image->voters[0].id);
    if (voter != NULL && !voter->controller_only)
        meta_records_add(&result->records, META_RECORD(CONFIRMED_MS, .confirmed_ms = wall_ms));
}
