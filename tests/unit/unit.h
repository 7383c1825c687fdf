#ifndef TESTS_UNIT_H
#define TESTS_UNIT_H

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

/* Run the suite, or the cases that CK_RUN_CASE selects, and free it. Returns the exit status. */
static inline int unit_run(Suite *suite)
{
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int run = srunner_ntests_run(runner);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    if (run == 0)
        (void)fputs("ERROR: this program has no test of that name\n", stderr);
    return run > 0 && failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* Each test gets a case of its name, so that it can run alone. The suite owns it. */
static inline TCase *unit_case(Suite *suite, const TTest *test, int timeout_s)
{
    TCase *tcase = tcase_create(test->name);
    tcase_set_timeout(tcase, timeout_s);
    suite_add_tcase(suite, tcase);
    return tcase;
}

/* A test program is one suite: list its tests. */
#define UNIT_MAIN_WITHIN(timeout_s, suite_name, ...)                                               \
    int main(void)                                                                                 \
    {                                                                                              \
        const TTest *const tests[] = {__VA_ARGS__};                                                \
        Suite *suite = suite_create(suite_name);                                                   \
        for (size_t i = 0; i < sizeof(tests) / sizeof(tests[0]); i++)                              \
            tcase_add_test(unit_case(suite, tests[i], timeout_s), tests[i]);                       \
        return unit_run(suite);                                                                    \
    }

#define UNIT_MAIN(suite_name, ...) UNIT_MAIN_WITHIN(60, suite_name, __VA_ARGS__)

#endif
