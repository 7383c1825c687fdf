/* Compares CRC-32C on aarch64 with the table version. With an argument, the CPU appears to lack the
 * CRC instructions; every CPU model of QEMU has them. */
#include "proto/base/crc32c.h"

#include <stdbool.h>
#include <stdio.h>

static bool hide_features;

/* For the linker's --wrap=getauxval. */
unsigned long real_getauxval(unsigned long type) __asm__("__real_getauxval");
unsigned long wrap_getauxval(unsigned long type) __asm__("__wrap_getauxval");

unsigned long wrap_getauxval(unsigned long type)
{
    return hide_features ? 0 : real_getauxval(type);
}

int main(int argc, char **argv)
{
    static uint8_t bytes[2500];
    (void)argv;
    hide_features = argc > 1;
    for (uint32_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)((i * 2654435761U) >> 24);
    for (size_t size = 0; size + 8 <= sizeof(bytes); size++) {
        for (size_t at = 0; at < 8; at++) {
            if (kb_crc32c(5, bytes + at, size) != kb_crc32c_table(5, bytes + at, size)) {
                printf("wrong CRC of %zu bytes at alignment %zu\n", size, at);
                return 1;
            }
        }
    }
    return kb_crc32c(0, "123456789", 9) == 0xe3069283 ? 0 : 1;
}
