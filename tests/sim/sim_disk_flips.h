#ifndef SIM_DISK_FLIPS_H
#define SIM_DISK_FLIPS_H

#include "tests/sim/sim_disk.h"

/* A bit has flipped in these bytes of a file. The images show them as they were written. */
bool sim_dir_has_flip(const struct sim_dir *dir, const char *name, uint64_t position,
                      uint64_t size);

#endif
