/* Replaces this folder in a build without libprotobuf. The registry still serves stored schemas,
 * because that needs no parser. */
#include "broker/schema/format.h"

static void *refuse(struct sch_walk *w, const struct sch_source *source)
{
    sch_stop(w, "this kvorum was built without libprotobuf. Use a released build, or build it with "
                "-Dprotobuf=enabled");
    return NULL;
}

const struct sch_format sch_protobuf = {.name = "PROTOBUF", .parse = refuse};
