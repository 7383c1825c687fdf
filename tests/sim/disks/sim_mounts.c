#include "tests/sim/disks/sim_mounts.h"

#include <string.h>

#include "tests/sim/sim_disk_private.h"

#define MOUNT_PREFIX "/disk"

enum {
    PREFIX_SIZE = sizeof(MOUNT_PREFIX) - 1,
    INODE_BITS = 40, /* of one disk: checkers tell directories apart by their inode numbers */
};

struct sim_disk *sim_host_add_disk(struct sim_host *h)
{
    KB_ASSERT(h->disk_count < SIM_HOST_DISKS_MAX);
    uint64_t number = h->disk_count++;
    uint64_t salt = (h->index + 1) * UINT64_C(0x9e3779b97f4a7c15);
    struct sim_disk *d = sim_disk_new(h->world, h->world->seed ^ (salt >> 7) ^ (number << 56));
    d->inode_ids += number << INODE_BITS;
    h->disks[number] = d;
    return d;
}

uint32_t sim_host_disks(const struct sim_host *h)
{
    return h->disk_count;
}

struct sim_disk *sim_host_disk_at(struct sim_host *h, uint32_t number)
{
    KB_ASSERT(number < h->disk_count);
    return h->disks[number];
}

const char *sim_mount_data_dir(uint32_t number)
{
    static const char *const dirs[SIM_HOST_DISKS_MAX] = {
        "/data", MOUNT_PREFIX "1/data", MOUNT_PREFIX "2/data", MOUNT_PREFIX "3/data"};
    KB_ASSERT(number < SIM_HOST_DISKS_MAX);
    return dirs[number];
}

uint32_t sim_mount_of(const char *path)
{
    if (strncmp(path, MOUNT_PREFIX, PREFIX_SIZE) != 0)
        return 0;
    const char *rest = path + PREFIX_SIZE;
    bool is_mount = rest[0] > '0' && rest[0] < '0' + SIM_HOST_DISKS_MAX &&
                    (rest[1] == '/' || rest[1] == '\0');
    return is_mount ? (uint32_t)(rest[0] - '0') : 0;
}

struct sim_location sim_host_locate(const struct sim_host *h, const char *path)
{
    uint32_t number = h->disk_count > 1 ? sim_mount_of(path) : 0;
    if (number == 0 || !sim_host_is_mounted(h, number))
        return (struct sim_location){h->disks[0], path};
    return (struct sim_location){h->disks[number], path + PREFIX_SIZE + 1};
}

void sim_host_number_disks(struct sim_host *h, const uint32_t mounts[SIM_HOST_DISKS_MAX])
{
    memcpy(h->numbered, mounts, sizeof(h->numbered));
}

struct sim_disk *sim_host_numbered_disk(const struct sim_host *h, unsigned disk)
{
    uint32_t number = disk < SIM_HOST_DISKS_MAX ? h->numbered[disk] : 0;
    return h->disks[sim_host_is_mounted(h, number) ? number : 0];
}

void sim_host_set_mounted(struct sim_host *h, uint32_t number, bool mounted)
{
    KB_ASSERT(h->env == NULL);
    KB_ASSERT(number > 0);
    KB_ASSERT(number < h->disk_count);
    h->unmounted[number] = !mounted;
}

bool sim_host_is_mounted(const struct sim_host *h, uint32_t number)
{
    return number < h->disk_count && !h->unmounted[number];
}

void sim_disk_put_dir(struct sim_disk *d, const char *path)
{
    for (const char *end = path; *end != '\0';) {
        end = strchrnul(end + 1, '/');
        char *level = kb_asprintf("%.*s", (int)(end - path), path);
        if (!d->settings.dead)
            (void)sim_disk_mkdir(d, level, 0);
        (void)kb_free(level);
    }
}

uint64_t sim_host_sync_count(const struct sim_host *h)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < h->disk_count; i++)
        count += sim_disk_sync_count(h->disks[i]);
    return count;
}

uint64_t sim_host_rotten(const struct sim_host *h)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < h->disk_count; i++)
        count += sim_disk_rotten(h->disks[i]);
    return count;
}

void sim_host_forget_failures(struct sim_host *h)
{
    for (uint32_t i = 0; i < h->disk_count; i++)
        sim_disk_forget_failures(h->disks[i]);
}
