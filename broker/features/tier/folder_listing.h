#ifndef FEATURES_TIER_FOLDER_LISTING_H
#define FEATURES_TIER_FOLDER_LISTING_H

/* What the names in the cluster's folder say about its age. No I/O. */

#include "coordinator/metadata/bucket/folder.h"
#include "replication/tier/name.h"

/* FOLDER/GENERATION-TOKEN.marker. It sorts first in its folder, so a tool that copies in order
 * takes no marker that is newer than the rest. */
void tier_marker_format(uint64_t folder, struct meta_folder_marker m, char ret[TIER_NAME_SIZE]);
/* What all markers of the folder begin with, and nothing else. */
void tier_marker_prefix(uint64_t folder, char ret[TIER_NAME_SIZE]);
/* 0, or -KB_EINVAL unless tier_marker_format gives exactly this text. */
int tier_marker_parse(const char *text, struct meta_folder_marker *ret);

/* Zero-initialize to start. */
struct tier_folder_listing {
    struct meta_folder_marker expected; /* these two are the image's when the listing began */
    uint64_t known_backup;
    /* Markers committed since the listing began, oldest first. */
    struct meta_folder_marker *committed;
    size_t committed_count, committed_capacity;
    struct meta_folder_marker *markers, newest;
    size_t markers_count, markers_capacity;
    /* The rest counts only while the folder has had no marker. */
    uint64_t newest_backup;
    struct tier_name *manifests;
    size_t manifests_count, manifests_capacity;
};
/* Empties it. Call this before the first request. */
void tier_folder_listing_begin(struct tier_folder_listing *l, const struct meta_image *image);
/* Records newly committed markers. Call it after each change of the image, until the listing has
 * been compared. */
void tier_folder_listing_follow(struct tier_folder_listing *l, const struct meta_image *image);
void tier_folder_listing_add(struct tier_folder_listing *l, const char *key);
void tier_folder_listing_release(struct tier_folder_listing *l);

bool tier_folder_listing_has(const struct tier_folder_listing *l, struct meta_folder_marker m);
/* Returns the latest marker that the listing shows among those committed since it began, or else
 * `expected`. Other brokers may replace the marker several times during one request. */
struct meta_folder_marker tier_folder_listing_latest(const struct tier_folder_listing *l);
/* Whether it has an object that the image's cluster cannot have written yet; ret then names it. An
 * image that is behind the controller's gives false alarms. */
bool tier_folder_listing_is_newer(const struct tier_folder_listing *l,
                                  const struct meta_image *image, char ret[TIER_NAME_SIZE]);

#endif
