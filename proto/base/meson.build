kb_mutants = get_option('mutants') ? files('../../tests/sim/mutant.c') : []
kb_lib = static_library('kb', kb_mutants,
  'address.c', 'arena.c', 'assert.c', 'base64.c', 'blank_crc.c', 'bucket.c', 'bytes.c', 'crc32c.c', 'env.c', 'err.c', 'flow.c', 'log.c',
  'map.c', 'mem.c', 'prng.c', 'properties.c', 'quote.c', 'siphash.c', 'uuid.c',
  c_args: get_option('b_sanitize').contains('address') ? ['-DKB_ADDRESS_SANITIZER'] : [],
  include_directories: root_inc, dependencies: threads_dep,
  implicit_include_directories: false, override_options: often_run)
# A library of its own, because RE2's compiler flags are not valid for C.
kb_regex_lib = static_library('kb_regex', 'regex.cc', include_directories: root_inc,
  dependencies: dependency('re2'),
  implicit_include_directories: false, override_options: rarely_run)
kb_dep = declare_dependency(link_with: [kb_lib, kb_regex_lib], include_directories: root_inc,
  dependencies: threads_dep)
