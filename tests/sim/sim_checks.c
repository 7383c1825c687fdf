#include "tests/sim/sim_checks.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static const char *const names[SIM_CHECK_MAX_] = {
    [SIM_CHECK_P1] = "P1",   [SIM_CHECK_P2] = "P2",
    [SIM_CHECK_P3] = "P3",   [SIM_CHECK_P4] = "P4",
    [SIM_CHECK_P5] = "P5",   [SIM_CHECK_P7] = "P7",
    [SIM_CHECK_P9] = "P9",   [SIM_CHECK_P10] = "P10",
    [SIM_CHECK_P11] = "P11", [SIM_CHECK_P12] = "P12",
    [SIM_CHECK_P25] = "P25", [SIM_CHECK_P26] = "P26",
    [SIM_CHECK_P13] = "P13", [SIM_CHECK_P22] = "P22",
    [SIM_CHECK_R1] = "R1",   [SIM_CHECK_R2] = "R2",
    [SIM_CHECK_R3] = "R3",   [SIM_CHECK_R4] = "R4",
    [SIM_CHECK_R5] = "R5",   [SIM_CHECK_R6] = "R6",
    [SIM_CHECK_R7] = "R7",   [SIM_CHECK_R8] = "R8",
    [SIM_CHECK_R10] = "R10", [SIM_CHECK_R11] = "R11",
    [SIM_CHECK_R12] = "R12", [SIM_CHECK_R13] = "R13",
    [SIM_CHECK_R16] = "R16", [SIM_CHECK_LIVE] = "live",
    [SIM_CHECK_RUN] = "run", [SIM_CHECK_ADMIN] = "admin",
    [SIM_CHECK_G1] = "G1",   [SIM_CHECK_G2] = "G2",
    [SIM_CHECK_G3] = "G3",   [SIM_CHECK_G4] = "G4",
    [SIM_CHECK_G5] = "G5",   [SIM_CHECK_G6] = "G6",
    [SIM_CHECK_G7] = "G7",   [SIM_CHECK_G8] = "G8",
    [SIM_CHECK_R9] = "R9",   [SIM_CHECK_R14] = "R14",
    [SIM_CHECK_R15] = "R15", [SIM_CHECK_R17] = "R17",
    [SIM_CHECK_R20] = "R20", [SIM_CHECK_R21] = "R21",
    [SIM_CHECK_P27] = "P27", [SIM_CHECK_R18] = "R18",
    [SIM_CHECK_R19] = "R19", [SIM_CHECK_P21] = "P21",
    [SIM_CHECK_G10] = "G10", [SIM_CHECK_G11] = "G11",
    [SIM_CHECK_G12] = "G12", [SIM_CHECK_G13] = "G13",
    [SIM_CHECK_P6] = "P6",   [SIM_CHECK_P8] = "P8",
    [SIM_CHECK_P14] = "P14", [SIM_CHECK_P15] = "P15",
    [SIM_CHECK_P18] = "P18", [SIM_CHECK_P19] = "P19",
    [SIM_CHECK_P20] = "P20", [SIM_CHECK_P16] = "P16",
    [SIM_CHECK_P17] = "P17", [SIM_CHECK_RETENTION] = "retention",
    [SIM_CHECK_P23] = "P23", [SIM_CHECK_P24] = "P24",
    [SIM_CHECK_P28] = "P28", [SIM_CHECK_P29] = "P29",
    [SIM_CHECK_P30] = "P30", [SIM_CHECK_P31] = "P31",
    [SIM_CHECK_G9] = "G9",   [SIM_CHECK_T1] = "T1",
    [SIM_CHECK_T2] = "T2",   [SIM_CHECK_T3] = "T3",
    [SIM_CHECK_T4] = "T4",   [SIM_CHECK_T5] = "T5",
    [SIM_CHECK_T6] = "T6",   [SIM_CHECK_T7] = "T7",
    [SIM_CHECK_T8] = "T8",   [SIM_CHECK_T9] = "T9",
    [SIM_CHECK_T10] = "T10", [SIM_CHECK_T11] = "T11",
    [SIM_CHECK_T12] = "T12", [SIM_CHECK_T13] = "T13",
    [SIM_CHECK_S1] = "S1",   [SIM_CHECK_S2] = "S2",
    [SIM_CHECK_S3] = "S3",   [SIM_CHECK_S4] = "S4",
    [SIM_CHECK_S5] = "S5",   [SIM_CHECK_S6] = "S6",
    [SIM_CHECK_P32] = "P32", [SIM_CHECK_P33] = "P33",
    [SIM_CHECK_P34] = "P34", [SIM_CHECK_P35] = "P35",
    [SIM_CHECK_P36] = "P36", [SIM_CHECK_P37] = "P37",
    [SIM_CHECK_P38] = "P38", [SIM_CHECK_P45] = "P45",
    [SIM_CHECK_P46] = "P46", [SIM_CHECK_P47] = "P47",
    [SIM_CHECK_P48] = "P48", [SIM_CHECK_P49] = "P49",
    [SIM_CHECK_P50] = "P50", [SIM_CHECK_P51] = "P51",
    [SIM_CHECK_P39] = "P39", [SIM_CHECK_P40] = "P40",
    [SIM_CHECK_P41] = "P41", [SIM_CHECK_P42] = "P42",
    [SIM_CHECK_P52] = "P52", [SIM_CHECK_P53] = "P53",
    [SIM_CHECK_P54] = "P54",
};

const char *sim_check_name(enum sim_check_id id)
{
    return (unsigned)id < SIM_CHECK_MAX_ ? names[id] : "?";
}

bool sim_check(struct sim_checks *c, enum sim_check_id id, bool ok, const char *format, ...)
{
    struct sim_check *check = &c->check[id];
    check->checks++;
    if (ok)
        return true;
    char text[sizeof(check->first)];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (check->failures++ == 0)
        memcpy(check->first, text, sizeof(text));
    if (c->on_failure != NULL)
        c->on_failure(c->arg, id, text);
    return false;
}

uint64_t sim_checks_failures(const struct sim_checks *c)
{
    uint64_t failures = 0;
    for (int i = 0; i < SIM_CHECK_MAX_; i++)
        failures += c->check[i].failures;
    return failures;
}
