/* One text as an address, a list of limits by address, the name of a store's config, and the
 * selectors of a subscription. */
#include "coordinator/metadata/address.h"
#include "coordinator/metadata/config/store_configs.h"
#include "proto/base/assert.h"
#include "proto/base/mem.h"
#include "tests/fuzz/input.h"

static void check_normalized(const char *address)
{
    char again[META_ADDRESS_SIZE];
    bool valid = meta_address_normalize(address, strlen(address), again);
    KB_ASSERT(valid);
    KB_ASSERT(strcmp(address, again) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = size > 0 ? kb_strndup((const char *)data, size) : kb_strdup("");
    char address[META_ADDRESS_SIZE];
    struct meta_address_limit limit;
    if (meta_address_normalize((const char *)data, size, address))
        check_normalized(address);
    for (const char *at = text; meta_address_limit_next(&at, &limit) > 0;) {
        KB_ASSERT(limit.connections <= INT32_MAX);
        if (!limit.is_name)
            check_normalized(limit.host);
    }
    int key = meta_store_key_find(text, "CLIENT");
    KB_ASSERT(key < 0 || key == meta_store_key_find(text, NULL));
    (void)meta_key_find(META_RESOURCE_CLIENT_METRICS, "match")->check(text);
    (void)kb_free(text);
    return 0;
}
