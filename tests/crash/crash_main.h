#ifndef TESTS_CRASH_MAIN_H
#define TESTS_CRASH_MAIN_H

#include "tests/unit/unit.h"

/* As UNIT_MAIN, with the time that enumerating takes. */
#define CRASH_MAIN(suite_name, ...)                                                                \
    int main(void)                                                                                 \
    {                                                                                              \
        const TTest *const tests[] = {__VA_ARGS__};                                                \
        Suite *suite = suite_create(suite_name);                                                   \
        for (size_t i = 0; i < sizeof(tests) / sizeof(tests[0]); i++) {                            \
            TCase *tcase = tcase_create(tests[i]->name);                                           \
            tcase_set_timeout(tcase, 900);                                                         \
            tcase_add_test(tcase, tests[i]);                                                       \
            suite_add_tcase(suite, tcase);                                                         \
        }                                                                                          \
        SRunner *runner = srunner_create(suite);                                                   \
        srunner_run_all(runner, CK_ENV);                                                           \
        int failed = srunner_ntests_failed(runner);                                                \
        srunner_free(runner);                                                                      \
        return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;                                          \
    }

#endif
