#ifndef KC_LEVELS_H
#define KC_LEVELS_H

/* The kvorum.version that a request needs, where both a node and the admin command check it. */
#define KC_LEVEL_REASSIGNMENT 3
#define KC_LEVEL_ELECTION_PLANS 6
#define KC_LEVEL_TRASH 6
#define KC_LEVEL_MIRRORS 7
#define KC_LEVEL_BACKUPS 8
#define KC_LEVEL_BUCKET_FOLDERS 9
#define KC_LEVEL_DIRECTORY_COPIES 9
#define KC_LEVEL_MIRROR_OPTIONS 9
#define KC_LEVEL_MIRROR_SKIPS 9
#define KC_LEVEL_REGISTRY 9
#define KC_LEVEL_RESTORE_ENDS 9 /* an earlier broker would ignore --until */
#define KC_LEVEL_REVERSAL 9
#define KC_LEVEL_ROLES 9
#define KC_LEVEL_GROUP_HANDOVER 13
/* The following features store nothing, so a node needs to support the level, but the level need
 * not be finalized. */
#define KC_LEVEL_CLIENT_USAGE 11
#define KC_LEVEL_UNREAD_RECORDS 11

#endif
