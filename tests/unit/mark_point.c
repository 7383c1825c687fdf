/* Check writes the place of every passed assertion to a file, to say how far a test came if it
 * crashes. In loops, that takes longer than the test. This reports only the first pass of each
 * assertion. It is linked with --wrap=_mark_point. */
#define LINES 1024 /* more than a file may have */

void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

void __wrap__mark_point(const char *file, int line)
{
    static _Thread_local const char *reported[LINES][4];
    const char **files = reported[line % LINES];
    for (unsigned i = 0; i < sizeof(reported[0]) / sizeof(*files) && files[i] != file; i++) {
        if (!files[i]) {
            files[i] = file;
            __real__mark_point(file, line);
            return;
        }
    }
}
