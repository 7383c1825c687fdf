#ifndef TESTS_CRASH_MAIN_H
#define TESTS_CRASH_MAIN_H

#include "tests/unit/unit.h"

/* As UNIT_MAIN, with the time that enumerating takes. */
#define CRASH_MAIN(suite_name, ...) UNIT_MAIN_WITHIN(900, suite_name, __VA_ARGS__)

#endif
