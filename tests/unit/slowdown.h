#ifndef TESTS_UNIT_SLOWDOWN_H
#define TESTS_UNIT_SLOWDOWN_H

#include <stddef.h>

void __asan_init(void) __attribute__((weak));

/* Scales a limit on CPU time, which is meant for the optimised build, to this build. */
#define SLOWDOWN(limit) (__asan_init != NULL ? 10 * (limit) : (limit))

#endif
