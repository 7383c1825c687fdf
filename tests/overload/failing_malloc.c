/* A library to preload. It fails the allocation whose number is in FAILING_ALLOCATION. If that is
 * 0, it instead writes the number of allocations to the file ALLOCATIONS_FILE when the process
 * exits. */
#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-inconsistent-declaration-parameter-name)
 */
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *p, size_t size);

static atomic_long allocations;

static bool fails(void)
{
    const char *chosen = getenv("FAILING_ALLOCATION");
    if (chosen == NULL || ++allocations != strtol(chosen, NULL, 10))
        return false;
    errno = ENOMEM;
    return true;
}

void *malloc(size_t size)
{
    return fails() ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    return fails() ? NULL : __libc_calloc(count, size);
}

void *realloc(void *p, size_t size)
{
    return fails() ? NULL : __libc_realloc(p, size);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-inconsistent-declaration-parameter-name)
 */

__attribute__((destructor)) static void report(void)
{
    long count = allocations;
    const char *path = getenv("ALLOCATIONS_FILE");
    FILE *f = path != NULL ? fopen(path, "we") : NULL;
    if (f == NULL)
        return;
    (void)fprintf(f, "%ld\n", count);
    (void)fclose(f);
}
