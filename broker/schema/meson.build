protobuf_dep = dependency('protobuf', version: '>=3.19', required: get_option('protobuf'))
# Debian has this header in another package, libprotoc-dev.
has_protobuf = protobuf_dep.found() and meson.get_compiler('cpp').has_header('google/protobuf/compiler/parser.h',
  dependencies: protobuf_dep, required: get_option('protobuf'))
summary('Protobuf schemas', has_protobuf, bool_yn: true)
protobuf_absent = files('protobuf/absent.c')
protobuf_sources = not has_protobuf ? protobuf_absent : files(
  'protobuf/builtin.cc', 'protobuf/compare.cc', 'protobuf/decode.cc', 'protobuf/encode.cc', 'protobuf/parse.cc',
  'protobuf/dialect.cc', 'protobuf/print.cc', 'protobuf/well_known.cc')
# Every broker would load and relocate the whole shared library, although only the admin command and
# query processes use it. Some distributions have no archive, and later versions also need Abseil's.
if has_protobuf and protobuf_dep.version().version_compare('<3.22')
  protobuf_archive = meson.get_compiler('cpp').find_library('protobuf', static: true, required: false)
  if protobuf_archive.found()
    protobuf_dep = [protobuf_dep.partial_dependency(compile_args: true), protobuf_archive]
  endif
endif
sch_deps = [kb_dep, jansson_dep, crypto_dep, dependency('libpcre2-8'), cc.find_library('m')]
# These files compile as one, because most of their time goes to the same templates.
sch_protobuf_lib = static_library('sch_protobuf', protobuf_sources,
  cpp_args: ['-Wno-pedantic'], # bytes.h has compound literals
  include_directories: root_inc, dependencies: [sch_deps, protobuf_dep],
  implicit_include_directories: false, override_options: rarely_run + ['unity=on', 'unity_size=100'])
sch_lib = static_library('sch',
  files('schema.c', 'values.c', 'walk.c',
    'avro/compare.c', 'avro/decimal.c', 'avro/decode.c', 'avro/encode.c', 'avro/parse.c', 'avro/print.c',
    'json/compare.c', 'json/keywords.c', 'json/parse.c', 'json/validate.c'),
  link_with: sch_protobuf_lib, include_directories: root_inc, dependencies: sch_deps,
  implicit_include_directories: false, override_options: rarely_run)
sch_dep = declare_dependency(link_with: sch_lib, include_directories: root_inc,
  dependencies: [kb_dep, jansson_dep])
