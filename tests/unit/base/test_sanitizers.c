/* In a build with AddressSanitizer and UndefinedBehaviorSanitizer a mistake ends the process, so
 * that the test or the fuzzer that met it fails. */
#include <limits.h>
#include <stdbool.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/arena.h"
#include "proto/base/mem.h"
#include "tests/unit/unit.h"

static bool survives(void (*fn)(int value), int value)
{
    int status = 0;
    pid_t pid = fork();
    ck_assert_int_ge(pid, 0);
    if (pid == 0) {
        (void)close(STDERR_FILENO); /* the report is no news */
        fn(value);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    return status == 0;
}

static void add_one(int value)
{
    volatile int sum = value;
    sum = sum + 1;
}

START_TEST(overflow__ends_the_process)
{
    ck_assert(survives(add_one, INT_MAX - 1));
    ck_assert(!survives(add_one, INT_MAX));
}
END_TEST

static void write_byte_32_of(int size_bytes)
{
    struct kb_arena a;
    kb_arena_init(&a, 1000);
    volatile char *first = kb_arena_alloc(&a, (size_t)size_bytes);
    (void)kb_arena_alloc(&a, 100);
    first[32] = 1;
    kb_arena_release(&a);
}

START_TEST(arena__a_step_out_of_an_allocation_ends_the_process)
{
    ck_assert(survives(write_byte_32_of, 33));
    ck_assert(!survives(write_byte_32_of, 32));
    ck_assert(!survives(write_byte_32_of, 20));
}
END_TEST

static void exit_with_leaks(int count)
{
    for (int i = 0; i < count; i++)
        (void)kb_alloc(100);
    exit(0);
}

START_TEST(leak__fails_the_process)
{
    ck_assert(survives(exit_with_leaks, 0));
    ck_assert(!survives(exit_with_leaks, 10));
}
END_TEST

UNIT_MAIN("sanitizers", leak__fails_the_process, overflow__ends_the_process,
          arena__a_step_out_of_an_allocation_ends_the_process)
