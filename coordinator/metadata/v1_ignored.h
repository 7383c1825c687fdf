/* Marks static topic defaults that the first release did not read. */
#ifndef META_V1_IGNORED_H
#define META_V1_IGNORED_H

/* A static config with this name has a topic key as its value, and may occur once per key. It says
 * that the first release ignored this node's setting of that key and used the value recorded at
 * bootstrap. The recorded value still applies if the setting would delete records sooner. */
#define META_STATIC_V1_IGNORED "kvorum.v1.ignored"

#endif
